internal import MillraceBase

// Literals, including intervals.
extension Parser {
    /// Microseconds for day-time units, months for the others.
    static let intervalUnits: [String: (factor: Int64, type: SQLType)] = [
        "YEAR": (12, .yearToMonth), "QUARTER": (3, .yearToMonth),
        "MONTH": (1, .yearToMonth), "WEEK": (604_800_000_000, .dayToSecond),
        "DAY": (86_400_000_000, .dayToSecond), "HOUR": (3_600_000_000, .dayToSecond),
        "MINUTE": (60_000_000, .dayToSecond), "SECOND": (1_000_000, .dayToSecond),
        "MILLISECOND": (1000, .dayToSecond),
    ]
    /// The units that a compound interval such as `DAY TO SECOND` can span.
    private static let unitSequences = [["YEAR", "MONTH"], ["DAY", "HOUR", "MINUTE", "SECOND"]]

    func text(_ value: String, at position: SourcePosition) -> ExpressionSyntax {
        ExpressionSyntax(.literal(.string(value), .string), at: position)
    }

    /// Parses a literal if one comes next.
    func literal() throws(ScriptError) -> ExpressionSyntax? {
        let position = current.position
        func made(_ value: SQLValue, _ type: SQLType) -> ExpressionSyntax {
            ExpressionSyntax(.literal(value, type), at: position)
        }
        if isSpark, let literal = try sparkLiteral() { return literal }
        if current.kind == .string { return text(take().text, at: position) }
        if current.kind == .hexString { return made(.bytes(try hexBytes()), .bytes) }
        if current.kind == .number || sees("-") && peek(1).kind == .number {
            let isNegative = accept("-")
            let (value, type) = try number(take(), negative: isNegative)
            return made(value, type)
        }
        if accept("NULL") { return made(.null, .null) }
        if sees("TRUE") || sees("FALSE") {
            return made(.boolean(take().keyword == "TRUE"), .boolean)
        }
        if sees("INTERVAL"), [.string, .number].contains(peek(1).kind) {
            take()
            let (value, type) = try interval()
            return made(.integer(value), type)
        }
        if sees("INTERVAL"), let interval = try computedInterval() { return interval }
        guard peek(1).kind == .string else { return nil }
        guard sees("DATE") || sees("TIME") || sees("TIMESTAMP") else { return nil }
        let word = take().keyword
        let value = take()
        let digits = value.text.split(separator: ".").dropFirst().first?.utf8.count ?? 0
        let type: SQLType =
            switch word {
            case "DATE": .date
            case "TIME": .time(precision: min(digits, 6))
            default: .timestamp(precision: min(digits, 6))
            }
        let operand = text(value.text, at: value.position)
        return ExpressionSyntax(.cast(operand, type, orNull: false), at: position)
    }

    /// `INTERVAL (expression) unit`. Without the unit, `INTERVAL` is a function's name.
    private func computedInterval() throws(ScriptError) -> ExpressionSyntax? {
        guard peek(1).keyword == "(" else { return nil }
        var ahead = 2
        var level = 1
        while level > 0, peek(ahead).kind != .end {
            level += peek(ahead).keyword == "(" ? 1 : peek(ahead).keyword == ")" ? -1 : 0
            ahead += 1
        }
        guard let unit = Self.intervalUnits[Self.singular(peek(ahead).keyword)] else { return nil }
        let position = take().position
        let amount = try nested(sum)
        take()
        let step = ExpressionSyntax(.literal(.integer(unit.factor), unit.type), at: position)
        return operation("*", [step, amount], at: position)
    }

    private func hexBytes() throws(ScriptError) -> [UInt8] {
        let token = take()
        guard let bytes = [UInt8](hexText: token.text) else {
            throw ScriptError("X'…' takes pairs of hexadecimal digits", at: token.position)
        }
        return bytes
    }

    func number(_ token: Token, negative: Bool) throws(ScriptError) -> (SQLValue, SQLType) {
        let sign = negative ? "-" : ""
        if token.text.contains(where: { $0 == "e" || $0 == "E" }) {
            guard let value = Double(sign + token.text), value.isFinite else {
                throw ScriptError("the number is out of the range of DOUBLE", at: token.position)
            }
            return (.real(value), .double)
        }
        if let value = Int64(sign + token.text) {
            return (.integer(value), Int32(exactly: value) == nil ? .bigint : .int)
        }
        let parts = token.text.split(separator: ".", omittingEmptySubsequences: false)
        let whole = parts[0].drop { $0 == "0" }
        let fraction = parts.dropFirst().first ?? ""
        let precision = max(whole.utf8.count + fraction.utf8.count, 1)
        guard precision <= 38, let value = Int128("\(sign)0\(whole)\(fraction)") else {
            throw ScriptError(
                "the number has more than 38 digits; write it with an exponent to get a DOUBLE",
                at: token.position)
        }
        return (.decimal(value), .decimal(precision: precision, scale: fraction.utf8.count))
    }

    static func singular(_ word: String) -> String {
        word.hasSuffix("S") ? String(word.dropLast()) : word
    }

    /// A unit with its optional precision.
    func intervalUnit() throws(ScriptError) -> (name: String, type: SQLType) {
        let name = Self.singular(current.keyword)
        guard let unit = Self.intervalUnits[name] else {
            throw expected("a unit such as SECOND", Self.intervalUnits.keys.sorted())
        }
        take()
        if sees("(") { _ = try enclosedList { () throws(ScriptError) in try count("a precision") } }
        return (name, unit.type)
    }

    /// What follows `INTERVAL`: `'5' SECOND`, `'1 02:03' DAY TO MINUTE` or `'5 seconds'`.
    func interval() throws(ScriptError) -> (Int64, SQLType) {
        let token = take()
        let content = token.text.drop { $0 == " " }
        let isNegative = content.hasPrefix("-")
        var fields = content.dropFirst(isNegative || content.hasPrefix("+") ? 1 : 0)
            .split { $0 == " " || $0 == ":" }
        var units = [Self.singular(fields.last?.uppercased() ?? "")]
        if Self.intervalUnits[units[0]] != nil {
            fields.removeLast()
        } else {
            units = [try intervalUnit().name]
            if accept("TO") {
                let last = try intervalUnit().name
                let sequence = Self.unitSequences.first { $0.contains(last) } ?? []
                units = sequence.drop { $0 != units[0] }.reversed().drop { $0 != last }.reversed()
                if last == "MONTH" { fields = fields.flatMap { $0.split(separator: "-") } }
            }
        }
        let amounts = zip(fields, units).compactMap { Self.amount($0, of: $1) }
        guard fields.count == units.count, amounts.count == units.count,
            let type = units.first.flatMap({ Self.intervalUnits[$0]?.type })
        else {
            throw ScriptError(
                "invalid interval; write it like INTERVAL '90' SECOND or INTERVAL '1:30' MINUTE TO "
                    + "SECOND, with at most 10,000 years", at: token.position)
        }
        return (amounts.reduce(0, +) * (isNegative ? -1 : 1), type)
    }

    /// A number of units, which may have a fraction; nil if it is invalid or too large.
    static func amount(_ text: Substring, of unit: String) -> Int64? {
        let parts = text.split(separator: ".", maxSplits: 1, omittingEmptySubsequences: false)
        let digits = parts.joined()
        guard let (factor, type) = intervalUnits[unit], digits.utf8.count <= 20,
            digits.utf8.allSatisfy({ (48...57).contains($0) }), let number = Int128(digits)
        else { return nil }
        let divisor = (parts.dropFirst().first ?? "").utf8.reduce(Int128(1)) { power, _ in
            power * 10
        }
        let (amount, rest) = (number * Int128(factor)).quotientAndRemainder(dividingBy: divisor)
        let limit: Int128 = type.isDayTimeInterval ? 3_660_000 * 86_400_000_000 : 120_000
        return rest == 0 && amount <= limit ? Int64(amount) : nil
    }
}
