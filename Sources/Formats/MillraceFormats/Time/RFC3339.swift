public import MillraceBase

extension Timestamp {
    /// Parses a date and time such as `2026-03-01T12:00:00.123+01:00`.
    ///
    /// A space may replace the `T`, and the seconds may be missing. A time without an offset is in
    /// UTC. Digits beyond milliseconds are dropped.
    public init?(rfc3339 text: String) {
        guard let time = text.withBytes({ RFC3339Time($0) }) else { return nil }
        self = time.timestamp
    }
}

/// A parsed RFC 3339 date and time.
package struct RFC3339Time {
    /// Since 1970.
    package private(set) var seconds: Int64
    package private(set) var nanoseconds: Int64

    var timestamp: Timestamp { Timestamp(seconds * 1000 + nanoseconds / 1_000_000) }

    package init?(_ text: UnsafeBufferPointer<UInt8>) {
        var cursor = Cursor(text: text)
        guard let days = cursor.date(), cursor.skip("T") || cursor.skip("t") || cursor.skip(" "),
            let hour = cursor.number(2, in: 0...23), cursor.skip(":"),
            let minute = cursor.number(2, in: 0...59)
        else { return nil }
        (seconds, nanoseconds) = (days * 86_400 + hour * 3600 + minute * 60, 0)
        if cursor.skip(":") {
            guard let second = cursor.number(2, in: 0...60), let fraction = cursor.fraction()
            else { return nil }
            // Unix time has no leap seconds; one counts as the last instant of its minute.
            seconds += min(second, 59)
            nanoseconds = second == 60 ? 999_999_999 : fraction
        }
        guard let offset = cursor.offset(), cursor.isAtEnd else { return nil }
        seconds -= offset
    }

    private struct Cursor {
        let text: UnsafeBufferPointer<UInt8>
        var index = 0

        var isAtEnd: Bool { index == text.count }

        mutating func skip(_ character: Unicode.Scalar) -> Bool {
            guard !isAtEnd, text[index] == UInt8(ascii: character) else { return false }
            index += 1
            return true
        }

        mutating func digit() -> Int64? {
            guard !isAtEnd, text[index] &- UInt8(ascii: "0") <= 9 else { return nil }
            index += 1
            return Int64(text[index - 1] & 15)
        }

        mutating func number(_ length: Int, in range: ClosedRange<Int64>) -> Int64? {
            var value: Int64 = 0
            for _ in 0..<length {
                guard let next = digit() else { return nil }
                value = value * 10 + next
            }
            return range.contains(value) ? value : nil
        }

        /// Returns the days since 1970.
        mutating func date() -> Int64? {
            guard let year = number(4, in: 0...9999), skip("-"),
                let month = number(2, in: 1...12), skip("-")
            else { return nil }
            return number(2, in: 1...CivilDate.length(year: year, month: month)).map {
                CivilDate(year: year, month: month, day: $0).daysSince1970
            }
        }

        /// Returns nanoseconds, or nil for a decimal point without digits.
        mutating func fraction() -> Int64? {
            guard skip(".") else { return 0 }
            let start = index
            var (value, weight): (Int64, Int64) = (0, 100_000_000)
            while let next = digit() {
                value += next * weight
                weight /= 10
            }
            return index > start ? value : nil
        }

        /// Returns the seconds ahead of UTC, from `Z`, `+01:00`, `+0100`, `+01` or nothing.
        mutating func offset() -> Int64? {
            if isAtEnd || skip("Z") || skip("z") { return 0 }
            let isBehind = skip("-")
            guard isBehind || skip("+"), let hours = number(2, in: 0...23) else { return nil }
            var total = hours * 3600
            if skip(":") || !isAtEnd {
                guard let minutes = number(2, in: 0...59) else { return nil }
                total += minutes * 60
            }
            return isBehind ? -total : total
        }
    }
}
