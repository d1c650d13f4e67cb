internal import BrokerProtocol
internal import Coordinators
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

/// The APIs of share groups (KIP-932).
enum ShareHandlers {
    static let all: [Handler] = [
        .deferring(
            .shareGroupHeartbeat, 1...1, access: ShareRules.shareGroupHeartbeat, shareHeartbeat),
        .deferring(
            .shareGroupDescribe, 1...1, access: ShareRules.shareGroupDescribe, describeShareGroups),
        shareFetch, shareAcknowledge,
        .deferring(
            .describeShareGroupOffsets, 0...1, access: ShareRules.describeShareGroupOffsets,
            ShareOffsetsListing.handle),
        .deferring(
            .alterShareGroupOffsets, 0...0, access: ShareRules.alterShareGroupOffsets,
            ShareOffsetChanges.alter),
        .deferring(
            .deleteShareGroupOffsets, 0...0, access: ShareRules.deleteShareGroupOffsets,
            ShareOffsetChanges.delete),
        shareState(InitializeShareGroupStateRequest.self),
        shareState(ReadShareGroupStateRequest.self),
        shareState(WriteShareGroupStateRequest.self), shareState(DeleteShareGroupStateRequest.self),
        shareState(ReadShareGroupStateSummaryRequest.self),
    ]

    private static let shareFetch = Handler.deferring(
        .shareFetch, 1...2, access: ShareRules.shareFetch
    ) {
        (request: ShareFetchRequest, context, shard) in
        shard.shares.route(ShareRequest(request, context, shard), shard)
    }

    private static let shareAcknowledge = Handler.deferring(
        .shareAcknowledge, 1...2, access: ShareRules.shareAcknowledge
    ) {
        (request: ShareAcknowledgeRequest, context, shard) in
        shard.shares.route(ShareRequest(request, context), shard)
    }

    private static func shareState<Request: ShareStateRequest>(_: Request.Type) -> Handler {
        .deferring(Request.api, Request.schema.versions, access: ShareRules.shareState()) {
            (request: Request, context, shard) in
            let calls = request.calls
            shard.shares.requests.ask(calls.map { ($0.key.coordinatorKey, $0) }, shard) {
                shard, results in
                let code = ShareStateResult.merged(results).code
                shard.answer(Request.Response(calls, results), code.rawValue, context)
            }
        }
    }

    private static func shareHeartbeat(
        _ request: ShareGroupHeartbeatRequest, _ context: RequestContext, _ shard: Shard
    ) {
        func respond(_ shard: Shard, _ answer: ShareGroupResponse) {
            var response = ShareGroupHeartbeatResponse()
            (response.errorCode, response.errorMessage) = answer.error
            if case .heartbeat(let body) = answer { response = body }
            shard.answer(response, response.errorCode, context)
        }
        if let problem = request.problem {
            return respond(shard, .refused(.invalidRequest, problem))
        }
        ask(request.groupId, .heartbeat(request), context, shard, finish: respond)
    }

    private static func describeShareGroups(
        _ request: ShareGroupDescribeRequest, _ context: RequestContext, _ shard: Shard
    ) {
        let asked = request.groupIds.map { (group: $0, GroupRequest.share(group: $0, .describe)) }
        shard.groups.ask(asked, context, shard) { shard, answers in
            var response = ShareGroupDescribeResponse()
            response.groups = zip(request.groupIds, answers).map { id, answer in
                let answer =
                    id.isEmpty ? .refused(.invalidGroupId, nil) : ShareGroupResponse(answer)
                guard case .described(var group) = answer else {
                    return .with {
                        ($0.groupId, ($0.errorCode, $0.errorMessage)) = (id, answer.error)
                    }
                }
                if request.includeAuthorizedOperations {
                    group.authorizedOperations = shard.permissions(context).operations(
                        on: .group(id))
                }
                return group
            }
            shard.note(context.token, response.groups.map(\.errorCode))
            shard.reply(context.token, response)
        }
    }

    /// Asks a share group's coordinator, unless the id is invalid or share groups are unavailable.
    static func ask(
        _ group: String, _ request: ShareGroupRequest, _ context: RequestContext, _ shard: Shard,
        finish: @escaping (Shard, ShareGroupResponse) -> Void
    ) {
        guard (1...Int(Int16.max)).contains(group.utf8.count) else {
            return finish(shard, .refused(.invalidGroupId, "The group id is invalid."))
        }
        if let reason = shard.groupEnvironment?.takeoverRefusal(of: request) {
            // librdkafka drops the message, and Java's client does so for UNSUPPORTED_VERSION.
            shard.log.warn(reason, code: "share.refused", ["group": .text(group)])
            return finish(shard, .refused(.invalidRequest, reason))
        }
        let reason: String? =
            switch request {
            case .heartbeat(let body) where body.memberEpoch != 0:
                shard.groupEnvironment?.reasonSharingDisabled
            case .heartbeat, .alterOffsets: shard.groupEnvironment?.reasonSharingUnavailable
            case .describe, .partitions, .deleteOffsets: nil
            }
        if let reason { return finish(shard, .refused(.unsupportedVersion, reason)) }
        shard.groups.ask([(group, .share(group: group, request))], context, shard) {
            shard, answers in
            finish(shard, ShareGroupResponse(answers[0]))
        }
    }
}

extension ShareGroupResponse {
    fileprivate init(_ answer: GroupResponse) {
        switch answer {
        case .share(let response): self = response
        case .failed(let code): self = .refused(code, nil)
        default: self = .refused(.unknownServerError, nil)
        }
    }

    /// The top-level error code and message.
    var error: (Int16, String?) {
        if case .refused(let code, let message) = self {
            (code.rawValue, message)
        } else {
            (0, nil)
        }
    }
}
