package import MillraceBase

/// How long a cleaning waits so that disks have time for others
/// (`log.cleaner.io.max.bytes.per.second`).
package struct CleaningPace {
    private var begin: Instant
    private var bytesBefore = 0
    private var bytesPerSecond: Double

    package init(bytesPerSecond: Double, from begin: Instant) {
        (self.begin, self.bytesPerSecond) = (begin, bytesPerSecond)
    }

    /// The limit may change while a large log is cleaned: it counts from then on.
    package mutating func change(to bytesPerSecond: Double, after bytes: Int, at now: Instant) {
        guard bytesPerSecond != self.bytesPerSecond else { return }
        (begin, bytesBefore, self.bytesPerSecond) = (now, bytes, bytesPerSecond)
    }

    /// - Parameter bytes: since it began.
    /// - Returns: zero to go on; else it is asked again after that time.
    package func delay(after bytes: Int, at now: Instant) -> Duration {
        let ahead =
            Double(bytes - bytesBefore) / bytesPerSecond
            - Double((now - begin).nanosecondsClamped) / 1e9
        // Short sleeps cost more than they save.
        return ahead > 0.05 ? .milliseconds(Int(min(ahead, 0.2) * 1000)) : .zero
    }
}
