/// What the members of a group were given, have read and have committed: each partition has one
/// member in a generation, no record is passed over, and what was committed stays.
final class GroupHistory {
    private struct Progress {
        /// Some member has read all before it.
        var read: Int64 = 0
        /// Who has it, and since which generation.
        var owner: (generation: Int32, member: Int) = (-1, -1)
        /// The next member begins there or later.
        var committed: Int64 = 0
        /// Of this generation's commits without an answer the least: it may be carried out late.
        var unanswered = Int64.max
    }

    private unowned let world: World
    let name: String
    private var partitions: [PartitionID: Progress] = [:]
    private(set) var commits = 0

    init(_ world: World, name: String) { (self.world, self.name) = (world, name) }

    /// Where the next member begins at least, if it asks now.
    func least(of partition: PartitionID) -> Int64 {
        partitions[partition].map { min($0.committed, $0.unanswered) } ?? 0
    }

    /// A member was given a partition, with what the group has committed of it.
    /// - Parameter least: when it asked for that.
    func assigned(
        _ partition: PartitionID, from offset: Int64, least: Int64, generation: Int32,
        to member: Int
    ) {
        var progress = partitions[partition] ?? Progress()
        if offset < least {
            world.violated(
                "committed offsets are durable", "\(name), \(partition): \(offset) after \(least)")
        }
        if offset > progress.read {
            world.violated(
                "a group reads every record",
                "\(name), \(partition): resumed at \(offset), expected at most \(progress.read)")
        }
        if progress.owner.generation == generation, progress.owner.member != member {
            world.violated(
                "a partition has one owner per generation",
                "\(name), \(partition), \(generation): \(progress.owner.member) and \(member)")
        }
        // It was told late: others have gone on since.
        guard generation >= progress.owner.generation else { return }
        progress.owner = (generation, member)
        (progress.committed, progress.unanswered) = (offset, .max)
        partitions[partition] = progress
    }

    /// Whoever has a partition has read on from where it was.
    func read(_ partition: PartitionID, to offset: Int64) {
        guard let known = partitions[partition]?.read, known < offset else { return }
        partitions[partition]?.read = offset
    }

    /// A commit came to its end.
    /// - Parameter isConfirmed: nil where no answer came.
    func committed(
        _ offset: Int64, of partition: PartitionID, generation: Int32, isConfirmed: Bool?
    ) {
        // One of an earlier generation was in time, or is refused.
        guard let progress = partitions[partition], progress.owner.generation == generation else {
            return
        }
        switch isConfirmed {
        case true?:
            commits += 1
            partitions[partition]?.committed = offset
        case nil:
            partitions[partition]?.unanswered = min(offset, progress.unanswered)
        case false?: break
        }
    }

    func readEnd(of partition: PartitionID) -> Int64 { partitions[partition]?.read ?? 0 }

    /// When nothing is wrong any more, the group has read all.
    func judge(_ histories: Histories, topic: String) {
        for partition in histories.partitions where partition.topic == topic {
            let (read, end) = (
                partitions[partition]?.read ?? 0, histories.acknowledgedEnd(of: partition)
            )
            if read < end {
                world.violated(
                    "groups read every acknowledged record",
                    "\(name), \(partition): \(read) of \(end)")
            }
        }
    }
}
