internal import MillraceBase

/// Offsets that are committed within transactions which have not ended: nobody sees them yet.
struct PendingOffsets {
    /// One partition's, of one producer.
    struct Held {
        var entry: CommittedOffsets.Entry
        /// Its place in the order of the log.
        let number: Int
        /// Another that comes later in the log counts already.
        var isReplaced = false
    }

    private struct GroupPlace: Hashable {
        var group: ExactName
        var place: CommittedOffsets.Place
    }

    private var groups: NameMap<[CommittedOffsets.Place: [Int64: Held]]> = [:]
    private var producers: [Int64: Set<GroupPlace>] = [:]
    /// How many were put here.
    private var count = 0

    var isEmpty: Bool { producers.isEmpty }

    func has(_ group: String) -> Bool { groups[group] != nil }
    func has(_ group: String, _ place: CommittedOffsets.Place) -> Bool {
        groups[group]?[place] != nil
    }

    mutating func put(
        _ group: String, _ place: CommittedOffsets.Place, _ entry: CommittedOffsets.Entry,
        of producer: Int64
    ) {
        count += 1
        groups[group, default: [:]][place, default: [:]][producer] =
            Held(entry: entry, number: count)
        producers[producer, default: []].insert(
            GroupPlace(group: ExactName(group), place: place))
    }

    /// An offset counts from now on: those that come before it in the log never will.
    /// - Parameter number: where it comes, if it was held here; else after all that are.
    mutating func replace(
        _ group: String, _ place: CommittedOffsets.Place, before number: Int = .max
    ) {
        for (producer, held) in groups[group]?[place] ?? [:] where held.number < number {
            groups[group]?[place]?[producer]?.isReplaced = true
        }
    }

    mutating func remove(_ group: String, _ place: CommittedOffsets.Place) {
        for producer in (groups[group]?[place] ?? [:]).keys { remove(group, place, of: producer) }
    }

    private mutating func remove(
        _ group: String, _ place: CommittedOffsets.Place, of producer: Int64
    ) {
        groups[group]?[place]?[producer] = nil
        if groups[group]?[place]?.isEmpty == true { groups[group]?[place] = nil }
        if groups[group]?.isEmpty == true { groups[group] = nil }
        producers[producer]?.remove(GroupPlace(group: ExactName(group), place: place))
        if producers[producer]?.isEmpty == true { producers[producer] = nil }
    }

    /// Takes out what a producer's transaction holds.
    mutating func take(
        _ producer: Int64
    ) -> [(group: String, place: CommittedOffsets.Place, Held)] {
        (producers[producer] ?? []).compactMap { held in
            let group = held.group.text
            defer { remove(group, held.place, of: producer) }
            return groups[group]?[held.place]?[producer].map { (group, held.place, $0) }
        }
    }

    /// For which topics of its name the partition's offsets are.
    func topicIDs(_ group: String, _ place: CommittedOffsets.Place) -> [Uuid] {
        (groups[group]?[place] ?? [:]).values.map(\.entry.topicID)
    }

    /// All groups with their partitions.
    var places: [(group: String, places: [CommittedOffsets.Place])] {
        groups.entries.map { ($0.name, Array($0.value.keys)) }
    }

    func places(in group: String) -> [CommittedOffsets.Place] { Array((groups[group] ?? [:]).keys) }
}
