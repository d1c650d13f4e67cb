internal import MillraceBase

/// A group of any type, as offsets and the admin APIs see it.
enum StoredGroup {
    case classic(ClassicGroup)
    case consumer(ConsumerGroup)
    case share(ShareGroup)

    /// The type and state that ListGroups reports.
    var kind: GroupCounts.Kind {
        switch self {
        case .classic(let group): GroupCounts.Kind(type: "classic", state: group.state.rawValue)
        case .consumer(let group): GroupCounts.Kind(type: "consumer", state: group.state.rawValue)
        case .share(let group): GroupCounts.Kind(type: "share", state: group.stateName)
        }
    }

    /// Nil for a group that only stores offsets.
    var protocolType: String? {
        switch self {
        case .classic(let group): group.protocolType
        case .consumer: EmbeddedProtocol.type
        case .share: "share"
        }
    }

    var memberCount: Int {
        switch self {
        case .classic(let group): group.members.count
        case .consumer(let group): group.members.count
        case .share(let group): group.members.count
        }
    }

    var isEmpty: Bool {
        switch self {
        case .classic(let group): group.state == .empty
        case .consumer(let group): group.members.isEmpty
        case .share(let group): group.members.isEmpty
        }
    }

    /// When the last member left, if the group is empty and the time is known.
    var emptiedAt: Timestamp? {
        guard isEmpty, protocolType != nil else { return nil }
        switch self {
        case .classic(let group): return group.stateTimestamp
        case .consumer(let group): return group.emptiedAt
        case .share: return nil
        }
    }

    /// The topics that the members subscribe to; nil if a subscription cannot be read.
    var subscribedTopics: Set<String>? {
        switch self {
        case .classic(let group): group.subscribedTopics()
        case .consumer(let group): group.subscribedTopics
        case .share(let group): group.subscribedTopics
        }
    }

    /// The topics whose offsets must not expire; nil means all topics.
    var topicsInUse: Set<String>? {
        guard case .classic(let group) = self, group.protocolType != nil, !isEmpty else {
            return subscribedTopics
        }
        let isKnown = group.state == .stable && group.protocolType == EmbeddedProtocol.type
        return isKnown ? subscribedTopics : nil
    }
}

// A group id is in at most one of the coordinator's three tables.
extension GroupCoordinator {
    /// The ids of all groups in byte order.
    var groupIDs: [String] {
        (classic.sortedNames + consumerGroups.sortedNames + shareGroups.sortedNames)
            .sorted { ExactName($0) < ExactName($1) }
    }

    func group(_ id: String) -> StoredGroup? {
        classic[id].map { .classic($0) } ?? consumerGroups[id].map { .consumer($0) }
            ?? shareGroups[id].map { .share($0) }
    }

    /// Removes an empty group from memory.
    /// - Returns: the tombstones that remove it from the log.
    mutating func removeEmptyGroup(_ id: String) -> [CoordinatorRecord] {
        precondition(group(id)?.memberCount ?? 0 == 0, "only an empty group can be removed")
        if let group = shareGroups.removeValue(forKey: id) { return group.tombstones }
        guard let group = classic.removeValue(forKey: id) else { return retireConsumerGroup(id) }
        for timer in group.pending.values { timers.cancel(timer) }
        return [GroupRecords.group(id, nil)]
    }
}
