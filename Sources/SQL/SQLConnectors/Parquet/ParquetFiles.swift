package import MillraceConnectors
package import MillraceStreams
package import SQLEngine
internal import SQLLanguage
package import SQLValues

/// How ancient dates and timestamps are read if their file does not say it.
package struct ParquetRebaseOptions {
    let mode: String?
    let int96Mode: String?
    let zone: ZoneRules

    package init(mode: String?, int96Mode: String?, zone: ZoneRules) {
        self.mode = mode
        self.int96Mode = int96Mode
        self.zone = zone
    }
}

/// Reads columns of a range of rows of a Parquet file. Names match in any letter case, and
/// a column that the file lacks is NULL.
package final class ParquetFileReader {
    private let rows: ParquetRows
    /// The row groups that are not begun yet.
    private var groups: ArraySlice<Int>
    /// The number in the file of the row after those that were read.
    package private(set) var nextRow: Int

    /// The columns of a file, with the types that Spark gives them.
    package static func fields(
        of file: ParquetFile, binaryAsString: Bool = false
    ) throws -> [SQLField] {
        try file.fields.map { try field($0, depth: 1, binaryAsString: binaryAsString) }
    }

    private static func field(_ stored: ParquetField, depth: Int, binaryAsString: Bool) throws
        -> SQLField
    {
        guard depth <= SQLLimits.nesting else {
            throw BadFile(
                "the column '\(stored.path)' nests more than the limit of \(SQLLimits.nesting) "
                    + "levels; give a schema without it")
        }
        if case .decimal(let precision, let scale) = stored.column.logicalType,
            precision > 38 || scale > precision
        {
            throw DataError(
                "[DECIMAL_PRECISION_EXCEEDS_MAX_PRECISION] the column '\(stored.path)' has the "
                    + "precision \(precision) and the scale \(scale), but a decimal has at most 38 "
                    + "digits; give a schema with a smaller decimal or a double")
        }
        let parts = try stored.children.map {
            try field($0, depth: depth + 1, binaryAsString: binaryAsString)
        }
        let type: SQLType =
            switch SQLType(stored.column) {
            case .timestamp: .timestamp(precision: 6)
            case .timestampLTZ: .timestampLTZ(precision: 6)
            case .time: .time(precision: 6)
            case .array: .array(parts[0].type)
            case .map: .map(key: parts[0].type, value: parts[1].type)
            case .row: .row(parts)
            case .bytes where binaryAsString && !stored.hasFixedLength: .string
            case let other:
                stored.signedBits.flatMap { [8: .tinyint, 16: .smallint, 32: .int][$0] } ?? other
            }
        return SQLField(stored.column.name, type)
    }

    /// - Parameters:
    ///   - groups: The row groups to read, in order. Each must have rows.
    ///   - firstRow: The rows of the file before this one are skipped.
    ///   - paths: Into `fields`, as in `ScanColumn.path`.
    package init(
        _ file: ParquetFile, groups: ArraySlice<Int>, firstRow: Int, fields: [SQLField],
        paths: [[Int]], isCaseSensitive: Bool, rebase: ParquetRebaseOptions? = nil,
        warn: @escaping (String) -> Void
    ) throws {
        self.groups = groups
        nextRow = firstRow
        let table = TableDefinition(name: Identifier("file"), columns: fields)
        var binder = try Self.binder(file, table, isCaseSensitive: isCaseSensitive, warn: warn)
        binder.rebaseOptions = rebase
        rows = try ParquetRows(binder, paths: paths)
    }

    static func binder(
        _ file: ParquetFile, _ table: TableDefinition, isCaseSensitive: Bool,
        warn: @escaping (String) -> Void
    ) throws -> ParquetBinder {
        ParquetBinder(
            file: file, table: table, zone: try ZoneRules.named("UTC"),
            warn: { text, _ in warn(text) }, isLiteral: true, isCaseSensitive: isCaseSensitive,
            dialect: .spark)
    }

    /// One for each path. They are valid until the next `read`.
    package var columns: [Column] { rows.columns }

    /// - Returns: the number of rows in `columns`; 0 at the end.
    package func read() throws -> Int {
        let all = rows.file.rowGroups
        while rows.position.group < 0 || rows.position.row == all[rows.position.group].rows {
            guard let group = groups.popFirst() else { return 0 }
            try rows.begin(group: group)
            let skipped = min(nextRow - all[group].firstRow, all[group].rows)
            while rows.position.row < skipped {
                _ = try rows.read(upTo: skipped - rows.position.row)
            }
        }
        let count = try rows.read(upTo: Batch.capacity)
        nextRow = all[rows.position.group].firstRow + rows.position.row
        if let failure = rows.failures.min(by: { $0.key < $1.key }) { throw BadFile(failure.value) }
        return count
    }
}
