internal import SQLLanguage
internal import SparkWire

extension Analysis {
    /// A source other than Kafka and files; nil for other formats.
    func connectorSource(
        _ source: ProtoMessage<Proto.Read.DataSource>, format: String, isStream: Bool
    ) throws -> Frame? {
        guard let kind = SparkConnector(rawValue: "spark-\(format)"),
            ![.kafka, .rows, .range, .files, .python].contains(kind)
        else { return nil }
        guard isStream != (kind == .jdbc) else {
            throw SparkError.unsupported(
                "the format '\(format)' with \(isStream ? "readStream" : "read")",
                instead: "use spark.\(isStream ? "read" : "readStream")")
        }
        let declared = source.string(.schema) ?? ""
        guard declared.isEmpty || kind == .postgresChanges, !source.has(.paths) else {
            throw SparkError(
                .analysis,
                kind == .postgresChanges
                    ? "the format '\(format)' takes no path; use the option table"
                    : "the format '\(format)' takes no schema and no path; remove schema() and the "
                        + "path")
        }
        var given = try source.options(.options)
        given["connector"] = nil
        let options =
            given.sorted(by: <).map { SQLOption($0.key, $0.value) }
            + source.strings(.predicates).enumerated().map {
                SQLOption("\(SparkConnector.predicatePrefix)\($0)", $1)
            }
        let time = SparkField("timestamp", .timestampLTZ(precision: 6))
        let schema: [SparkField]
        switch kind {
        case .jdbc: schema = try environment.schema(ofJDBC: kind.table([], options: options))
        case .kinesis, .awsKinesis: return kinesis(kind, options: given)
        case .postgresChanges:
            let table = kind.table(try columns(declaredAs: declared), options: options)
            schema = try environment.schema(ofChanges: table)
        case .socket:
            let hasTime = given["includetimestamp"]?.lowercased() == "true"
            schema = [SparkField("value", .string)] + (hasTime ? [time] : [])
        default: schema = [time, SparkField("value", .bigint)]
        }
        let table = kind.table(schema, options: options, isStream: isStream)
        return Frame(Relation(scanning: table), schema: schema)
    }

    private func columns(declaredAs text: String) throws -> [SparkField] {
        guard !text.isEmpty else { return [] }
        guard case .row(let fields) = try Parser.sparkType(text).type else {
            throw SparkError(
                .analysis, "the schema must be a struct, such as 'id INT, name STRING'")
        }
        return fields.map { SparkField($0.name, $0.type) }
    }

    /// `kinesis` has the columns of Databricks' connector, and Qubole's `streamName`. Each stream
    /// of a list is a source of its own.
    private func kinesis(_ kind: SparkConnector, options: [String: String]) -> Frame {
        let arrival = "approximateArrivalTimestamp"
        let names =
            kind == .kinesis
            ? [
                "partitionKey", "data", "stream", "shardId", "sequenceNumber", arrival,
                "streamName",
            ]
            : ["data", "streamName", "partitionKey", "sequenceNumber", arrival]
        let types: [String: SQLType] = ["data": .bytes, arrival: .timestampLTZ(precision: 6)]
        let schema = names.map { SparkField($0, types[$0] ?? .string) }
        let key =
            ["streamname", "streamarn", "kinesis.streamname"].first { options[$0] != nil }
            ?? "streamname"
        let streams = Set((options[key] ?? "").split { $0 == "," || $0 == " " }.map(String.init))
        let scans = (streams.isEmpty ? [""] : streams.sorted()).map { stream in
            let own = options.merging([key: stream]) { $1 }.sorted(by: <)
            let table = kind.table(
                schema, options: own.map { SQLOption($0.key, $0.value) }, isStream: true)
            return Relation(scanning: table)
        }
        let all =
            scans.count == 1 ? scans[0] : Relation(.union, inputs: scans, fields: scans[0].fields)
        return Frame(all, schema: schema)
    }
}
