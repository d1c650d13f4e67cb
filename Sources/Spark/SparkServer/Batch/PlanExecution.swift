internal import LaneHost
internal import SQLLanguage
internal import SparkConnectors
internal import SparkML
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// A result that the server computes without running a query.
struct LocalTable {
    var schema: [SparkField] = []
    var rows: [[SQLValue]] = []

    init() {}

    init(_ columns: KeyValuePairs<String, SQLType>, _ rows: [[SQLValue]]) {
        schema = columns.enumerated().map { index, column in
            let isNullable = rows.contains { $0[index] == .null }
            return SparkField(column.key, column.value, Nullability(isNullable))
        }
        self.rows = rows
    }

    init(_ name: String = "value", text: String) { self.init([name: .string], [[.string(text)]]) }

    init(_ value: Bool) { self.init(["value": .boolean], [[.boolean(value)]]) }
}

/// Runs the plan of an ExecutePlan call.
struct PlanExecution {
    private static let activityName = "a batch action"

    /// The commands that are refused.
    private static let refusals: [Proto.Command: (feature: String, advice: String)] = [
        .registerTableFunction: ("udtf.register", "use explode or another built-in generator"),
        .createResourceProfileCommand: ("resource profiles", "set spark.millrace.lanes"),
        .executeExternalCommand: ("external commands", "run them from Python"),
        .pipelineCommand: ("declarative pipelines", "use writeStream"),
    ]

    let session: Session
    let operation: Operation

    func run(_ plan: ProtoMessage<Proto.Plan>) throws(SparkError) {
        try ObservedMetrics.reporting { [operation, session] metrics in
            session.data.catalog.note(observation: metrics)
            try operation.send { $0.add(.observedMetrics, bytes: metrics) }
        } during: { () throws(SparkError) in
            try dispatch(plan)
        }
    }

    private func dispatch(_ plan: ProtoMessage<Proto.Plan>) throws(SparkError) {
        if let relation = try plan.message(.root, as: Proto.Relation.self) {
            let activity = OutOfMemory.Activity(Self.activityName)
            defer { activity.end() }
            return try query(relation)
        }
        guard let command = try plan.message(.command, as: Proto.Command.self) else {
            throw .unsupported("empty or compressed plans", instead: "send a relation or a command")
        }
        try execute(command)
    }

    // MARK: Relations

    private func query(_ relation: ProtoMessage<Proto.Relation>) throws(SparkError) {
        let table: LocalTable
        if let show = try relation.message(.showString, as: Proto.ShowString.self) {
            let rows = try firstRows(
                of: try session.frame(of: try show.child(.input)),
                limit: Int(show.int(.numRows) ?? 0), truncate: Int(show.int(.truncate) ?? 0))
            table = LocalTable(
                "show_string", text: rows.text(vertical: show.bool(.vertical) == true))
        } else if let show = try relation.message(.htmlString, as: Proto.HtmlString.self) {
            let rows = try firstRows(
                of: try session.frame(of: try show.child(.input)),
                limit: Int(show.int(.numRows) ?? 0), truncate: Int(show.int(.truncate) ?? 0))
            table = LocalTable("html_string", text: rows.html)
        } else if let call = try relation.message(.catalog, as: Proto.Catalog.self) {
            if let result = try session.catalogResult(of: call) { return try query(result) }
            table = try CatalogCalls(session: session).result(of: call)
        } else {
            let frame = try session.frame(of: relation)
            return try send(
                try session.data.rows(of: frame), frame.schema, dataType: frame.dataType)
        }
        let rows = try StoredRows(types: table.schema.map(\.type), rows: table.rows)
        try send(rows, table.schema, dataType: SparkField(struct: table.schema).dataType)
    }

    private func firstRows(
        of frame: DataFrame, limit: Int, truncate: Int
    ) throws(SparkError) -> ShowTable {
        let limit = min(max(limit, 0), Int(Int32.max))
        return ShowTable(
            schema: frame.schema,
            rows: try session.data.collect(frame.limited(to: Int64(limit) + 1)),
            limit: limit, truncate: truncate, settings: session.querySettings)
    }

    /// Sends the schema and at least one Arrow batch.
    private func send(_ rows: StoredRows, _ schema: [SparkField], dataType: [UInt8])
        throws(SparkError)
    {
        let settings = session.querySettings
        let result = try ArrowResult(schema, timeZone: settings.timeZone)
        var offset = 0
        try result.forEachStream(of: rows, threads: settings.resources.threadCount) {
            stream throws(SparkError) in
            try operation.send { response in
                if offset == 0 { response.add(.schema, bytes: dataType) }
                response.add(.arrowBatch, as: Proto.ExecutePlanResponse.ArrowBatch.self) {
                    $0.add(.rowCount, int: stream.rowCount)
                    $0.add(.startOffset, int: offset)
                    $0.add(.data, bytes: stream.bytes)
                }
            }
            offset += stream.rowCount
        }
    }

    // MARK: Commands

    private func execute(_ command: ProtoMessage<Proto.Command>) throws(SparkError) {
        let choice = try command.choice()
        let isRefused = choice.field.map { Self.refusals[$0] != nil } ?? true
        if session.server.options.job?.isCheck == true, !isRefused, try !UpgradeCheck.runs(choice) {
            return try UpgradeCheck.skip(choice, operation: operation)
        }

        let readsRows = [.writeOperation, .sqlCommand, .checkpointCommand].contains(choice.field)
        let activity = readsRows ? OutOfMemory.Activity(Self.activityName) : nil
        defer { activity?.end() }
        switch choice.field {
        case .writeOperationV2, .mergeIntoTableCommand: try session.runOnTables(command)
        case .writeOperation where choice.body(as: Proto.WriteOperation.self).has(.table),
            .extension where choice.body(as: Google.AnyMessage.self).isOfDelta:
            try session.runOnTables(command)
        case .registerDataSource: try session.data.register(choice.body())
        case .registerFunction: try session.planner.register(choice.body())
        case .writeOperation: try write(choice.body())
        case .createDataframeView: try session.createView(choice.body())
        case .sqlCommand:
            let relation = try SQLStatements(session: session).execute(choice.body())
            try operation.send {
                $0.add(.sqlCommandResult, as: Proto.ExecutePlanResponse.SqlCommandResult.self) {
                    $0.add(.relation, bytes: relation)
                }
            }
        case .extension where ModelUpdate.handles(choice.body()):
            let activity = OutOfMemory.Activity("the training of a model")
            defer { activity.end() }
            try ModelUpdate(choice.body(), session: session, operation: operation).run()
        case .mlCommand:
            let activity = OutOfMemory.Activity("a command of pyspark.ml")
            defer { activity.end() }
            let result = try session.data.models.execute(choice.body())
            try operation.send { $0.add(.mlCommandResult, bytes: result) }
        case .writeStreamOperationStart, .streamingQueryCommand, .streamingQueryManagerCommand,
            .streamingQueryListenerBusCommand, .extension:
            try session.streams.execute(choice, session: session, operation: operation)
        // There are no accelerators to list.
        case .getResourcesCommand:
            try operation.send { $0.add(.getResourcesCommandResult, bytes: []) }
        case .checkpointCommand:
            let body = choice.body(as: Proto.CheckpointCommand.self)
            let frame = try session.frame(of: try body.child(.relation))
            let stored = try session.planner.storedForm(of: frame)
            let id = session.holdRemote(
                try session.data.rows(of: stored.rows, order: .all), schema: stored.rows.schema,
                suffix: stored.suffix)
            try operation.send {
                $0.add(.checkpointCommandResult, as: Proto.CheckpointCommandResult.self) {
                    $0.add(.relation, as: Proto.CachedRemoteRelation.self) {
                        $0.add(.relationID, string: id)
                    }
                }
            }
        case .removeCachedRemoteRelationCommand:
            let body = choice.body(as: Proto.RemoveCachedRemoteRelationCommand.self)
            let relation = try body.child(.relation, as: Proto.CachedRemoteRelation.self)
            session.releaseRemote(relation.string(.relationID) ?? "")
        default:
            let known = choice.field.flatMap { Self.refusals[$0] }
            let refusal = known ?? ("command \(choice.number)", "use pyspark-client 4.3")
            throw .unsupported(refusal.feature, instead: refusal.advice)
        }
    }

    /// Runs a WriteOperation.
    private func write(_ request: ProtoMessage<Proto.WriteOperation>) throws(SparkError) {
        let frame = try session.frame(of: try request.child(.input))
        guard !frame.isStreaming else {
            throw SparkError(
                .analysis,
                "[CALL_ON_STREAMING_DATASET_UNSUPPORTED] a streaming DataFrame has no write; use "
                    + "writeStream")
        }
        try session.checkLayout(of: request)
        let format = shortFormatName(request.string(.source) ?? session.data.defaultFormat)
            .lowercased()
        let options = try request.options(.options)
        if let call = try session.data.call(of: format, options: options) {
            return try write(frame, to: call, request)
        }
        if let files = FileFormat(rawValue: format) {
            return try writeFiles(frame, as: files, request, options: options)
        }
        guard ["console", "noop", "jdbc", "kafka", "kinesis", "aws-kinesis"].contains(format) else {
            throw .unsupported(
                "writing the format '\(format)'",
                instead: "use kafka, kinesis, jdbc, delta, iceberg, mongodb, es, json, csv, text, "
                    + "parquet, avro, console or noop, or register a class with "
                    + "spark.dataSource.register"
            )
        }
        guard !request.has(.partitioningColumns) else {
            throw .unsupported(
                "partitionBy with the format '\(format)'", instead: "remove the call")
        }
        func requireAppend(to system: String) throws(SparkError) {
            guard request.saveMode == .overwrite || request.saveMode == .ignore else { return }
            throw SparkError(
                .analysis,
                "\(system) cannot be written in the modes overwrite and ignore; use append")
        }

        switch format {
        case "console": try writeToConsole(frame, options: options)
        case "jdbc": try writeToDatabase(frame, options: options, mode: request.saveMode)
        case "kinesis", "aws-kinesis":
            try requireAppend(to: "Kinesis")
            try KinesisFormat(
                format, options: options, schema: frame.schema, in: session.server.queries
            )
            .sink.save(session.data.rows(of: frame, order: .rows)) { [operation] in
                operation.isCancelled
            }
        case "noop": _ = try session.data.rows(of: frame, order: .none)
        default:
            try requireAppend(to: "Kafka")
            try BatchQuery.writeToKafka(
                try session.executable(frame), origin: RequestScope.current?.origin,
                options: options, settings: session.querySettings,
                in: session.server.queries, isCancelled: { [operation] in operation.isCancelled })
        }
    }

    private func writeToDatabase(
        _ frame: DataFrame, options: [String: String], mode: SaveMode
    ) throws(SparkError) {
        let writer = try JDBCFormat(
            options: options, schema: frame.schema, settings: session.querySettings,
            in: session.server.queries)
        try writer.write(
            mode: mode, isCancelled: { [operation] in operation.isCancelled },
            compute: { () throws(SparkError) in try session.data.rows(of: frame, order: .rows) })
        session.server.refreshPersisted { table in
            SparkConnector(table) == .jdbc
                && ["url", "dbtable"].allSatisfy { table[option: $0] == options[$0] }
        }
    }

    private func writeToConsole(_ frame: DataFrame, options: [String: String]) throws(SparkError) {
        guard let limit = Int(options["numrows"] ?? "20"),
            let truncates = Bool(options["truncate"]?.lowercased() ?? "true")
        else {
            throw SparkError(
                .illegalArgument,
                "the option numRows must be an integer, and truncate true or false")
        }
        let table = try firstRows(of: frame, limit: limit, truncate: truncates ? 20 : 0)
        ConsoleOutput.write(table.text() + "\n")
    }
}
