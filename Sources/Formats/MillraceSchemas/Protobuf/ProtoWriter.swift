/// Encodes a protobuf message. It also writes default values, so that a `oneof` is selected.
package struct ProtoWriter: Sendable {
    package private(set) var bytes: [UInt8] = []

    package init() {}

    package init(_ build: (inout ProtoWriter) -> Void) { build(&self) }

    package mutating func add(_ number: Int, int value: some BinaryInteger) {
        bytes.append(varint: UInt64(number) << 3)
        bytes.append(varint: UInt64(truncatingIfNeeded: value))
    }

    package mutating func add(_ number: Int, bool value: Bool) { add(number, int: value ? 1 : 0) }

    package mutating func add(_ number: Int, double value: Double) {
        bytes.append(varint: UInt64(number) << 3 | 1)
        bytes.append(littleEndian: value.bitPattern)
    }

    package mutating func add(_ number: Int, bytes content: some Collection<UInt8>) {
        bytes.append(varint: UInt64(number) << 3 | 2)
        bytes.append(varint: UInt64(content.count))
        bytes.append(contentsOf: content)
    }

    package mutating func add(_ number: Int, string text: String) { add(number, bytes: text.utf8) }

    /// Adds a nested message.
    package mutating func add(_ number: Int, _ build: (inout ProtoWriter) -> Void) {
        add(number, bytes: ProtoWriter(build).bytes)
    }
}
