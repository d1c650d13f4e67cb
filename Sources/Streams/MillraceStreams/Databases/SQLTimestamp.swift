package import MillraceBase

extension ByteWriter {
    /// Writes Unix milliseconds as UTC, such as `2024-02-29 13:05:00.250`, followed by `zone`.
    /// Years before 1 get the suffix ` BC`.
    package mutating func writeSQLTimestamp(_ milliseconds: Int64, zone: String) {
        var (days, time) = milliseconds.quotientAndRemainder(dividingBy: 86_400_000)
        if time < 0 { (days, time) = (days - 1, time + 86_400_000) }
        // Years start on 1 March here, so that a leap day is the last day of its year.
        var (cycle, day) = (days + 719_468).quotientAndRemainder(dividingBy: 146_097)
        if day < 0 { (cycle, day) = (cycle - 1, day + 146_097) }
        let century = min(day / 36_524, 3)
        day -= century * 36_524
        let leapPeriod = day / 1461
        day -= leapPeriod * 1461
        let yearInPeriod = min(day / 365, 3)
        day -= yearInPeriod * 365
        let month = (5 * day + 2) / 153
        var year = cycle * 400 + century * 100 + leapPeriod * 4
        year += yearInPeriod + (month >= 10 ? 1 : 0)

        writeDigits(year > 0 ? year : 1 - year, atLeast: 4)
        writeDigits((month + 2) % 12 + 1, after: "-")
        writeDigits(day - (153 * month + 2) / 5 + 1, after: "-")
        writeDigits(time / 3_600_000, after: " ")
        writeDigits(time / 60_000 % 60, after: ":")
        writeDigits(time / 1000 % 60, after: ":")
        writeDigits(time % 1000, atLeast: 3, after: ".")
        writeText(zone)
        if year <= 0 { writeText(" BC") }
    }

    private mutating func writeDigits(
        _ value: Int64, atLeast width: Int = 2, after separator: Unicode.Scalar? = nil
    ) {
        if let separator { writeInteger(UInt8(ascii: separator)) }
        if value >= 10 || width > 1 { writeDigits(value / 10, atLeast: width - 1) }
        writeInteger(UInt8(ascii: "0") + UInt8(value % 10))
    }
}
