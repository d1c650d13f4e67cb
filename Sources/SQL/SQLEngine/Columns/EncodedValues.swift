internal import MillraceStreams
internal import SQLValues

/// One value inside a nested value, with its tag.
struct EncodedValue: Hashable {
    let bytes: Bytes

    var isNull: Bool { bytes.first == 0 }

    static func == (left: Self, right: Self) -> Bool { left.bytes.hasSameBytes(as: right.bytes) }

    func hash(into hasher: inout Hasher) { hasher.combine(bytes: UnsafeRawBufferPointer(bytes)) }

    /// The order of two values that are not NULL. NaN is the highest number.
    func precedes(_ other: Self, _ storage: SQLType.Storage) -> Bool {
        var left = ValueReader(bytes)
        var right = ValueReader(other.bytes)
        switch storage {
        case .integer: return (left.integer() ?? 0) < (right.integer() ?? 0)
        case .decimal: return (left.decimal() ?? 0) < (right.decimal() ?? 0)
        case .bytes: return compareBytes(left.bytes() ?? .empty, right.bytes() ?? .empty) < 0
        case .real:
            let first = left.real() ?? 0
            let second = right.real() ?? 0
            return second.isNaN ? !first.isNaN : first < second
        }
    }
}

/// The elements of an array, or the keys and values of a map in turn.
struct EncodedValues: Sequence, IteratorProtocol {
    private var reader: ValueReader

    init(_ content: Bytes) { reader = ValueReader(content) }

    var isEmpty: Bool { reader.isAtEnd }

    /// Reads all values.
    var count: Int { reduce(0) { count, _ in count + 1 } }

    @inline(__always)
    mutating func next() -> EncodedValue? {
        reader.isAtEnd ? nil : EncodedValue(bytes: reader.skip())
    }
}

extension UnsafeBufferPointer<UInt8> {
    /// Most unequal values need no call of `memcmp`.
    @inline(__always)
    func hasSameBytes(as other: Self) -> Bool {
        guard count > 0, other.count > 0 else { return count == other.count }

        let difference = (count ^ other.count) | Int(self[count &- 1] ^ other[other.count &- 1])
        return difference == 0 && compareBytes(self, other) == 0
    }
}

extension RowCall {
    func values(_ index: Int) -> EncodedValues { EncodedValues(text(index)) }

    /// Sets the result to a part of an argument.
    func set(_ value: EncodedValue, _ storage: SQLType.Storage) {
        var reader = ValueReader(value.bytes)
        set(from: &reader, storage)
    }
}

extension ValueWriter {
    func append(values: some Sequence<EncodedValue>) {
        for value in values { append(raw: value.bytes) }
    }

    /// Appends the entries of a map. If a key repeats, its last entry is used.
    func append(distinctEntries content: Bytes) {
        let values = Array(EncodedValues(content))
        let keys = stride(from: 0, to: values.count - 1, by: 2)
        var last: [EncodedValue: Int] = [:]
        for index in keys { last[values[index]] = index }
        for index in keys where last[values[index]] == index {
            append(values: values[index...index + 1])
        }
    }
}
