internal import MillraceStreams
internal import SQLEngine
internal import SQLValues

/// Reads Spark's binary form of a row, an array or a map. Every access checks its bounds.
///
/// A row has its null bits, 8 bytes for each field, and then the values of variable size. An array
/// has its length, its null bits, its elements in their own size, and then those values. The place
/// of such a value has its offset in the upper half, and its size in the lower one.
struct UnsafeValues {
    /// The bytes do not have the expected type.
    struct Mismatch: Error {}

    private let bytes: Bytes

    /// Appends the elements in the buffer of `collect_list` or `collect_set`, which is a row with
    /// one array.
    static func append(collected buffer: Bytes, as type: SQLType, to out: ValueWriter)
        throws(Mismatch)
    {
        try UnsafeValues(bytes: buffer).referenced(at: 8).appendElements(as: type, to: out)
    }

    private func part(at offset: Int, count: Int) throws(Mismatch) -> Bytes {
        guard offset >= 0, count >= 0, offset <= bytes.count, count <= bytes.count - offset else {
            throw Mismatch()
        }
        return Bytes(rebasing: bytes[offset..<offset + count])
    }

    private func integer(at offset: Int, size: Int = 8) throws(Mismatch) -> Int64 {
        let bits = try part(at: offset, count: size).reversed().reduce(0) { $0 << 8 | Int64($1) }
        return (bits << (64 - 8 * size)) >> (64 - 8 * size)
    }

    private func referenced(at offset: Int) throws(Mismatch) -> UnsafeValues {
        let place = try integer(at: offset)
        return UnsafeValues(
            bytes: try part(at: Int(place >> 32), count: Int(place & 0xFFFF_FFFF)))
    }

    private func isNull(_ index: Int, bitsAt start: Int) throws(Mismatch) -> Bool {
        try integer(at: start + index / 8, size: 1) >> (index % 8) & 1 == 1
    }

    private static func nullBytes(count: Int) -> Int { (count + 63) / 64 * 8 }

    private static func size(of type: SQLType) -> Int {
        switch type {
        case .boolean, .tinyint: 1
        case .smallint: 2
        case .int, .float, .date, .yearMonthInterval: 4
        default: 8
        }
    }

    private var elementCount: Int {
        get throws(Mismatch) {
            let count = try integer(at: 0)
            guard (0...Int64(bytes.count)).contains(count) else { throw Mismatch() }
            return Int(count)
        }
    }

    private func appendElements(as type: SQLType, to out: ValueWriter) throws(Mismatch) {
        for index in 0..<(try elementCount) { try append(element: index, as: type, to: out) }
    }

    private func append(element index: Int, as type: SQLType, to out: ValueWriter) throws(Mismatch)
    {
        guard try !isNull(index, bitsAt: 8) else { return out.appendNull() }

        let first = 8 + Self.nullBytes(count: try elementCount)
        try append(valueAt: first + index * Self.size(of: type), as: type, to: out)
    }

    private func appendFields(_ types: [SQLType], to out: ValueWriter) throws(Mismatch) {
        let first = Self.nullBytes(count: types.count)
        for (index, type) in types.enumerated() {
            if try isNull(index, bitsAt: 0) {
                out.appendNull()
            } else {
                try append(valueAt: first + 8 * index, as: type, to: out)
            }
        }
    }

    /// A map has the size of the array of its keys, that array, and the array of its values.
    private func appendEntries(_ types: [SQLType], to out: ValueWriter) throws(Mismatch) {
        let keys = UnsafeValues(bytes: try part(at: 8, count: Int(try integer(at: 0))))
        let values = UnsafeValues(bytes: Bytes(rebasing: bytes[(8 + keys.bytes.count)...]))
        for index in 0..<(try keys.elementCount) {
            try keys.append(element: index, as: types[0], to: out)
            try values.append(element: index, as: types[1], to: out)
        }
    }

    private func append(valueAt offset: Int, as type: SQLType, to out: ValueWriter) throws(Mismatch)
    {
        switch type {
        case .float:
            let bits = UInt32(truncatingIfNeeded: try integer(at: offset, size: 4))
            // The value may be part of a key, which has no negative zero.
            out.append(real: Double(Float(bitPattern: bits)) + 0)
        case .double:
            out.append(real: Double(bitPattern: UInt64(bitPattern: try integer(at: offset))) + 0)
        case .decimal(let precision, _) where precision <= 18:
            out.append(decimal: Int128(try integer(at: offset)))
        case .decimal:
            let digits = try referenced(at: offset).bytes
            let sign: Int128 = digits.first ?? 0 < 0x80 ? 0 : -1
            out.append(decimal: digits.reduce(sign) { $0 << 8 | Int128($1) })
        case .string, .bytes: out.append(bytes: try referenced(at: offset).bytes)
        case .row, .array, .map:
            let nested = try referenced(at: offset)
            let start = out.openNestedValue()
            switch type {
            case .row: try nested.appendFields(type.children, to: out)
            case .map: try nested.appendEntries(type.children, to: out)
            default: try nested.appendElements(as: type.children[0], to: out)
            }
            out.closeNestedValue(at: start)
        case .time: out.append(integer: try integer(at: offset) / 1000)
        case .null, .calendarInterval: throw Mismatch()
        default: out.append(integer: try integer(at: offset, size: Self.size(of: type)))
        }
    }
}
