internal import MillraceClient
internal import MillraceClientCore
internal import MillraceSchemaClient
internal import Operations

/// The API endpoints for consumer groups and records.
struct RecordRoutes: Sendable {
    let options: ConsoleOptions

    var all: [Route] {
        [
            .read("group/list") { _, cluster in
                try await cluster.listGroups(within: .seconds(2)).json
            },
            .read("group/describe", parameters: ["name"]) { parameters, cluster in
                .list([try await cluster.describeGroup(parameters.required("name")).json])
            },
            .write(
                "group/reset-offsets", parameters: ["name", "topic", "to", "dry_run", "yes"],
                document: { try await resetOffsets($0, $1) }),
            .streamed(
                "consume",
                parameters: [
                    "topic", "partition", "offset", "count", "contains", "field", "cursor",
                    "format",
                ],
                respond: { try await browse($0, $1) }, events: { try await tail($0, $1, $2) }),
            .write(
                "produce",
                parameters: ["topic", "key", "value", "partition", "header", "schema", "dry_run"],
                document: { try await produce($0, $1) }),
        ]
    }

    private func resetOffsets(
        _ parameters: Parameters, _ cluster: ClusterOperations
    ) async throws -> JSONValue {
        let isDryRun = try parameters.flag("dry_run")
        let plan = try await cluster.planReset(
            of: parameters.required("name"), topics: parameters.list("topic"),
            to: OffsetPosition(parameters.required("to")))
        guard !isDryRun else { return plan.json }
        let reset = try await cluster.apply(plan)
        if let failure = reset.failure { throw failure }
        return reset.json
    }

    private func browse(
        _ parameters: Parameters, _ cluster: ClusterOperations
    ) async throws -> RouteResponse {
        let isCSV = try isCSV(parameters)
        let decoder = try decoder(for: cluster)
        let query = try query(parameters, decoder)
        let page = try await withBlockingThread { try await cluster.browse(query) }
        if let cause = decoder?.failure,
            parameters.json("field") ?? parameters.json("contains") != nil
        {
            throw OperationError("the search would miss records with a schema: \(cause)")
        }
        guard isCSV else { return .json(page.json) }
        return .download(
            filename: RecordCSV.filename(topic: query.topic),
            contentType: "text/csv; charset=utf-8", body: try page.csv(),
            headers: page.next.map { [("X-Millrace-Next", $0)] } ?? [])
    }

    private func tail(
        _ parameters: Parameters, _ cluster: ClusterOperations, _ stream: any EventStream
    ) async throws {
        guard try !isCSV(parameters) else {
            throw OperationError("format=csv cannot be streamed; omit format", .invalid)
        }
        let query = try query(parameters, decoder(for: cluster), from: stream.lastEventID)
        try await withBlockingThread {
            try await cluster.tail(query) { records, cursor, skipped in
                stream.open()
                for record in records { try await stream.send("record", record.json) }
                if skipped > 0 {
                    try await stream.send("skipped", .object([("offsets", JSONValue(skipped))]))
                }
                // Also without records: a tail that restarts must not look up `latest` again.
                stream.advance(to: cursor)
            }
        }
    }

    private func decoder(for cluster: ClusterOperations) throws -> SchemaDecoder? {
        options.registryURLs.isEmpty ? nil : SchemaDecoder(try options.registry(for: cluster))
    }

    private func produce(
        _ parameters: Parameters, _ cluster: ClusterOperations
    ) async throws -> JSONValue {
        var value = try bytes("value", parameters)
        if let json = value, let schema = try parameters.text("schema") {
            let client = try options.registry(for: cluster)
            value = try await withBlockingThread {
                try JSONToFramed(client, schema: schema).encode(json)
            }
        }
        let record = try ProducerRecord(
            topic: parameters.writableTopic("topic"), partition: partition(parameters),
            key: bytes("key", parameters), value: value,
            headers: parameters.pairs("header").map {
                .init(key: $0.key, value: Array($0.value.utf8))
            })
        guard record.key != nil || record.value != nil else {
            throw OperationError(
                "the parameter value is required, except for a tombstone with a key", .invalid)
        }
        return try await cluster.produce(record, dryRun: parameters.flag("dry_run")).json
    }

    /// Accepts only strings: a JSON number would not keep its digits.
    private func bytes(
        _ name: String, _ parameters: Parameters
    ) throws(OperationError) -> [UInt8]? {
        guard let value = parameters.json(name) else { return nil }
        guard case .text(let text) = value else {
            throw OperationError("the parameter \(name) must be a string or null", .invalid)
        }
        return Array(text.utf8)
    }

    private func query(
        _ parameters: Parameters, _ decoder: SchemaDecoder?, from cursor: String? = nil
    ) throws(OperationError) -> RecordQuery {
        let requested = try parameters.text("cursor")
        return try RecordQuery(
            topic: parameters.required("topic"), partition: partition(parameters),
            offset: parameters.text("offset"),
            count: parameters.integer("count", in: RecordQuery.countRange),
            contains: parameters.text("contains"), field: parameters.text("field"),
            cursor: cursor ?? requested, decoder: decoder)
    }

    private func partition(_ parameters: Parameters) throws(OperationError) -> Int32? {
        try parameters.integer("partition", in: 0...Int(Int32.max)).map { Int32($0) }
    }

    private func isCSV(_ parameters: Parameters) throws(OperationError) -> Bool {
        switch try parameters.text("format") {
        case nil, "json": false
        case "csv": true
        default: throw OperationError("the parameter format must be json or csv", .invalid)
        }
    }
}

extension Parameters {
    /// A required topic name. Rejects internal topics, which hold the state of the cluster.
    func writableTopic(_ name: String) throws(OperationError) -> String {
        let topic = try required(name)
        guard !topic.utf8.starts(with: "__".utf8) else {
            throw OperationError(
                "topic \(topic) is internal; the console does not write to or delete topics whose "
                    + "name starts with __", .invalid)
        }
        return topic
    }
}
