/// Encodes the values that a job stores or sends between lanes, as JSON.
public final class StateCodec<Value: Codable> {
    @usableFromInline let writer = JSONWriter()
    @usableFromInline let reader = JSONReader()

    @inlinable package init() {}

    /// - Returns: the value's bytes, which are valid until the next call.
    @inlinable
    package func encode(_ value: Value) throws -> Bytes {
        writer.reset()
        try writer.encode(value)
        return writer.withBytes { $0 }
    }

    @inlinable
    package func decode(_ bytes: Bytes) throws -> Value { try reader.read(Value.self, from: bytes) }
}
