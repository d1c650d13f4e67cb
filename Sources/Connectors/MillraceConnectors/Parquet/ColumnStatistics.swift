internal import MillraceBase
internal import MillraceStreams

/// The bounds of a column chunk's values, which let readers skip row groups.
struct ColumnStatistics: ~Copyable {
    /// Longer bounds are left out, to keep the footer small.
    private static let textBytesMax = 512

    /// Unsigned values are stored with their top bit inverted, which preserves their order.
    private var integers = (min: Int64.max, max: Int64.min)
    private var doubles = (min: Double.infinity, max: -Double.infinity)
    private var hasNaN = false
    private var minText = ByteWriter()
    private var maxText = ByteWriter()
    private var hasText = false

    mutating func reset() {
        (integers, doubles) = ((.max, .min), (.infinity, -.infinity))
        (hasNaN, hasText) = (false, false)
    }

    @inline(__always)
    mutating func add(_ value: Int64) {
        integers = (min(integers.min, value), max(integers.max, value))
    }

    @inline(__always)
    mutating func add(_ value: UInt64) { add(Int64(bitPattern: value) ^ .min) }

    @inline(__always)
    mutating func add(_ value: Double) {
        if value < doubles.min { doubles.min = value }
        if value > doubles.max { doubles.max = value }
        if value.isNaN { hasNaN = true }
    }

    mutating func add(_ value: UnsafeRawBufferPointer) {
        // One byte beyond the limit is enough to order a value and to show that it is too long.
        let text = UnsafeRawBufferPointer(rebasing: value.prefix(Self.textBytesMax + 1))
        if !hasText || minText.withBytes({ compareBytes(text, $0) < 0 }) {
            minText.reset()
            minText.writeBytes(text)
        }
        if !hasText || maxText.withBytes({ compareBytes(text, $0) > 0 }) {
            maxText.reset()
            maxText.writeBytes(text)
        }
        hasText = true
    }

    /// The bounds in plain encoding, or nil if there are none.
    func bounds(of type: RowSchema.ColumnType) -> (min: [UInt8], max: [UInt8])? {
        switch type {
        case .bool, .int32, .int64, .timestamp, .uint64:
            guard integers.min <= integers.max else { return nil }
            let (flip, size) = (type == .uint64 ? Int64.min : 0, ParquetType(type).size)
            return (Self.plain(integers.min ^ flip, size), Self.plain(integers.max ^ flip, size))
        case .float, .double:
            // Readers disagree on the order of NaN, so any bounds could make one skip rows.
            guard doubles.min <= doubles.max, !hasNaN else { return nil }
            let low = doubles.min == 0 ? -0.0 : doubles.min
            let high = doubles.max == 0 ? 0.0 : doubles.max
            return type == .float
                ? (Self.plain(Float(low).bitPattern, 4), Self.plain(Float(high).bitPattern, 4))
                : (Self.plain(low.bitPattern, 8), Self.plain(high.bitPattern, 8))
        case .string, .decimal, .json:
            guard hasText, max(minText.count, maxText.count) <= Self.textBytesMax else {
                return nil
            }
            return (minText.array(), maxText.array())
        }
    }

    private static func plain(_ value: some FixedWidthInteger, _ size: Int) -> [UInt8] {
        (0..<size).map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
    }
}
