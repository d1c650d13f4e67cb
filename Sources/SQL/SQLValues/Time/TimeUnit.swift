/// A unit of `EXTRACT`, `FLOOR`, `CEIL`, `TIMESTAMPADD` or `TIMESTAMPDIFF`.
package enum TimeUnit: String, CaseIterable, Sendable {
    case year = "YEAR", quarter = "QUARTER", month = "MONTH", week = "WEEK", day = "DAY"
    case hour = "HOUR", minute = "MINUTE", second = "SECOND"
    case millisecond = "MILLISECOND", microsecond = "MICROSECOND"
    case dayOfWeek = "DOW", dayOfYear = "DOY", isoDayOfWeek = "ISODOW", isoYear = "ISOYEAR"
    case epoch = "EPOCH", nanosecond = "NANOSECOND"
    case decade = "DECADE", century = "CENTURY", millennium = "MILLENNIUM"

    /// Also accepts plurals, and the prefix `SQL_TSI_` of JDBC.
    package init?(named name: String) {
        let bare = name.hasPrefix("SQL_TSI_") ? name.dropFirst(8) : name[...]
        self.init(rawValue: String(bare.hasSuffix("S") ? bare.dropLast() : bare))
    }

    /// The length of a unit that is a number of months.
    package var months: Int64? {
        switch self {
        case .millennium: 12_000
        case .century: 1200
        case .decade: 120
        case .year: 12
        case .quarter: 3
        case .month: 1
        default: nil
        }
    }

    /// The length of a unit that has a fixed duration.
    package var micros: Int64? {
        switch self {
        case .week: 7 * Civil.microsPerDay
        case .day: Civil.microsPerDay
        case .hour: 3_600_000_000
        case .minute: 60_000_000
        case .second: 1_000_000
        case .millisecond: 1000
        case .microsecond: 1
        default: nil
        }
    }

    /// The field of a timestamp.
    package func extract(from time: Int64) -> Int64 { extract(from: WallTime(micros: time)) }

    package func extract(from time: WallTime) -> Int64 {
        let days = time.days
        let clock = time.clock
        switch self {
        case .year: return Civil.date(ofDays: days).year
        case .quarter: return (Civil.date(ofDays: days).month + 2) / 3
        case .month: return Civil.date(ofDays: days).month
        case .day: return Civil.date(ofDays: days).day
        case .hour: return clock / 3_600_000_000
        case .minute: return clock / 60_000_000 % 60
        case .second: return clock / 1_000_000 % 60
        case .millisecond: return clock / 1000 % 1000
        case .microsecond: return clock % 1_000_000
        case .nanosecond: return clock % 1_000_000 * 1000
        case .decade: return Civil.date(ofDays: days).year / 10
        case .century: return (Civil.date(ofDays: days).year + 99) / 100
        case .millennium: return (Civil.date(ofDays: days).year + 999) / 1000
        case .dayOfWeek: return Civil.weekday(ofDays: days + 1) + 1
        case .isoDayOfWeek: return Civil.weekday(ofDays: days) + 1
        case .epoch: return days * 86_400 + clock / 1_000_000
        case .dayOfYear:
            return days - Civil.days(year: Civil.date(ofDays: days).year, month: 1, day: 0)
        case .week, .isoYear:
            // An ISO week belongs to the year of its Thursday.
            let thursday = days - Civil.weekday(ofDays: days) + 3
            let year = Civil.date(ofDays: thursday).year
            guard self == .week else { return year }
            return (thursday - Civil.days(year: year, month: 1, day: 1)) / 7 + 1
        }
    }

    /// The field of a duration in microseconds; nil if a duration has no such field.
    package func field(ofDuration length: Int64) -> Int64? {
        switch self {
        case .day: length / Civil.microsPerDay
        case .epoch: length / 1_000_000
        case .hour, .minute, .second, .millisecond, .microsecond, .nanosecond:
            length.signum() * extract(from: abs(length % Civil.microsPerDay))
        default: nil
        }
    }

    /// The start of the unit that contains a timestamp. A week starts on Sunday, as in Flink.
    package func floor(_ time: Int64) -> Int64 {
        guard let months else {
            let shift = self == .week ? 4 * Civil.microsPerDay : 0
            return time &- Civil.modulo(time &+ shift, micros ?? 1)
        }
        let (year, month, _) = Civil.date(ofDays: Civil.floorDivide(time, Civil.microsPerDay))
        guard months <= 12 else {
            // Decades start in years that end in 0, and longer units in years that end in 1.
            let first = year - Civil.modulo(year - (self == .decade ? 0 : 1), months / 12)
            return Civil.days(year: first, month: 1, day: 1) &* Civil.microsPerDay
        }
        return Civil.days(year: year, month: month - (month - 1) % months, day: 1)
            &* Civil.microsPerDay
    }

    /// The first start of a unit at or after a timestamp.
    package func ceiling(_ time: Int64) -> Int64 {
        let start = floor(time)
        guard start != time else { return time }
        return floor(start &+ (micros ?? (months ?? 0) * 31 * Civil.microsPerDay))
    }

    /// The number of whole units from one timestamp to another.
    package func count(from start: Int64, to end: Int64) -> Int64 {
        guard let months else { return (end &- start) / (micros ?? 1) }
        guard start <= end else { return -count(from: end, to: start) }
        let first = Civil.date(ofDays: Civil.floorDivide(start, Civil.microsPerDay))
        let last = Civil.date(ofDays: Civil.floorDivide(end, Civil.microsPerDay))
        let most = (last.year - first.year) * 12 + last.month - first.month
        let reached = WallTime(micros: start).adding(months: most)?.micros ?? Int128(end)
        return (most - (reached > Int128(end) ? 1 : 0)) / months
    }
}
