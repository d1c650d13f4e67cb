internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

// Authorization rules of the APIs for consumer groups.

extension AccessRule<JoinGroupRequest> {
    static let joinGroup = whole(
        .read, on: { .group($0.groupId) },
        refusal: { _, code, version in
            JoinGroupResponse.with {
                ($0.errorCode, $0.protocolName) = (code.rawValue, version >= 7 ? nil : "")
            }
        })
}

extension AccessRule<SyncGroupRequest> {
    static let syncGroup = whole(
        .read, on: { .group($0.groupId) },
        refusal: { _, code, _ in SyncGroupResponse.with { $0.errorCode = code.rawValue } })
}

extension AccessRule<HeartbeatRequest> {
    static let heartbeat = whole(
        .read, on: { .group($0.groupId) },
        refusal: { _, code, _ in HeartbeatResponse.with { $0.errorCode = code.rawValue } })
}

extension AccessRule<LeaveGroupRequest> {
    static let leaveGroup = whole(
        .read, on: { .group($0.groupId) },
        refusal: { _, code, _ in LeaveGroupResponse.with { $0.errorCode = code.rawValue } })
}

extension AccessRule<ListGroupsRequest> {
    static let listGroups = filtered { (response: inout ListGroupsResponse, check) in
        response.groups.removeAll { !check.allowsSilently(.describe, .group($0.groupId)) }
    }.unlessCluster(allows: .describe)
}

extension AccessRule<DescribeGroupsRequest> {
    static let describeGroups = partial(
        .describe, \.groups, resource: { id, _ in .group(id) },
        refusal: { (response: inout DescribeGroupsResponse, id, code) in
            response.groups.append(.with { ($0.groupId, $0.errorCode) = (id, code.rawValue) })
        })
}

extension AccessRule<DeleteGroupsRequest> {
    static let deleteGroups = partial(
        .delete, \.groupsNames, resource: { id, _ in .group(id) },
        refusal: { (response: inout DeleteGroupsResponse, id, code) in
            response.results.append(.with { ($0.groupId, $0.errorCode) = (id, code.rawValue) })
        })
}
