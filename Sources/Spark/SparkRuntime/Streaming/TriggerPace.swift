internal import MillraceBase
internal import MillraceStreamCore

/// Applies a `CommitPacer` to the triggers of a query. Only the query's thread uses it.
struct TriggerPace {
    private static let longestPause = Duration.milliseconds(100)

    /// Nil if the program has chosen the times.
    private var pacer: CommitPacer?
    private let origin = ContinuousClock.now - .seconds(1)
    private var lastStart = Instant.zero
    private var startCPU = Duration.zero

    init(_ trigger: StreamingQuery.Trigger) {
        let pace: CommitPace =
            switch trigger {
            case .paced: .economical
            case .fastest: .fastest
            case .processingTime, .availableNow, .once: .fixed
            }
        pacer = CommitPacer(pace, lanes: 1, longestPause: Self.longestPause)
    }

    private var now: Instant { .zero + (ContinuousClock.now - origin) }

    /// The time until the next trigger may start.
    var pause: Duration { pacer.map { $0.nextBatch(after: lastStart) - now } ?? .zero }

    /// The time until a trigger without data may start.
    var pauseWithoutData: Duration {
        pacer.map { $0.nextEmptyBatch(after: lastStart) - now } ?? .zero
    }

    /// Call this before each attempt to plan a trigger, so that idle polling is not counted.
    mutating func begin() { startCPU = SystemClock.threadCPU() }

    /// Counts a trigger that has just ended.
    /// - Parameter sinkTime: Counts as CPU time, because the sink works in another process.
    mutating func charge(start: ContinuousClock.Instant, sinkTime: Duration, commitTime: Duration) {
        let cost = SystemClock.threadCPU() - startCPU + sinkTime
        let end = now
        lastStart = .zero + (start - origin)

        pacer?.charge(batchAt: lastStart)
        pacer?.charge(commit: commitTime)
        pacer?.charge(cpu: cost, at: end)
    }
}
