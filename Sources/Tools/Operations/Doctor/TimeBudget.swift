internal import Synchronization

/// The result of work that continues in the background if its caller stops waiting.
final class PendingResult<Value: Sendable>: Sendable {
    private let stored = Mutex<Value?>(nil)

    init() {}

    init(running body: @escaping @Sendable () async -> Value) {
        Task.detached { self.finish(await body()) }
    }

    var value: Value? { stored.withLock { $0 } }

    func finish(_ value: Value) { stored.withLock { $0 = value } }
}

/// A deadline that holds whatever the awaited work does, and that an interrupt ends early.
struct TimeBudget: Sendable {
    let deadline: ContinuousClock.Instant
    var isInterrupted: @Sendable () -> Bool = { false }

    var remaining: Duration { max(.zero, deadline - .now) }
    var isOver: Bool { remaining == .zero || isInterrupted() }
    /// The timeout for a broker, short enough that its error arrives in time.
    var brokerTimeoutMs: Int32 { Int32(min(max(remaining * 0.8 / .milliseconds(1), 1), 1e9)) }

    /// Returns a budget that ends after `limit` at the latest.
    func limited(to limit: Duration) -> TimeBudget {
        TimeBudget(deadline: min(deadline, .now + limit), isInterrupted: isInterrupted)
    }

    /// Returns nil if the budget ends first.
    func wait<Value>(for pending: PendingResult<Value>) async -> Value? {
        while pending.value == nil, !isOver { try? await Task.sleep(for: .milliseconds(2)) }
        return pending.value
    }

    /// Returns nil if the budget ends first. `body` does not start if it has already ended.
    func run<Value: Sendable>(_ body: @escaping @Sendable () async -> Value) async -> Value? {
        isOver ? nil : await wait(for: PendingResult(running: body))
    }

    /// Waits before a retry, and returns whether there is time for it.
    func pause() async -> Bool {
        guard remaining > .milliseconds(150) else { return false }
        try? await Task.sleep(for: .milliseconds(50))
        return !isOver
    }
}
