internal import MillraceBase
internal import MillraceProtocol

/// A group's requests to share coordinators. They are sent once the group's records are committed,
/// and a group has one task at a time.
struct ShareTask {
    let calls: [ShareStateCall]
    /// The admin request that waits for the result.
    var administrator: RequestToken?
    var deletesGroup = false
    /// The joining members that wait for partitions.
    var joins: [(request: ShareGroupHeartbeatRequest, client: GroupClient, token: RequestToken)] =
        []

    var tokens: [RequestToken] { joins.map(\.token) + (administrator.map { [$0] } ?? []) }
}

// Initializes, resets and deletes the state of a share group's partitions.
extension GroupCoordinator {
    /// Starts the initializations and deletions that the group has recorded.
    mutating func resumeShareTask(of id: String, _ effects: inout [GroupEffect]) {
        guard shareTasks[id] == nil, let group = shareGroups[id] else { return }
        let grown = group.progress.initializing.isEmpty ? [] : group.topicsWithNewPartitions
        let calls =
            deletions(of: group)
            + group.progress.initializing.sorted().map {
                let state = ShareState(
                    stateEpoch: group.epoch, startOffset: grown.contains($0.topic) ? 0 : -1)
                return ShareStateCall(.initialize, ShareKey(id, $0), state)
            }
        if !calls.isEmpty { start(ShareTask(calls: calls), of: id, &effects) }
    }

    mutating func alterShareOffsets(
        _ offsets: [TopicPartition: Int64], of id: String, _ token: RequestToken, _ now: Moment,
        _ effects: inout [GroupEffect]
    ) throws(GroupError) {
        var group = try idleShareGroup(id, creating: true)
        guard group.progress.deleting.isEmpty else { throw GroupError(.coordinatorLoadInProgress) }
        guard !offsets.isEmpty else { return tell(.share(.changed([:])), of: id, token, &effects) }
        group.progress.initializing.formUnion(
            Set(offsets.keys).subtracting(group.progress.initialized))
        try store(group, now, &effects)
        let calls = offsets.sorted { $0.key < $1.key }.map {
            ShareStateCall(
                .initialize, ShareKey(id, $0), ShareState(stateEpoch: group.epoch, startOffset: $1))
        }
        start(ShareTask(calls: calls, administrator: token), of: id, &effects)
    }

    /// - Parameter topics: nil deletes the state of all topics, and then the group.
    mutating func deleteShareState(
        of id: String, topics: [TopicID]?, _ token: RequestToken, _ now: Moment,
        _ effects: inout [GroupEffect]
    ) throws(GroupError) {
        var group = try idleShareGroup(id, creating: false)
        let known = group.progress.topics
        let deleted = topics.map { known.intersection($0) } ?? known
        group.progress.forget(deleted)
        group.progress.deleting.formUnion(deleted)
        try store(group, now, &effects)
        let task = ShareTask(
            calls: deletions(of: group), administrator: token, deletesGroup: topics == nil)
        start(task, of: id, &effects)
    }

    /// A copy of a group without members or a task. Its new epoch fences the partitions' leaders.
    private func idleShareGroup(_ id: String, creating: Bool) throws(GroupError) -> ShareGroup {
        var group = try shareGroup(id, creating: creating)
        guard group.members.isEmpty else {
            throw GroupError(.nonEmptyGroup, "The group is not empty.")
        }
        guard shareTasks[id] == nil else { throw GroupError(.coordinatorLoadInProgress) }
        group.review(try currentEnvironment(), startsEpoch: true)
        return group
    }

    private func deletions(of group: ShareGroup) -> [ShareStateCall] {
        group.progress.deleting.sorted().flatMap { topic in
            (0..<(environment?.partitionCount(of: topic) ?? 0)).map {
                ShareStateCall(.delete, ShareKey(group.id, topic.uuid, $0))
            }
        }
    }

    private mutating func start(_ task: ShareTask, of id: String, _ effects: inout [GroupEffect]) {
        shareTasks[id] = task
        let order = GroupOrder.changeShareState(group: id, task.calls)
        guard let change = lastChanges[id] else { return effects.append(.order(order)) }
        changes.wait(for: change, .order(order))
    }

    /// - Parameter codes: the result of each of the task's calls.
    mutating func finishShareTask(
        of id: String, _ codes: [ErrorCode], _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        guard let task = shareTasks.removeValue(forKey: id), var group = shareGroups[id] else {
            return
        }
        var results: [TopicPartition: ErrorCode] = [:]
        var undeleted: Set<TopicID> = []
        for (call, code) in zip(task.calls, codes) {
            let partition = call.key.partition
            results[partition] = code
            if call.operation == .delete {
                if code != .none { undeleted.insert(partition.topic) }
            } else if code == .none || code == .fencedStateEpoch {
                group.progress.initializing.remove(partition)
                group.progress.initialized.insert(partition)
            }
        }
        group.progress.deleting = undeleted
        var response = GroupResponse.share(.changed(results))
        do throws(GroupError) {
            group.review(try currentEnvironment())
            try store(group, now, &effects)
            if task.deletesGroup {
                response = .deleted(codes.first { $0 != .none } ?? .none)
                if undeleted.isEmpty { _ = remove(id, &effects) }
            }
        } catch {
            response = .failed(error.code)
        }
        if let token = task.administrator { tell(response, of: id, token, &effects) }
        for (request, client, token) in task.joins {
            do throws(GroupError) {
                guard group.members[request.memberId] != nil else {
                    throw GroupError(.unknownMemberId)
                }
                try shareHeartbeat(request, client, token, mayWait: false, now, &effects)
            } catch {
                tell(error.shareResponse, of: id, token, &effects)
            }
        }
        timers.schedule(.shareTask(group: id), at: now.instant + .seconds(1))
    }
}
