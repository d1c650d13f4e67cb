internal import MillraceConnectors
internal import MillraceStreams
package import SQLPython
package import SQLValues
internal import SparkPlans
package import SparkRuntime
internal import SparkWire

/// Writes to a Python data source or a store.
package struct PythonFormat: SinkFormat {
    let description: String
    /// As in Spark. The first batch of a store creates its table.
    let writesEmptyBatches = true
    let holdsConnection: Bool
    let interval: Duration?
    let appendedTable: FileAddress?
    let isShared: Bool
    private var target: DataSourceSink
    private let schema: [SparkField]

    package init(
        _ call: DataSourceCall, schema: [SparkField], isStream: Bool,
        in environment: QueryEnvironment
    ) {
        target = DataSourceSink(call, schema: schema, pool: environment.dataSources)
        self.schema = schema
        isShared = call.mayBeShared && call.store != .mysql
        target.isStream = isStream
        target.present = { SparkError($0) }
        description = "PythonSink[\(call.summary)]"
        holdsConnection = target.guarantee == .transactional
        interval = call.store == .delta ? SinkInterval.delta : nil

        let appends = call.store == .delta && call["MODE"] != "complete"
        let path = appends && environment.cluster.job != nil ? call["PATH 0"] ?? call["path"] : nil
        // The store reports an invalid path.
        appendedTable = path.flatMap { try? FileAddress($0) }
    }

    var destination: SinkDestination? {
        guard target.guarantee == .transactional else { return nil }

        let call = target.call
        let path = (call["PATH 0"] ?? call["path"]).map {
            (try? FileAddress($0))?.description ?? $0
        }
        return SinkDestination(
            (call.store == .mysql ? call["dbtable"] : path) ?? "",
            isReplaced: call["MODE"] == "complete", options: call.entries)
    }

    /// The sink of `writeStream`.
    package var sink: ConnectorSink { ConnectorSink(self) }

    func connector(for run: SinkContext) -> any SinkConnector {
        var connector = target
        connector.storesPositions = run.checkpointID != nil
        return connector
    }

    func context(for run: SinkContext) -> ConnectorContext {
        ConnectorContext(
            spark: "python", isCancelled: run.isCancelled,
            secrets: { try SparkSecrets.resolve("${secret:\($0.name)}") })
    }

    func plan(
        with writer: any SinkWriter, _ partition: OutboxPartition, from: Int64, to: Int64
    ) throws -> (any CommittedWrite)? {
        guard let writer = writer as? DataSourceSink.Writer,
            let (location, part) = try writer.plan(partition, from: from, to: to),
            target.call.hasDocuments || target.call.sharedPaths.contains(path: location)
        else { return nil }

        let description = StoreWrite.Description(
            call: target.call.entries, schema: SparkField(struct: schema).dataType, part: part)
        return StoreWrite(given: description, writer: writer)
    }

    func route(_ open: () throws -> any SinkWriter) throws -> WriteRoute? {
        guard target.call.hasDocuments, let keys = try (open() as? DataSourceSink.Writer)?.keys(),
            !keys.isEmpty
        else { return nil }
        return .keys(keys)
    }

    func openForParts(isCancelled: @escaping @Sendable () -> Bool) throws -> DataSourceSink.Writer {
        try target.openForParts(context(for: .batch(isCancelled: isCancelled)))
    }

    func makeEncoder() -> RecordOfRow { { (nil, $0.row) } }
}
