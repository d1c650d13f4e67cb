internal import MillraceSchemas

/// Encodes a message of Spark Connect, and accepts only the fields of its own type. It also writes
/// default values, so that a `oneof` is selected.
package struct MessageWriter<Field: ProtoField>: Sendable {
    private var writer = ProtoWriter()

    package init() {}

    package init(_ build: (inout Self) -> Void) { build(&self) }

    package var bytes: [UInt8] { writer.bytes }

    package mutating func add(_ field: Field, int value: some BinaryInteger) {
        writer.add(field.rawValue, int: Int64(truncatingIfNeeded: value))
    }

    package mutating func add(_ field: Field, value: some ProtoEnum) {
        writer.add(field.rawValue, int: value.rawValue)
    }

    package mutating func add(_ field: Field, bool value: Bool) {
        writer.add(field.rawValue, bool: value)
    }

    package mutating func add(_ field: Field, double value: Double) {
        writer.add(field.rawValue, double: value)
    }

    package mutating func add(_ field: Field, bytes content: [UInt8]) {
        writer.add(field.rawValue, bytes: content)
    }

    package mutating func add(_ field: Field, string text: String) {
        writer.add(field.rawValue, string: text)
    }

    package mutating func add(_ field: Field, strings texts: [String]) {
        let number = field.rawValue
        for text in texts { writer.add(number, string: text) }
    }

    /// Adds an entry of a map.
    package mutating func add(_ field: Field, key: String, value: some Sequence<UInt8>) {
        add(field, as: ProtoMapEntry.self) {
            $0.add(.key, string: key)
            $0.add(.value, bytes: Array(value))
        }
    }

    /// Adds a nested message.
    package mutating func add<Child>(
        _ field: Field, as type: Child.Type, _ build: (inout MessageWriter<Child>) -> Void
    ) {
        add(field, bytes: MessageWriter<Child>(build).bytes)
    }
}
