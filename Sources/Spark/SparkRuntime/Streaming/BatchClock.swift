/// Tells a batch that hangs from those of a slow query. Times are in Unix milliseconds.
struct BatchClock: Sendable {
    private static let shortestLimit: Int64 = 180_000

    private var start: Int64?
    private var longest: Int64 = 0

    mutating func begin(at now: Int64) { start = now }

    mutating func end(at now: Int64) {
        longest = max(longest, now - (start ?? now))
        start = nil
    }

    /// The start of the running batch, once it has taken twice as long as any earlier one.
    func overdueStart(at now: Int64) -> Int64? {
        start.flatMap { now - $0 >= max(Self.shortestLimit, 2 * longest) ? $0 : nil }
    }
}
