internal import MillraceBase
internal import MillraceProtocol

// What administrators ask: ListGroups, DescribeGroups, DeleteGroups.
extension GroupCoordinator {
    /// Groups that the filters let through; upper and lower case are alike.
    func list(_ request: ListGroupsRequest) -> [ListGroupsResponse.Group] {
        let states = Set(request.statesFilter.map { $0.lowercased() })
        let types = Set(request.typesFilter.map { $0.lowercased() })
        return groupIDs.compactMap { id in
            guard let group = group(id) else { return nil }
            let kind = group.kind
            guard types.isEmpty || types.contains(kind.type),
                states.isEmpty || states.contains(kind.state.lowercased())
            else { return nil }
            var told = ListGroupsResponse.Group()
            told.groupId = id
            told.protocolType = group.protocolType ?? ""
            (told.groupType, told.groupState) = (kind.type, kind.state)
            return told
        }
    }

    /// Adds this coordinator's groups to the counts.
    package func count(into counts: inout GroupCounts) {
        guard isLoaded else { return }
        for group in classic.values {
            counts.groups[StoredGroup.classic(group).kind, default: 0] += 1
        }
        for group in shareGroups.values {
            counts.groups[StoredGroup.share(group).kind, default: 0] += 1
        }
        for group in consumerGroups.values {
            counts.groups[StoredGroup.consumer(group).kind, default: 0] += 1
        }
    }

    func describe(_ id: String, _ version: Int16) -> DescribeGroupsResponse.Group {
        var told = DescribeGroupsResponse.Group()
        told.groupId = id
        guard let group = classic[id] else {
            told.groupState = "Dead"
            if version >= 6 {
                told.errorCode = ErrorCode.groupIdNotFound.rawValue
                let cause = self.group(id) == nil ? "not found" : "is not a classic group"
                told.errorMessage = GroupError.truncated("Group \(id) \(cause).")
            }
            return told
        }
        told.groupState = group.state.rawValue
        told.protocolType = group.protocolType ?? ""
        let chosen = group.state == .stable ? group.protocolName : nil
        told.protocolData = chosen ?? ""
        told.members = group.joined.map { member in
            var described = DescribeGroupsResponse.Group.Member()
            described.memberId = member.id
            described.groupInstanceId = member.instanceID
            described.clientId = member.client.id
            described.clientHost = member.client.host
            described.memberMetadata = chosen.map { member.metadata(of: $0) } ?? []
            described.memberAssignment = member.assignment
            return described
        }
        return told
    }

    /// Deletes an empty group and its offsets.
    mutating func delete(
        _ id: String, _ token: RequestToken, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        guard let group = group(id) else {
            return effects.append(.reply(token, .deleted(.groupIdNotFound)))
        }
        guard group.isEmpty else {
            return effects.append(.reply(token, .deleted(.nonEmptyGroup)))
        }
        if case .share = group {
            do throws(GroupError) {
                return try deleteShareState(of: id, topics: nil, token, now, &effects)
            } catch {
                return effects.append(.reply(token, .deleted(error.code)))
            }
        }
        let change = remove(id, &effects)
        changes.wait(for: change, .reply(token, .deleted(.none)))
    }

    /// Takes a group out of the log and out of memory.
    mutating func remove(_ id: String, _ effects: inout [GroupEffect]) -> ChangeToken {
        let records = offsets.places(in: id).map { forget($0, of: id) }
        return append(records + removeEmptyGroup(id), group: id, &effects)
    }
}
