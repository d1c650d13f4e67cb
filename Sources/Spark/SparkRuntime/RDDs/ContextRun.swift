internal import MillraceBase
internal import MillraceStreamCore

/// What one run of a context adds to the loop of triggers.
final class ContextRun {
    /// A delay that has grown by this many milliseconds causes a warning.
    private static let delayGrowthMax: Int64 = 10_000

    let options: ContextOptions
    private let handler: any ContextHandler
    private let budget: Int
    /// The planned trigger, and the number that the program has for each of its sources.
    var planned: (log: TriggerLog, sources: [Int])?
    /// Has one while the batches fall behind.
    private(set) var warnings: [String] = []
    private var changes: [String: BlockSet?] = [:]
    /// The stored sets, which the program also holds.
    private var sets: [String: BlockSet] = [:]
    /// The least delay of a batch. After a restart, the delay shrinks from that of the outage.
    private var leastDelay = Int64.max

    init(_ options: ContextOptions, _ handler: any ContextHandler, budget: Int) {
        self.options = options
        self.handler = handler
        self.budget = budget
    }

    func open(_ checkpoint: Checkpoint) throws {
        sets = try checkpoint.restoreContext(layout: options.layout)
        handler.restore(sets)
    }

    /// Reports the stored state as that of the first lane.
    func addingState(to loads: [LaneLoad]) -> [LaneLoad] {
        guard var first = loads.first else { return loads }
        first.memoryBytes += sets.values.sum(of: \.ownHeapBytes)
        first.diskBytes += sets.values.sum { $0.byteCount - $0.ownHeapBytes }
        return [first] + loads.dropFirst()
    }

    /// The time of the next batch, with a warning if batches are skipped or fall behind.
    func nextTime(in log: TriggerLog, warn: (String) -> Void) -> Int64 {
        guard !log.isPlanned else { return log.timestamp }
        let time = options.nextTime(after: log.timestamp, now: SystemClock.milliseconds())
        if log.timestamp > 0, time - log.timestamp > options.interval {
            warn(
                "the context is \((time - log.timestamp) / 1000) s behind, so it skips those batch "
                    + "times; the next batch has their records")
        }
        let delay = max(SystemClock.milliseconds() - time, 0)
        leastDelay = min(leastDelay, delay)
        let isBehind = delay - leastDelay > max(Self.delayGrowthMax, 2 * options.interval)
        let advice =
            "they take longer than the interval of \(Double(options.interval) / 1000) s; use a "
            + "longer interval, or limit the input's rate"
        warnings = isBehind ? ["the batches start \(delay / 1000) s late, because \(advice)"] : []
        if isBehind { warn("the batches are falling behind, because \(advice)") }
        return time
    }

    func deliver(_ rows: StoredRows) throws {
        guard let (log, numbers) = planned else { return }
        let ranges = zip(numbers, log.sources).map { (source: $0, ranges: $1.ranges) }
        changes = try handler.run(
            try ContextBatch(
                rows, log: log, ranges: ranges, parallelism: options.parallelism, budget: budget))
    }

    /// The records that store the state after the delivered batch.
    func takeRecords(for checkpoint: Checkpoint) throws -> StoredRows {
        defer { changes = [:] }
        for (name, set) in changes { sets[name] = set }
        return try checkpoint.contextState.records(for: changes, layout: options.layout)
    }
}
