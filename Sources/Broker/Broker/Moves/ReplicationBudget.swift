package import MillraceBase
internal import Synchronization

/// A token bucket for one transfer limit. All threads of a node share it.
///
/// A transfer may start while the balance is positive, and is charged afterwards. The rate is an
/// argument, so a changed rate applies to the current debt.
package final class ReplicationBudget: Sendable {
    private struct State {
        var balance = Double.infinity
        var refilledAt = Instant.zero
    }

    /// An idle bucket saves this many seconds of its rate.
    private static let burstSeconds = 0.1

    private let state = Mutex(State())

    package init() {}

    /// Returns the time until the debt is paid in seconds, or nil if a transfer may start now.
    package func delay(rate: Int64, at now: Instant) -> Double? {
        let balance = charge(0, rate: rate, at: now)
        return balance > 0 ? nil : rate > 0 ? -balance / Double(rate) : .infinity
    }

    /// Charges transferred bytes and returns the balance.
    @discardableResult
    package func charge(_ bytes: Int, rate: Int64, at now: Instant) -> Double {
        state.withLock { state in
            // Each shard reads the clock separately, so `now` can precede the last refill.
            let elapsed = max(0, (now - state.refilledAt) / .seconds(1))
            state.refilledAt = max(state.refilledAt, now)
            let refilled = state.balance + elapsed * Double(rate)
            state.balance = min(refilled, Double(rate) * Self.burstSeconds) - Double(bytes)
            return state.balance
        }
    }
}

/// The budgets of a node for one direction of replication.
struct ReplicationBudgets: Sendable {
    /// For `millrace.reassignment.rate`.
    let reassignment = ReplicationBudget()
    /// For `leader.replication.throttled.rate` or `follower.replication.throttled.rate`.
    let listed = ReplicationBudget()
}
