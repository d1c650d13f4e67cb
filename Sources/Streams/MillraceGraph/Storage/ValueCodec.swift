internal import MillraceStreams

/// Encodes properties, values and messages: 64-bit numbers as their bits, other types as JSON.
struct ValueCodec<Value: Codable> {
    private let json = StateCodec<Value>()
    private let isWord =
        Value.self == Double.self || Value.self == Int64.self || Value.self == Int.self

    /// Appends at least one byte.
    func encode(_ value: Value, to writer: inout BlockWriter) throws {
        if isWord {
            writer.append(raw: unsafeBitCast(value, to: UInt64.self))
        } else {
            writer.bytes += try json.encode(value)
        }
    }

    func decode(_ bytes: Bytes) throws -> Value {
        guard isWord else { return try json.decode(bytes) }
        guard bytes.count == 8 else { throw MalformedMessage() }
        let word = UnsafeRawBufferPointer(bytes).loadUnaligned(as: UInt64.self)
        return unsafeBitCast(word, to: Value.self)
    }

    /// Appends a value so that other data can follow it.
    func write(_ value: Value, to writer: inout BlockWriter) throws {
        if isWord {
            try encode(value, to: &writer)
        } else {
            writer.append(block: try json.encode(value))
        }
    }

    func read(from reader: inout BlockReader) throws -> Value {
        try decode(isWord ? reader.take(8) : reader.block())
    }
}
