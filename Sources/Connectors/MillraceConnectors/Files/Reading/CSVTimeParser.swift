internal import MillraceBase

/// Reads a date with an optional time and offset, in the spellings of databases and spreadsheets.
struct CSVTimeParser {
    private static let months = [
        "january", "february", "march", "april", "may", "june", "july", "august", "september",
        "october", "november", "december",
    ]

    private let text: TextBytes
    private var index = 0
    private var needsOrder = false

    init(_ text: TextBytes) { self.text = text }

    /// Returns Unix microseconds, or nil if the text is not a date. The default offset is UTC.
    mutating func microseconds(order: CSVReadOptions.DateOrder?) throws(CSVValueFault) -> Int64? {
        let date = date(order)
        if needsOrder { throw .ambiguousDate }
        guard let (year, month, day) = date else { return nil }
        let civil = CivilDate(year: Int64(year), month: Int64(month), day: Int64(day))
        guard civil.isValid else { return nil }
        let midnight = Int(civil.daysSince1970) * 86_400_000_000
        if index == text.count { return Int64(midnight) }
        _ = skip(",")
        guard skip("T") || skip("t") || skipSpaces(), let time = time(), let offset = offset(),
            index == text.count
        else { return nil }
        return Int64(midnight + time - offset * 60_000_000)
    }

    private mutating func date(_ order: CSVReadOptions.DateOrder?) -> (Int, Int, Int)? {
        if let month = monthName() {
            guard skipSpaces(), let day = number(1...2) else { return nil }
            _ = skip(",")
            return skipSpaces() ? number(4...4).map { ($0, month, day) } : nil
        }
        guard let first = number(1...4), index < text.count else { return nil }
        let (isYearFirst, mark) = (index == 4, Unicode.Scalar(text[index]))
        guard mark == "-" || mark == "/" || mark == "." || mark == " " else { return nil }
        index += 1
        let named = monthName()
        guard let second = named ?? number(1...2), skip(mark) else { return nil }
        let start = index
        guard var third = number(isYearFirst ? 1...2 : 2...4), index - start != 3 else {
            return nil
        }
        if isYearFirst { return (first, second, third) }
        let isShortYear = index - start == 2
        if isShortYear { third += third < 69 ? 2000 : 1900 }
        if named != nil { return (third, second, first) }
        needsOrder = order == nil && (mark != "." || isShortYear)
        return order == .monthFirst ? (third, first, second) : (third, second, first)
    }

    /// Returns the microseconds since midnight.
    private mutating func time() -> Int? {
        guard var hour = number(1...2), skip(":"), let minute = number(2...2) else { return nil }
        var micros = 0
        if skip(":") {
            guard let second = number(2...2), second <= 60 else { return nil }
            micros = second * 1_000_000
            if skip(".") || skip(",") {
                var weight = 100_000
                while let digit = number(1...1) {
                    (micros, weight) = (micros + digit * weight, weight / 10)
                }
                guard weight < 100_000 else { return nil }
            }
        }
        _ = skipSpaces()
        let isAfternoon = skip(word: "pm")
        if isAfternoon || skip(word: "am") {
            guard (1...12).contains(hour) else { return nil }
            hour = hour % 12 + (isAfternoon ? 12 : 0)
        }
        guard hour < 24, minute < 60 else { return nil }
        return (hour * 60 + minute) * 60_000_000 + min(micros, 59_999_999)
    }

    /// Returns the minutes ahead of UTC.
    private mutating func offset() -> Int? {
        _ = skipSpaces()
        if skip(word: "z") { return 0 }
        _ = skip(word: "utc") || skip(word: "gmt")
        let isBehind = skip("-")
        guard isBehind || skip("+") else { return 0 }
        guard let hours = number(2...2), hours < 24 else { return nil }
        guard let minutes = skip(":") || index < text.count ? number(2...2) : 0, minutes < 60 else {
            return nil
        }
        return (hours * 60 + minutes) * (isBehind ? -1 : 1)
    }

    private mutating func monthName() -> Int? {
        guard index < text.count, !text[index].isDecimalDigit else { return nil }
        for (number, name) in zip(1..., Self.months) {
            if skip(word: name) || skip(word: String(name.prefix(3))) { return number }
        }
        return nil
    }

    private mutating func number(_ lengths: ClosedRange<Int>) -> Int? {
        var (value, length) = (0, 0)
        while length < lengths.upperBound, index < text.count, text[index].isDecimalDigit {
            (value, length, index) = (value * 10 + Int(text[index] & 15), length + 1, index + 1)
        }
        return length >= lengths.lowerBound ? value : nil
    }

    private mutating func skip(_ character: Unicode.Scalar) -> Bool {
        guard index < text.count, UInt32(text[index]) == character.value else { return false }
        index += 1
        return true
    }

    private mutating func skipSpaces() -> Bool {
        let start = index
        while skip(" ") {}
        return index > start
    }

    /// Skips a lower-case word in any letter case.
    private mutating func skip(word: String) -> Bool {
        guard text[index...].lazy.map({ $0 | 0x20 }).starts(with: word.utf8) else { return false }
        index += word.utf8.count
        return true
    }
}
