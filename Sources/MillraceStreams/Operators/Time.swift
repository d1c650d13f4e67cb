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
    /// 2,200 years. Windows of times within it can be computed without overflow.
    @usableFromInline package static var farthest: Int64 { 1 << 46 }

    /// The time, or the nearest with which one can count: it may come from outside.
    @inlinable package var bounded: Timestamp {
        Timestamp(min(max(rawValue, -Timestamp.farthest), Timestamp.farthest))
    }
}

extension Timestamp {
    /// So much later.
    @inlinable
    public static func + (time: Timestamp, duration: Duration) -> Timestamp {
        Timestamp(time.bounded.rawValue + duration.wholeMilliseconds)
    }
    /// So much earlier.
    @inlinable
    public static func - (time: Timestamp, duration: Duration) -> Timestamp {
        Timestamp(time.bounded.rawValue - duration.wholeMilliseconds)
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
