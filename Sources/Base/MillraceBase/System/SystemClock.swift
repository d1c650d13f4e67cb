internal import Glibc

/// The clocks of this host.
package enum SystemClock {
    /// The monotonic clock, which the event loops use.
    package static func instant() -> Instant { Instant(nanoseconds: nanoseconds(CLOCK_MONOTONIC)) }

    /// The wall time in Unix milliseconds.
    package static func milliseconds() -> Int64 { nanoseconds(CLOCK_REALTIME) / 1_000_000 }

    package static func timestamp() -> Timestamp { Timestamp(milliseconds()) }

    package static func now() -> Moment { Moment(instant: instant(), timestamp: timestamp()) }

    /// The CPU time that the calling thread has used.
    package static func threadCPU() -> Duration {
        .nanoseconds(nanoseconds(CLOCK_THREAD_CPUTIME_ID))
    }

    private static func nanoseconds(_ clock: clockid_t) -> Int64 {
        var time = timespec()
        clock_gettime(clock, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }
}
