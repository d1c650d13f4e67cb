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

    /// - Parameter strings: A string column, and optionally the number of a partition, which
    ///   becomes the last column of the result.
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
        self.strings = strings
        declared = request.fields
        self.format = format
        self.isCancelled = isCancelled
    }

    package func parse() throws(SparkError) -> (fields: [SQLField], rows: StoredRows) {
        let columns = options.format == .csv ? try csvColumns() : nil
        let fields = if let known = declared ?? columns?.fields { known } else { try jsonFields() }
        try fields.checkDistinctNames(options)
        try fields.checkRecords(of: options)

        let all = fields + strings.types.dropFirst().map { SQLField("$partition", $0) }
        let rows = StoredRows.Builder(types: all.map(\.type))
        let output = BatchBuilder(all.map(\.type)) { rows.append($0) }
        let partitions = output.columns.dropFirst(fields.count).first
        let decoder = SparkRecordDecoder(
            format, fields: fields,
            targets: fields.indices.map { FieldTarget(path: [$0], column: output.columns[$0]) },
            keepsText: false)

        try forEachRecord { record, cursor in
            guard columns?.isHeader(record) != true else { return true }
            return decoder.add(record, to: output) { row in
                for column in output.columns where record.isEmpty { column.nulls[row] = true }
                partitions?.nulls[row] = false
                partitions?.integers[row] = cursor.integer(1) ?? 0
            }
        }
        if let cause = decoder.refusal {
            throw SparkError(.runtime, "[MALFORMED_CSV_RECORD] \(cause)")
        }
        output.flush()
        return (all, try rows.finish())
    }

    private func jsonFields() throws(SparkError) -> [SQLField] {
        let inference = SparkJSONInference(format, isCaseSensitive: options.isCaseSensitive)
        try forEachRecord { record, _ in inference.add(record) }
        return inference.fields
    }

    private func csvColumns() throws(SparkError) -> CSVColumns {
        var columns = CSVColumns(format, options: options)
        let infers = declared == nil && options.flag("inferschema")
        try forEachRecord { record, _ in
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
    private func forEachRecord(_ body: (Bytes, StoredRows.Cursor) -> Bool) throws(SparkError) {
        let comment = options.format == .csv ? options["comment"]?.utf8.first : nil
        let cursor = StoredRows.Cursor(strings)
        defer { withExtendedLifetime(cursor) {} }
        var number = 0
        while cursor.advance() {
            number += 1
            if number % Batch.capacity == 0, isCancelled() { throw .interrupted }
            let record = cursor.bytes(0)
            let isRecord =
                record.map { $0.contains { $0 > 0x20 } && $0.first != comment }
                ?? (options.format == .json)
            guard isRecord, !body(record ?? .empty, cursor), format.failsFast else { continue }
            throw SparkError(
                .runtime,
                "[MALFORMED_RECORD_IN_PARSING.WITHOUT_SUGGESTION] row \(number) of the DataFrame "
                    + "is malformed or does not fit the schema; fix it, or set the option mode to "
                    + "PERMISSIVE or DROPMALFORMED")
        }
    }
}
