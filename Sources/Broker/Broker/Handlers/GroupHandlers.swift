internal import Coordinators
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

// What members of a classic group ask. Each goes to the group's coordinator and is answered when
// that answers.
extension Handler {
    static let joinGroup = Handler.deferring(.joinGroup, 0...9, access: .joinGroup) {
        (request: JoinGroupRequest, context, shard) in
        let asked = GroupRequest.join(request, version: context.version)
        if request.protocolType == jobProtocolType, !request.memberId.isEmpty {
            let member = JobMember(group: request.groupId, member: request.memberId)
            shard.joined(member, on: context.token.connection)
        }
        shard.groups.ask([(request.groupId, asked)], context, shard) { shard, answers in
            var response = JoinGroupResponse()
            switch answers.first {
            case .join(let answer)?: response = answer
            case .failed(let code)?:
                response.errorCode = code.rawValue
                response.memberId = request.memberId
            default: response.errorCode = ErrorCode.unknownServerError.rawValue
            }
            // Null only since version 7.
            if context.version < 7, response.protocolName == nil { response.protocolName = "" }
            if context.version >= 7, response.errorCode != 0 { response.protocolName = nil }
            shard.answer(response, response.errorCode, context)
        }
    }

    static let syncGroup = Handler.deferring(.syncGroup, 0...5, access: .syncGroup) {
        (request: SyncGroupRequest, context, shard) in
        shard.groups.ask([(request.groupId, .sync(request))], context, shard) { shard, answers in
            var response = SyncGroupResponse()
            switch answers.first {
            case .sync(let answer)?: response = answer
            case .failed(let code)?: response.errorCode = code.rawValue
            default: response.errorCode = ErrorCode.unknownServerError.rawValue
            }
            shard.answer(response, response.errorCode, context)
        }
    }

    static let heartbeat = Handler.deferring(.heartbeat, 0...4, access: .heartbeat) {
        (request: HeartbeatRequest, context, shard) in
        // A member goes on so with another coordinator, which it has not joined on this connection.
        let member = JobMember(group: request.groupId, member: request.memberId)
        shard.joined(member, on: context.token.connection)
        shard.groups.ask([(request.groupId, .heartbeat(request))], context, shard) {
            shard, answers in
            var response = HeartbeatResponse()
            switch answers.first {
            case .heartbeat(let code)?, .failed(let code)?: response.errorCode = code.rawValue
            default: response.errorCode = ErrorCode.unknownServerError.rawValue
            }
            shard.answer(response, response.errorCode, context)
        }
    }

    static let leaveGroup = Handler.deferring(.leaveGroup, 0...5, access: .leaveGroup) {
        (request: LeaveGroupRequest, context, shard) in
        let asked = GroupRequest.leave(request, version: context.version)
        shard.groups.ask([(request.groupId, asked)], context, shard) { shard, answers in
            var response = LeaveGroupResponse()
            switch answers.first {
            case .leave(let answer)?: response = answer
            case .failed(let code)?: response.errorCode = code.rawValue
            default: response.errorCode = ErrorCode.unknownServerError.rawValue
            }
            if context.version <= 2 { response.members = [] }
            shard.answer(response, response.errorCode, context)
        }
    }
}

// What administrators ask of groups.
extension Handler {
    static let listGroups = Handler.deferring(.listGroups, 0...5, access: .listGroups) {
        (request: ListGroupsRequest, context, shard) in
        if !request.readersOf.isEmpty { return ReaderCensus.handle(request, context, shard) }
        shard.groups.askAll(.list(request), context, shard) { shard, answers in
            var response = ListGroupsResponse()
            for answer in answers {
                switch answer {
                case .list(let groups): response.groups += groups
                case .failed(let code): response.errorCode = code.rawValue
                default: break
                }
            }
            if response.errorCode != 0 { response.groups = [] }
            shard.answer(response, response.errorCode, context)
        }
    }

    static let describeGroups = Handler.deferring(.describeGroups, 0...6, access: .describeGroups) {
        (request: DescribeGroupsRequest, context, shard) in
        let asked = request.groups.map { group in
            (group: group, GroupRequest.describe(group: group, version: context.version))
        }
        shard.groups.ask(asked, context, shard) { shard, answers in
            var response = DescribeGroupsResponse()
            response.groups = zip(request.groups, answers).map { id, answer in
                var group = DescribeGroupsResponse.Group()
                group.groupId = id
                switch answer {
                case .described(let described): group = described
                case .failed(let code): group.errorCode = code.rawValue
                default: group.errorCode = ErrorCode.unknownServerError.rawValue
                }
                if request.includeAuthorizedOperations, group.errorCode == 0 {
                    group.authorizedOperations = shard.permissions(context).operations(
                        on: .group(id))
                }
                return group
            }
            shard.answer(response, response.groups.firstError(\.errorCode), context)
        }
    }

    static let deleteGroups = Handler.deferring(.deleteGroups, 0...2, access: .deleteGroups) {
        (request: DeleteGroupsRequest, context, shard) in
        var seen: Set<ExactName> = []
        let groups = request.groupsNames.filter { seen.insert(ExactName($0)).inserted }
        let asked = groups.map { (group: $0, GroupRequest.delete(group: $0)) }
        shard.groups.ask(asked, context, shard) { shard, answers in
            var response = DeleteGroupsResponse()
            response.results = zip(groups, answers).map { id, answer in
                var result = DeleteGroupsResponse.Result()
                result.groupId = id
                switch answer {
                case .deleted(let code), .failed(let code): result.errorCode = code.rawValue
                default: result.errorCode = ErrorCode.unknownServerError.rawValue
                }
                return result
            }
            shard.answer(response, response.results.firstError(\.errorCode), context)
        }
    }
}

// Committed offsets of groups.
extension Handler {
    static let offsetCommit = Handler.deferring(
        .offsetCommit, 2...10, access: .offsetCommit, OffsetHandlers.commit)

    static let txnOffsetCommit = Handler.deferring(
        .txnOffsetCommit, 0...5, access: .txnOffsetCommit, TransactionOffsets.handle)

    static let offsetFetch = Handler.deferring(
        .offsetFetch, 1...10, access: .offsetFetch, OffsetHandlers.fetch)

    static let offsetDelete = Handler.deferring(
        .offsetDelete, 0...0, access: .offsetDelete, OffsetHandlers.delete)
}
