internal import MillraceStreams

/// A physical type. Here and below, numbers are those of the format's `parquet.thrift`.
enum ParquetType: Int {
    case boolean = 0, int32 = 1, int64 = 2, float = 4, double = 5, byteArray = 6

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
        case .byteArray: 0
        }
    }
}

/// An encoding of values or levels.
enum ParquetEncoding: Int { case plain = 0, rle = 3, rleDictionary = 8 }

/// The metadata of one column in one row group.
struct ParquetChunk {
    /// The file offset of the first page.
    var offset = 0
    /// The stored size of the dictionary page; 0 if there is none.
    var dictionaryBytes = 0
    var storedBytes = 0
    var uncompressedBytes = 0
    var nulls = 0
    var bounds: (min: [UInt8], max: [UInt8])?
}

/// The `FileMetaData` structure at the end of a file.
struct ParquetFooter {
    let columns: [RowSchema.Column]
    let compression: ParquetOptions.Compression
    var rowGroups: [(rows: Int, chunks: [ParquetChunk])] = []

    func write(to out: inout ThriftWriter) {
        out.element { file in
            file.int32(1, 1)  // version
            file.list(2, of: .structure, count: columns.count + 1)
            file.element { root in
                root.binary(4, "schema".utf8)
                root.int32(5, columns.count)
            }
            for column in columns { file.element { Self.describe(column, to: &$0) } }
            file.int64(3, rowGroups.reduce(0) { $0 + $1.rows })
            file.list(4, of: .structure, count: rowGroups.count)
            for (rows, chunks) in rowGroups { file.element { describe(chunks, rows, to: &$0) } }
            file.binary(6, "millrace version 1.0.0".utf8)  // created_by: this writer's version
            // Readers use the bounds only if each column declares its type's order.
            file.list(7, of: .structure, count: columns.count)
            for _ in columns { file.element { $0.structure(1) } }
        }
    }

    /// Writes a `SchemaElement`, with a converted type (6) for old readers and a logical type (10).
    private static func describe(_ column: RowSchema.Column, to out: inout ThriftWriter) {
        out.int32(1, ParquetType(column.type).rawValue)
        out.int32(3, 1)  // OPTIONAL
        out.binary(4, column.name.utf8)
        if let annotation = column.annotation { return describe(annotation, to: &out) }
        switch column.type {
        case .bool, .int32, .int64, .float, .double: break
        case .string, .decimal:
            out.int32(6, 0)
            out.structure(10) { $0.structure(1) }
        case .json:
            out.int32(6, 19)
            out.structure(10) { $0.structure(12) }
        case .uint64:
            out.int32(6, 14)
            out.structure(10) { logical in
                logical.structure(10) { integer in
                    integer.byte(1, 64)
                    integer.bool(2, false)  // isSigned
                }
            }
        case .timestamp:
            out.int32(6, 9)
            out.structure(10) { logical in
                logical.structure(8) { timestamp in
                    timestamp.bool(1, true)  // isAdjustedToUTC
                    timestamp.structure(2) { $0.structure(1) }  // MILLIS
                }
            }
        }
    }

    private static func describe(_ annotation: RowSchema.Annotation, to out: inout ThriftWriter) {
        switch annotation {
        case .binary: break
        case .date:
            out.int32(6, 6)
            out.structure(10) { $0.structure(6) }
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
        case .microseconds(let isUTC):
            out.int32(6, 10)
            out.structure(10) { logical in
                logical.structure(8) { timestamp in
                    timestamp.bool(1, isUTC)
                    timestamp.structure(2) { $0.structure(2) }  // MICROS
                }
            }
        }
    }

    /// Writes a `RowGroup`.
    private func describe(_ chunks: [ParquetChunk], _ rows: Int, to out: inout ThriftWriter) {
        out.list(1, of: .structure, count: chunks.count)
        for (column, chunk) in zip(columns, chunks) {
            out.element { fields in
                fields.int64(2, 0)  // file_offset: required but deprecated
                fields.structure(3) { describe(chunk, of: column, rows, to: &$0) }
            }
        }
        out.int64(2, chunks.reduce(0) { $0 + $1.uncompressedBytes })
        out.int64(3, rows)
        out.int64(5, chunks[0].offset)
        out.int64(6, chunks.reduce(0) { $0 + $1.storedBytes })
    }

    /// Writes a `ColumnMetaData`.
    private func describe(
        _ chunk: ParquetChunk, of column: RowSchema.Column, _ rows: Int, to out: inout ThriftWriter
    ) {
        let hasDictionary = chunk.dictionaryBytes > 0
        let encodings: [ParquetEncoding] = [.plain, .rle] + (hasDictionary ? [.rleDictionary] : [])
        out.int32(1, ParquetType(column.type).rawValue)
        out.list(2, of: .int32, count: encodings.count)
        for encoding in encodings { out.element(encoding.rawValue) }
        out.list(3, of: .binary, count: 1)
        out.element(column.name.utf8)
        out.int32(4, codec)
        out.int64(5, rows)
        out.int64(6, chunk.uncompressedBytes)
        out.int64(7, chunk.storedBytes)
        out.int64(9, chunk.offset + chunk.dictionaryBytes)
        if hasDictionary { out.int64(11, chunk.offset) }
        out.structure(12) { statistics in
            statistics.int64(3, chunk.nulls)
            // The bounds of strings are in unsigned order, which does not apply to decimals.
            if case .decimal = column.annotation, column.type == .string { return }
            guard let bounds = chunk.bounds else { return }
            statistics.binary(5, bounds.max)
            statistics.binary(6, bounds.min)
        }
    }

    private var codec: Int {
        switch compression {
        case .uncompressed: 0
        case .snappy: 1
        case .zstd: 6
        }
    }
}
