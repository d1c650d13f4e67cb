/// A variant of SQL. Dialects can give one function name different meanings.
package enum SQLDialect: Hashable, CaseIterable, Sendable { case flink, spark }

/// Which rows a Spark streaming query gives its sink in each trigger.
package enum OutputMode: String, Hashable, Sendable { case append, update, complete }

/// The settings that `SET` and the command line give a query.
package struct QuerySettings: Hashable, Sendable {
    /// The settings `table.exec.window.early-fire.*` or `table.exec.window.late-fire.*`.
    package struct Firing: Hashable, Sendable {
        package var isEnabled = false
        /// In milliseconds.
        package var delay: Int64 = 0

        /// The delay; nil if the firing is not enabled.
        package var interval: Int64? { isEnabled ? delay : nil }
    }

    /// Selects the functions that the script can call.
    package var dialect = SQLDialect.flink
    /// `spark.sql.ansi.enabled`. Only the Spark dialect uses it.
    package var isANSI = true
    /// `spark.sql.caseSensitive`. Only the Spark dialect uses it.
    package var isCaseSensitive = false
    /// `spark.sql.legacy.timeParserPolicy` is `LEGACY`.
    package var usesLegacyTimeParser = false
    /// `spark.sql.chunkBase64String.enabled`.
    package var chunksBase64 = true
    /// The value of each `PinnedSetting` in lower case, by its key.
    package var pinned = PinnedSetting.defaults
    /// Set if the query runs in triggers, with Spark's watermarks.
    package var outputMode: OutputMode?
    package var streamPlanning = StreamPlanning()
    /// Whether the query reads to the end of its input and writes only final rows.
    package var isBounded = false
    /// `table.local-time-zone`.
    package var timeZone = "UTC"
    /// `table.exec.state.ttl` in milliseconds; nil keeps state forever.
    package var stateTTL: Int64?
    /// `table.exec.source.idle-timeout` in milliseconds; nil waits for idle partitions.
    package var idleTimeout: Int64? = 30_000
    /// `table.exec.source.advance-when-idle`.
    package var advancesWhenIdle = false
    /// `table.exec.window.allow-lateness` in milliseconds. It adds to each watermark's delay.
    package var allowedLateness: Int64 = 0
    /// How a window emits its changes before its end.
    package var earlyFire = Firing()
    /// How a window emits its changes after its end.
    package var lateFire = Firing()
    /// `pipeline.connector-backlog` in bytes; nil is the engine's default.
    package var connectorBacklog: Int?
    /// `state.backend.rocksdb.memory-per-process` in bytes.
    package var stateMemory = 256 << 20
    /// `state.backend.rocksdb.standbys`.
    package var standbys = 0
    /// `pipeline.bad-records` is `dead-letter`.
    package var keepsBadRecords = false
    /// `pipeline.lost-records` is `skip`.
    package var skipsLostRecords = false
    /// `pipeline.accept-repeated-rows`.
    package var acceptRepeatedRows: String?
    /// `pipeline.max-event-time-ahead` in milliseconds. With nil, `FutureTimes` applies.
    package var eventTimeAhead: Int64?
    /// `state.backend.type` is `rocksdb`.
    package var keepsStateOnDisk = false
    /// Whether that was chosen. Otherwise a job that captures tables keeps its state on disk.
    package var isStateBackendSet = false
    /// `table.exec.match.max-partial-matches`.
    package var partialMatchesMax = 10_000
    /// `table.exec.match.max-rows`.
    package var matchRowsMax = 1_000_000
    /// Whether each Kafka source and sink uses the address and login of its own options:
    /// `pipeline.kafka-servers` or `spark.millrace.kafka.servers` is `program`.
    package var usesProgramServers = false
    /// The inferred tables whose columns a star selects.
    package var starredTables: Set<String> = []
    /// `pipeline.name`.
    package var jobName: String?
    /// `python.executable`.
    package var pythonExecutable = "python3"
    /// `python.files`, relative to the script.
    package var pythonFiles: [String] = []
    /// `spark.sql.execution.arrow.maxRecordsPerBatch`; 0 or less is no limit.
    package var pandasBatchRows = 10_000
    package var resources = ResourceSettings()

    package init() {}

    /// The form in which the Spark dialect compares the names of columns and fields.
    package func folded(_ name: String) -> String { isCaseSensitive ? name : name.lowercased() }

    /// The indices of the columns with each of the names, by the folded name.
    package func indices(of names: [String], among columns: [String]) -> [String: [Int]] {
        var found = Dictionary(names.map { (folded($0), [Int]()) }) { first, _ in first }
        for (index, column) in columns.enumerated() { found[folded(column)]?.append(index) }
        return found
    }
}
