internal import MillraceStreams

/// The times of one trigger of a Spark query, in Unix milliseconds.
package struct TriggerTimes: Codable, Hashable, Sendable {
    /// The value of `current_timestamp()`.
    package var timestamp: Int64
    /// State up to this time is evicted at the end of the trigger. It starts at 0, as in Spark.
    package var watermark: Int64
    /// The previous trigger's `watermark`. Rows up to this time are late.
    package var lateWatermark: Int64
    /// Whether the watermark of several streams is their maximum instead of their minimum.
    package var followsFastestStream = false
    /// Whether the event times of earlier triggers no longer count.
    package var resetsWatermark = false

    package init(timestamp: Int64, watermark: Int64 = 0, lateWatermark: Int64 = 0) {
        self.timestamp = timestamp
        self.watermark = watermark
        self.lateWatermark = lateWatermark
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
        /// The maximum of the times that are not far ahead of their records.
        var usualMaximum = Int64.min

        package var average: Int64 { count == 0 ? 0 : Int64(sum / Int128(count)) }

        mutating func add(_ other: EventTimes) {
            minimum = min(minimum, other.minimum)
            maximum = max(maximum, other.maximum)
            count = count + other.count
            sum = sum + other.sum
            usualMaximum = max(usualMaximum, other.usualMaximum)
        }
    }

    /// The numbers of one stateful operator.
    package struct StateMetrics: Codable, Equatable, Sendable {
        /// Spark's name of the operator.
        package var name: String
        package var rowsTotal = 0
        package var rowsUpdated = 0
        package var rowsRemoved = 0
        package var rowsDropped = 0
        package var memoryBytes = 0

        fileprivate mutating func add(_ other: StateMetrics) {
            rowsTotal += other.rowsTotal
            rowsUpdated += other.rowsUpdated
            rowsRemoved += other.rowsRemoved
            rowsDropped += other.rowsDropped
            memoryBytes += other.memoryBytes
        }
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

// JSON has no numbers of 128 bits.
extension TriggerReport.EventTimes: Codable {
    package init(from decoder: any Decoder) throws {
        var numbers = try decoder.unkeyedContainer()
        func next() throws -> Int64 { try numbers.decode(Int64.self) }
        minimum = try next()
        maximum = try next()
        count = try next()
        sum = Int128(try next()) << 64 | Int128(UInt64(bitPattern: try next()))
        usualMaximum = try next()
    }

    package func encode(to encoder: any Encoder) throws {
        var numbers = encoder.unkeyedContainer()
        let halves = [sum >> 64, sum].map { Int64(truncatingIfNeeded: $0) }
        try numbers.encode(contentsOf: [minimum, maximum, count] + halves + [usualMaximum])
    }
}

/// What the operators of some lanes did in one trigger, in the order of `TriggerReport`.
package struct TriggerTally: Codable, Sendable {
    fileprivate var eventTimes: [TriggerReport.EventTimes] = []
    fileprivate var states: [TriggerReport.StateMetrics] = []
    fileprivate var nextTimeout: Int64?

    fileprivate mutating func add(_ other: TriggerTally) {
        for (index, times) in zip(eventTimes.indices, other.eventTimes) {
            eventTimes[index].add(times)
        }
        for (index, state) in zip(states.indices, other.states) { states[index].add(state) }
        nextTimeout = [nextTimeout, other.nextTimeout].compactMap(\.self).min()
    }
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
    var updated = 0
    var removed = 0
    var dropped = 0
    var stores: [StateStore] = []
    /// The memory that the operator keeps between triggers outside `stores`.
    var otherBytes: () -> Int = { 0 }
    /// The earliest processing-time timeout, in Unix milliseconds.
    var nextTimeout: Int64?

    /// Registers the state with its lane.
    init(_ spec: Spec, _ context: OperatorContext, state: String) {
        self.spec = spec
        node = context.node
        context.lane.triggers.states[state] = self
    }

    /// The operator's watermark in microseconds for the query's in milliseconds.
    fileprivate func watermark(for query: Int64) -> Int64 {
        spec.lag.map { min(max(query - $0, 0), Int64.max / 1000) * 1000 } ?? 0
    }

    fileprivate func begin(_ times: TriggerTimes) {
        late = watermark(for: times.lateWatermark)
        closing = watermark(for: times.watermark)
        updated = 0
        removed = 0
        dropped = 0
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
    /// By state name.
    var importers: [String: (ImportedEntry) -> Void] = [:]
    /// Each is called at the start of every trigger.
    var starters: [() -> Void] = []
    /// Each is called once, before the starters of the first trigger.
    var migrations: [() -> Void] = []
    /// The static sides of joins, by node. All lanes use those of the first.
    var tables: [Int: JoinTable] = [:]
    /// Whether this is the first lane of its process, which builds `tables`.
    fileprivate(set) var buildsTables = false
    /// Whether a combiner may keep its partial results for a later round.
    fileprivate(set) var mayKeepPartials = false
    /// Whether a combiner has done so since `keepPartials`.
    var hasKeptPartials = false

    fileprivate var orderedWatermarks: [WatermarkOperator] {
        watermarks.sorted { $0.key < $1.key }.map(\.value)
    }

    /// From the sink to the sources.
    fileprivate var orderedStates: [TriggerState] { states.values.sorted { $0.node > $1.node } }

    fileprivate func takeTally() -> TriggerTally {
        let metrics = orderedStates.map { state in
            TriggerReport.StateMetrics(
                name: state.spec.name, rowsTotal: state.stores.reduce(0) { $0 + $1.count },
                rowsUpdated: state.updated, rowsRemoved: state.removed, rowsDropped: state.dropped,
                memoryBytes: state.stores.reduce(state.otherBytes()) { $0 + $1.memoryBytes })
        }
        return TriggerTally(
            eventTimes: orderedWatermarks.map { $0.takeTimes() }, states: metrics,
            nextTimeout: states.values.compactMap(\.nextTimeout).min())
    }
}

// The lanes of a query, between their rounds.
extension [QueryLane] {
    package func beginTrigger(_ times: TriggerTimes) {
        first?.triggers.buildsTables = true
        for lane in self {
            let triggers = lane.triggers
            triggers.times = times
            triggers.tables = self[0].triggers.tables
            for state in triggers.states.values { state.begin(times) }
            for migrate in exchange(&triggers.migrations, with: []) { migrate() }
            for start in triggers.starters { start() }
            for table in triggers.tables.values where !table.isShared { table.share() }
        }
    }

    /// Builds the tables of a batch query's small sides.
    package func buildTables() { if let times = first?.triggers.times { beginTrigger(times) } }

    /// Lets the combiners aggregate the input of several rounds, until `releasePartials`.
    package func keepPartials() { for lane in self { lane.triggers.mayKeepPartials = true } }

    /// - Returns: whether the combiners need another round before the finishers.
    package func releasePartials() -> Bool {
        let needsRound = contains { $0.triggers.hasKeptPartials }
        for lane in self {
            lane.triggers.mayKeepPartials = false
            lane.triggers.hasKeptPartials = false
        }
        return needsRound
    }

    /// Call this after the finishers, in a process that does not have lane 0.
    package func takeTally() -> TriggerTally {
        var tally = first?.triggers.takeTally() ?? TriggerTally()
        for lane in dropFirst() { tally.add(lane.triggers.takeTally()) }
        return tally
    }

    /// Call this after the finishers. It changes state, so a commit must follow.
    /// - Parameter others: Those of the other processes.
    package func endTrigger(adding others: [TriggerTally] = []) -> TriggerReport {
        guard let first = first?.triggers else { return TriggerReport(nextWatermark: 0) }
        var tally = takeTally()
        for other in others { tally.add(other) }
        var report = TriggerReport(
            eventTimes: tally.eventTimes, stateOperators: tally.states,
            nextWatermark: first.times.watermark, nextTimeout: tally.nextTimeout)
        var streams: [Int: Int64] = [:]
        for (owner, seen) in zip(first.orderedWatermarks, tally.eventTimes) {
            streams[owner.stream] = Swift.max(streams[owner.stream] ?? 0, owner.advance(by: seen))
        }
        let watermarks = streams.values
        let combined = first.times.followsFastestStream ? watermarks.max() : watermarks.min()
        let next = Swift.max(report.nextWatermark, combined ?? 0)
        report.nextWatermark = next
        report.needsAnotherTrigger = first.states.values.contains {
            $0.spec.followsWatermark && $0.watermark(for: next) > $0.closing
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
