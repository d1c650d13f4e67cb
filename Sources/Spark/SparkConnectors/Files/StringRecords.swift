internal import MillraceStreams
internal import SQLEngine
package import SQLValues
package import SparkPlans
package import SparkRuntime
package import SparkWire

/// The input of `spark.read.json(df)` and `spark.read.csv(df)`. Each string is one record.
package struct StringRecords {
    private let strings: StoredRows
    private let declared: [SQLField]?
    private let options: FileOptions
    private let format: SparkRecordFormat
    private let isCancelled: () -> Bool

    /// - Parameter strings: One string column.
    package init(
        _ strings: StoredRows, _ request: FileRequest, in session: FileSession,
        isCancelled: @escaping () -> Bool
    ) throws(SparkError) {
        options = try FileOptions(
            FileFormat(rawValue: request.format) ?? .text, request.options, isRead: true,
            in: session)
        guard let format = try options.records(isRead: true) else {
            throw .unsupported(
                "reading \(request.format) from a DataFrame of strings", instead: "use json or csv")
        }
        (self.strings, declared, self.format) = (strings, request.fields, format)
        self.isCancelled = isCancelled
    }

    package func parse() throws(SparkError) -> (fields: [SQLField], rows: StoredRows) {
        let columns = options.format == .csv ? try csvColumns() : nil
        let fields = if let known = declared ?? columns?.fields { known } else { try jsonFields() }
        try fields.checkDistinctNames(options)
        try fields.checkRecords(of: options)
        let rows = StoredRows.Builder(types: fields.map(\.type))
        let output = BatchBuilder(fields.map(\.type)) { rows.append($0) }
        let decoder = SparkRecordDecoder(
            format, fields: fields,
            targets: output.columns.enumerated().map { FieldTarget(path: [$0], column: $1) },
            keepsText: false)
        try forEachRecord { record in
            guard columns?.isHeader(record) != true else { return true }
            return decoder.add(record, to: output) { row in
                for column in output.columns where record.isEmpty { column.nulls[row] = true }
            }
        }
        output.flush()
        return (fields, try rows.finish())
    }

    private func jsonFields() throws(SparkError) -> [SQLField] {
        let inference = SparkJSONInference(format, isCaseSensitive: options.isCaseSensitive)
        try forEachRecord(inference.add)
        return inference.fields
    }

    private func csvColumns() throws(SparkError) -> CSVColumns {
        var columns = CSVColumns(format, options: options)
        let infers = declared == nil && options.flag("inferschema")
        try forEachRecord { record in
            if columns.header.isEmpty { columns.start(with: record) }
            if infers { columns.add(record) }
            return true
        }
        guard let names = declared?.map(\.name).filter({ $0 != format.corruptRecordName }),
            options.flag("header"), !options.flag("enforceschema", default: true),
            !columns.header.isEmpty,
            columns.header.map({ $0.map(options.folded) }) != names.map(options.folded)
        else { return columns }
        throw SparkError(
            .illegalArgument,
            "the CSV header differs from the columns \(names.joined(separator: ", ")); fix the "
                + "schema, or remove the option enforceSchema")
    }

    /// Skips blank strings and comments. NULL is a malformed JSON record, which has no bytes.
    /// - Parameter body: Returns false for a malformed record.
    private func forEachRecord(_ body: (Bytes) -> Bool) throws(SparkError) {
        let comment = options.format == .csv ? options["comment"]?.utf8.first : nil
        let cursor = StoredRows.Cursor(strings)
        defer { withExtendedLifetime(cursor) {} }
        var number = 0
        while cursor.advance() {
            number += 1
            if number % Batch.capacity == 0, isCancelled() {
                throw SparkError(.runtime, "[OPERATION_CANCELED] The operation was canceled.")
            }
            let record = cursor.bytes(0)
            let isRecord =
                record.map { $0.contains { $0 > 0x20 } && $0.first != comment }
                ?? (options.format == .json)
            guard isRecord, !body(record ?? .empty), format.failsFast else { continue }
            throw SparkError(
                .runtime,
                "[MALFORMED_RECORD_IN_PARSING.WITHOUT_SUGGESTION] row \(number) of the DataFrame "
                    + "is malformed or does not fit the schema; fix it, or set the option mode to "
                    + "PERMISSIVE or DROPMALFORMED")
        }
    }
}
