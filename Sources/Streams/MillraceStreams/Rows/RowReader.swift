/// Parses the records of a `Sink.rows` outbox into typed values. Create one for each writer.
///
/// Fields can be in any order. Missing fields are null, and unknown fields are ignored.
public final class RowReader {
    /// One field. Its bytes are valid as long as the input, and until the next `read`.
    public enum Value {
        case null
        case bool(Bool)
        /// For `.int32`, `.int64` and `.timestamp` (Unix milliseconds).
        case int(Int64)
        /// For `.uint64`.
        case uint(UInt64)
        /// For `.float` and `.double`. It can be NaN or infinite.
        case double(Double)
        /// For `.string`: UTF-8 without quotes and escapes.
        case string(UnsafeBufferPointer<UInt8>)
        /// For `.decimal` and `.json`: the JSON text.
        case text(UnsafeBufferPointer<UInt8>)
    }

    /// The columns.
    public let schema: RowSchema
    @usableFromInline let count: Int
    @usableFromInline let values: UnsafeMutablePointer<Value>
    private let types: [RowSchema.ColumnType]
    private let scanner: RowScanner
    private let typed: TypedRowDecoder
    /// Whether the last row was a `TypedRow`. A nested value of such a row is a `.text` with the
    /// bytes of a `TypedValue`, which start above 127, unless it was stored as JSON.
    package private(set) var isTyped = false
    private let unescaped = UnsafeMutablePointer<Scratch>.allocate(capacity: 1)

    /// Storage for strings with escapes. It grows only before a row's first such string.
    private struct Scratch {
        var bytes = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: 256)
        var count = 0
        var rowSize = 0
    }

    /// Creates a reader.
    public init(_ schema: RowSchema) {
        self.schema = schema
        count = schema.columns.count
        types = schema.columns.map(\.type)
        scanner = RowScanner(names: schema.columns.map(\.name))
        typed = TypedRowDecoder(schema)
        values = .allocate(capacity: count)
        values.initialize(repeating: .null, count: count)
        unescaped.initialize(to: Scratch())
    }

    deinit {
        values.deallocate()
        unescaped.pointee.bytes.deallocate()
        unescaped.deallocate()
    }

    /// Parses a record's value or key.
    /// - Throws: `RowError`. All columns are then null.
    public func read(_ json: UnsafeBufferPointer<UInt8>) throws {
        isTyped = TypedRow.isTyped(json)
        unescaped.pointee.count = 0
        unescaped.pointee.rowSize = json.count
        do {
            if isTyped { return try typed.read(json, into: values) { value($0, as: $1) } }
            try scanner.scan(json)
            for column in 0..<count {
                let text = scanner.fields[column]
                let type = types[column]
                let value =
                    text.isEmpty
                    ? .null : value(text, as: type, isPlain: !scanner.hasEscapes(column))
                guard let value else {
                    throw RowError(
                        column: schema.columns[column].name,
                        cause: "the value is not a valid \(types[column])")
                }
                values[column] = value
            }
        } catch {
            scanner.clear()
            values.update(repeating: .null, count: count)
            throw error
        }
    }

    /// Parses one JSON value for a column. The result is valid until the next call.
    /// - Returns: nil if the text is not a value of the column's type.
    package func parse(_ json: UnsafeBufferPointer<UInt8>, column: Int) -> Value? {
        unescaped.pointee.count = 0
        unescaped.pointee.rowSize = json.count
        return json.isEmpty ? nil : value(json, as: types[column])
    }

    /// A column's value in the last row that was read.
    @inlinable public subscript(column: Int) -> Value {
        precondition(column >= 0 && column < count, "column index is out of range")
        return values[column]
    }

    /// A column's JSON text in the last row that was read, or nil if it is null.
    public func json(at column: Int) -> UnsafeBufferPointer<UInt8>? {
        precondition(column >= 0 && column < count, "column index is out of range")
        if isTyped { return typed.json(of: values[column], at: column) }
        return scanner.fields[column].isEmpty ? nil : scanner.fields[column]
    }

    package func isNull(at column: Int) -> Bool {
        if case .null = self[column] { true } else { false }
    }

    /// - Parameter isPlain: Whether the text is known to have no escapes.
    @inline(__always)
    private func value(_ text: Bytes, as type: RowSchema.ColumnType, isPlain: Bool = false)
        -> Value?
    {
        switch type {
        case .bool:
            if text.elementsEqual("true".utf8) { return .bool(true) }
            return text.elementsEqual("false".utf8) ? .bool(false) : nil
        case .int32: return Self.integer(Int32.self, text).map { .int(Int64($0)) }
        case .int64, .timestamp: return Self.integer(Int64.self, text).map { .int($0) }
        case .uint64: return Self.integer(UInt64.self, text).map { .uint($0) }
        case .float: return Self.float(text).map { .double($0) }
        case .double: return Self.double(text).map { .double($0) }
        case .string: return string(text, isPlain: isPlain).map { .string($0) }
        case .decimal: return Self.isNumber(text) ? .text(text) : nil
        case .json: return .text(text)
        }
    }

    // MARK: Numbers

    @inline(__always)
    private static func integer<I: FixedWidthInteger>(_: I.Type, _ text: Bytes) -> I? {
        if let plain = DecimalInteger.parse(text) { return I(exactly: plain) }
        return I(String(decoding: text, as: UTF8.self))
    }

    private static func double(_ text: Bytes) -> Double? {
        let sign = text[0] == UInt8(ascii: "-") ? 1 : 0
        var digits = 0 as UInt64
        var scale = 0
        var point = -1
        for index in sign..<text.count {
            let digit = text[index] &- UInt8(ascii: "0")
            if digit <= 9, digits < 1_000_000_000_000_000_000, scale < 19 {
                digits = digits &* 10 &+ UInt64(digit)
                if point >= 0 { scale += 1 }
            } else if text[index] == UInt8(ascii: "."), point < 0, index > sign {
                point = index
            } else {
                return isNumber(text) ? Double(String(decoding: text, as: UTF8.self)) : nil
            }
        }
        guard text.count > sign else { return nil }
        let value = nearestDouble(digits: digits, scale: scale)
        return sign == 0 ? value : -value
    }

    /// A `Double` that converts to the nearest `Float`.
    private static func float(_ text: Bytes) -> Double? {
        guard let value = double(text) else { return nil }
        // A value exactly between two floats could be rounded the wrong way.
        guard value.bitPattern & 0x1FFF_FFFF == 0x1000_0000 else { return value }
        return Float(String(decoding: text, as: UTF8.self)).map(Double.init)
    }

    /// Whether the text has only the characters of a number, or is a non-finite literal.
    private static func isNumber(_ text: Bytes) -> Bool {
        let isNumeric = text.allSatisfy {
            $0 &- UInt8(ascii: "0") <= 9 || "+-.eE".utf8.contains($0)
        }
        return isNumeric || text.elementsEqual("NaN".utf8) || text.elementsEqual("Infinity".utf8)
            || text.elementsEqual("-Infinity".utf8)
    }

    // MARK: Strings

    @inline(__always) private func string(_ text: Bytes, isPlain: Bool) -> Bytes? {
        guard text.count >= 2, text[0] == UInt8(ascii: "\"") else { return nil }
        let content = Bytes(rebasing: text[1..<text.count - 1])
        return !isPlain && content.contains(UInt8(ascii: "\\")) ? unescape(content) : content
    }

    private func unescape(_ text: Bytes) -> Bytes? {
        // The decoder writes whole blocks.
        let size = unescaped.pointee.rowSize + 16
        if unescaped.pointee.bytes.count < size {
            unescaped.pointee.bytes.deallocate()
            unescaped.pointee.bytes = .allocate(capacity: 2 * size)
        }

        guard
            let start = unescaped.pointee.bytes.baseAddress?.advanced(by: unescaped.pointee.count),
            let count = text.decodeJSONString(to: start)
        else { return nil }
        unescaped.pointee.count += count
        return Bytes(start: start, count: count)
    }
}
