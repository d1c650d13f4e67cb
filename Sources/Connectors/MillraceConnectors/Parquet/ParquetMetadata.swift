internal import MillraceStreams

/// A physical type. Here and below, numbers are those of the format's `parquet.thrift`.
enum ParquetType: Int {
    case boolean = 0, int32 = 1, int64 = 2, int96 = 3, float = 4, double = 5, byteArray = 6
    case fixedBytes = 7

    init(_ type: RowSchema.ColumnType) {
        switch type {
        case .bool: self = .boolean
        case .int32: self = .int32
        case .int64, .uint64, .timestamp: self = .int64
        case .float: self = .float
        case .double: self = .double
        case .string, .decimal, .json: self = .byteArray
        }
    }

    /// The bytes of one value; 0 if that varies.
    var size: Int {
        switch self {
        case .boolean: 1
        case .int32, .float: 4
        case .int64, .double: 8
        case .int96: 12
        case .byteArray, .fixedBytes: 0
        }
    }
}

/// An encoding of values or levels.
enum ParquetEncoding: Int {
    case plain = 0, plainDictionary = 2, rle = 3, deltaBinaryPacked = 5, deltaLengthByteArray = 6
    case deltaByteArray = 7, rleDictionary = 8, byteStreamSplit = 9
}

/// The metadata of one column in one row group.
struct ParquetChunk {
    /// The file offset of the first page.
    var offset = 0
    /// The stored size of the dictionary page; 0 if there is none.
    var dictionaryBytes = 0
    var storedBytes = 0
    var uncompressedBytes = 0
    /// The number of values, nulls and empty lists.
    var entries = 0
    var nulls = 0
    var bounds: (min: [UInt8], max: [UInt8])?
}

/// The `FileMetaData` structure at the end of a file.
struct ParquetFooter {
    let columns: [ParquetLayout]
    /// The leaves of `columns`, which have one chunk each.
    let leaves: [ParquetLayout]
    let compression: ParquetOptions.Compression
    var rowGroups: [(rows: Int, chunks: [ParquetChunk])] = []
    var properties: [String: String] = [:]

    func write(to out: inout ThriftWriter) {
        out.element { file in
            file.int32(1, 1)  // version
            file.list(2, of: .structure, count: columns.reduce(1) { $0 + $1.elementCount })
            file.element { root in
                root.binary(4, "schema".utf8)
                root.int32(5, columns.count)
            }
            for column in columns { Self.addElements(of: column, to: &file) }
            file.int64(3, rowGroups.reduce(0) { $0 + $1.rows })
            file.list(4, of: .structure, count: rowGroups.count)
            for (rows, chunks) in rowGroups { file.element { describe(chunks, rows, to: &$0) } }
            if !properties.isEmpty { file.list(5, of: .structure, count: properties.count) }
            for (key, value) in properties.sorted(by: <) {
                file.element { pair in
                    pair.binary(1, key.utf8)
                    pair.binary(2, value.utf8)
                }
            }
            file.binary(6, "millrace version 1.0.0".utf8)  // created_by: this writer's version
            // Readers use the bounds only if each column declares its type's order.
            file.list(7, of: .structure, count: leaves.count)
            for _ in leaves { file.element { $0.structure(1) } }
        }
    }

    /// Writes `SchemaElement`s, with a converted type (6) for old readers and a logical type (10).
    private static func addElements(of layout: ParquetLayout, to out: inout ThriftWriter) {
        out.element { element in
            if layout.parts.isEmpty { element.int32(1, layout.physical.rawValue) }
            if let size = layout.column.fixedSize { element.int32(2, size) }
            element.int32(3, layout.isRequired ? 0 : 1)
            element.binary(4, layout.column.name.utf8)
            if !layout.parts.isEmpty {
                element.int32(5, layout.entryName == nil ? layout.parts.count : 1)
            }
            annotate(layout.column, to: &element)
            if let id = layout.column.fieldID { element.int32(9, Int(id)) }
        }
        if let name = layout.entryName {
            out.element { entry in
                entry.int32(3, 2)  // REPEATED
                entry.binary(4, name.utf8)
                entry.int32(5, layout.parts.count)
            }
        }
        for part in layout.parts { addElements(of: part, to: &out) }
    }

    private static func annotate(_ column: RowSchema.Column, to out: inout ThriftWriter) {
        if column.logicalType == .uuid, column.fixedSize != nil {
            return out.structure(10) { $0.structure(14) }
        }
        if let type = column.logicalType { return annotate(type, to: &out) }
        switch column.type {
        case .bool, .int64, .float, .double: break
        case .string, .decimal: annotate(converted: 0, logical: 1, to: &out)
        case .json: annotate(converted: 19, logical: 12, to: &out)
        case .uint64: annotateInteger(bits: 64, isSigned: false, to: &out)
        case .int32:
            // Iceberg has no smaller integers.
            guard let bits = column.integerBits, column.fieldID == nil else { break }
            annotateInteger(bits: bits, isSigned: true, to: &out)
        case .timestamp: annotate(.timestamp(.milliseconds, isUTC: true), to: &out)
        }
    }

    /// Writes both forms of a type that has no parameters.
    private static func annotate(converted: Int, logical: Int, to out: inout ThriftWriter) {
        out.int32(6, converted)
        out.structure(10) { $0.structure(logical) }
    }

    private static func annotateInteger(bits: UInt8, isSigned: Bool, to out: inout ThriftWriter) {
        // The converted types count from INT_8 and UINT_8.
        out.int32(6, (isSigned ? 15 : 11) + (bits / 8).trailingZeroBitCount)
        out.structure(10) { logical in
            logical.structure(10) { integer in
                integer.byte(1, bits)
                integer.bool(2, isSigned)
            }
        }
    }

    private static func annotate(_ type: RowSchema.LogicalType, to out: inout ThriftWriter) {
        switch type {
        // Parquet's UUID requires a fixed length, which only the files of a table have.
        case .binary, .uuid, .row: break
        case .list: annotate(converted: 3, logical: 3, to: &out)
        case .map: annotate(converted: 1, logical: 2, to: &out)
        case .date: annotate(converted: 6, logical: 6, to: &out)
        case .decimal(let precision, let scale):
            out.int32(6, 5)
            out.int32(7, scale)
            out.int32(8, precision)
            out.structure(10) { logical in
                logical.structure(5) { decimal in
                    decimal.int32(1, scale)
                    decimal.int32(2, precision)
                }
            }
        case .time(let unit):
            out.structure(10) { $0.structure(7) { describe(unit, isUTC: false, to: &$0) } }
        case .timestamp(let unit, let isUTC):
            if unit != .nanoseconds { out.int32(6, unit == .milliseconds ? 9 : 10) }
            out.structure(10) { $0.structure(8) { describe(unit, isUTC: isUTC, to: &$0) } }
        }
    }

    private static func describe(
        _ unit: RowSchema.Resolution, isUTC: Bool, to out: inout ThriftWriter
    ) {
        out.bool(1, isUTC)
        out.structure(2) { $0.structure(unit == .milliseconds ? 1 : unit == .microseconds ? 2 : 3) }
    }

    /// Writes a `RowGroup`.
    private func describe(_ chunks: [ParquetChunk], _ rows: Int, to out: inout ThriftWriter) {
        out.list(1, of: .structure, count: chunks.count)
        for (leaf, chunk) in zip(leaves, chunks) {
            out.element { fields in
                fields.int64(2, 0)  // file_offset: required but deprecated
                fields.structure(3) { describe(chunk, of: leaf, to: &$0) }
            }
        }
        out.int64(2, chunks.reduce(0) { $0 + $1.uncompressedBytes })
        out.int64(3, rows)
        out.int64(5, chunks[0].offset)
        out.int64(6, chunks.reduce(0) { $0 + $1.storedBytes })
    }

    /// Writes a `ColumnMetaData`.
    private func describe(_ chunk: ParquetChunk, of leaf: ParquetLayout, to out: inout ThriftWriter)
    {
        let column = leaf.column
        let hasDictionary = chunk.dictionaryBytes > 0
        let encodings: [ParquetEncoding] = [.plain, .rle] + (hasDictionary ? [.rleDictionary] : [])
        out.int32(1, leaf.physical.rawValue)
        out.list(2, of: .int32, count: encodings.count)
        for encoding in encodings { out.element(encoding.rawValue) }
        out.list(3, of: .binary, count: leaf.path.count)
        for name in leaf.path { out.element(name.utf8) }
        out.int32(4, codec)
        out.int64(5, chunk.entries)
        out.int64(6, chunk.uncompressedBytes)
        out.int64(7, chunk.storedBytes)
        out.int64(9, chunk.offset + chunk.dictionaryBytes)
        if hasDictionary { out.int64(11, chunk.offset) }
        out.structure(12) { statistics in
            statistics.int64(3, chunk.nulls)
            // The bounds of strings are in unsigned order, which does not apply to decimals.
            if case .decimal = column.logicalType, column.type == .string { return }
            guard let bounds = chunk.bounds else { return }
            statistics.binary(5, bounds.max)
            statistics.binary(6, bounds.min)
        }
    }

    private var codec: Int {
        switch compression {
        case .uncompressed: 0
        case .snappy: 1
        case .gzip: 2
        case .zstd: 6
        }
    }
}
