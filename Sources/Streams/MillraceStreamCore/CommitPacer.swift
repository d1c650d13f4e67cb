internal import MillraceBase
internal import MillraceStreams

/// Chooses the time between batches for `--interval auto`.
///
/// A lane that has paused long enough commits new input at once. The pause grows with the cost of
/// recent batches, up to the fixed interval, so a busy lane is as efficient as with that interval.
struct CommitPacer {
    /// The minimum pause grows with the lanes, which bounds the transactions of the whole job.
    private static let pausePerLane = Duration.microseconds(750)
    private static let shortestPause = Duration.microseconds(1500)
    /// A lane uses at most one part in this many of a core, unless it has reached the interval.
    private static let cpuFactor = 4
    /// Limits the changelog to 4 MB/s in the same way. Every batch rewrites each changed value, so
    /// frequent commits multiply the writes of large values.
    private static let timePerChangelogByte = Duration.nanoseconds(250)

    private let pauses: ClosedRange<Duration>
    /// When the CPU time and the changelog bytes used so far are back within their budgets.
    private var paidUntil = (cpu: Instant.zero, changelog: Instant.zero)

    init(lanes: Int32, longestPause: Duration) {
        let shortest = max(Self.pausePerLane * Int(lanes), Self.shortestPause)
        pauses = min(shortest, longestPause)...longestPause
    }

    /// The earliest start of the batch after the one that started at `last`.
    func nextBatch(after last: Instant) -> Instant {
        let paid = max(paidUntil.cpu, paidUntil.changelog)
        return min(max(paid, last + pauses.lowerBound), last + pauses.upperBound)
    }

    mutating func charge(cpu: Duration, at now: Instant) {
        paidUntil.cpu = adding(cpu * Self.cpuFactor, to: paidUntil.cpu, at: now)
    }

    mutating func charge(changelogBytes bytes: Int, at now: Instant) {
        let cost = Self.timePerChangelogByte * bytes
        paidUntil.changelog = adding(cost, to: paidUntil.changelog, at: now)
    }

    /// Credit and debt are both limited to the longest pause. One slow batch therefore delays
    /// nothing, and the latency recovers soon after an overload.
    private func adding(_ cost: Duration, to paid: Instant, at now: Instant) -> Instant {
        let limit = pauses.upperBound
        return now + min(max(paid - now, .zero - limit) + cost, limit)
    }
}

extension StreamTask {
    /// Operators that call user code or a database once per batch.
    private static let perBatchKinds: Set = [
        "foreachBatch", "show", "groupByKey", "glom", "mapPartitions", "updateStateByKey",
        "lookupJoin",
    ]

    /// The part of the job whose results, or whose load on another system, would change with small
    /// batches; nil if there is none.
    var obstacleToSmallBatches: String? {
        if !scope.plan.connectors.isEmpty { return "a connector" }
        if !scope.plan.panels.isEmpty { return "a dashboard" }
        if !wiring.peers.isEmpty { return "an iterative algorithm" }
        if changelog.copy != nil { return "RocksDB" }
        return scope.plan.nodes.first { Self.perBatchKinds.contains($0.kind) }?.kind
    }
}
