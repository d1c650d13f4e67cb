internal import MillraceStreams
internal import SQLConnectors
internal import SparkRuntime

/// A source connector, and how PySpark presents it.
struct ConnectorInput: Sendable {
    var connector: any SourceConnector
    /// Has the connector's secrets.
    var options: OptionValues
    /// PySpark's words for the advice in the connector's messages.
    var phrases: [(swift: String, own: String)] = []
    /// With `.skip`, the records that the connector rejects are skipped too.
    var lostRecords = LostRecords.stop
    /// Whether the query keeps running while the connector cannot connect, also at its start.
    var waitsForServer = false
    /// The connector's `ConnectorContext.job`.
    var job = "spark"
    /// Is called on the thread that uses the result.
    var makeRows: @Sendable () -> any RecordRows

    func context(warn: @escaping @Sendable (String) -> Void) -> ConnectorContext {
        // An inline secret has a name such as `option-password` or `variable-AWS_ACCESS_KEY_ID`.
        let origins = options.inlineSecrets.keys.map {
            (swift: "\(Secret($0))", own: "the " + $0.replacing("-", with: " ", maxReplacements: 1))
        }

        var runner = ConnectorContext.Runner()
        runner.vocabulary = Vocabulary(phrases + origins)
        runner.isContinuous = true
        runner.secretsPlace = SparkSecrets.place
        return ConnectorContext(
            job: job, name: "source", schema: nil, lostRecords: lostRecords, runner: runner,
            secrets: options.value(of:), warn: warn)
    }
}

/// Turns the records of a connector into rows.
protocol RecordRows {
    /// Adds any number of rows.
    /// - Parameter notes: What must be remembered of earlier records. The checkpoint keeps it.
    func add(_ record: ConnectorRecord, to rows: StoredRows.Builder, notes: inout [UInt8]) throws
}

/// A record of a `SourceBatch`. Its bytes are borrowed.
struct ConnectorRecord {
    let key: Bytes?
    let value: Bytes
    let location: Bytes?
    /// The record's time, or else the time when it was read.
    let microseconds: Int64
    /// The number of rows that the source has had before this record's.
    let position: Int
}
