internal import MillraceStreamCore
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// Collects the rows of a trigger for the query's sink.
final class TriggerOutput {
    let description: String
    /// The number of rows in the current trigger.
    var rowCount = 0
    private(set) var kafka: KafkaSink?
    private(set) var dashboard: DashboardSink?
    private(set) var external: (any BatchSink)?
    private(set) var context: ContextRun?
    /// Whether each process can write its own rows to `external`.
    private(set) var isShared = false
    private var hasDeliveredRows = false
    private var panel: QueryTask.Sink?
    /// As in `BatchSink`.
    private var needsRepeatedBatches = true
    private var callback:
        (rows: StoredRows.Builder, call: (BatchNumbering, StoredRows) throws -> Void)?

    init(
        _ sink: StreamingQuery.Sink, of relation: Relation, settings: QuerySettings,
        in environment: QueryEnvironment, client: TopicClient
    ) throws(SparkError) {
        let fields = relation.fields
        let mode = settings.outputMode ?? .append
        switch sink {
        case .noop: description = "NoopTable"
        case .kafka(let options):
            description = "KafkaTable"
            let own = try TopicClient(
                for: options, settings: settings, in: environment, isCancelled: client.isCancelled)
            kafka = try KafkaSink(fields, options: options, in: environment, client: own)
        case .dashboard(let name, let options):
            description = "DashboardSink[\(name)]"
            dashboard = try DashboardSink(
                name: name, options: options, of: relation, mode: mode, in: environment,
                client: client)
            kafka = dashboard?.kafka
            panel = .dashboard(panel: name, options: options)
        case .external(let sink):
            description = sink.description
            external = sink
            isShared = sink.isShared && mode != .complete
            needsRepeatedBatches = sink.needsRepeatedBatches
            callback = (
                StoredRows.Builder(types: fields.map(\.type)),
                { try sink.write($1, batchID: $0.next, isCancelled: client.isCancelled) }
            )
        case .context(let options, let handler):
            let run = ContextRun(options, handler, budget: settings.resources.memoryBytes)
            description = "StreamingContext"
            context = run
            callback = (StoredRows.Builder(types: fields.map(\.type)), { try run.deliver($1) })
        case .callback(let name, let isLasting, let call):
            description = name
            needsRepeatedBatches = isLasting
            callback = (StoredRows.Builder(types: fields.map(\.type)), call)
        }
    }

    /// - Parameter readsOnlyTopics: Other sources need the stored plan themselves: it fixes the
    ///   order of files, and keeps rows that cannot be read again while the sink runs.
    func kind(readsOnlyTopics: Bool) -> CommitMachine.Sink {
        guard callback != nil else { return .transactional }
        return needsRepeatedBatches || !readsOnlyTopics ? .repeated : .staged
    }

    /// As in `BatchSink`. The first rows of a run do not wait.
    var interval: Duration? { hasDeliveredRows ? external?.interval : nil }

    /// The columns that the sink needs; nil for all.
    var columns: [Int]? {
        callback != nil ? nil : dashboard == nil ? kafka?.neededColumns ?? [] : []
    }

    /// The Kafka sink to which every process of the query writes.
    var sharedSink: KafkaSink? { dashboard == nil ? kafka : nil }

    /// What executors need to know of the sink.
    var task: QueryTask.Sink? {
        sharedSink.map {
            .kafka(
                options: $0.options, isTransactional: $0.isTransactional,
                batchBytes: $0.producerOptions.batchBytes)
        } ?? panel
    }

    /// - Parameter rows: Have the `columns`.
    func append(_ rows: StoredRows, retracted: StoredRows) throws {
        rowCount += rows.count - retracted.count
        if dashboard == nil { try kafka?.add(rows) }
        try callback?.rows.adopt(rows)
    }

    /// Forgets the rows that an earlier computation has left.
    func discard() throws {
        _ = try kafka?.takePending()
        _ = try callback?.rows.take()
    }

    /// Passes the trigger's rows to a callback sink.
    func deliver(_ batch: BatchNumbering, of query: QueryLanes) throws {
        if let callback {
            let own = try callback.rows.take()
            let results = try query.group?.store(own, in: query) {
                try external?.plan(batchID: batch.next, rows: $0)
            }
            if try results.flatMap({ try external?.commit($0, batchID: batch.next) }) != true {
                // The stages of a context use the executors, and a shared sink has got few rows.
                try DriverSteps.measure(context == nil && !isShared ? .sink(description) : nil) {
                    try callback.call(batch, try query.group?.gathered(after: own) ?? own)
                }
            }
        }
        if rowCount > 0 { hasDeliveredRows = true }
    }
}
