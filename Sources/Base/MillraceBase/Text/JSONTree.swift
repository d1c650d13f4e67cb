/// A parsed JSON text, for documents that are read seldom. Records use `JSONReader` instead.
///
/// Members keep their order, and names and scalars keep their bytes, so no number loses digits.
package enum JSONTree: Sendable {
    /// A string or a member's name.
    package struct Text: Sendable {
        package let value: String
        /// The bytes between the quotes, with their escapes.
        package let source: ArraySlice<UInt8>
    }

    package typealias Member = (name: Text, value: JSONTree)

    case object([Member])
    case array([JSONTree])
    case string(Text)
    case number(ArraySlice<UInt8>)
    case bool(Bool)
    case null

    /// Returns nil unless the bytes are one JSON value (RFC 8259) whose strings are valid Unicode.
    /// A number may have any decimal form that `Double` reads, such as `01` or `.5`.
    /// - Parameters:
    ///   - depthMax: the most levels of values. A scalar or an empty container has one.
    ///   - allowsDuplicateNames: whether an object may repeat a name.
    ///   - allowsNonFinite: whether `NaN`, `Infinity` and `-Infinity` are numbers.
    package init?(
        _ bytes: ArraySlice<UInt8>, depthMax: Int, allowsDuplicateNames: Bool = false,
        allowsNonFinite: Bool = false
    ) {
        var parser = JSONTreeParser(
            rest: bytes, allowsDuplicateNames: allowsDuplicateNames,
            allowsNonFinite: allowsNonFinite)
        guard let value = parser.value(levels: depthMax), parser.peek() == nil else { return nil }
        self = value
    }

    /// The first member with this name. Names are compared as bytes, because Swift's strings
    /// equate different Unicode spellings.
    package subscript(name: String) -> JSONTree? {
        members?.first { $0.name.value.utf8.elementsEqual(name.utf8) }?.value
    }

    package var members: [Member]? { if case .object(let members) = self { members } else { nil } }
    package var elements: [JSONTree]? { if case .array(let values) = self { values } else { nil } }
    package var text: String? { if case .string(let text) = self { text.value } else { nil } }

    /// The exact value of a number that has no fraction or exponent and fits into 64 bits.
    package var integer: Int64? { digits.flatMap { Int64($0) } }
    /// The nearest value of a number.
    package var double: Double? { digits.flatMap { Double($0) } }

    private var digits: String? {
        if case .number(let bytes) = self { String(decoding: bytes, as: UTF8.self) } else { nil }
    }

    /// The JSON text without white space.
    package var bytes: [UInt8] {
        switch self {
        case .object(let members):
            let texts = members.map { Self.string($0.name).bytes + ":".utf8 + $0.value.bytes }
            return Self.enclose(texts.joined(separator: ",".utf8), "{", "}")
        case .array(let elements):
            return Self.enclose(elements.map(\.bytes).joined(separator: ",".utf8), "[", "]")
        case .string(let text): return Self.enclose(text.source, "\"", "\"")
        case .number(let digits): return Array(digits)
        case .bool(let value): return Array(value.description.utf8)
        case .null: return Array("null".utf8)
        }
    }

    private static func enclose(
        _ bytes: some Sequence<UInt8>, _ open: Unicode.Scalar, _ close: Unicode.Scalar
    ) -> [UInt8] {
        [UInt8(ascii: open)] + Array(bytes) + [UInt8(ascii: close)]
    }
}

/// Parses JSON by recursive descent.
private struct JSONTreeParser {
    private static let escapes: [UInt8: UInt8] = Dictionary(
        uniqueKeysWithValues: zip(#""\/bfnrt"#.utf8, "\"\\/\u{8}\u{C}\n\r\t".utf8))

    var rest: ArraySlice<UInt8>
    let allowsDuplicateNames: Bool
    let allowsNonFinite: Bool

    /// Skips white space and returns the next byte.
    mutating func peek() -> UInt8? {
        rest = rest.drop { $0 == 0x20 || $0 == 0x0A || $0 == 0x0D || $0 == 0x09 }
        return rest.first
    }

    private mutating func take(_ token: String) -> Bool {
        guard peek() == token.utf8.first, rest.starts(with: token.utf8) else { return false }
        rest.removeFirst(token.utf8.count)
        return true
    }

    mutating func value(levels: Int) -> JSONTree? {
        guard levels > 0 else { return nil }
        if take("{") { return object(levels: levels - 1) }
        if take("[") { return array(levels: levels - 1) }
        if take("\"") { return text().map(JSONTree.string) }
        if take("true") { return .bool(true) }
        if take("false") { return .bool(false) }
        return take("null") ? .null : number()
    }

    private mutating func number() -> JSONTree? {
        let start = rest
        if allowsNonFinite, take("NaN") || take("Infinity") || take("-Infinity") {
            return .number(start.dropLast(rest.count))
        }
        let digits = rest.prefix { $0 &- 0x30 <= 9 || "+-.eE".utf8.contains($0) }
        rest.removeFirst(digits.count)
        return Double(String(decoding: digits, as: UTF8.self)) == nil ? nil : .number(digits)
    }

    private mutating func object(levels: Int) -> JSONTree? {
        var members: [JSONTree.Member] = []
        var names: Set<[UInt8]> = []
        if take("}") { return .object(members) }
        repeat {
            guard take("\""), let name = text(), take(":"), let member = value(levels: levels),
                allowsDuplicateNames || names.insert(Array(name.value.utf8)).inserted
            else { return nil }
            members.append((name, member))
        } while take(",")
        return take("}") ? .object(members) : nil
    }

    private mutating func array(levels: Int) -> JSONTree? {
        var elements: [JSONTree] = []
        if take("]") { return .array(elements) }
        repeat {
            guard let element = value(levels: levels) else { return nil }
            elements.append(element)
        } while take(",")
        return take("]") ? .array(elements) : nil
    }

    /// Reads a string after its opening quote.
    private mutating func text() -> JSONTree.Text? {
        let start = rest
        var bytes: [UInt8] = []
        while let byte = rest.popFirst(), byte >= 0x20 {
            if byte == UInt8(ascii: "\"") {
                guard let value = String(validating: bytes, as: UTF8.self) else { return nil }
                return JSONTree.Text(value: value, source: start.dropLast(rest.count + 1))
            }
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
