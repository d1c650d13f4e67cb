internal import SparkConnectors
internal import SparkRuntime

/// The `spark.sql` settings that need no warning, besides those with a default in `SessionConfig`.
enum KnownSettings {
    /// The settings that connectors and streaming queries read.
    private static let applied = """
        catalog. defaultCatalog warehouse.dir streaming.checkpointLocation \
        streaming.noDataProgressEventInterval streaming.stopActiveRunOnRestart
        """

    /// The settings that only change how fast Spark runs or what it logs.
    private static let tuning = """
        adaptive. broadcastTimeout cbo. codegen. constraintPropagation.enabled crossJoin.enabled \
        debug. exchange.reuse execution.arrow.enabled execution.arrow.fallback.enabled \
        execution.pyspark.udf. extensions files.maxPartitionBytes files.maxPartitionNum \
        files.minPartitionNum files.openCostInBytes inMemoryColumnarStorage. \
        join.preferSortMergeJoin optimizer. parquet.enableVectorizedReader \
        parquet.filterPushdown shuffle. statistics. streaming.commitProtocolClass \
        streaming.fileSink.log. streaming.fileSource.log. \
        streaming.forceDeleteTempCheckpointLocation streaming.kafka.useDeprecatedOffsetFetching \
        streaming.metricsEnabled streaming.minBatchesToRetain streaming.pollingDelay \
        streaming.stateStore. streaming.stopTimeout streaming.ui. ui. python.filterPushdown.enabled
        """

    /// Without `spark.sql.`. A name that ends with a dot stands for all that start with it.
    private static let names = "\(applied) \(tuning)".split(separator: " ")

    static func contains(_ key: String) -> Bool {
        let name = key.trimmingPrefix("spark.sql.")
        return FileSession.settingKeys.contains(key)
            || names.contains { $0.hasSuffix(".") ? name.hasPrefix($0) : name == $0 }
    }
}
