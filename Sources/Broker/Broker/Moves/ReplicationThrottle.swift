internal import MillraceBase

/// The limits that apply to one replica that is catching up. It must satisfy all of them.
struct ReplicationThrottle {
    /// A throttled replica is checked again after this time at most, so rate changes apply soon.
    private static let delayMaxSeconds = 0.1
    /// The smallest transfer, as time at the rate.
    private static let transferSeconds = 0.002

    private var limits: [(budget: ReplicationBudget, rate: Int64)] = []

    /// Returns nil if no limit applies. A rate of `Int64.max` is no limit.
    init?(_ budgets: ReplicationBudgets, reassignmentRate: Int64, listedRate: Int64) {
        if reassignmentRate < .max { limits.append((budgets.reassignment, reassignmentRate)) }
        if listedRate < .max { limits.append((budgets.listed, listedRate)) }
        if limits.isEmpty { return nil }
    }

    /// Returns the size of the next transfer. Transfers are small, because other partitions share
    /// their connection. On a slow link the balance grows between fetches, and so do the transfers.
    func transferBytes(at now: Instant) -> Int {
        let sizes = limits.map { budget, rate in
            max(1, Double(rate) * Self.transferSeconds, budget.charge(0, rate: rate, at: now))
        }
        return Int(sizes.reduce(Double(Int32.max), min))
    }

    /// Returns when to try again, or nil if a transfer may start now.
    func resumeTime(at now: Instant) -> Instant? {
        let delays = limits.compactMap { $0.budget.delay(rate: $0.rate, at: now) }
        return delays.max().map { now + .seconds(min(max($0, 0.001), Self.delayMaxSeconds)) }
    }

    func charge(_ bytes: Int, at now: Instant) {
        for (budget, rate) in limits { budget.charge(bytes, rate: rate, at: now) }
    }
}
