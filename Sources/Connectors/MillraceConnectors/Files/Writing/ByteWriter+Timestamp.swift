internal import MillraceBase

extension ByteWriter {
    /// Writes Unix milliseconds in RFC 3339, such as `2026-03-01T12:00:00.000Z`. A year outside
    /// 0000 to 9999 gets a sign, as in ISO 8601.
    mutating func writeTimestamp(milliseconds: Int64) {
        let (days, time) = Self.floorDivide(Int(milliseconds), 86_400_000)
        // Years are counted from March, so that a leap day is the last day of its year.
        let (cycle, dayOfCycle) = Self.floorDivide(days + 719_468, 146_097)
        let century = min(dayOfCycle / 36_524, 3)
        let (leapPeriod, dayOfPeriod) = Self.floorDivide(dayOfCycle - century * 36_524, 1461)
        let yearOfPeriod = min(dayOfPeriod / 365, 3)
        let dayOfYear = dayOfPeriod - yearOfPeriod * 365
        let month = (5 * dayOfYear + 2) / 153
        let year = cycle * 400 + century * 100 + leapPeriod * 4 + yearOfPeriod + month / 10

        if year < 0 || year > 9999 { writeASCII(year < 0 ? "-" : "+") }
        writeDigits(abs(year), atLeast: 4, then: "-")
        writeDigits((month + 2) % 12 + 1, atLeast: 2, then: "-")
        writeDigits(dayOfYear - (153 * month + 2) / 5 + 1, atLeast: 2, then: "T")
        writeDigits(time / 3_600_000, atLeast: 2, then: ":")
        writeDigits(time / 60_000 % 60, atLeast: 2, then: ":")
        writeDigits(time / 1000 % 60, atLeast: 2, then: ".")
        writeDigits(time % 1000, atLeast: 3, then: "Z")
    }

    private static func floorDivide(_ value: Int, _ divisor: Int) -> (Int, remainder: Int) {
        let (quotient, remainder) = value.quotientAndRemainder(dividingBy: divisor)
        return remainder < 0 ? (quotient - 1, remainder + divisor) : (quotient, remainder)
    }

    private mutating func writeDigits(_ value: Int, atLeast width: Int, then end: Unicode.Scalar) {
        var (count, rest) = (0, value)
        while count < width || rest > 0 { (count, rest) = (count + 1, rest / 10) }
        writeUninitialized(atMost: count) { space in
            var rest = value
            for index in (0..<count).reversed() {
                space[index] = UInt8(ascii: "0") + UInt8(rest % 10)
                rest /= 10
            }
            return count
        }
        writeASCII(end)
    }
}
