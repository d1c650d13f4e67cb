// The tokens that Spark SQL reads differently.
extension Lexer {
    /// A symbol precedes those that it starts with.
    private static let sparkSymbols: [StaticString] = [
        "<=>", ">>>", "<<", ">>", "==", "->", "!>", "!<", "|>", "!=", "||", "::", "&", "|", "^",
        "~", "!", ":", "?", "{", "}",
    ]
    private static let escapes: [UInt8: UInt8] = [48: 0, 98: 8, 110: 10, 114: 13, 116: 9, 90: 26]

    /// Reads a string, a number or a symbol of Spark, if one comes next.
    /// - Returns: its kind, and the content of a string.
    mutating func sparkToken() throws(ScriptError) -> (Token.Kind, String?)? {
        func isQuote(_ byte: UInt8?) -> Bool { byte == 34 || byte == 39 }
        if isQuote(peek()) { return (.string, try readQuoted(hasEscapes: true)) }
        if sees("r") || sees("R"), isQuote(peek(1)) {
            advance()
            return (.string, try readQuoted(isRaw: true))
        }
        if isDigit(peek()) || sees(".") && isDigit(peek(1)) {
            let first = index
            let beforeDot = sees(".") ? self : nil
            skipDigitsAndExponent()
            let end = index
            let isWhole = bytes[first..<index].allSatisfy(isDigit)
            while seesWordByte { advance() }
            let suffix = String(decoding: bytes[end..<index], as: UTF8.self).uppercased()
            let suffixes = ["", "D", "F", "BD"] + (isWhole ? ["L", "S", "Y"] : [])
            if suffixes.contains(suffix) { return (.number, nil) }
            guard bytes[first..<end].contains(46) else { return (.word, nil) }
            // In `shop.2024_orders`, the dot separates two names.
            if let beforeDot {
                self = beforeDot
                advance()
                return (.symbol, nil)
            }
            throw ScriptError("a fraction takes only the suffix D, F or BD", at: position)
        }
        guard !seesWordByte,
            let symbol = Self.sparkSymbols.first(where: sees)
        else { return nil }
        advance(symbol.utf8CodeUnitCount)
        return (.symbol, nil)
    }

    /// Reads what follows a backslash.
    mutating func readEscape() -> [UInt8] {
        if var code = code(after: "u", digits: 4) ?? code(after: "U", digits: 8) {
            if (0xD800..<0xDC00).contains(code), sees("\\ud") || sees("\\uD"),
                let low = self.code(after: "\\u", digits: 4)
            {
                code = 0x10000 + (code & 0x3FF) << 10 + low & 0x3FF
            }
            return Array(String(Unicode.Scalar(code) ?? "?").utf8)
        }
        if sees("0") || sees("1"), let code = code(after: "", digits: 3, radix: 8) {
            return [UInt8(code)]
        }
        guard let byte = peek() else { return [] }
        advance()
        // LIKE needs the backslash before its wildcards.
        return byte == 37 || byte == 95 ? [92, byte] : [Self.escapes[byte] ?? byte]
    }

    /// Reads a prefix and a number with a fixed count of digits, if they come next.
    private mutating func code(after prefix: StaticString, digits: Int, radix: Int = 16) -> UInt32?
    {
        let text = bytes[index...].dropFirst(prefix.utf8CodeUnitCount).prefix(digits)
        guard sees(prefix), text.count == digits, text.allSatisfy({ $0 >= 48 }),
            let code = UInt32(String(decoding: text, as: UTF8.self), radix: radix)
        else { return nil }
        advance(prefix.utf8CodeUnitCount + digits)
        return code
    }
}
