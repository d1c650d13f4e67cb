/// One record as producers make them: who, and which of its records in this partition.
struct Mark: Hashable, CustomStringConvertible {
    var producer: UInt16
    /// From 0, without gaps.
    var count: UInt32
    var description: String { "\(producer):\(count)" }

    init(producer: UInt16, count: UInt32) { (self.producer, self.count) = (producer, count) }

    var bytes: [UInt8] {
        [UInt8(producer >> 8), UInt8(truncatingIfNeeded: producer)]
            + (0..<4).map { UInt8(truncatingIfNeeded: count >> (24 - 8 * $0)) }
    }

    init?(_ bytes: UnsafeRawBufferPointer?) {
        guard let bytes, bytes.count == 6 else { return nil }
        producer = UInt16(bytes[0]) << 8 | UInt16(bytes[1])
        count = bytes[2...].reduce(0) { $0 << 8 | UInt32($1) }
    }
}

/// What clients were told of each partition's records, which must all be one history: no
/// acknowledged record lost or moved, each offset with one record for ever, each producer's records
/// once and in order.
final class Histories {
    private struct History {
        /// By offset; nil where nobody was told.
        var marks: [Mark?] = []
        /// The end of what is acknowledged; exclusive.
        var acknowledged = 0
        /// The greatest end that a client was told, or has seen.
        var end: Int64 = 0
    }

    private unowned let world: World
    private var histories: [PartitionID: History] = [:]
    private(set) var acknowledged = 0
    private(set) var read = 0

    init(_ world: World) { self.world = world }

    /// In order.
    private(set) var partitions: [PartitionID] = []

    func acknowledgedEnd(of partition: PartitionID) -> Int64 {
        Int64(histories[partition]?.acknowledged ?? 0)
    }

    /// How many records each producer has in these partitions, as far as anybody was told.
    func recordsByProducer(in partitions: [PartitionID]) -> [Int: Int] {
        var counts: [Int: Int] = [:]
        for partition in partitions {
            for case let mark? in histories[partition]?.marks ?? [] {
                counts[Int(mark.producer), default: 0] += 1
            }
        }
        return counts
    }

    func begin(_ partition: PartitionID) {
        histories[partition] = History()
        partitions = histories.keys.sorted()
    }

    func end(of partition: PartitionID) -> Int64 { histories[partition]?.end ?? 0 }

    func told(end: Int64, of partition: PartitionID) {
        if end > self.end(of: partition) { histories[partition]?.end = end }
    }

    /// A producer was told where its records are.
    func acknowledged(_ marks: [Mark], at offset: Int64, in partition: PartitionID) {
        acknowledged += marks.count
        // −1: a repeat of what was written long ago.
        guard offset >= 0 else { return }
        for (index, mark) in marks.enumerated() {
            note(mark, at: Int(offset) + index, in: partition, "acknowledged")
        }
        let end = Int(offset) + marks.count
        let known = histories[partition]?.acknowledged ?? 0
        histories[partition]?.acknowledged = max(known, end)
    }

    /// A reader has seen a record.
    func read(_ mark: Mark, at offset: Int64, in partition: PartitionID) {
        read += 1
        note(mark, at: Int(offset), in: partition, "read")
    }

    private func note(_ mark: Mark, at offset: Int, in partition: PartitionID, _ how: String) {
        guard let count = histories[partition]?.marks.count else { return }
        told(end: Int64(offset) + 1, of: partition)
        guard offset < count + 1_000_000 else {
            return world.violated("offsets have no gaps", "\(partition): \(offset) after \(count)")
        }
        if offset >= count {
            histories[partition]?.marks += Array(repeating: nil, count: offset + 1 - count)
        }
        guard let known = histories[partition]?.marks[offset], known != mark else {
            histories[partition]?.marks[offset] = mark
            return
        }
        world.violated(
            "the record at an offset never changes",
            "\(partition) at \(offset): \(how) \(mark), expected \(known)")
    }
}
