internal import MillraceBase

/// Writes structures in the Thrift compact protocol, which Parquet uses for its metadata.
struct ThriftWriter: ~Copyable {
    /// The type code of a field or of a list's elements.
    enum FieldType: UInt8 {
        case boolTrue = 1, boolFalse = 2, byte = 3, int32 = 5, int64 = 6, binary = 8, list = 9
        case structure = 12
    }

    var bytes = ByteWriter()
    private var lastField = 0

    mutating func bool(_ field: Int, _ value: Bool) {
        header(field, value ? .boolTrue : .boolFalse)
    }

    mutating func byte(_ field: Int, _ value: UInt8) {
        header(field, .byte)
        bytes.writeInteger(value)
    }

    mutating func int32(_ field: Int, _ value: Int) {
        header(field, .int32)
        element(value)
    }

    mutating func int64(_ field: Int, _ value: Int) {
        header(field, .int64)
        element(value)
    }

    mutating func binary(_ field: Int, _ value: some Collection<UInt8>) {
        header(field, .binary)
        element(value)
    }

    mutating func structure(_ field: Int, _ fields: (inout ThriftWriter) -> Void = { _ in }) {
        header(field, .structure)
        element(fields)
    }

    /// Starts a list. `count` calls of `element` must follow.
    mutating func list(_ field: Int, of type: FieldType, count: Int) {
        header(field, .list)
        bytes.writeInteger(UInt8(min(count, 15)) << 4 | type.rawValue)
        if count >= 15 { bytes.writeUnsignedVarlong(UInt64(count)) }
    }

    mutating func element(_ value: Int) { bytes.writeVarlong(Int64(value)) }

    mutating func element(_ value: some Collection<UInt8>) {
        bytes.writeUnsignedVarlong(UInt64(value.count))
        for byte in value { bytes.writeInteger(byte) }
    }

    /// Writes a structure that is a list element or a whole message.
    mutating func element(_ fields: (inout ThriftWriter) -> Void) {
        let outer = lastField
        lastField = 0
        fields(&self)
        bytes.writeInteger(0 as UInt8)
        lastField = outer
    }

    private mutating func header(_ field: Int, _ type: FieldType) {
        let delta = field - lastField
        if (1...15).contains(delta) {
            bytes.writeInteger(UInt8(delta) << 4 | type.rawValue)
        } else {
            bytes.writeInteger(type.rawValue)
            element(field)
        }
        lastField = field
    }
}
