package import SQLLanguage
internal import SparkWire

/// A `spark.read` or `spark.readStream` of files.
package struct FileRequest: Sendable {
    /// In lower case.
    package var format: String
    package var paths: [String]
    /// With keys in lower case.
    package var options: [String: String]
    /// The declared columns.
    package var fields: [SQLField]?
    package var isStream: Bool
    /// Receives the files of a batch.
    package var snapshot: FileSnapshot?
}

extension Analysis {
    /// - Returns: nil unless the format is one of files.
    func files(
        _ source: ProtoMessage<Proto.Read.DataSource>, format: String, isStream: Bool
    ) throws -> Frame? {
        guard ["avro", "csv", "json", "parquet", "text"].contains(format.lowercased()) else {
            return nil
        }
        let options = try source.options(.options)
        var request = FileRequest(
            format: format.lowercased(), paths: source.strings(.paths), options: options,
            isStream: isStream, snapshot: isStream ? nil : FileSnapshot())
        var declared: [SparkField] = []
        if let text = source.string(.schema), !text.isEmpty {
            let schema = try Parser.sparkType(text)
            declared = schema.fields
            guard case .row(let fields) = schema.type else {
                throw SparkError(
                    .analysis, "the schema of files must be a struct, such as 'id INT, name STRING'"
                )
            }
            request.fields = fields
        }
        // The files can change between two requests.
        readsSession = true
        let (fields, resolved) = try environment.resolve(request)
        let schema = fields.withMetadata(of: declared)
        var table = SparkConnector.files.table(schema, options: resolved, isStream: isStream)
        table.files = request.snapshot
        return Frame(Relation(scanning: table), schema: schema)
    }

    /// `spark.read.json(df)` and `spark.read.csv(df)`, which read all rows at once.
    func parse(_ body: ProtoMessage<Proto.Parse>, _ input: Frame) throws -> Frame {
        guard input.visible.count == 1 else {
            throw SparkError(
                .analysis,
                "[DATAFRAME_INPUT_NOT_SINGLE_COLUMN] The DataFrame has \(input.visible.count) "
                    + "columns. Select the one that holds the records.")
        }
        let strings = input.dataFrame
        guard strings.schema[0].type == .string else {
            throw SparkError(
                .analysis,
                "[DATAFRAME_INPUT_NOT_STRING_TYPE] The column of the DataFrame is "
                    + "\(strings.schema[0].type.sparkName). Cast it to a string.")
        }
        guard !strings.isStreaming else {
            throw SparkError(
                .analysis,
                "spark.read cannot parse a streaming DataFrame; use from_json or from_csv, or call "
                    + "it in foreachBatch")
        }
        let format = body.value(.format, as: Proto.Parse.ParseFormat.self) ?? .unspecified
        var request = FileRequest(
            format: "\(format)", paths: [], options: try body.options(.options), isStream: false)
        let declared = try body.message(.schema).map { try SparkField(dataType: $0).fields }
        request.fields = declared?.map { SQLField($0.name, $0.type) }
        readsSession = true
        let parsed = try parseKeepingSlices(strings, as: request)
        return Frame(parsed.relation, schema: parsed.schema.withMetadata(of: declared ?? []))
    }

    /// The records of an RDD stay in their partitions.
    private func parseKeepingSlices(
        _ strings: DataFrame, as request: FileRequest
    ) throws -> DataFrame {
        let found = try consumedPartitions(of: strings.relation)
        guard found.partitioning.rule == .sliced, let total = found.partitioning.count else {
            return try environment.parse(strings, as: request)
        }

        let count = min(total, found.partitioning.limit)
        let numbered = strings.widened(to: try found.numbered(keeping: 1, count: count))
        let parsed = try environment.parse(numbered, as: request)

        let schema = Array(parsed.schema.dropLast())
        var slices = Partitioning(.sliced, columns: [schema.count])
        slices.count = count
        return DataFrame(
            parsed.relation.marked(slices).selecting(Array(schema.indices)), schema: schema)
    }
}

extension [SparkField] {
    /// The columns of files, with the metadata of the others that have their names.
    package func withMetadata(of others: [SparkField]) -> [SparkField] {
        let known = Dictionary(others.map { ($0.name, $0.nullability) }) { first, _ in first }
        return map { SparkField($0.name, $0.type, known[$0.name]?.allNullable ?? $0.nullability) }
    }
}
