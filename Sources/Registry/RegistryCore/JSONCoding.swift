internal import MillraceBase
internal import MillraceFormats
internal import MillraceSchemas

extension Encodable {
    /// The value as JSON. Encoding fails only for non-finite numbers, which the registry lacks.
    var jsonBytes: [UInt8] {
        let writer = JSONWriter()
        do { try writer.encode(self) } catch { preconditionFailure("\(error)") }
        return writer.withBytes { Array($0) }
    }
}

extension JSONReader {
    func decode<Value: Decodable>(_ type: Value.Type, _ bytes: [UInt8]) throws -> Value {
        try bytes.withUnsafeBufferPointer { try read(type, from: $0) }
    }
}

extension JSONTree {
    /// Parses the text of a schema.
    init(schemaText text: String) throws(RegistryFailure) {
        let bytes = Array(text.trimmingPrefix("\u{FEFF}").utf8)[...]
        guard let tree = JSONTree(bytes, depthMax: SchemaLimits.jsonDepth, allowsNonFinite: true)
        else {
            throw .invalid(
                "it is not valid JSON, repeats a member's name, or is nested more than "
                    + "\(ParsedSchema.depthMax) levels deep")
        }
        self = tree
    }

    var compact: String { String(decoding: bytes, as: UTF8.self) }

    /// The value with the members of each object ordered by name.
    var sorted: JSONTree {
        switch self {
        case .array(let elements): .array(elements.map(\.sorted))
        case .object(let members):
            .object(members.sorted { $0.name.value < $1.name.value }.map { ($0, $1.sorted) })
        default: self
        }
    }
}
