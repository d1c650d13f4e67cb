internal import SQLLanguage
internal import SparkWire

// The relations without an input.
extension Analysis {
    /// A local relation within these limits becomes literals, which need no storage.
    private static let literalsMax = (values: 100, bytes: 8192)

    func read(_ body: ProtoMessage<Proto.Read>) throws -> Frame {
        let isStream = body.bool(.isStreaming) ?? false
        guard let named = try body.message(.namedTable, as: Proto.Read.NamedTable.self) else {
            let rows = try source(try body.child(.dataSource), isStream: isStream)
            return try paddingCharColumns(of: rows)
        }
        let parts = try Parser.sparkName(named.string(.unparsedIdentifier) ?? "").map(\.text)
        let name = parts.joined(separator: ".")
        guard let table = try temporaryTable(named: name) else {
            guard let table = try permanentTable(body) else {
                throw missingTable(named: name)
            }
            return Frame(table.rows, qualifier: parts.last, namespace: table.namespace)
        }
        guard table.isStreaming || !isStream else {
            throw SparkError(.analysis, "'\(name)' is not a streaming view; use spark.table")
        }
        return Frame(table, qualifier: parts.last, namespace: parts.dropLast())
    }

    private func source(
        _ source: ProtoMessage<Proto.Read.DataSource>, isStream: Bool
    ) throws -> Frame {
        let given = source.string(.format) ?? ""
        if given.isEmpty { readsSession = true }
        let format = given.isEmpty ? environment.defaultFormat : shortFormatName(given)
        if let (schema, options) = try environment.resolve(
            source, format: format.lowercased(), isStream: isStream)
        {
            // The source's schema can change between two requests.
            readsSession = true
            let table = SparkConnector.python.table(schema, options: options, isStream: isStream)
            return Frame(Relation(scanning: table), schema: schema)
        }
        if let frame = try connectorSource(source, format: format.lowercased(), isStream: isStream)
        {
            return frame
        }
        if format.lowercased() == "libsvm" { return try libsvm(source, isStream: isStream) }
        if let frame = try files(source, format: format, isStream: isStream) { return frame }
        guard format.lowercased() == "kafka" else {
            throw SparkError.unsupported(
                "reading the format '\(format)'",
                instead: (isStream
                    ? "use kafka, kinesis, postgres-cdc, delta, iceberg, json, csv, text, parquet, "
                        + "avro, socket or rate"
                    : "use kafka, jdbc, delta, iceberg, mongodb, es, json, csv, text, parquet or "
                        + "avro")
                    + ", or register a class with spark.dataSource.register")
        }
        guard (source.string(.schema) ?? "").isEmpty, !source.has(.paths), !source.has(.predicates)
        else {
            throw SparkError(
                .analysis,
                "the Kafka source has a fixed schema and takes no path; remove schema() and the "
                    + "path, and parse the value column with from_json")
        }
        var options = try source.options(.options)
        options["connector"] = nil
        var schema = [
            SparkField("key", .bytes), SparkField("value", .bytes), SparkField("topic", .string),
            SparkField("partition", .int), SparkField("offset", .bigint),
            SparkField("timestamp", .timestampLTZ(precision: 6)), SparkField("timestampType", .int),
        ]
        if options["includeheaders"]?.lowercased() == "true" {
            let header = SQLType.row([SQLField("key", .string), SQLField("value", .bytes)])
            schema.append(SparkField("headers", .array(header)))
        }
        let table = SparkConnector.kafka.table(
            schema, options: options.sorted(by: <).map { SQLOption($0.key, $0.value) },
            isStream: isStream)
        try environment.check(table)
        return Frame(Relation(scanning: table), schema: schema)
    }

    func range(_ body: ProtoMessage<Proto.Range>) throws -> Frame {
        let rows = try range(
            start: body.int(.start) ?? 0, end: body.int(.end) ?? 0, step: body.int(.step) ?? 0,
            partitions: body.int(.numPartitions))
        return Frame(rows, schema: [SparkField("id", .bigint, Nullability(false))])
    }

    func localRelation(_ body: ProtoMessage<Proto.LocalRelation>) throws -> Frame {
        try local(
            body.bytes(.data).map { [$0] } ?? [], schema: body.string(.schema), key: body.encoded)
    }

    func chunkedRelation(_ body: ProtoMessage<Proto.ChunkedCachedLocalRelation>) throws -> Frame {
        let schema = try body.string(.schemaHash).map(environment.cachedArtifact)
        return try local(
            try body.strings(.dataHashes).map { try environment.cachedArtifact(hash: $0)[...] },
            schema: schema.map { String(decoding: $0, as: UTF8.self) }, key: body.encoded)
    }

    /// - Parameters:
    ///   - chunks: Arrow streams.
    ///   - schema: as DDL or JSON.
    private func local(
        _ chunks: [ArraySlice<UInt8>], schema: String?, key: ArraySlice<UInt8>
    ) throws -> Frame {
        let declared = try schema.map(Parser.sparkType).map { field in
            if case .row = field.type { field.fields } else { [SparkField("value", field.type)] }
        }
        let stored = try chunks.first.map { try Arrow.decode(Self.header(of: $0)).fields }
        guard var fields = stored ?? declared, fields.count == (declared ?? fields).count else {
            throw SparkError.malformed("a local relation without a schema that fits its data")
        }
        // Arrow has no interval fields. Spark keeps a value that is finer than the declared ones.
        for (index, field) in (declared ?? []).enumerated()
        where field.type.withAllIntervalFields == fields[index].type {
            fields[index].type = field.type
        }
        let data = try rows(of: chunks, fields, key: key)
        guard let declared else { return data }
        let items = declared.enumerated().map {
            data.reference($0).cast(to: $1.type).named($1.name)
        }
        return Frame(try select(items, over: data).relation, schema: declared)
    }

    private func rows(
        of chunks: [ArraySlice<UInt8>], _ fields: [SparkField], key: ArraySlice<UInt8>
    ) throws -> Frame {
        let types = fields.map(\.type.withAllIntervalFields)
        if chunks.reduce(0, { $0 + $1.count }) <= Self.literalsMax.bytes {
            let rows = try chunks.flatMap { try Arrow.decode($0, as: types).rows }
            if rows.count * max(fields.count, 1) <= Self.literalsMax.values {
                return Frame(Relation(rows: rows, schema: fields), schema: fields)
            }
        }
        readsSession = true
        let id = try environment.store(key: key, schema: fields) { sink throws(SparkError) in
            for chunk in chunks { try Arrow.decode(chunk, as: types, into: sink) }
        }
        return Frame(DataFrame(rows: id, schema: fields))
    }

    /// An Arrow stream without its rows: the first message, then the end marker.
    private static func header(of stream: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        let marker = [UInt8](repeating: 0xFF, count: 4)
        guard stream.starts(with: marker) else { return stream }
        let length = stream.dropFirst(4).prefix(4).reversed().reduce(0) { $0 << 8 | Int($1) }
        return (Array(stream.prefix(8 + length)) + marker + [0, 0, 0, 0])[...]
    }
}
