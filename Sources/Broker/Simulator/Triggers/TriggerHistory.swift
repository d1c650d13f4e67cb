internal import MillraceClientCore

/// The position of a query: its next trigger, and that trigger's input.
struct TriggerPosition: Equatable {
    static let key = Array("trigger".utf8)

    var id: Int64 = 0
    var start: Int64 = 0
    /// Equals `start` until the trigger is planned.
    var end: Int64 = 0

    var isPlanned: Bool { end > start }
    var next: TriggerPosition { TriggerPosition(id: id + 1, start: end, end: end) }
    var bytes: [UInt8] { TriggerRow.bytes(of: [id, start, end]) }

    func record(in partition: NamedPartition) -> ProducerRecord {
        ProducerRecord(
            topic: partition.topic, partition: partition.index, key: Self.key, value: bytes)
    }
}

extension TriggerPosition {
    init(_ bytes: [UInt8]) {
        let numbers = TriggerRow.numbers(in: bytes) + [0, 0, 0]
        self.init(id: numbers[0], start: numbers[1], end: numbers[2])
    }
}

/// What the driver's producer has sent for one trigger.
package struct TriggerCost: Equatable, Sendable {
    package var transactions = 0
    package var requests = 0
}

/// What the processes of a simulated query have done.
package struct TriggerCounts: Equatable, Sendable, CustomStringConvertible {
    package var processes = 0
    /// Triggers that ended with spilled state.
    package var spills = 0
    /// Lanes that continued from a local copy.
    package var continuedCopies = 0
    package var damagedCopies = 0
    package var repeatedSinkCalls = 0
    /// Attempts with at least one executor.
    package var attempts = 0
    /// Transactions that were committed with the records of executors.
    package var sharedCommits = 0
    /// Hidden files that executors have written.
    package var executorFiles = 0
    /// Shared transactions that were aborted and written again in the same attempt.
    package var rewrites = 0
    /// Transactional ids that were taken again after they had expired.
    package var renewedIDs = 0
    /// The triggers of up to three records, after the faults have ended.
    package var smallTriggers: [TriggerCost] = []

    package var description: String {
        "\(processes) processes, \(spills) triggers with spills, \(continuedCopies) copies "
            + "continued, \(damagedCopies) damaged, \(repeatedSinkCalls) repeated sink calls"
            + (attempts == 0
                ? ""
                : ", \(attempts) attempts, \(sharedCommits) shared commits, \(rewrites) rewrites")
    }
}

/// Compares the committed output and the sink's calls with a plain loop over the input.
final class TriggerHistory {
    private unowned let world: World
    private let repeatsSinkCalls: Bool
    var counts = TriggerCounts()
    /// The input topic by offset.
    private(set) var input: [TriggerRow] = []
    /// The trigger after the last committed one.
    private(set) var position = TriggerPosition()
    private(set) var outputCount = 0
    /// Nil unless the sink writes files.
    let files: TriggerFiles?
    /// By output partition, the rows of the trigger that is being read.
    private var rows: [[TriggerRow]]
    /// By output partition, the triggers that another partition has not ended yet.
    private var ended: [[(trigger: TriggerPosition, rows: [TriggerRow])]]
    private var sinkCalls: [Int64: [TriggerRow]] = [:]
    /// By process, the offset of its claim in the log.
    private var claims: [Int: Int64] = [:]
    private var hashes: [Int64: Int64] = [:]
    private var totals: [Int64: Int64] = [:]

    init(_ world: World, repeatsSinkCalls: Bool, partitions: Int32, files: TriggerFiles?) {
        self.world = world
        self.repeatsSinkCalls = repeatsSinkCalls
        self.files = files
        rows = (0..<partitions).map { _ in [] }
        ended = (0..<partitions).map { _ in [] }
    }

    func read(input value: [UInt8], at offset: Int64) {
        if offset != input.count { world.violated("the input has no gaps", "offset \(offset)") }
        input.append(TriggerRow(value))
    }

    /// Takes a committed record of the output. A trigger's last record in each partition has its
    /// position.
    func read(output value: [UInt8], key: [UInt8]?, partition: Int) {
        guard key == TriggerPosition.key else { return rows[partition].append(TriggerRow(value)) }
        ended[partition].append((TriggerPosition(value), rows[partition]))
        rows[partition] = []
        guard ended.allSatisfy({ !$0.isEmpty }) else { return }
        let parts = ended.indices.map { ended[$0].removeFirst() }
        let trigger = parts[0].trigger
        let found = parts.flatMap(\.rows).sorted()
        guard trigger.id == position.id, trigger.start == position.start,
            parts.allSatisfy({ $0.trigger == trigger })
        else {
            return world.violated(
                "each trigger is committed once", "\(parts.map(\.trigger)), expected \(position)")
        }
        let expected = loop(over: input[Int(trigger.start)..<Int(trigger.end)])
        if found != expected {
            world.violated(
                "a trigger equals a loop over its input",
                "\(trigger): \(Self.difference(found, expected))")
        }
        if repeatsSinkCalls, sinkCalls[trigger.id] != found {
            world.violated("the sink gets each committed trigger", "\(trigger)")
        }
        position = trigger.next
        outputCount = outputCount + found.count
        files?.expect(found)
    }

    func noteClaim(by process: Int, at offset: Int64) {
        if offset >= 0 { claims[process] = offset }
    }

    /// - Parameter offset: That of the trigger's record in the log.
    func noteCommit(by process: Int, at offset: Int64) {
        guard let own = claims[process], claims.values.contains(where: { own < $0 && $0 < offset })
        else { return }
        world.violated("a replaced run does not commit", "process \(process) at offset \(offset)")
    }

    func callSink(id: Int64, rows: [TriggerRow]) {
        let rows = rows.sorted()
        guard let earlier = sinkCalls.updateValue(rows, forKey: id) else { return }
        counts.repeatedSinkCalls += 1
        guard earlier != rows else { return }
        world.violated(
            "a repeated sink call has the same rows",
            "trigger \(id): \(Self.difference(rows, earlier))")
    }

    private func loop(over rows: ArraySlice<TriggerRow>) -> [TriggerRow] {
        var changed: Set<Int64> = []
        for row in rows {
            let hash = TriggerPlan.hash(hashes[row.key] ?? 0, row.value)
            let group = TriggerPlan.group(of: row.key)
            hashes[row.key] = TriggerPlan.deletes(row.value) ? nil : hash
            totals[group, default: 0] &+= hash
            changed.insert(group)
        }
        return changed.sorted().map { TriggerRow(key: $0, value: totals[$0] ?? 0) }
    }

    private static func difference(_ found: [TriggerRow], _ expected: [TriggerRow]) -> String {
        let keys = Set(found).symmetricDifference(expected).map(\.key)
        return "\(found.count) rows, expected \(expected.count); the keys "
            + "\(Set(keys).sorted()) differ"
    }
}
