/// A variant of SQL. Dialects can give one function name different meanings.
package enum SQLDialect: Hashable, CaseIterable, Sendable { case flink }

/// The settings that `SET` and the command line give a query.
package struct QuerySettings: Hashable, Sendable {
    /// Selects the functions that the script can call.
    package var dialect = SQLDialect.flink
    /// Whether the query reads to the end of its input and writes only final rows.
    package var isBounded = false
    /// `table.local-time-zone`.
    package var timeZone = "UTC"
    /// `table.exec.state.ttl` in milliseconds; nil keeps state forever.
    package var stateTTL: Int64?
    /// `table.exec.source.idle-timeout` in milliseconds; nil waits for idle partitions.
    package var idleTimeout: Int64? = 30_000
    /// `pipeline.bad-records` is `dead-letter`.
    package var keepsBadRecords = false
    /// `pipeline.lost-records` is `skip`.
    package var skipsLostRecords = false
    /// `pipeline.max-event-time-ahead` in milliseconds; nil only warns about such times.
    package var eventTimeAhead: Int64?
    /// `state.backend.type` is `rocksdb`.
    package var keepsStateOnDisk = false
    /// `pipeline.name`.
    package var jobName: String?
    /// `python.executable`.
    package var pythonExecutable = "python3"
    /// `python.files`, relative to the script.
    package var pythonFiles: [String] = []

    package init() {}
}
