internal import MillraceAWS
internal import MillraceStreamCore
package import SQLLanguage
package import SQLValues
internal import SparkPlans
package import SparkRuntime
package import SparkWire

/// The source of each format that `spark.read` and `spark.readStream` accept.
package struct FormatSources: TableSources {
    package init() {}

    /// An executor uses only the buckets that its driver has reached.
    package static func prepareExecutor() { BucketRetries.trustAllEndpoints() }

    package func batch(
        _ table: TableDefinition, _ context: ScanContext
    ) throws(SparkError) -> (any BatchSource)? {
        switch SparkConnector(table) {
        case .files:
            if let files = context.trigger?.files[table] { return files }
            return try FileTable(table, context)
        case .python: return PythonTable(table, context)
        case .jdbc:
            return try JDBCSource(
                table, settings: context.settings, in: context.environment,
                isCancelled: context.isCancelled)
        default: return nil
        }
    }

    package func stream(
        _ table: TableDefinition, _ context: ScanContext
    ) throws(SparkError) -> (any StreamSource)? {
        let cluster = context.environment.cluster
        switch SparkConnector(table) {
        case .files: return try FileStream(FileTable(table, context))
        case .socket: return try SocketRows.stream(table, context)
        case .kinesis: return try KinesisRows.stream(table, format: "kinesis", context)
        case .awsKinesis: return try KinesisRows.stream(table, format: "aws-kinesis", context)
        case .postgresChanges:
            return try CapturedTableSource(table, in: context.environment).stream(context)
        case .rate: return try RateSource(ConnectorOptions("rate", of: table), cluster)
        case .python: return PythonStream(PythonTable(table, context))
        case .queue: return QueueSource()
        case .batchRate:
            return try BatchRateSource(ConnectorOptions("rate-micro-batch", of: table), cluster)
        default: return nil
        }
    }

    package func staticFiles(
        _ table: TableDefinition, _ context: ScanContext
    ) throws(SparkError) -> any StaticFileSource {
        try StaticFiles(table, context)
    }

    package func scan(
        of table: ScannedTable, shared: [UInt8], request: StoreRequest?, _ context: ScanContext
    ) throws -> any Scan {
        switch SparkConnector(table.definition) {
        case .files:
            let access = try StoreAccess(described: shared, python: context.environment.python)
            let files = try FileTable(table.definition, context, access: access)
            if let request { _ = files.push(request, isRead: true) }
            return FileScan(
                [], of: files, columns: table.columns, filters: files.skipping.rowGroupFilters)
        case .jdbc:
            return try JDBCSource(
                table.definition, settings: context.settings, in: context.environment,
                isCancelled: context.isCancelled
            ).scan(columns: table.columns, request: request, shared: shared)
        default:
            return PythonTable(table.definition, context)
                .reader(columns: table.columns) { _ in shared[...] }
        }
    }

    package func write(_ content: [UInt8], _ context: ScanContext) throws -> any Write {
        let description = try WriteDescription.read(content)
        if let files = description.files { return try HiddenFiles(files, context) }
        if let store = description.store { return try StoreWrite(store, context) }
        if let table = description.iceberg { return try IcebergWrite(table, context) }
        throw SparkError(.runtime, "internal error: a write has no destination")
    }
}

/// The result of `Write.description`. One of its values is set.
struct WriteDescription: StatusRecord {
    var files: HiddenFiles.Description?
    var store: StoreWrite.Description?
    var iceberg: IcebergWrite.Description?
}
