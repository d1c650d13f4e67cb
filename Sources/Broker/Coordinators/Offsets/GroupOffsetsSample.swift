/// A copy of the committed offsets of consumer groups, for metrics. Its size is bounded.
package struct GroupOffsetsSample: Sendable {
    /// One group with all its committed offsets.
    package struct Entry: Sendable {
        package var id: String
        package var members: Int
        package var offsets: [(topic: String, partition: Int32, offset: Int64)]
    }

    /// A longer group id would be repeated in every series, so its group is omitted.
    package static let idBytesMax = 255

    package private(set) var groups: [Entry] = []
    /// Offsets of the groups that were left out.
    package private(set) var omitted = 0
    private var room: Int

    package init(offsetsMax: Int) { room = offsetsMax }

    /// Adds a group with all its offsets or not at all, so that its lag is never a partial sum.
    package mutating func add(id: String, offsetCount: Int, _ entry: () -> Entry) {
        guard offsetCount <= room, id.utf8.count <= Self.idBytesMax else {
            omitted += offsetCount
            return
        }
        room -= offsetCount
        groups.append(entry())
    }
}

extension GroupCoordinator {
    /// Adds the share groups and the groups that have committed offsets. Offsets of open
    /// transactions do not count.
    package func sampleOffsets(into sample: inout GroupOffsetsSample) {
        guard isLoaded, !hasLostState else { return }
        for id in groupIDs {
            let count = offsets.count(in: id)
            guard count > 0 || shareGroups[id] != nil else { continue }
            sample.add(id: id, offsetCount: max(1, count)) {
                let committed = offsets.fetch(id, nil, requiresStable: false).flatMap { topic in
                    topic.partitions.filter { $0.offset >= 0 }.map {
                        (topic: topic.name, partition: $0.index, offset: $0.offset)
                    }
                }
                return GroupOffsetsSample.Entry(
                    id: id, members: group(id)?.memberCount ?? 0, offsets: committed)
            }
        }
    }
}
