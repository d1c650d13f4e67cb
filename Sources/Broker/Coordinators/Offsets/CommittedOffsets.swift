internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol

/// The committed offsets of all groups of a coordinator.
struct CommittedOffsets {
    /// One partition's.
    struct Entry: Equatable {
        var offset: Int64
        var leaderEpoch: Int32
        var metadata: String
        var committed: Timestamp
        /// Of clients before version 5, which said how long; nil: the broker's retention.
        var expires: Timestamp?
        var topicID: Uuid
    }

    /// A partition of a topic by name, as the records have it.
    struct Place: Hashable, Comparable {
        var topic: String
        var partition: Int32

        static func < (a: Self, b: Self) -> Bool {
            (a.topic, a.partition) < (b.topic, b.partition)
        }
    }

    /// A group's offsets of one topic.
    private struct TopicEntries {
        private(set) var entries: [Int32: Entry] = [:]
        /// For which topic of the name they all are; nil if they do not say the same.
        private(set) var id: Uuid?

        mutating func put(_ partition: Int32, _ entry: Entry) {
            if entries.isEmpty { id = entry.topicID } else if id != entry.topicID { id = nil }
            entries[partition] = entry
        }

        mutating func remove(_ partition: Int32) { entries[partition] = nil }
    }

    private var groups: NameMap<[String: TopicEntries]> = [:]
    private var pending = PendingOffsets()

    /// Whether a group has offsets, also those of open transactions.
    func has(_ group: String) -> Bool { groups[group] != nil || pending.has(group) }

    /// The groups that have offsets, including those of open transactions.
    var groupIDs: [String] { groups.sortedNames + pending.places.map(\.group) }

    /// Whether there is something to forget.
    func has(_ group: String, _ place: Place) -> Bool {
        entry(group, place) != nil || pending.has(group, place)
    }

    /// Whether a transaction that is open may still change an offset.
    func isUnstable(_ group: String, _ place: Place) -> Bool { pending.has(group, place) }

    mutating func put(_ group: String, _ place: Place, _ entry: Entry) {
        groups[group, default: [:]][place.topic, default: TopicEntries()]
            .put(place.partition, entry)
    }

    /// Forgets an offset, and those of open transactions with it.
    mutating func remove(_ group: String, _ place: Place) {
        if !pending.isEmpty { pending.remove(group, place) }
        groups[group]?[place.topic]?.remove(place.partition)
        let left = groups[group]?[place.topic]?.entries
        if left?.isEmpty == true { groups[group]?[place.topic] = nil }
        if groups[group]?.isEmpty == true { groups[group] = nil }
    }

    func entry(_ group: String, _ place: Place) -> Entry? {
        groups[group]?[place.topic]?.entries[place.partition]
    }

    /// How many entries a group has.
    func count(in group: String) -> Int {
        (groups[group] ?? [:]).values.reduce(0) { $0 + $1.entries.count }
    }

    /// The places of a group whose entries fulfil a condition, in order.
    func places(in group: String, where isWanted: (Place, Entry) -> Bool) -> [Place] {
        var found: [Place] = []
        for (topic, known) in groups[group] ?? [:] {
            for (partition, entry) in known.entries {
                let place = Place(topic: topic, partition: partition)
                if isWanted(place, entry) { found.append(place) }
            }
        }
        return found.sorted()
    }

    /// Topics that have an entry in any group, in order.
    var topics: [String] {
        var found = Set(pending.places.flatMap(\.places).map(\.topic))
        for topics in groups.values { found.formUnion(topics.keys) }
        return found.sorted()
    }

    /// All places of a group, in order.
    func places(in group: String) -> [Place] {
        Set(places(in: group) { _, _ in true } + pending.places(in: group)).sorted()
    }

    /// Places of some topics in all groups, in order.
    /// - Parameter id: groups all of whose offsets are for the topic of this id, or do not say for
    ///   which, are left out.
    func places(of topics: [String], unless id: Uuid?) -> [(group: String, places: [Place])] {
        var found: NameMap<Set<Place>> = [:]
        for (group, known) in groups.entries {
            for topic in topics {
                guard let known = known[topic] else { continue }
                if id != nil, known.id == id || known.id == .zero { continue }
                found[group, default: []].formUnion(
                    known.entries.keys.map { Place(topic: topic, partition: $0) })
            }
        }
        for (group, places) in pending.places {
            let wanted = places.filter { topics.contains($0.topic) }
            if !wanted.isEmpty { found[group, default: []].formUnion(wanted) }
        }
        return found.sortedNames.map { ($0, found[$0, default: []].sorted()) }
    }

    /// For which topics of its name a place has offsets.
    func topicIDs(_ group: String, _ place: Place) -> [Uuid] {
        (entry(group, place).map { [$0.topicID] } ?? []) + pending.topicIDs(group, place)
    }

    /// What OffsetFetch tells: −1 for partitions without an offset.
    /// - Parameter requiresStable: what an open transaction may change is refused (KIP-447).
    func fetch(
        _ group: String, _ topics: [OffsetTopic]?, requiresStable: Bool
    ) -> [FetchedTopic] {
        let wanted =
            topics
            ?? (groups[group] ?? [:]).keys.sorted().map { topic in
                OffsetTopic(
                    name: topic, partitions: (groups[group]?[topic]?.entries ?? [:]).keys.sorted())
            }
        return wanted.map { topic in
            FetchedTopic(
                name: topic.name,
                partitions: topic.partitions.map { partition in
                    let place = Place(topic: topic.name, partition: partition)
                    guard !requiresStable || !isUnstable(group, place) else {
                        return FetchedTopic.Partition(
                            index: partition, offset: -1, leaderEpoch: -1, metadata: "",
                            errorCode: .unstableOffsetCommit)
                    }
                    let entry = groups[group]?[topic.name]?.entries[partition]
                    return FetchedTopic.Partition(
                        index: partition, offset: entry?.offset ?? -1,
                        leaderEpoch: entry?.leaderEpoch ?? -1, metadata: entry?.metadata ?? "")
                })
        }
    }

    mutating func replay(_ group: String, _ place: Place, _ value: OffsetCommitValue?) {
        guard let value else { return remove(group, place) }
        put(group, place, Entry(value))
        if !pending.isEmpty { pending.replace(group, place) }
    }

    /// An offset is committed as part of a producer's transaction.
    mutating func hold(
        _ group: String, _ place: Place, _ value: OffsetCommitValue, for producer: Int64
    ) {
        pending.put(group, place, Entry(value), of: producer)
    }

    /// A producer's transaction has ended. Of several that were open together the offset counts
    /// that comes last in the log, whichever ended first: it is the one that compaction keeps.
    /// - Returns: the groups that it had offsets of.
    mutating func end(_ producer: Int64, isCommit: Bool) -> Set<ExactName> {
        let held = pending.take(producer)
        for (group, place, offset) in held where isCommit && !offset.isReplaced {
            put(group, place, offset.entry)
            pending.replace(group, place, before: offset.number)
        }
        return Set(held.map { ExactName($0.group) })
    }
}

extension CommittedOffsets.Entry {
    fileprivate init(_ value: OffsetCommitValue) {
        self.init(
            offset: value.offset, leaderEpoch: value.leaderEpoch, metadata: value.metadata,
            committed: Timestamp(value.commitTimestamp),
            expires: value.expireTimestamp < 0 ? nil : Timestamp(value.expireTimestamp),
            topicID: value.topicId)
    }
}
