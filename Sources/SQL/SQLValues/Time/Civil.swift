internal import MillraceBase

/// SQL's dates and times, in the calendar of `CivilDate`.
package enum Civil {
    package static var microsPerDay: Int64 { 86_400_000_000 }
    /// The years 0000 to 9999, in days since 1970.
    package static var dayRange: ClosedRange<Int64> { -719_528...2_932_896 }
    /// The years 0000 to 9999, in microseconds since 1970.
    package static var microsRange: ClosedRange<Int64> {
        -62_167_219_200_000_000...253_402_300_799_999_999
    }

    /// Divides by a positive number and rounds down.
    package static func floorDivide(_ value: Int64, _ divisor: Int64) -> Int64 {
        value / divisor - (value % divisor < 0 ? 1 : 0)
    }

    /// The remainder of `floorDivide`, which is never negative.
    package static func modulo(_ value: Int64, _ divisor: Int64) -> Int64 {
        value % divisor + (value % divisor < 0 ? divisor : 0)
    }

    package static func days(year: Int64, month: Int64, day: Int64) -> Int64 {
        CivilDate(year: year, month: month, day: day).daysSince1970
    }

    package static func date(ofDays days: Int64) -> (year: Int64, month: Int64, day: Int64) {
        let date = CivilDate(daysSince1970: days)
        return (date.year, date.month, date.day)
    }

    /// Nil if there is no such date.
    package static func validDays(year: Int64, month: Int64, day: Int64) -> Int64? {
        let date = CivilDate(year: year, month: month, day: day)
        return year >= 0 && year <= 9999 && date.isValid ? date.daysSince1970 : nil
    }

    /// From 0 for Monday to 6 for Sunday.
    package static func weekday(ofDays days: Int64) -> Int64 { modulo(days + 3, 7) }

    /// Adds months. A day that the new month lacks becomes its last day.
    package static func adding(months: Int64, to micros: Int64) -> Int64? {
        guard months.magnitude <= 120_000, microsRange.contains(micros) else { return nil }
        let old = date(ofDays: floorDivide(micros, microsPerDay))
        let total = old.year * 12 + old.month - 1 + months
        let (year, month) = (floorDivide(total, 12), modulo(total, 12) + 1)
        let day = min(old.day, CivilDate.length(year: year, month: month))
        return days(year: year, month: month, day: day) * microsPerDay
            + modulo(micros, microsPerDay)
    }

    /// Keeps `precision` digits of the fraction.
    package static func truncate(_ micros: Int64, precision: Int) -> Int64 {
        switch precision {
        case 6...: micros
        case 3: micros &- modulo(micros, 1000)
        default: micros &- modulo(micros, Int64(Decimals.power(6 - precision)))
        }
    }
}
