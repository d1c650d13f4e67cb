// The literals of Spark SQL.
extension Parser {
    private static let sparkLiteralTypes: [String: SQLType] = [
        "DATE": .date, "TIME": .time(precision: 6), "TIMESTAMP": .timestampLTZ(precision: 6),
        "TIMESTAMP_LTZ": .timestampLTZ(precision: 6), "TIMESTAMP_NTZ": .timestamp(precision: 6),
    ]

    /// Parses a literal that Spark reads differently, if one comes next.
    func sparkLiteral() throws(ScriptError) -> ExpressionSyntax? {
        let position = current.position
        if current.kind == .string { return text(adjacentStrings(), at: position) }
        if current.kind == .number || sees("-") && peek(1).kind == .number {
            let (value, type) = try sparkNumber(negative: accept("-"))
            return ExpressionSyntax(.literal(value, type), at: position)
        }
        if let interval = try sparkInterval() { return interval }
        guard peek(1).kind == .string, let type = Self.sparkLiteralTypes[current.keyword] else {
            return nil
        }
        take()
        let value = text(adjacentStrings(), at: position)
        let cast = ExpressionSyntax(.cast(value, type, orNull: true), at: position)
        return operation("TYPED LITERAL", [cast], at: position)
    }

    func adjacentStrings() -> String {
        var result = ""
        while current.kind == .string { result += take().text }
        return result
    }

    private func sparkNumber(negative: Bool) throws(ScriptError) -> (SQLValue, SQLType) {
        var token = take()
        let suffix = String(token.text.reversed().prefix(while: \.isLetter).reversed()).uppercased()
        token.text.removeLast(suffix.count)
        let signed = (negative ? "-" : "") + token.text
        func outOfRange(_ type: String) -> ScriptError {
            ScriptError(
                "[INVALID_NUMERIC_LITERAL_RANGE] Numeric literal \(signed.prefix(60)) is outside "
                    + "the valid range for \(type). Use a wider type.", at: token.position)
        }
        switch suffix {
        case "": return try number(token, negative: negative)
        case "D", "F":
            let value = suffix == "D" ? Double(signed) : Float(signed).map(Double.init)
            let type: SQLType = suffix == "D" ? .double : .float
            guard let value, value.isFinite else { throw outOfRange(type.sparkName) }
            return (.real(value), type)
        case "BD":
            let parts = token.text.uppercased().split(separator: "E")
            let fraction = parts[0].drop { $0 != "." }.dropFirst().count
            guard let exponent = Int(parts.dropFirst().first ?? "0"), exponent.magnitude <= 76
            else { throw outOfRange("decimal") }
            let digits =
                parts[0].filter { $0 != "." }
                + String(repeating: "0", count: max(exponent - fraction, 0))
            let scale = max(fraction - exponent, 0)
            let precision = max(digits.drop { $0 == "0" }.count, scale, 1)
            guard precision <= 38, let value = Int128(digits) else { throw outOfRange("decimal") }
            return (
                .decimal(negative ? -value : value), .decimal(precision: precision, scale: scale)
            )
        default:
            let type: SQLType = suffix == "L" ? .bigint : suffix == "S" ? .smallint : .tinyint
            guard let value = Int64(signed), type.integerRange?.contains(value) == true else {
                throw outOfRange(type.sparkName)
            }
            return (.integer(value), type)
        }
    }
}
