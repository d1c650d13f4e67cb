public import MillraceBase

extension Duration {
    /// So many minutes.
    @inlinable public static func minutes(_ count: Int64) -> Duration { .seconds(count * 60) }
    /// So many hours.
    @inlinable public static func hours(_ count: Int64) -> Duration { .seconds(count * 3600) }
    /// So many times 24 hours.
    @inlinable public static func days(_ count: Int64) -> Duration { .seconds(count * 86_400) }

    /// In milliseconds, as far as event time reaches.
    @usableFromInline package var wholeMilliseconds: Int64 {
        let (seconds, attoseconds) = components
        let limit = Timestamp.farthest / 1000
        return min(max(seconds, -limit), limit) * 1000 + attoseconds / 1_000_000_000_000_000
    }
}

extension Timestamp {
    /// Whether the time can be an event time.
    @inlinable package var isSupported: Bool { rawValue.magnitude < Timestamp.farthest }

    /// The time, or the nearest with which one can count: it may come from outside.
    @inlinable package var bounded: Timestamp {
        Timestamp(min(max(rawValue, -Timestamp.farthest), Timestamp.farthest))
    }
}

extension Timestamp {
    /// Adds a duration. A time outside the supported range stays outside it.
    @inlinable
    public static func + (time: Timestamp, duration: Duration) -> Timestamp {
        time.isSupported ? Timestamp(time.rawValue + duration.wholeMilliseconds) : time
    }
    /// Subtracts a duration. A time outside the supported range stays outside it.
    @inlinable
    public static func - (time: Timestamp, duration: Duration) -> Timestamp {
        time.isSupported ? Timestamp(time.rawValue - duration.wholeMilliseconds) : time
    }
}

/// An element whose time is further ahead of its record's than the job takes.
@usableFromInline
struct FutureTime: Error, CustomStringConvertible {
    var time: Timestamp
    var record: Timestamp

    @usableFromInline init(time: Timestamp, record: Timestamp) {
        (self.time, self.record) = (time, record)
    }

    @usableFromInline var description: String {
        "event time \(time.rfc3339) is too far ahead of the record timestamp \(record.rfc3339)"
    }
}
