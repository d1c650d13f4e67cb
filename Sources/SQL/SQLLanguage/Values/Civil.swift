/// The proleptic Gregorian calendar.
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
        // Years start in March here, so that the leap day comes last.
        let (year, month) = month <= 2 ? (year - 1, month + 9) : (year, month - 3)
        let leapDays = floorDivide(year, 4) - floorDivide(year, 100) + floorDivide(year, 400)
        return year * 365 + leapDays + (153 * month + 2) / 5 + day - 719_469
    }

    package static func date(ofDays days: Int64) -> (year: Int64, month: Int64, day: Int64) {
        let shifted = days &+ 719_468
        let (era, day) = (floorDivide(shifted, 146_097), modulo(shifted, 146_097))
        let year = (day - day / 1460 + day / 36524 - day / 146_096) / 365
        let dayOfYear = day - (365 * year + year / 4 - year / 100)
        let month = (5 * dayOfYear + 2) / 153
        return (
            era * 400 + year + (month >= 10 ? 1 : 0), month >= 10 ? month - 9 : month + 3,
            dayOfYear - (153 * month + 2) / 5 + 1
        )
    }

    package static func length(year: Int64, month: Int64) -> Int64 {
        guard month == 2 else { return 30 + (month + month / 8) % 2 }
        return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28
    }

    /// Nil if there is no such date.
    package static func validDays(year: Int64, month: Int64, day: Int64) -> Int64? {
        guard year >= 0, year <= 9999, month >= 1, month <= 12, day >= 1,
            day <= length(year: year, month: month)
        else { return nil }
        return days(year: year, month: month, day: day)
    }

    /// From 0 for Monday to 6 for Sunday.
    package static func weekday(ofDays days: Int64) -> Int64 { modulo(days + 3, 7) }

    /// Adds months. A day that the new month lacks becomes its last day.
    package static func adding(months: Int64, to micros: Int64) -> Int64? {
        guard months.magnitude <= 120_000, microsRange.contains(micros) else { return nil }
        let old = date(ofDays: floorDivide(micros, microsPerDay))
        let total = old.year * 12 + old.month - 1 + months
        let (year, month) = (floorDivide(total, 12), modulo(total, 12) + 1)
        let day = min(old.day, length(year: year, month: month))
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
