internal import MillraceAWS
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
}
