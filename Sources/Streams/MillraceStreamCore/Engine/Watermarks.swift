internal import MillraceClientCore
internal import MillraceStreams

/// Keeps the watermarks of a lane's keyed operators, exchanges them with the other lanes, and
/// stores them. A watermark follows the elements that it covers in the same transaction.
final class Watermarks {
    /// The changelog name of the lane's wall clock.
    private static let wallClockName = "/clock"
    /// How often a watermark that follows the wall clock advances, in milliseconds.
    private static let tick: Int64 = 1000

    private let scope: LaneScope
    private let wiring: Wiring
    private let control: ControlRecords
    let clocks: LaneClocks
    /// By node.
    private(set) var operators: [Int: OperatorWatermark] = [:]
    /// The clocks that each operator depends on.
    private(set) var inputs: [Int: [Int]] = [:]
    /// Whether lanes adopt each other's watermarks, so that they end up equal.
    var equalizes = false
    private var equalized: [Int: Int64] = [:]
    /// With `advanceWhenIdle`: an idle operator's watermark minus the wall time.
    private var idleOffsets: [Int: Int64] = [:]
    /// The stored watermarks of `eventTime` nodes after a shuffle.
    private var keyedMarks: [String: Int64] = [:]
    let usesProcessingTime: Bool

    init(_ scope: LaneScope, _ wiring: Wiring, _ control: ControlRecords) {
        self.scope = scope
        self.wiring = wiring
        self.control = control
        clocks = LaneClocks(scope, wiring)
        let plan = scope.plan
        usesProcessingTime = plan.nodes.contains { $0.role == .processingTime }
        for node in plan.nodes where !node.timeWriters.isEmpty {
            operators[node.id] = OperatorWatermark(label: scope.labels[node.id], lanes: scope.lanes)
            inputs[node.id] = Set(node.timeWriters.flatMap { plan.clocks(of: $0) }).sorted()
        }
    }

    /// Whether a watermark waits for lanes that were idle and may have records now.
    var isAwaiting: Bool { operators.values.contains(where: \.isAwaiting) }

    /// Whether an operator never gets a watermark, because an input has no event time.
    func isUnused(_ node: Int) -> Bool {
        (inputs[node] ?? []).contains { input in
            guard scope.plan.nodes[input].role != .processingTime else { return false }
            return wiring.clocks[input] == nil || isUnused(input)
        }
    }

    func doubtIdleLanes() { for node in operators.keys { operators[node]?.doubtIdleLanes() } }

    func stopAwaiting() { for node in operators.keys { operators[node]?.stopAwaiting() } }

    /// Applies another lane's report.
    /// - Returns: whether the name is an operator's.
    func note(_ key: LaneKey, _ time: Int64) -> Bool {
        guard let node = scope.receivers[key.name] else { return false }
        operators[node]?.note(time, slice: key.slice)
        return true
    }

    /// Prepares for elements of a partition; the index after the last stands for keyed results.
    func willRead(partition index: Int) {
        wiring.partition.pointee = index
        for (node, watermark) in operators where watermark.value > .min {
            clocks.raise(partition: index, at: inputs[node] ?? [], to: watermark.value)
        }
    }

    /// When a quiet period of all lanes ends, every partition gets a new idle timeout: records that
    /// were sent to all partitions reach one of them first.
    func wakeIfNeeded() {
        let isAwake = operators.contains { node, watermark in
            watermark.isAwoken
                || watermark.isIdle
                    && clocks.report(for: inputs[node] ?? []).time < OperatorWatermark.idle
        }
        guard isAwake else { return }
        clocks.wake()
        for node in operators.keys { operators[node]?.isAwoken = false }
    }

    /// Reports this lane's watermark for an operator, and advances the operator's.
    func advance(_ node: Int) {
        guard var watermark = operators[node] else { return }
        let label = watermark.label
        let lane = Int64(scope.lane)
        var (time, highest) = clocks.report(for: inputs[node] ?? [])
        // With a new time in every batch, the lanes would keep triggering each other.
        if usesProcessingTime, scope.lanes > 1, time == wiring.wallTime.pointee {
            time -= time % Self.tick
        }
        var reports = [(slice: lane, time: time)]
        if time == OperatorWatermark.idle {
            reports.insert((lane + OperatorWatermark.Slot.highest, highest), at: 0)
        }
        for (slice, time) in reports where watermark.note(time, slice: slice) {
            control.announce(label, slice: slice, number: time)
        }
        // That report was this lane's own.
        watermark.isAwoken = false
        watermark.advance()
        if scope.plan.advanceWhenIdle { followWallClock(&watermark, of: node) }
        if equalizes, equalized.updateValue(watermark.value, forKey: node) != watermark.value {
            control.announce(label, slice: OperatorWatermark.Slot.peer, number: watermark.value)
        }
        for (slice, time) in watermark.takeChanges() {
            control.store(label, slice: slice, number: time)
        }
        wiring.arrival(node).pointee = watermark.value
        operators[node] = watermark
        let holdsElements =
            scope.plan.nodes[node].role == .window || wiring.receivers[node]?.waitsForTime == true
        if watermark.isIdle, !holdsElements, !scope.plan.advanceWhenIdle {
            clocks.idleOperators.insert(node)
        } else {
            clocks.idleOperators.remove(node)
        }
    }

    private func followWallClock(_ watermark: inout OperatorWatermark, of node: Int) {
        let highest = watermark.highestOfIdleLanes
        guard watermark.isIdle, highest > .min, !Wiring.hasEnded(watermark.value) else {
            idleOffsets[node] = nil
            return
        }
        let now = wiring.wallTime.pointee
        let timeout = scope.plan.idleTimeout?.wholeMilliseconds
        let offset = idleOffsets[node] ?? max(highest + (timeout ?? 0), watermark.value) - now
        idleOffsets[node] = offset
        watermark.raise(to: now + offset)
    }

    /// The wall time at which a watermark that follows the clock advances next.
    var nextTick: Int64 {
        guard usesProcessingTime || !idleOffsets.isEmpty else { return .max }
        return (wiring.wallTime.pointee / Self.tick + 1) * Self.tick
    }

    // MARK: Checkpoints

    /// Stores the watermarks of `eventTime` nodes after a shuffle.
    func storeKeyedMarks() {
        let marks = clocks.marks(ofPartition: scope.partitions.count)
        for (label, mark) in marks.sorted(by: <) where keyedMarks[label] != mark {
            control.store(label, number: mark)
        }
        keyedMarks = marks
    }

    /// Stores the wall clock, so that it does not go back on another host.
    func storeWallClock() {
        guard usesProcessingTime || scope.hasExchange else { return }
        control.store(Self.wallClockName, number: wiring.wallTime.pointee)
    }

    func restore(_ key: LaneKey, _ time: Int64) {
        if let node = scope.receivers[key.name] {
            operators[node]?.restore(time, slice: key.slice)
        } else if key.name == Self.wallClockName {
            wiring.wallTime.pointee = max(wiring.wallTime.pointee, time)
        } else {
            keyedMarks[key.name] = time
        }
    }

    /// Applies the restored watermarks.
    func settle(positions: [NamedPartition: Position]) {
        for (index, partition) in scope.partitions.enumerated() {
            clocks.restore(positions[partition]?.times ?? [:], partition: index)
        }
        clocks.restore(keyedMarks, partition: scope.partitions.count)
        for (node, watermark) in operators { wiring.arrival(node).pointee = watermark.value }
    }
}
