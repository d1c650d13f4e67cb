internal import MillraceStreams
internal import Operations

/// Parses a request body into a tree in linear time. Numbers keep every digit.
///
/// `JSONReader` validates the text and decodes its strings; this type only follows the structure.
struct BodyParser {
    static let depthMax = 4

    private let reader = JSONReader()
    private var rest: ArraySlice<UInt8>

    /// Returns nil for invalid JSON and for nesting deeper than `depthMax`.
    static func parse(_ bytes: [UInt8]) -> JSONValue? {
        var parser = BodyParser(bytes)
        guard parser.decode(AnyValue.self, bytes[...]) != nil else { return nil }
        return parser.value(depth: 0)
    }

    private init(_ bytes: [UInt8]) { rest = bytes[...] }

    private struct AnyValue: Decodable {
        init(from decoder: any Decoder) {}
    }

    private func decode<Value: Decodable>(_: Value.Type, _ bytes: ArraySlice<UInt8>) -> Value? {
        bytes.withUnsafeBufferPointer { try? reader.read(Value.self, from: $0) }
    }

    private mutating func value(depth: Int) -> JSONValue? {
        guard depth <= Self.depthMax else { return nil }
        if skip("[") {
            var elements: [JSONValue] = []
            while !skip("]") {
                guard let element = value(depth: depth + 1) else { return nil }
                elements.append(element)
            }
            return .list(elements)
        }
        guard skip("{") else { return scalar() }
        var members: [(String, JSONValue)] = []
        while !skip("}") {
            guard case .text(let name) = scalar(), let member = value(depth: depth + 1) else {
                return nil
            }
            members.append((name, member))
        }
        return .object(members)
    }

    private mutating func scalar() -> JSONValue? {
        let start = rest
        guard rest.first == UInt8(ascii: "\"") else {
            rest = rest.drop { !Self.isSeparator($0) && !"]}".utf8.contains($0) }
            switch String(decoding: start.dropLast(rest.count), as: UTF8.self) {
            case "": return nil
            case "null": return .null
            case "true": return true
            case "false": return false
            case let number: return Int64(number).map { .integer($0) } ?? .raw(number)
            }
        }
        rest.removeFirst()
        while let byte = rest.popFirst(), byte != UInt8(ascii: "\"") {
            if byte == UInt8(ascii: "\\") { rest = rest.dropFirst() }
        }
        return decode(String.self, start.dropLast(rest.count)).map { .text($0) }
    }

    /// Skips separators, then `mark` if it is next.
    private mutating func skip(_ mark: Unicode.Scalar) -> Bool {
        rest = rest.drop(while: Self.isSeparator)
        guard rest.first == UInt8(ascii: mark) else { return false }
        rest.removeFirst()
        return true
    }

    private static func isSeparator(_ byte: UInt8) -> Bool {
        byte <= 0x20 || byte == UInt8(ascii: ",") || byte == UInt8(ascii: ":")
    }
}
