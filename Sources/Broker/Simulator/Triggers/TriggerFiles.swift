internal import MillraceClientCore

/// The directory of a file sink. It checks that the visible files of each committed trigger get
/// that trigger's rows, and keep them.
final class TriggerFiles {
    /// The hidden files that a commit lists.
    struct Listing {
        static let key = Array("files".utf8)

        var batch: Int64
        /// Differs for each attempt to write them.
        var run: Int64
        var count: Int64

        init(_ numbers: [Int64]) {
            batch = numbers[0]
            run = numbers[1]
            count = numbers[2]
        }

        var bytes: [UInt8] { TriggerRow.bytes(of: [batch, run, count]) }

        var record: ProducerRecord {
            ProducerRecord(
                topic: TriggerJob.log.topic, partition: TriggerJob.log.index, key: Self.key,
                value: bytes)
        }
    }

    private unowned let world: World
    /// By batch, and then by run and part.
    private var hidden: [Int64: [[Int64]: [TriggerRow]]] = [:]
    /// By batch, and then by part.
    private var visible: [Int64: [Int64: [TriggerRow]]] = [:]
    private var committed: [[TriggerRow]] = []
    /// The batches before this one have been visible with all their rows.
    private var completeCount = 0

    init(_ world: World) { self.world = world }

    func writeHidden(_ rows: [TriggerRow], part: Int64, of listing: Listing) {
        hidden[listing.batch, default: [:]][[listing.run, part]] = rows
    }

    /// Renames a hidden file, unless another process has done so.
    func publish(part: Int64, of listing: Listing) {
        guard let rows = hidden[listing.batch]?.removeValue(forKey: [listing.run, part]) else {
            return
        }
        visible[listing.batch, default: [:]][part] = rows
        check(listing.batch)
    }

    func removeHidden(of batch: Int64) { hidden[batch] = nil }

    /// Takes the sorted rows of the next committed trigger.
    func expect(_ rows: [TriggerRow]) {
        committed.append(rows)
        check(Int64(committed.count - 1))
    }

    private func isExact(_ batch: Int) -> Bool {
        (visible[Int64(batch)] ?? [:]).values.joined().sorted() == committed[batch]
    }

    private func check(_ batch: Int64) {
        if batch < completeCount, !isExact(Int(batch)) {
            world.violated("visible files keep their rows", "trigger \(batch)")
        }
        while isBehind, isExact(completeCount) { completeCount += 1 }
    }

    var isBehind: Bool { completeCount < committed.count }

    func judge() {
        guard isBehind else { return }
        world.violated("visible files have the rows of each trigger", "trigger \(completeCount)")
    }
}
