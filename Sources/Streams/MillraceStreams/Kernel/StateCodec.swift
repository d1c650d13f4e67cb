/// Encodes the values that a job stores or sends between lanes, as JSON.
public final class StateCodec<Value: Codable> {
    @usableFromInline let writer = JSONWriter()
    @usableFromInline let reader = JSONReader()
    /// Holds the text of an `Int`.
    @usableFromInline let digits = UnsafeMutablePointer<UInt8>.allocate(
        capacity: DecimalInteger.maxLength)

    @inlinable package init() {}
    deinit { digits.deallocate() }

    /// - Returns: the value's bytes, which are valid until the next call.
    @inlinable
    package func encode(_ value: Value) throws -> Bytes {
        // Decided at compile time where `Value` is known.
        if Value.self == Int.self {
            let end = digits + DecimalInteger.maxLength
            let start = DecimalInteger.write(unsafeBitCast(value, to: Int.self), endingAt: end)
            return Bytes(start: start, count: end - start)
        }
        writer.reset()
        try writer.encode(value)
        return writer.withBytes { $0 }
    }

    @inlinable
    package func decode(_ bytes: Bytes) throws -> Value {
        if Value.self == Int.self, let value = DecimalInteger.parse(bytes) {
            return unsafeBitCast(value, to: Value.self)
        }
        return try reader.read(Value.self, from: bytes)
    }
}
