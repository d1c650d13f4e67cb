internal import MillraceBase

/// The POSIX TZ string at the end of a TZif file, such as `CET-1CEST,M3.5.0,M10.5.0/3`. It defines
/// the offsets after the last transition that the file lists. Times are in milliseconds.
struct PosixZoneRule {
    private static let day: Int64 = 86_400_000

    /// The day of a yearly clock change.
    private enum Day {
        /// `Jn`: 1 to 365, never counting 29 February.
        case julian(Int64)
        /// `n`: 0 to 365.
        case ordinal(Int64)
        /// `Mm.w.d`: week 5 is the last one, and weekday 0 is Sunday.
        case weekday(month: Int64, week: Int64, weekday: Int64)

        /// Days since 1970.
        func number(in year: Int64) -> Int64 {
            switch self {
            case .julian(let day):
                return day < 60 ? firstDay(year, 1) + day - 1 : firstDay(year, 3) + day - 60
            case .ordinal(let day):
                return firstDay(year, 1) + day
            case .weekday(let month, let week, let weekday):
                let first = firstDay(year, month)
                // 1 January 1970 was a Thursday.
                let day = first + floorModulo(weekday - first - 4, 7) + (week - 1) * 7
                return day < firstDay(year, month + 1) ? day : day - 7
            }
        }

        /// The first day of a month from 1 to 13, in days since 1970.
        private func firstDay(_ year: Int64, _ month: Int64) -> Int64 {
            CivilDate(year: year, month: month, day: 1).daysSince1970
        }
    }

    /// A yearly clock change. `time` is on the clock that applies before it.
    private struct Change {
        var day: Day
        var time: Int64
    }

    private let standard: Int64
    private var daylight: (offset: Int64, start: Change, end: Change)?

    init?(_ text: ArraySlice<UInt8>) {
        var parser = Parser(rest: text)
        // POSIX offsets are positive west of Greenwich.
        guard parser.skipName(), let west = parser.time(maxHours: 24) else { return nil }
        standard = -west
        if parser.rest.isEmpty { return }
        guard parser.skipName() else { return nil }
        var offset = standard + 3_600_000
        if parser.rest.first != UInt8(ascii: ",") {
            guard let west = parser.time(maxHours: 24) else { return nil }
            offset = -west
        }
        guard let start = parser.change(), let end = parser.change(), parser.rest.isEmpty else {
            return nil
        }
        daylight = (offset, start, end)
    }

    /// The offsets after `time`, up to the end of event time, in ascending order.
    func changes(after time: Int64) -> [ZoneRules.Period] {
        guard let daylight else { return [ZoneRules.Period(start: time + 1, offset: standard)] }
        let averageYear: Int64 = 31_556_952_000
        let firstYear = 1968 + floorDivide(time, averageYear)
        let lastYear = max(1972 + Timestamp.farthest / averageYear, firstYear)
        var changes: [ZoneRules.Period] = []
        for year in firstYear...lastYear {
            let start = daylight.start.day.number(in: year) * Self.day + daylight.start.time
            let end = daylight.end.day.number(in: year) * Self.day + daylight.end.time
            let summer = ZoneRules.Period(start: start - standard, offset: daylight.offset)
            let winter = ZoneRules.Period(start: end - daylight.offset, offset: standard)
            changes += summer.start <= winter.start ? [summer, winter] : [winter, summer]
        }
        return changes.filter { $0.start > time }
    }

    /// Consumes the parts of a TZ string.
    private struct Parser {
        var rest: ArraySlice<UInt8>

        mutating func skip(_ character: Unicode.Scalar) -> Bool {
            guard rest.first == UInt8(ascii: character) else { return false }
            rest = rest.dropFirst()
            return true
        }

        mutating func skipName() -> Bool {
            if skip("<") {
                rest = rest.drop { $0 != UInt8(ascii: ">") }
                return skip(">")
            }
            let letters = rest.prefix { UInt8(ascii: "a")...UInt8(ascii: "z") ~= $0 | 0x20 }
            rest = rest.dropFirst(letters.count)
            return letters.count >= 3
        }

        mutating func number(in range: ClosedRange<Int64>) -> Int64? {
            let digits = rest.prefix(3).prefix { 48...57 ~= $0 }
            rest = rest.dropFirst(digits.count)
            let value = digits.reduce(0) { $0 * 10 + Int64($1 - 48) }
            return !digits.isEmpty && range ~= value ? value : nil
        }

        /// `[+-]h[:m[:s]]`
        mutating func time(maxHours: Int64) -> Int64? {
            let isNegative = !skip("+") && skip("-")
            guard let hours = number(in: 0...maxHours) else { return nil }
            var time = hours * 3_600_000
            for unit: Int64 in [60_000, 1000] where skip(":") {
                guard let count = number(in: 0...59) else { return nil }
                time += count * unit
            }
            return isNegative ? -time : time
        }

        /// `,day[/time]`
        mutating func change() -> Change? {
            guard skip(","), let day = day() else { return nil }
            guard skip("/") else { return Change(day: day, time: 7_200_000) }
            return time(maxHours: 167).map { Change(day: day, time: $0) }
        }

        private mutating func day() -> Day? {
            if skip("J") { return number(in: 1...365).map(Day.julian) }
            guard skip("M") else { return number(in: 0...365).map(Day.ordinal) }
            guard let month = number(in: 1...12), skip("."), let week = number(in: 1...5),
                skip("."), let weekday = number(in: 0...6)
            else { return nil }
            return .weekday(month: month, week: week, weekday: weekday)
        }
    }
}
