internal import MillraceStreams

/// The part of a column chunk's statistics that can be trusted.
package struct ParquetStatistics {
    /// A stored value.
    package enum Bound {
        /// A Boolean, an integer, a date, a time, or the digits of a decimal.
        case exact(Int128)
        case real(Double)
        case bytes([UInt8])
    }

    package let mayHaveNull: Bool
    package let mayHaveValue: Bool
    /// The bounds do not cover NaN.
    package let mayHaveNaN: Bool
    package fileprivate(set) var minimum: Bound?
    package fileprivate(set) var maximum: Bound?
}

/// What the footer says about the meaning of its statistics.
struct StatisticsOrigin {
    /// The members of the union `ColumnOrder`.
    fileprivate static let typeOrder = 1
    fileprivate static let totalOrder = 2

    fileprivate var writer = ""
    private var majorVersion = 0
    /// One for each leaf column, or none.
    fileprivate var orders: [Int] = []

    /// Takes a copy of the reader, so that a malformed field does not make the file unreadable.
    mutating func read(footerField id: Int, from reader: ThriftReader) {
        var reader = reader
        if id == 6, let words = try? reader.text().split(separator: " ", maxSplits: 3) {
            // The form is "NAME version 1.2.3".
            writer = String(words.first ?? "")
            majorVersion = Int(words.dropFirst(2).first?.prefix(while: \.isNumber) ?? "") ?? 0
        }
        guard id == 7 else { return }
        try? reader.list { order in
            var member = 0
            try order.structure { _, id in member = id }
            guard orders.count < ParquetFile.limit.fields else { return }
            orders.append(member)
        }
    }

    /// Arrow before version 11 could leave values of a dictionary array out of its statistics.
    fileprivate var miscountsBytes: Bool { writer.hasPrefix("parquet-cpp") && majorVersion < 11 }

    /// Several other writers have compared the bytes of decimals without their sign.
    fileprivate var ordersDecimalBytes: Bool {
        ["parquet-mr", "parquet-cpp-arrow", "DuckDB"].contains(writer)
    }
}

/// The `Statistics` structure.
private struct StoredStatistics {
    /// The deprecated bounds are in signed order, whatever the type.
    var signed: (minimum: [UInt8]?, maximum: [UInt8]?)
    var ordered: (minimum: [UInt8]?, maximum: [UInt8]?)
    var nullCount: Int?
    var nanCount: Int?
    var isTruncated = false

    init(_ bytes: UnsafeRawBufferPointer) throws {
        var reader = ThriftReader(bytes)
        try reader.structure { field, id in
            switch id {
            case 1: signed.maximum = Array(try field.binary())
            case 2: signed.minimum = Array(try field.binary())
            case 3: nullCount = try field.integer()
            case 5: ordered.maximum = Array(try field.binary())
            case 6: ordered.minimum = Array(try field.binary())
            case 7, 8: if try !field.bool() { isTruncated = true }
            case 9: nanCount = try field.integer()
            default: break
            }
        }
    }
}

extension ParquetFile {
    /// Nil unless the field has one value for each row, and the row group has statistics for it.
    package func statistics(of field: ParquetField, inGroup index: Int) -> ParquetStatistics? {
        let group = rowGroups[index]
        guard let leaf = field.leaf, field.repetition == 0, group.rows > 0,
            !(leaf.isBytes && origin.miscountsBytes),
            let offset = group.chunks[leaf.index].statisticsOffset,
            let stored = try? footer.dropFirst(Int(offset)).withUnsafeBytes(StoredStatistics.init)
        else { return nil }

        let bounds =
            stored.ordered.minimum != nil || leaf.isBytes ? stored.ordered : stored.signed
        // A writer's count may leave out the rows in which an enclosing struct is NULL.
        let hasOptionalParent = field.definition > (field.column.isOptional ? 1 : 0)
        // Millrace writes no bounds for a chunk with NaN.
        let excludesNaN = stored.nanCount == 0 || origin.writer == "millrace"
        var result = ParquetStatistics(
            mayHaveNull: stored.nullCount != 0 || hasOptionalParent,
            mayHaveValue: stored.nullCount != group.rows || bounds.minimum != nil,
            mayHaveNaN: leaf.isReal && !excludesNaN)

        if !stored.isTruncated, hasKnownOrder(leaf) {
            result.minimum = bounds.minimum.flatMap(leaf.bound)
            result.maximum = bounds.maximum.flatMap(leaf.bound)
        }
        return result
    }

    private func hasKnownOrder(_ leaf: ParquetField.Leaf) -> Bool {
        let order = origin.orders.dropFirst(leaf.index).first
        let isTypeOrder = order == StatisticsOrigin.typeOrder
        switch (leaf.physical, leaf.annotation) {
        case (.byteArray, nil), (.byteArray, .text), (.byteArray, .json): return isTypeOrder
        case (.fixedBytes, .logical(.decimal)): return isTypeOrder && origin.ordersDecimalBytes
        case (.byteArray, _), (.fixedBytes, _), (.int96, _), (_, .unsigned): return false
        default:
            return order == nil || isTypeOrder
                || leaf.isReal && order == StatisticsOrigin.totalOrder
        }
    }
}

extension ParquetField.Leaf {
    fileprivate var isBytes: Bool { physical == .byteArray || physical == .fixedBytes }
    fileprivate var isReal: Bool { physical == .float || physical == .double }

    fileprivate func bound(_ bytes: [UInt8]) -> ParquetStatistics.Bound? {
        guard physical != .byteArray else { return .bytes(bytes) }
        guard bytes.count == size, size <= 16 else { return nil }

        let bigEndian: [UInt8] = physical == .fixedBytes ? bytes : bytes.reversed()
        var number: Int128 = bigEndian[0] >= 128 ? -1 : 0
        for byte in bigEndian { number = number << 8 | Int128(byte) }
        guard isReal else { return .exact(number) }

        let real =
            physical == .float
            ? Double(Float(bitPattern: UInt32(truncatingIfNeeded: number)))
            : Double(bitPattern: UInt64(truncatingIfNeeded: number))
        return real.isNaN ? nil : .real(real)
    }
}
