internal import MillraceBase

/// Encodes JSON as records that have a registry's prefix.
package final class FramedWriter {
    private let encoder: WireEncoder?
    private var validator: JSONValidator?
    private var bytes: [UInt8]
    private let prefixLength: Int
    /// Whether null members are left out if a JSON Schema does not allow them. SQL cannot omit one.
    package var dropsNulls = false

    /// - Parameter message: the name of a Protobuf message; nil is the first.
    package init(_ schema: RecordSchema, message: String? = nil) throws(SchemaError) {
        let wire = try schema.wireSchema(message: message)
        (encoder, validator) = (wire.map(WireEncoder.init), schema.json.map(JSONValidator.init))
        bytes = [0]
        bytes.append(littleEndian: schema.id.byteSwapped)
        if let wire, wire.isProtobuf {
            let name = wire.nodes[wire.root].name
            guard let path = schema.messages.first(where: { $0.name == name })?.path else {
                throw SchemaError("the message \(name) is in a referenced schema; use that subject")
            }
            for number in path == [0] ? [0] : [path.count] + path {
                bytes.append(zigzag: Int64(number))
            }
        }
        prefixLength = bytes.count
    }

    package func record(_ json: UnsafeBufferPointer<UInt8>) throws(SchemaError) -> [UInt8] {
        bytes.removeLast(bytes.count - prefixLength)
        if let encoder {
            try encoder.encode(json, to: &bytes)
            return bytes
        }
        guard let value = JSONTree(ArraySlice(json), depthMax: SchemaLimits.depth) else {
            throw SchemaError(
                "the value is not valid JSON, or nests more than \(SchemaLimits.depth) levels")
        }
        do { try validator?.check(value) } catch {
            guard dropsNulls, (try? validator?.check(value.withoutNullMembers)) != nil else {
                throw error
            }
            return bytes + value.withoutNullMembers.bytes
        }
        return bytes + json
    }
}
