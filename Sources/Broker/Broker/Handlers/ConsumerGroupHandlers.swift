internal import Coordinators
internal import MillraceAuth
internal import MillraceProtocol

// The APIs of the consumer protocol (KIP-848).
extension Handler {
    static let consumerGroupHeartbeat = Handler.deferring(
        .consumerGroupHeartbeat, 0...1, access: .consumerGroupHeartbeat,
        ConsumerGroupHandlers.heartbeat)

    static let consumerGroupDescribe = Handler.deferring(
        .consumerGroupDescribe, 0...1, access: .consumerGroupDescribe,
        ConsumerGroupHandlers.describe)
}

/// Routes ConsumerGroupHeartbeat and ConsumerGroupDescribe to the groups' coordinators.
enum ConsumerGroupHandlers {
    static func heartbeat(
        _ request: ConsumerGroupHeartbeatRequest, _ context: RequestContext, _ shard: Shard
    ) {
        if let refusal = refusal(of: request, context, shard) {
            return shard.answer(refusal, refusal.errorCode, context)
        }
        let authorizer = shard.access.authorizer
        let caller = context.caller
        let heartbeat = GroupRequest.consumerHeartbeat(
            request, version: context.version,
            mayDescribe: { authorizer.admits(caller, .describe, on: .topic($0)) })
        shard.groups.ask([(request.groupId, heartbeat)], context, shard) { shard, answers in
            var response = ConsumerGroupHeartbeatResponse()
            switch answers.first {
            case .consumerHeartbeat(let answer)?: response = answer
            case .failed(let code)?: response.errorCode = code.rawValue
            default: response.errorCode = ErrorCode.unknownServerError.rawValue
            }
            shard.answer(response, response.errorCode, context)
        }
    }

    /// The response to a heartbeat that must not reach a coordinator.
    private static func refusal(
        of request: ConsumerGroupHeartbeatRequest, _ context: RequestContext, _ shard: Shard
    ) -> ConsumerGroupHeartbeatResponse? {
        guard let environment = shard.groupEnvironment else {
            return .with { $0.errorCode = ErrorCode.coordinatorNotAvailable.rawValue }
        }
        let isJoining = request.memberEpoch == 0
        if let reason = environment.reasonDisabled
            ?? (isJoining ? environment.reasonNotUpgraded : nil)
        {
            return .with {
                ($0.errorCode, $0.errorMessage) = (ErrorCode.unsupportedVersion.rawValue, reason)
            }
        }
        return GroupCoordinator.refusal(
            of: request, version: context.version,
            settings: ConsumerGroupSettings(environment.consumer))
    }

    static func describe(
        _ request: ConsumerGroupDescribeRequest, _ context: RequestContext, _ shard: Shard
    ) {
        func respond(_ groups: [ConsumerGroupDescribeResponse.Group], _ shard: Shard) {
            let code = groups.firstError(\.errorCode)
            shard.answer(ConsumerGroupDescribeResponse.with { $0.groups = groups }, code, context)
        }
        if let reason = shard.groupEnvironment?.reasonDisabled {
            // Admin clients then fall back to DescribeGroups.
            let groups = request.groupIds.map {
                ConsumerGroupDescribeResponse.Group(id: $0, .unsupportedVersion, reason)
            }
            return respond(groups, shard)
        }
        let requests = request.groupIds.map {
            (group: $0, GroupRequest.describeConsumerGroup(group: $0))
        }
        shard.groups.ask(requests, context, shard) { shard, answers in
            let groups = zip(request.groupIds, answers).map {
                id, answer -> ConsumerGroupDescribeResponse.Group in
                switch answer {
                case _ where id.isEmpty: return .init(id: id, .invalidGroupId)
                case .consumerGroup(var group):
                    if request.includeAuthorizedOperations, group.errorCode == 0 {
                        group.authorizedOperations = shard.permissions(context).operations(
                            on: .group(id))
                    }
                    return group
                case .failed(let code): return .init(id: id, code)
                default: return .init(id: id, .unknownServerError)
                }
            }
            respond(groups, shard)
        }
    }
}

extension ConsumerGroupDescribeResponse.Group {
    /// The entry of a group that cannot be described.
    init(id: String, _ code: ErrorCode, _ message: String? = nil) {
        self.init()
        groupId = id
        errorCode = code.rawValue
        errorMessage = message
    }
}
