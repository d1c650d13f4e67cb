public import MillraceBase

/// Rejects event times that cannot be right, and warns once about those that look wrong.
@usableFromInline
package struct EventTimeCheck {
    /// What an event time means for its element and for the watermark.
    @usableFromInline
    package enum Verdict { case usual, ahead, rejected }

    /// The years 1998 to 2103 in seconds, which are January and February 1970 in milliseconds.
    @inlinable static var secondsStart: Int64 { 900_000_000 }
    @usableFromInline var secondsCount: UInt64 = 3_300_000_000
    /// A time further ahead of its record needs a closer look.
    @usableFromInline let usualAhead: Int64
    private let allowedAhead: Int64?

    /// - Parameter allowedAhead: how far a time may be ahead of its record's, in milliseconds.
    @usableFromInline
    package init(allowedAhead: Int64?) {
        self.allowedAhead = allowedAhead
        usualAhead = allowedAhead ?? FutureTimes.tolerance
    }

    /// Whether the time needs neither an error nor a warning.
    @inlinable @inline(__always)
    package func isUsual(_ time: Timestamp, record: Timestamp) -> Bool {
        time.isSupported && time.rawValue &- record.rawValue <= usualAhead
            && UInt64(truncatingIfNeeded: time.rawValue &- Self.secondsStart) >= secondsCount
    }

    /// Handles a time that is not usual.
    @usableFromInline
    package mutating func examine(
        _ time: Timestamp, record: Timestamp, _ wiring: Wiring, node: Int
    ) -> Verdict {
        guard time.isSupported else {
            wiring.reject(node, FormatError(Self.outOfRange(time)))
            return .rejected
        }
        if UInt64(truncatingIfNeeded: time.rawValue - Self.secondsStart) < secondsCount {
            secondsCount = 0
            wiring.warn(
                "event time \(time.rawValue) is \(time.rfc3339) in milliseconds; if it is in "
                    + "seconds, read the topic with .json(timestamps: .seconds)")
        }
        guard time.rawValue - record.bounded.rawValue > usualAhead else { return .usual }
        if allowedAhead != nil {
            wiring.reject(node, FutureTime(time: time, record: record))
            return .rejected
        }
        // A result of an aggregation has no timestamp to compare with.
        return record.rawValue > 0 ? .ahead : .usual
    }

    private static func outOfRange(_ time: Timestamp) -> String {
        let problem =
            "event time \(time.rawValue) is out of range: milliseconds since 1970 must "
            + "be within ±\(Timestamp.farthest)"
        guard time.rawValue > 0 else { return problem }
        let unit = time.rawValue < Timestamp.farthest * 1000 ? "microseconds" : "nanoseconds"
        return "\(problem); if it is in \(unit), read the topic with .json(timestamps: .\(unit))"
    }
}
