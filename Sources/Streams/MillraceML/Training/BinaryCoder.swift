/// Encodes `Codable` models and partials in binary.
///
/// Numbers keep all their bits, including NaN and infinity. Keys are sorted, so that equal
/// dictionaries have equal bytes in every process.
@usableFromInline
package enum BinaryCoder {
    @usableFromInline
    package static func encode(_ value: some Encodable) throws -> [UInt8] {
        var bytes: [UInt8] = []
        try CodedValue(encoding: value).write(to: &bytes)
        return bytes
    }

    @usableFromInline
    package static func decode<Value: Decodable>(
        _ type: Value.Type, from bytes: UnsafeBufferPointer<UInt8>
    ) throws -> Value {
        var reader = CodedValueReader(rest: UnsafeRawBufferPointer(bytes))
        let value = try reader.value(depth: 0)
        guard reader.rest.isEmpty else { throw CodedValueReader.damaged }
        return try ValueDecoder(value: value).decode(type)
    }

    @usableFromInline
    package static func decode<Value: Decodable>(
        _ type: Value.Type, from bytes: [UInt8]
    ) throws -> Value {
        try bytes.withUnsafeBufferPointer { try decode(type, from: $0) }
    }
}

/// A node of the tree that a `Codable` value encodes to.
///
/// Its binary form is a tag byte and its contents. Counts and numbers are 8 bytes, little-endian.
final class CodedValue {
    enum Kind: UInt8 { case null, bool, signed, unsigned, double, string, doubles, list, fields }

    static let maxDepth = 200

    var kind = Kind.null
    /// The bits of a Boolean or a number.
    var bits: UInt64 = 0
    var string = ""
    var doubles: [Double] = []
    var list: [CodedValue] = []
    var fields: [String: CodedValue] = [:]

    init() {}

    init(encoding value: some Encodable) throws { try ValueEncoder(value: self).encode(value) }

    var isFinite: Bool {
        (kind != .double || Double(bitPattern: bits).isFinite) && doubles.allSatisfy(\.isFinite)
            && list.allSatisfy(\.isFinite) && fields.values.allSatisfy(\.isFinite)
    }

    func write(to bytes: inout [UInt8], depth: Int = 0) throws {
        func write(_ number: some BinaryInteger) {
            withUnsafeBytes(of: UInt64(number).littleEndian) { bytes += $0 }
        }
        guard depth <= Self.maxDepth else {
            throw TrainingError(
                "a model or partial is nested more than \(Self.maxDepth) levels deep; "
                    + "store its nodes in an array")
        }
        bytes.append(kind.rawValue)
        switch kind {
        case .null: break
        case .bool, .signed, .unsigned, .double: write(bits)
        case .string:
            write(string.utf8.count)
            bytes += string.utf8
        case .doubles:
            write(doubles.count)
            doubles.withUnsafeBytes { bytes += $0 }
        case .list:
            write(list.count)
            for element in list { try element.write(to: &bytes, depth: depth + 1) }
        case .fields:
            write(fields.count)
            for (key, value) in fields.sorted(by: { $0.key < $1.key }) {
                write(key.utf8.count)
                bytes += key.utf8
                try value.write(to: &bytes, depth: depth + 1)
            }
        }
    }
}

/// Parses the binary form of a `CodedValue`.
private struct CodedValueReader {
    static let damaged = TrainingError("a binary model or partial is truncated or damaged")

    var rest: UnsafeRawBufferPointer

    private mutating func take(_ count: Int) throws -> UnsafeRawBufferPointer {
        guard count <= rest.count else { throw Self.damaged }
        defer { rest = UnsafeRawBufferPointer(rebasing: rest[count...]) }
        return UnsafeRawBufferPointer(rebasing: rest[..<count])
    }

    private mutating func number() throws -> UInt64 {
        UInt64(littleEndian: try take(8).loadUnaligned(as: UInt64.self))
    }

    private mutating func count() throws -> Int {
        let count = try number()
        guard count <= rest.count else { throw Self.damaged }
        return Int(count)
    }

    private mutating func string() throws -> String {
        String(decoding: try take(try count()), as: UTF8.self)
    }

    mutating func value(depth: Int) throws -> CodedValue {
        guard depth <= CodedValue.maxDepth, let kind = CodedValue.Kind(rawValue: try take(1)[0])
        else { throw Self.damaged }
        let result = CodedValue()
        result.kind = kind
        switch kind {
        case .null: break
        case .bool, .signed, .unsigned, .double: result.bits = try number()
        case .string: result.string = try string()
        case .doubles:
            let source = try take(try count() * 8)
            result.doubles = [Double](repeating: 0, count: source.count / 8)
            result.doubles.withUnsafeMutableBytes { $0.copyMemory(from: source) }
        case .list:
            for _ in 0..<(try count()) { result.list.append(try value(depth: depth + 1)) }
        case .fields:
            for _ in 0..<(try count()) {
                let key = try string()
                result.fields[key] = try value(depth: depth + 1)
            }
        }
        return result
    }
}
