package import MillraceConnectors
internal import MillraceStreams
package import SQLEngine
internal import SQLLanguage
package import SQLValues

/// Reads columns of a range of rows of a Parquet file. Names match in any letter case, and
/// a column that the file lacks is NULL.
package final class ParquetFileReader {
    private let rows: ParquetRows
    /// The row groups that are not begun yet.
    private var groups: Range<Int>
    private let firstRow: Int

    /// The columns of a file, with the types that Spark gives them.
    package static func fields(of file: ParquetFile) -> [SQLField] { file.fields.map(field) }

    private static func field(_ stored: ParquetField) -> SQLField {
        let parts = stored.children.map(field)
        let type: SQLType =
            switch SQLType(stored.column) {
            case .timestamp: .timestamp(precision: 6)
            case .timestampLTZ: .timestampLTZ(precision: 6)
            case .time: .time(precision: 6)
            case .array: .array(parts[0].type)
            case .map: .map(key: parts[0].type, value: parts[1].type)
            case .row: .row(parts)
            case let other:
                stored.signedBits.flatMap { [8: .tinyint, 16: .smallint, 32: .int][$0] } ?? other
            }
        return SQLField(stored.column.name, type)
    }

    /// - Parameters:
    ///   - groups: The row groups to read.
    ///   - firstRow: The rows of the file before this one are skipped.
    ///   - paths: Into `fields`, as in `ScanColumn.path`.
    package init(
        _ file: ParquetFile, groups: Range<Int>, firstRow: Int, fields: [SQLField], paths: [[Int]],
        isCaseSensitive: Bool, warn: @escaping (String) -> Void
    ) throws {
        (self.groups, self.firstRow) = (groups, firstRow)
        var binder = ParquetBinder(
            file: file, table: TableDefinition(name: Identifier("file"), columns: fields),
            zone: try ZoneRules.named("UTC")
        ) { text, _ in warn(text) }
        (binder.isLiteral, binder.isCaseSensitive) = (true, isCaseSensitive)
        binder.dialect = .spark
        rows = try ParquetRows(binder, paths: paths)
    }

    /// One for each path. They are valid until the next `read`.
    package var columns: [Column] { rows.columns }

    /// - Returns: the number of rows in `columns`; 0 at the end.
    package func read() throws -> Int {
        let all = rows.file.rowGroups
        while rows.position.group < 0 || rows.position.row == all[rows.position.group].rows {
            guard let group = groups.popFirst() else { return 0 }
            try rows.begin(group: group)
            let skipped = min(firstRow - all[group].firstRow, all[group].rows)
            while rows.position.row < skipped {
                _ = try rows.read(upTo: skipped - rows.position.row)
            }
        }
        let count = try rows.read(upTo: Batch.capacity)
        if let failure = rows.failures.min(by: { $0.key < $1.key }) { throw BadFile(failure.value) }
        return count
    }
}

/// Writes rows with native nested types, as `ParquetFileWriter` describes.
package final class ParquetRowWriter {
    private let encoder: SinkRowEncoder
    private let writer: ParquetFileWriter

    package init(_ fields: [SQLField], compression: ParquetOptions.Compression) {
        encoder = SinkRowEncoder(fields, for: .parquet)
        // A piece is one row group, unless its rows are much larger with their headers.
        let options = ParquetOptions(
            compression: compression, rowGroupBytes: 64 << 20, nestedTypes: .native)
        writer = ParquetFileWriter(encoder.schema, options: options)
    }

    package func start(to output: FileOutput) throws { try writer.start(to: output) }

    /// - Parameter row: The values in `ValueWriter`'s encoding.
    package func add(_ row: UnsafeBufferPointer<UInt8>, to output: FileOutput) throws {
        try writer.add(encoder.record(of: row), to: output)
    }

    package func finishPiece(to output: FileOutput) throws -> ParquetPiece {
        try writer.finishPiece(to: output)
    }

    package func finish(
        joining pieces: [ParquetPiece], properties: [String: String], to output: FileOutput
    ) throws {
        try writer.finish(joining: pieces, properties: properties, to: output)
    }
}
