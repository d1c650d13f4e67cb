internal import Glibc
internal import MillraceStreamCore
internal import QueryHost
internal import SQLLanguage
internal import SQLPython
internal import SQLValues
internal import SparkConnectors
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

/// A checked `WriteStreamOperationStart`, and the sink that it selects.
struct StreamWriter {
    private enum Format: String {
        case kafka, console, memory, noop, dashboard, jdbc, foreach, foreachBatch
        case avro, csv, json, parquet, text, iceberg, kinesis
        case awsKinesis = "aws-kinesis"
        /// A Python data source or a store.
        case python = ""
    }

    /// The rows of a memory sink, in the order of their batches.
    private final class MemoryTable: Sendable {
        let parts = Mutex<[StoredRows]>([])
    }

    let name: String?
    /// Set for `foreachBatch` and `foreach`.
    private(set) var function: FunctionSink?
    /// Set for a `StreamingContext`, which also has a function.
    private(set) var context: (options: ContextOptions, sink: ContextSink)?
    private let message: ProtoMessage<Proto.WriteStreamOperationStart>
    private let session: Session
    private var frame: DataFrame
    private let format: Format
    private let call: DataSourceCall?
    private let mode: OutputMode
    private let trigger: StreamingQuery.Trigger
    /// With keys in lower case.
    private let options: [String: String]
    private let sparkCheckpoint: String?
    private let callOrders: String?
    private let acceptedBatches: String?

    init(
        _ message: ProtoMessage<Proto.WriteStreamOperationStart>, session: Session
    ) throws(SparkError) {
        self.message = message
        self.session = session
        var all: [String: String] = try message.options(.options)
        sparkCheckpoint = all.removeValue(
            forKey: StreamingQuery.Options.sparkCheckpointKey.lowercased())
        callOrders = all.removeValue(forKey: StreamingQuery.Options.callOrdersKey.lowercased())
        acceptedBatches = all.removeValue(forKey: BatchNumbering.acceptingOption.lowercased())
        options = all
        name = [message.string(.queryName), options["queryname"]].compactMap { $0 }.first {
            !$0.isEmpty
        }
        let given = message.string(.format).flatMap { $0.isEmpty ? nil : shortFormatName($0) }
        let formatName = given ?? session.data.defaultFormat
        let isOwn =
            [.tableName, .foreachBatch, .foreachWriter].contains(where: message.has)
            || formatName.lowercased() == "iceberg"
        call = isOwn ? nil : try session.data.call(of: formatName.lowercased(), options: options)
        format = call == nil ? try Self.format(of: message, named: formatName) : .python
        trigger = try Self.trigger(
            of: message, interval: session.setting(SessionConfig.intervalKey))
        let modeName = message.string(.outputMode) ?? ""
        guard let mode = modeName.isEmpty ? .append : OutputMode(rawValue: modeName.lowercased())
        else {
            throw SparkError(
                .illegalArgument,
                "[STREAMING_OUTPUT_MODE.INVALID] \(modeName) is not a valid output mode; use "
                    + "append, update or complete")
        }
        self.mode = mode
        frame = try session.frame(of: try message.child(.input))
        guard frame.isStreaming else {
            throw SparkError(
                .analysis,
                "[WRITE_STREAM_NOT_ALLOWED] `writeStream` requires a streaming DataFrame; use "
                    + "`write`, or read the input with `readStream`")
        }
        guard format != .memory || name != nil else {
            throw SparkError(
                .analysis, "queryName must be specified for memory sink; it names the table")
        }
        guard format != .dashboard || name != nil else {
            throw SparkError(
                .analysis, "queryName must be specified for the dashboard sink; it names the panel")
        }
        if [.memory, .dashboard, .jdbc, .kinesis, .awsKinesis, .foreach, .foreachBatch].contains(
            format),
            message.has(.partitioningColumnNames) || message.has(.clusteringColumnNames)
        {
            throw SparkError(
                .analysis,
                "'\(format)' does not support partitioning; remove partitionBy and clusterBy")
        }
        if message.has(.clusteringColumnNames) { session.warnAboutClustering() }
    }

    private static func format(
        of message: ProtoMessage<Proto.WriteStreamOperationStart>, named name: String
    ) throws(SparkError) -> Format {
        let advice =
            "use the format kafka, kinesis, jdbc, json, csv, text, parquet, avro, delta, iceberg, "
            + "mongodb, es, dashboard, console, memory or noop, or write with foreachBatch"
        // `resolvingTable` has replaced the tables of other formats.
        if message.has(.tableName) { return .iceberg }
        if message.has(.foreachBatch) { return .foreachBatch }
        if message.has(.foreachWriter) { return .foreach }
        guard let format = Format(rawValue: name.lowercased()), format != .foreach else {
            throw .unsupported("the sink format '\(name)'", instead: advice)
        }
        return format
    }

    /// - Parameter interval: The session's setting for queries without a trigger.
    private static func trigger(
        of message: ProtoMessage<Proto.WriteStreamOperationStart>, interval: String?
    ) throws(SparkError) -> StreamingQuery.Trigger {
        let continuous = message.string(.continuousCheckpointInterval)
        if let text = continuous ?? message.string(.realTimeBatchDuration) {
            // The value is Spark's time between checkpoints. Here every trigger has one.
            _ = try StreamingQuery.Trigger.interval(text)
            return .fastest
        }
        if let text = message.string(.processingTimeInterval) { return try .interval(text) }
        if message.has(.availableNow) { return .availableNow }
        if message.has(.once) { return .once }

        guard let interval else { return .paced }
        return Int64(interval).map { .processingTime(milliseconds: $0) } ?? .fastest
    }

    // MARK: Starting

    /// Loads the function of `foreachBatch` or `foreach`. The launcher sends no pickle, because it
    /// calls the function in the program's process.
    mutating func loadFunction(operation: Operation) throws(SparkError) {
        guard format == .foreach || format == .foreachBatch else { return }
        let callback = try message.child(
            format == .foreach ? .foreachWriter : .foreachBatch,
            as: Proto.StreamingForeachFunction.self)
        guard let python = try callback.message(.pythonFunction, as: Proto.PythonUDF.self) else {
            throw .unsupported("Scala functions in \(format)", instead: "use the Python client")
        }
        let process =
            python.has(.command)
            ? try FunctionProcess(
                python, kind: format.rawValue, session: session, operation: operation)
            : nil
        guard let text = options[ContextOptions.key] else {
            function = FunctionSink(format == .foreach ? .foreach : .foreachBatch, process: process)
            return
        }
        guard let parsed = try? ContextOptions.read(Array(text.utf8)), parsed.interval > 0 else {
            throw SparkError(.illegalArgument, "the option \(ContextOptions.key) is reserved")
        }
        let function = FunctionSink(.context, process: process)
        self.function = function
        context = (parsed, ContextSink(function, sets: session.blockSets))
    }

    func start(
        onEvent: @escaping @Sendable (StreamingQuery.Event) -> Void
    ) throws(SparkError) -> StreamingQuery {
        let table = MemoryTable()
        var writer = self
        func redefine(_ pinned: [String: String], isANSI: Bool) throws(SparkError)
            -> StreamingQuery.Definition?
        {
            guard try session.apply(pinned, isANSI: isANSI) else { return nil }
            writer.frame = try session.frame(of: try message.child(.input))
            return try writer.definition(table: table)
        }
        let query = try StreamingQuery.start(
            try definition(table: table), redefine: redefine, in: session.server.queries,
            onEvent: onEvent)
        // The complete mode drops no late rows.
        if mode != .complete { frame.warnings.forEach(Console.warn) }
        if format == .memory, let name {
            session.createMemoryTable(name, schema: writer.frame.schema) {
                table.parts.withLock { $0 }
            }
        }
        return query
    }

    private func definition(table: MemoryTable) throws(SparkError) -> StreamingQuery.Definition {
        var settings = session.querySettings
        settings.outputMode = mode
        var choices = StreamingQuery.Options(sink: try sink(settings: settings, table: table))
        choices.name = name
        choices.trigger = trigger
        choices.checkpointLocation = options["checkpointlocation"]
        choices.sparkCheckpoint = sparkCheckpoint
        choices.callOrders = callOrders
        choices.acceptedBatches = acceptedBatches
        choices.openDirectory = { [files = session.data.fileSession] in try files.directory(at: $0)
        }
        choices.checkpointRoot = session.setting("spark.sql.streaming.checkpointLocation")
        choices.configuration = session.configuration
        choices.origin = session.origin(of: frame)
        choices.recovers = context?.options.resumes ?? (format != .memory || mode == .complete)
        if context != nil { choices.checkpointRoot = nil }

        // A file sink or a function gets the keys of the partitions as further columns.
        let writesFiles = [.avro, .csv, .json, .parquet, .text].contains(format)
        var output = writesFiles ? try session.planner.partitioned(frame).rows : frame
        if format == .foreachBatch, context == nil {
            output = try session.planner.storedForm(of: frame).rows
        }

        // `input_file_name` rewrites the plan, after which its persisted parts would not be found.
        let isRewritten = try output.relation.resolvingFileColumns() !== output.relation
        let relation = isRewritten ? try session.executable(output) : output.relation
        let sides = StaticSides(of: relation, session: session)
        choices.staticSide = { try sides.current($0, isCancelled: $1) }

        let parts = PlanGraph([relation]).staticParts
        settings.streamPlanning.persistedParts = parts.indices.filter {
            session.data.isPersisted(parts[$0])
        }
        return (relation, settings, choices)
    }

    private func sink(
        settings: QuerySettings, table: MemoryTable
    ) throws(SparkError) -> StreamingQuery.Sink {
        switch format {
        case .kafka: return .kafka(options: options)
        case .dashboard: return .dashboard(panel: name ?? "", options: options)
        case .jdbc:
            guard mode != .update else {
                throw .unsupported(
                    "the output mode update with the format jdbc",
                    instead: "use append or complete, or update the table from foreachBatch")
            }
            let table = try JDBCFormat(
                options: options, schema: frame.schema, settings: settings,
                in: session.server.queries)
            return .external(table.sink(isComplete: mode == .complete))
        case .kinesis, .awsKinesis:
            let stream = try KinesisFormat(
                format.rawValue, options: options, schema: frame.schema, in: session.server.queries)
            return .external(stream.sink)
        case .iceberg:
            return .external(
                try IcebergFormat(
                    target: message.string(.tableName) ?? message.string(.path), options: options,
                    schema: frame.schema,
                    partitionBy: message.strings(.partitioningColumnNames), settings: settings,
                    in: session.data.fileSession
                ).sink)
        case .avro, .csv, .json, .parquet, .text:
            return try .files(
                frame, as: FileFormat(rawValue: format.rawValue) ?? .parquet, message,
                options: options, mode: mode, session: session)
        case .python:
            guard var call else {
                throw .unsupported("the format 'python'", instead: "use the name of a data source")
            }
            call.add("PATH", message.string(.path).map { [$0] } ?? [])
            call.add("PARTITION", message.strings(.partitioningColumnNames))
            call["MODE"] = mode.rawValue
            let format = PythonFormat(
                call.pinned(by: settings), schema: frame.schema, isStream: true,
                in: session.server.queries)
            return .external(format.sink)
        case .noop: return .noop
        case .console: return try console(settings: settings)
        case .memory:
            return .callback(description: "MemorySink", isLasting: false) { [mode] _, rows in
                table.parts.withLock { parts in
                    if mode == .complete { parts = [] }
                    if rows.count > 0 { parts.append(rows) }
                }
            }
        case .foreach, .foreachBatch:
            if let context { return .context(context.options, context.sink) }
            let description = format == .foreach ? "ForeachSink" : "ForeachBatchSink"
            let form = format == .foreach ? nil : try session.planner.storedForm(of: frame)
            let schema = (form?.rows ?? frame).schema
            let suffix = form?.suffix ?? ""
            return .callback(description: description) { [weak session, function] batch, rows in
                guard let session, let function else { throw Session.closed }
                let relation = session.holdRemote(rows, schema: schema, suffix: suffix)
                defer { session.releaseRemote(relation) }
                try function.write(batch, input: relation)
            }
        }
    }

    private func console(settings: QuerySettings) throws(SparkError) -> StreamingQuery.Sink {
        let count = options["numrows"] ?? "20"
        let truncate = options["truncate"] ?? "true"
        guard let limit = Int32(count).map({ max(Int($0), 0) }) else {
            throw SparkError(
                .illegalArgument, "the console option numRows must be an integer, not '\(count)'")
        }
        guard let truncates = Bool(truncate.lowercased()) else {
            throw SparkError(
                .illegalArgument,
                "the console option truncate must be true or false, not '\(truncate)'")
        }
        let schema = frame.schema
        let rule = String(repeating: "-", count: 43)
        let description = "ConsoleSink[numRows=\(limit), truncate=\(truncates)]"
        return .callback(description: description) { batch, rows in
            let id = batch.next
            let table = ShowTable(
                schema: schema, rows: Array(rows.prefix(limit + 1)), limit: limit,
                truncate: truncates ? 20 : 0, settings: settings)
            guard ConsoleOutput.write("\(rule)\nBatch: \(id)\n\(rule)\n\(table.text())\n") else {
                throw SparkError.system("the console sink cannot write its output", errno)
            }
        }
    }
}
