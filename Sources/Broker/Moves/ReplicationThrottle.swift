internal import MillraceBase

/// The limits that apply to one replica that is catching up. It must satisfy all of them.
struct ReplicationThrottle {
    /// A throttled replica is checked again after this time at most, so rate changes apply soon.
    private static let delayMaxSeconds = 0.1

    private var limits: [(budget: ReplicationBudget, rate: Int64)] = []

    /// Returns nil if no limit applies. A rate of `Int64.max` is no limit.
    init?(_ budgets: ReplicationBudgets, reassignmentRate: Int64, listedRate: Int64) {
        if reassignmentRate < .max { limits.append((budgets.reassignment, reassignmentRate)) }
        if listedRate < .max { limits.append((budgets.listed, listedRate)) }
        if limits.isEmpty { return nil }
    }

    /// The size of one transfer: a tenth of a second at the lowest rate.
    var transferBytes: Int { Int(max(1, (limits.map(\.rate).min() ?? .max) / 10)) }

    /// Returns when to try again, or nil if a transfer may start now.
    func resumeTime(at now: Instant) -> Instant? {
        let delays = limits.compactMap { $0.budget.delay(rate: $0.rate, at: now) }
        return delays.max().map { now + .seconds(min(max($0, 0.001), Self.delayMaxSeconds)) }
    }

    func charge(_ bytes: Int, at now: Instant) {
        for (budget, rate) in limits { budget.charge(bytes, rate: rate, at: now) }
    }
}
