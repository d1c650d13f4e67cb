/// A date of the proleptic Gregorian calendar. The year before 1 is 0.
///
/// The conversions follow Howard Hinnant's `days_from_civil` and `civil_from_days`. They count
/// years from March, so that a leap day is the last day of its year.
@usableFromInline
package struct CivilDate: Hashable, Sendable {
    @usableFromInline package var year: Int64
    @usableFromInline package var month: Int64
    @usableFromInline package var day: Int64

    /// The days from 1 March of year 0 to 1 January 1970.
    @inlinable static var epochDay: Int64 { 719_468 }
    /// The days in 400 years, after which the calendar repeats.
    @inlinable static var daysPerEra: Int64 { 146_097 }

    /// Does not check the date; see `isValid`.
    @inlinable
    package init(year: Int64, month: Int64, day: Int64) {
        self.year = year
        self.month = month
        self.day = day
    }

    /// Accepts every number of days. The last 719,468 values of `Int64` wrap around.
    @inlinable
    package init(daysSince1970 days: Int64) {
        let shifted = days &+ Self.epochDay
        let era = floorDivide(shifted, Self.daysPerEra)
        let ofEra = shifted &- era &* Self.daysPerEra
        let yearOfEra = (ofEra - ofEra / 1460 + ofEra / 36_524 - ofEra / 146_096) / 365
        let ofYear = ofEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let sinceMarch = (5 * ofYear + 2) / 153
        self.init(
            year: era * 400 + yearOfEra + (sinceMarch >= 10 ? 1 : 0),
            month: sinceMarch >= 10 ? sinceMarch - 9 : sinceMarch + 3,
            day: ofYear - (153 * sinceMarch + 2) / 5 + 1)
    }

    /// Splits Unix milliseconds into the UTC date and the milliseconds since its midnight.
    @inlinable
    package static func split(milliseconds: Int64) -> (date: CivilDate, time: Int64) {
        let days = floorDivide(milliseconds, 86_400_000)
        return (CivilDate(daysSince1970: days), milliseconds &- days &* 86_400_000)
    }

    /// Month 13 is January of the next year, and a day beyond the month's end is in the next month.
    /// - Precondition: the result fits into 64 bits.
    @inlinable package var daysSince1970: Int64 {
        let year = month <= 2 ? year &- 1 : year
        let sinceMarch = month <= 2 ? month &+ 9 : month &- 3
        let centuries = floorDivide(year, 100)
        let leapDays = year >> 2 &- centuries &+ centuries >> 2
        return year * 365 &+ leapDays &+ (153 &* sinceMarch &+ 2) / 5 &+ day &- (Self.epochDay + 1)
    }

    /// As in ISO 8601, such as `2026-03-01`.
    package var text: String {
        "\(year < 0 ? "-" : "")\(year.magnitude.padded(4))-\(month.padded(2))-\(day.padded(2))"
    }

    /// The time of day so many seconds after midnight, such as `13:05:00`.
    package static func clockText(seconds: Int64) -> String {
        [seconds / 3600, seconds / 60 % 60, seconds % 60].map { $0.padded(2) }.joined(
            separator: ":")
    }

    /// Whether the month and the day exist.
    @inlinable @inline(__always) package var isValid: Bool {
        month >= 1 && month <= 12 && day >= 1
            && (day <= 28 || day <= Self.length(year: year, month: month))
    }

    /// The number of days in a month from 1 to 12.
    @inlinable
    package static func length(year: Int64, month: Int64) -> Int64 {
        guard month == 2 else { return 30 + (month + month / 8) % 2 }
        return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28
    }
}
