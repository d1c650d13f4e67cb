/// A JSON value in a token or a key set.
enum JOSEValue {
    /// Names are bytes, because Swift's strings equate different Unicode spellings.
    case object([[UInt8]: JOSEValue])
    case array([JOSEValue])
    case text(String)
    case number(Double)
    /// `true`, `false` or `null`.
    case literal

    /// Returns nil unless the bytes are one JSON object without duplicate names.
    init?(object bytes: ArraySlice<UInt8>) {
        var parser = JOSEParser(rest: bytes)
        guard let value = parser.value(depth: 0), case .object = value, parser.peek() == nil else {
            return nil
        }
        self = value
    }

    subscript(name: String) -> JOSEValue? {
        if case .object(let members) = self { members[Array(name.utf8)] } else { nil }
    }

    var text: String? { if case .text(let text) = self { text } else { nil } }
    var elements: [JOSEValue]? { if case .array(let elements) = self { elements } else { nil } }
}

/// Parses JSON (RFC 8259) with a limited depth.
private struct JOSEParser {
    private static let depthMax = 32
    private static let escapes: [UInt8: UInt8] = Dictionary(
        uniqueKeysWithValues: zip(#""\/bfnrt"#.utf8, "\"\\/\u{8}\u{C}\n\r\t".utf8))

    var rest: ArraySlice<UInt8>

    /// Skips white space and returns the next byte.
    mutating func peek() -> UInt8? {
        rest = rest.drop { $0 == 0x20 || $0 == 0x0A || $0 == 0x0D || $0 == 0x09 }
        return rest.first
    }

    private mutating func take(_ token: String) -> Bool {
        guard peek() != nil, rest.starts(with: token.utf8) else { return false }
        rest.removeFirst(token.utf8.count)
        return true
    }

    mutating func value(depth: Int) -> JOSEValue? {
        guard depth < Self.depthMax else { return nil }
        if take("{") { return object(depth: depth + 1) }
        if take("[") { return array(depth: depth + 1) }
        if take("\"") { return text().map(JOSEValue.text) }
        if take("true") || take("false") || take("null") { return .literal }
        let digits = rest.prefix { "0123456789+-.eE".utf8.contains($0) }
        rest.removeFirst(digits.count)
        return Double(String(decoding: digits, as: UTF8.self)).map(JOSEValue.number)
    }

    private mutating func object(depth: Int) -> JOSEValue? {
        var members: [[UInt8]: JOSEValue] = [:]
        if take("}") { return .object(members) }
        repeat {
            guard take("\""), let name = text(), take(":"), let member = value(depth: depth),
                members.updateValue(member, forKey: Array(name.utf8)) == nil
            else { return nil }
        } while take(",")
        return take("}") ? .object(members) : nil
    }

    private mutating func array(depth: Int) -> JOSEValue? {
        var elements: [JOSEValue] = []
        if take("]") { return .array(elements) }
        repeat {
            guard let element = value(depth: depth) else { return nil }
            elements.append(element)
        } while take(",")
        return take("]") ? .array(elements) : nil
    }

    /// Reads a string after its opening quote.
    private mutating func text() -> String? {
        var bytes: [UInt8] = []
        while let byte = rest.popFirst(), byte >= 0x20 {
            if byte == UInt8(ascii: "\"") { return String(validating: bytes, as: UTF8.self) }
            guard byte == UInt8(ascii: "\\") else {
                bytes.append(byte)
                continue
            }
            guard let letter = rest.popFirst() else { return nil }
            if let plain = Self.escapes[letter] {
                bytes.append(plain)
            } else {
                guard letter == UInt8(ascii: "u"), let scalar = scalar() else { return nil }
                bytes += scalar.utf8
            }
        }
        return nil
    }

    /// Reads what follows `\u`, including the second half of a surrogate pair.
    private mutating func scalar() -> Unicode.Scalar? {
        guard let high = codeUnit() else { return nil }
        guard (0xD800..<0xDC00).contains(high) else { return Unicode.Scalar(high) }
        guard rest.starts(with: #"\u"#.utf8) else { return nil }
        rest.removeFirst(2)
        guard let low = codeUnit(), (0xDC00..<0xE000).contains(low) else { return nil }
        return Unicode.Scalar(0x10000 + (high - 0xD800) << 10 + (low - 0xDC00))
    }

    private mutating func codeUnit() -> UInt32? {
        let digits = rest.prefix(4)
        rest.removeFirst(digits.count)
        guard digits.count == 4, digits.allSatisfy({ $0 >= 0x30 }) else { return nil }
        return UInt32(String(decoding: digits, as: UTF8.self), radix: 16)
    }
}
