internal import MillraceStreams

/// The times of one trigger of a Spark query, in Unix milliseconds.
package struct TriggerTimes: Hashable, Sendable {
    /// The value of `current_timestamp()`.
    package var timestamp: Int64
    /// State up to this time is evicted at the end of the trigger. It starts at 0, as in Spark.
    package var watermark: Int64
    /// The previous trigger's `watermark`. Rows up to this time are late.
    package var lateWatermark: Int64
    /// Whether the watermark of several streams is their maximum instead of their minimum.
    package var followsFastestStream = false

    package init(timestamp: Int64, watermark: Int64 = 0, lateWatermark: Int64 = 0) {
        (self.timestamp, self.watermark, self.lateWatermark) = (timestamp, watermark, lateWatermark)
    }
}

/// What the operators of all lanes did in one trigger.
package struct TriggerReport: Sendable {
    /// The event times that one watermark operator saw, in Unix milliseconds.
    package struct EventTimes: Sendable {
        package var minimum = Int64.max
        package var maximum = Int64.min
        package var count: Int64 = 0
        var sum: Int128 = 0

        package var average: Int64 { count == 0 ? 0 : Int64(sum / Int128(count)) }

        mutating func add(_ other: EventTimes) {
            (minimum, maximum) = (min(minimum, other.minimum), max(maximum, other.maximum))
            (count, sum) = (count + other.count, sum + other.sum)
        }
    }

    /// The numbers of one stateful operator.
    package struct StateMetrics: Equatable, Sendable {
        /// Spark's name of the operator.
        package var name: String
        package var rowsTotal = 0
        package var rowsUpdated = 0
        package var rowsRemoved = 0
        package var rowsDropped = 0
        package var memoryBytes = 0
    }

    /// One entry for each watermark operator.
    package var eventTimes: [EventTimes] = []
    /// From the sink to the sources.
    package var stateOperators: [StateMetrics] = []
    package var nextWatermark: Int64
    /// Whether a trigger without data could evict state, because the watermark has moved.
    package var needsAnotherTrigger = false
    /// The earliest processing-time timeout. A trigger without data must run after it.
    package var nextTimeout: Int64?
}

/// One stateful operator's watermarks and counters for the current trigger, in one lane.
final class TriggerState {
    /// What an operator's watermarks and metrics depend on.
    struct Spec: Sendable {
        /// Spark's name of the operator.
        var name: String
        /// How many milliseconds the joins before the operator hold its watermark back; nil if its
        /// input has no watermark.
        var lag: Int64?
        /// Whether Spark runs a trigger without data for the operator when its watermark moves.
        var followsWatermark: Bool
    }

    let spec: Spec
    let node: Int
    /// Rows up to this time are late, in microseconds.
    private(set) var late: Int64 = 0
    /// State up to this time is evicted, in microseconds.
    private(set) var closing: Int64 = 0
    var (updated, removed, dropped) = (0, 0, 0)
    var stores: [StateStore] = []
    /// The memory that the operator keeps between triggers outside `stores`.
    var otherBytes: () -> Int = { 0 }
    /// The earliest processing-time timeout, in Unix milliseconds.
    var nextTimeout: Int64?

    /// Registers the state with its lane.
    init(_ spec: Spec, _ context: OperatorContext, state: String) {
        (self.spec, node) = (spec, context.node)
        context.lane.triggers.states[state] = self
    }

    /// The operator's watermark in microseconds for the query's in milliseconds.
    fileprivate func watermark(for query: Int64) -> Int64 {
        spec.lag.map { min(max(query - $0, 0), 1 << 52) * 1000 } ?? 0
    }

    fileprivate func begin(_ times: TriggerTimes) {
        (late, closing) = (watermark(for: times.lateWatermark), watermark(for: times.watermark))
        (updated, removed, dropped) = (0, 0, 0)
    }

    /// A row without a time is never late.
    @inline(__always)
    func isLate(_ time: Int64?) -> Bool { time.map { $0 <= late } ?? false }

    /// Counts a row if it is late.
    @inline(__always)
    func drops(_ time: Int64?) -> Bool {
        guard isLate(time) else { return false }
        dropped += 1
        return true
    }
}

/// The operators of one lane that take part in triggers.
final class TriggerLane {
    fileprivate(set) var times = TriggerTimes(timestamp: 0)
    /// By state name.
    fileprivate(set) var states: [String: TriggerState] = [:]
    /// By node.
    var watermarks: [Int: WatermarkOperator] = [:]
    /// By the observation's name.
    var observers: [String: ObservationOperator] = [:]
    /// Each is called at the start of every trigger.
    var starters: [() -> Void] = []
    /// The static sides of joins, by node. All lanes use those of the first.
    var tables: [Int: JoinTable] = [:]
}

// The lanes of a query, between their rounds.
extension [QueryLane] {
    package func beginTrigger(_ times: TriggerTimes) {
        for lane in self {
            let triggers = lane.triggers
            (triggers.times, triggers.tables) = (times, self[0].triggers.tables)
            for state in triggers.states.values { state.begin(times) }
            for start in triggers.starters { start() }
            for table in triggers.tables.values where !table.isShared { table.share() }
        }
    }

    /// Call this after the finishers. It changes state, so a commit must follow.
    package func endTrigger() -> TriggerReport {
        guard let first = first?.triggers else { return TriggerReport(nextWatermark: 0) }
        var report = TriggerReport(nextWatermark: first.times.watermark)
        var streams: [Int: Int64] = [:]
        for (node, owner) in first.watermarks.sorted(by: { $0.key < $1.key }) {
            var seen = TriggerReport.EventTimes()
            for lane in self { seen.add(lane.triggers.watermarks[node]?.takeTimes() ?? .init()) }
            report.eventTimes.append(seen)
            streams[owner.stream] = Swift.max(streams[owner.stream] ?? 0, owner.advance(by: seen))
        }
        let watermarks = streams.values
        let combined = first.times.followsFastestStream ? watermarks.max() : watermarks.min()
        report.nextWatermark = Swift.max(report.nextWatermark, combined ?? 0)
        for (name, state) in first.states.sorted(by: { $0.value.node > $1.value.node }) {
            var metrics = TriggerReport.StateMetrics(name: state.spec.name)
            for part in compactMap({ $0.triggers.states[name] }) {
                metrics.rowsTotal += part.stores.reduce(0) { $0 + $1.count }
                metrics.memoryBytes += part.stores.reduce(part.otherBytes()) { $0 + $1.memoryBytes }
                metrics.rowsUpdated += part.updated
                metrics.rowsRemoved += part.removed
                metrics.rowsDropped += part.dropped
                report.nextTimeout = [report.nextTimeout, part.nextTimeout].compactMap(\.self).min()
            }
            report.stateOperators.append(metrics)
            if state.spec.followsWatermark,
                state.watermark(for: report.nextWatermark) > state.closing
            {
                report.needsAnotherTrigger = true
            }
        }
        return report
    }
}

/// Reads a whole store in as many steps as the work budget requires.
struct StoreCursor {
    private var next: [UInt8] = []

    /// - Parameter isWanted: With false, the scan ends early.
    /// - Returns: whether entries are left. Otherwise the next call starts again.
    mutating func scan(
        _ store: StateStore, _ wiring: Wiring, while isWanted: () -> Bool = { true },
        _ body: (_ key: Bytes, _ value: Bytes) -> Void
    ) -> Bool {
        var rest: [UInt8]?
        next.withUnsafeBufferPointer { start in
            store.scan(from: start, to: nil) { key, value in
                guard isWanted() else { return false }
                if wiring.hasBudget { body(key, value) } else { rest = Array(key) }
                return rest == nil
            }
        }
        next = rest ?? []
        return rest != nil
    }
}

extension ValueReader {
    /// The timestamp, or the end of the window, in one column of an encoded row.
    @inline(__always)
    static func eventTime(in row: Bytes, column: Int) -> Int64? {
        var reader = ValueReader(row)
        for _ in 0..<column { reader.skip() }
        guard reader.rest.first ?? 0 >= 128 else { return reader.integer() }
        var window = ValueReader(reader.bytes() ?? .empty)
        window.skip()
        return window.integer()
    }
}
