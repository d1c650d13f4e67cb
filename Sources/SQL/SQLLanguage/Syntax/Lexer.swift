/// A word, literal or symbol of a script.
package struct Token: Sendable {
    /// The class of a token.
    package enum Kind: Sendable { case word, quotedName, string, hexString, number, symbol, end }

    /// Where a token comes from: the text, an `IDENTIFIER` clause, or `Parser.boundArguments`.
    enum Origin: Equatable, Sendable {
        case source, identifier
        case argument(Int)
    }

    package var kind: Kind
    /// Without quotes and escapes.
    package var text: String
    /// A word in upper case, or a symbol; empty for other tokens.
    package var keyword: String
    package var position: SourcePosition
    /// The token's bytes in the script.
    package var range: Range<Int>
    /// The texts of the hints `/*+ … */` before the token.
    var hints: [Identifier] = []
    var origin = Origin.source
}

/// Splits a script into tokens. Comments and a byte order mark are skipped.
package struct Lexer {
    private static let pairs: [StaticString] = ["<=", ">=", "<>", "!=", "||", "=>", "::"]
    private static let symbols = Set("()[],.;+-*/%<>=".utf8)
    /// Symbols only after the word MATCH_RECOGNIZE.
    private static let patternSymbols = Set("{}?|^".utf8)

    let bytes: [UInt8]
    private let dialect: SQLDialect
    private var hasPattern = false
    private(set) var index = 0
    private var hints: [Identifier] = []
    private(set) var position = SourcePosition(line: 1, column: 1)

    /// The tokens of a script, of which the last is `.end`.
    package static func tokens(
        of script: String, in dialect: SQLDialect = .flink
    ) throws(ScriptError) -> [Token] {
        guard script.utf8.count <= SQLLimits.scriptBytes else {
            throw ScriptError(
                "the script has \(script.utf8.count) bytes, but the limit is 1 MiB; move the data "
                    + "to a file or a topic", at: SourcePosition(line: 1, column: 1))
        }
        var lexer = Lexer(bytes: Array(script.utf8), dialect: dialect)
        if lexer.bytes.starts(with: [0xEF, 0xBB, 0xBF]) { lexer.index = 3 }
        var tokens: [Token] = []
        repeat { tokens.append(try lexer.next()) } while tokens.last?.kind != .end
        return tokens
    }

    func peek(_ ahead: Int = 0) -> UInt8? {
        index + ahead < bytes.count ? bytes[index + ahead] : nil
    }

    // This module is not optimized. The functions that run for each byte use plain loops and
    // comparisons, which are many times faster than ranges and generic algorithms.

    func sees(_ text: StaticString) -> Bool {
        var offset = 0
        while offset < text.utf8CodeUnitCount {
            guard index + offset < bytes.count, bytes[index + offset] == text.utf8Start[offset]
            else { return false }
            offset += 1
        }
        return true
    }

    mutating func advance(_ count: Int = 1) {
        let end = index + count
        while index < end {
            let byte = bytes[index]
            index += 1
            if byte == 10 || byte == 13 && peek() != 10 {
                position = SourcePosition(line: position.line + 1, column: 1)
            } else if byte & 0xC0 != 0x80 {
                position.column += 1
            }
        }
    }

    private mutating func skipBlanksAndComments() throws(ScriptError) {
        while let byte = peek() {
            if byte == 32 || byte >= 9 && byte <= 13 {
                advance()
            } else if sees("\u{A0}") {
                advance(2)
            } else if sees("--") {
                while let byte = peek(), byte != 10, byte != 13 { advance() }
            } else if sees("/*") {
                let start = position
                let first = index
                let isHint = sees("/*+")
                advance(2)
                skipCommentText()
                guard peek() != nil else { throw ScriptError("the comment has no */", at: start) }
                if isHint {
                    let text = String(decoding: bytes[first + 3..<index], as: UTF8.self)
                    hints.append(Identifier(text, at: start))
                }
                advance(2)
            } else {
                return
            }
        }
    }

    /// Advances to the end mark of a comment. In Spark, comments nest.
    private mutating func skipCommentText() {
        var depth = 0
        while peek() != nil, depth > 0 || !sees("*/") {
            let step = dialect == .flink ? 0 : sees("/*") ? 1 : sees("*/") ? -1 : 0
            depth += step
            advance(step == 0 ? 1 : 2)
        }
    }

    func isDigit(_ byte: UInt8?) -> Bool { if let byte { byte >= 48 && byte <= 57 } else { false } }

    var seesWordByte: Bool {
        guard let byte = peek() else { return false }
        if byte >= 0x80 { return !sees("\u{A0}") && !seesCurlyQuote }
        let lower = byte | 0x20
        return lower >= 97 && lower <= 122 || isDigit(byte) || byte == 95 || byte == 36
    }

    private var seesCurlyQuote: Bool { sees("‘") || sees("’") || sees("“") || sees("”") }

    private mutating func next() throws(ScriptError) -> Token {
        hints = []
        try skipBlanksAndComments()
        let first = index
        let start = position
        var kind = Token.Kind.symbol
        var quoted = String?.none
        if peek() == nil {
            kind = .end
        } else if dialect == .spark, let token = try sparkToken() {
            (kind, quoted) = token
        } else if sees("x'") || sees("X'") {
            advance()
            quoted = try readQuoted()
            kind = .hexString
        } else if sees("'") || sees("`") || sees("\"") {
            kind = sees("'") ? .string : .quotedName
            quoted = try readQuoted()
        } else if isDigit(peek()) || sees(".") && isDigit(peek(1)) {
            kind = .number
            try skipNumber()
        } else if seesWordByte {
            kind = .word
            while seesWordByte { advance() }
        } else if Self.pairs.contains(where: sees) {
            advance(2)
        } else if Self.symbols.contains(bytes[index]) {
            advance()
        } else if hasPattern, Self.patternSymbols.contains(bytes[index]) {
            advance()
        } else if seesCurlyQuote {
            throw ScriptError("typographic quotation mark; use ' for a string", at: start)
        } else if let message = MissingSyntax.message(forCharacter: Unicode.Scalar(bytes[index])) {
            throw ScriptError(message, at: start)
        } else {
            let code = String(bytes[index], radix: 16, uppercase: true)
            let shown =
                (33..<127).contains(bytes[index]) ? "'\(Unicode.Scalar(bytes[index]))'" : nil
            throw ScriptError("unexpected character \(shown ?? "0x\(code)")", at: start)
        }
        let text = quoted ?? String(decoding: bytes[first..<index], as: UTF8.self)
        let keyword = kind == .word ? text.uppercased() : kind == .symbol ? text : ""
        if keyword == "MATCH_RECOGNIZE" { hasPattern = true }
        return Token(
            kind: kind, text: text, keyword: keyword, position: start, range: first..<index,
            hints: hints)
    }

    /// Reads up to the closing mark. A doubled mark stands for itself, except in a raw string.
    mutating func readQuoted(
        isRaw: Bool = false, hasEscapes: Bool = false
    ) throws(ScriptError) -> String {
        let mark = bytes[index]
        let start = position
        var content: [UInt8] = []
        advance()
        while let byte = peek() {
            advance()
            if byte == mark {
                guard !isRaw, peek() == mark else {
                    return String(decoding: content, as: UTF8.self)
                }
                advance()
            }
            if hasEscapes, byte == 92 { content += readEscape() } else { content.append(byte) }
        }
        throw ScriptError("the closing \(Unicode.Scalar(mark)) is missing", at: start)
    }

    mutating func skipDigitsAndExponent() {
        while isDigit(peek()) { advance() }
        if sees(".") {
            advance()
            while isDigit(peek()) { advance() }
        }
        if sees("e") || sees("E") {
            let sign = peek(1) == UInt8(ascii: "+") || peek(1) == UInt8(ascii: "-") ? 1 : 0
            if isDigit(peek(1 + sign)) { advance(1 + sign) }
            while isDigit(peek()) { advance() }
        }
    }

    private mutating func skipNumber() throws(ScriptError) {
        let start = position
        skipDigitsAndExponent()
        guard !seesWordByte else {
            throw ScriptError("put a name that starts with a digit in backticks", at: start)
        }
    }
}
