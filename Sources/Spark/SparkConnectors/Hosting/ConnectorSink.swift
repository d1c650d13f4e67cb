internal import MillraceBase
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLPython
package import SparkRuntime
package import SparkWire

/// A write that the connector of a `SinkFormat` commits.
protocol CommittedWrite: SparkRuntime.Write {
    /// Takes the results of all processes, in the driver.
    func commit(_ results: [[UInt8]]) throws
}

/// What a PySpark format adds to a sink connector: its options, and the records of its rows.
protocol SinkFormat: Sendable {
    /// Returns the record of a cursor's row. The bytes are valid until the next call.
    typealias RecordOfRow = (StoredRows.Cursor) throws -> (key: Bytes?, value: Bytes?)

    /// Describes the sink in progress reports.
    var description: String { get }
    /// Whether an empty batch is written too, such as because it replaces all rows.
    var writesEmptyBatches: Bool { get }
    /// Whether a writer holds a connection that can break between batches.
    var holdsConnection: Bool { get }
    /// As in `BatchSink`.
    var interval: Duration? { get }
    /// The path of a job's table that must keep the earlier batches, and stores their position.
    var appendedTable: FileAddress? { get }
    /// Nil unless the connector is transactional.
    var destination: SinkDestination? { get }
    /// As in `BatchSink`.
    var isShared: Bool { get }

    /// Starts a write whose files come from several processes; nil if that is impossible.
    func plan(
        with writer: any SinkWriter, _ partition: OutboxPartition, from: Int64, to: Int64
    ) throws -> (any CommittedWrite)?
    /// As in `QueryResult.Planner`.
    func route(_ open: () throws -> any SinkWriter) throws -> WriteRoute?
    func connector(for run: SinkContext) -> any SinkConnector
    func context(for run: SinkContext) -> ConnectorContext
    func makeEncoder() -> RecordOfRow
    /// The error that the program gets for an error of the connector.
    func failure(_ error: any Error, in context: ConnectorContext) -> SparkError
}

extension SinkFormat {
    var writesEmptyBatches: Bool { false }
    var holdsConnection: Bool { false }
    var interval: Duration? { nil }
    var appendedTable: FileAddress? { nil }
    var destination: SinkDestination? { nil }
    var isShared: Bool { false }

    func plan(
        with writer: any SinkWriter, _ partition: OutboxPartition, from: Int64, to: Int64
    ) throws -> (any CommittedWrite)? { nil }

    func route(_ open: () throws -> any SinkWriter) throws -> WriteRoute? { nil }

    func failure(_ error: any Error, in context: ConnectorContext) -> SparkError {
        SparkError(.runtime, context.redacted("\(description): \(error)"))
    }
}

/// Runs a sink connector in a PySpark query.
///
/// The checkpoint takes the place of the outbox topic, with one partition in which batch n is the
/// range n..<n+1. A transactional writer therefore stores the id of the next batch, and skips a
/// batch that `BatchNumbering` counts as a repeat. The checkpoint notes the last batch with rows,
/// which reveals a destination that has lost commits. Those batches cannot be repeated, because the
/// state has moved on.
package final class ConnectorSink: BatchSink {
    private let format: any SinkFormat
    /// Needs no lock: `open` returns before the query's thread starts, and only that thread calls
    /// `write` and `close`. If the start fails, the caller of `open` calls `close`.
    private nonisolated(unsafe) var run: SinkRun?

    init(_ format: any SinkFormat) { self.format = format }

    package var description: String { format.description }
    package var interval: Duration? { format.interval }

    package func open(_ context: SinkContext) throws -> Int64 {
        let run = SinkRun(format, context)
        try run.reporting { try run.open() }
        let first = try context.numbering.resume(after: run.position, in: run.tableName)
        if let id = context.checkpointID {
            let note = try context.commitNote.map { try StagedBatch.read($0) }
            try run.resume(after: note, checkpointID: id)
        }
        run.releaseConnection()
        self.run = run
        return first
    }

    package func commitNote() throws -> [UInt8]? { try run?.note?.json }

    package func write(_ rows: StoredRows, batchID: Int64, isCancelled: () -> Bool) throws {
        guard let run, rows.count > 0 || format.writesEmptyBatches else { return }
        try run.reporting { try run.write(rows, batchID: batchID) }
        run.releaseConnection()
    }

    package var isShared: Bool { format.isShared }

    package func plan(batchID: Int64, rows: [Int]) throws -> (any SparkRuntime.Write)? {
        try run?.plan(batchID: batchID)
    }

    package func route() throws -> WriteRoute? { try run?.route() }

    package func commit(_ results: [[UInt8]], batchID: Int64) throws -> Bool {
        guard let run, try run.commit(results, batchID: batchID) else { return false }
        run.releaseConnection()
        return true
    }

    package func close() { run = nil }

    /// Writes the result of a batch query, also an empty one.
    package func save(
        _ rows: StoredRows, isCancelled: @escaping @Sendable () -> Bool
    ) throws(SparkError) {
        try save(isCancelled: isCancelled) { _ in .rows(rows) }
    }

    /// The same for a query whose processes may store their own rows.
    package func save(
        isCancelled: @escaping @Sendable () -> Bool,
        compute: (QueryResult.Planner?) throws(SparkError) -> QueryResult
    ) throws(SparkError) {
        let run = SinkRun(format, .batch(isCancelled: isCancelled))
        let plan = QueryResult.Planner(route: run.route) { _ in try run.plan(batchID: 0) }
        let result = try compute(isShared ? plan : nil)
        try run.reporting {
            switch result {
            case .rows(let rows):
                // A shared sink gets the rows here only if they are few.
                try DriverSteps.measure(isShared ? nil : .sink(description)) {
                    try run.write(rows, batchID: 0)
                }
            // Without a checkpoint, a commit is never repeated.
            case .stored(let results): _ = try run.commit(results, batchID: 0)
            }
        }
    }
}

/// The writer of one run of a query.
private final class SinkRun {
    private let partition: OutboxPartition
    private let numbering: BatchNumbering
    /// The id after that of the last batch which the destination is known to have.
    private(set) var position: Int64 = 0
    private let format: any SinkFormat
    private let connector: any SinkConnector
    private let context: ConnectorContext
    /// Whether the destination shows if a failed write has been committed.
    private let canRetry: Bool
    private let warn: @Sendable (String) -> Void
    private var writer: (any SinkWriter)?
    /// Nil unless the destination stores positions.
    private var written: WrittenBatches?
    private var history: OutputHistory?
    private var planned: (any CommittedWrite)?

    init(_ format: any SinkFormat, _ run: SinkContext) {
        self.format = format
        connector = format.connector(for: run)
        context = format.context(for: run)
        warn = run.warn
        numbering = run.numbering
        partition = OutboxPartition(
            topicID: run.checkpointID ?? "\(UInt64.random(in: 0 ... .max))", index: 0)
        canRetry = connector.guarantee == .transactional && run.checkpointID != nil
    }

    deinit { close() }

    var tableName: String {
        format.destination.map { "the table \($0.name)" } ?? format.description
    }

    @discardableResult
    func open() throws -> any SinkWriter {
        if let writer { return writer }
        let opened = try connector.open(context)
        writer = opened
        position = try opened.position(of: partition) ?? 0
        return opened
    }

    /// Compares the open destination with the note of the checkpoint's last commit.
    func resume(after note: StagedBatch?, checkpointID: String) throws(SparkError) {
        guard let destination = format.destination else { return }
        var end = note?.written?.end ?? position
        // The query was edited to write another table.
        if position == 0, note?.written?.destination != destination.name { end = 0 }

        if let table = format.appendedTable {
            history = OutputHistory(at: table, checkpointID: checkpointID)
            if position == 0, let history, let note, history.isRequired(by: note) {
                guard history.hasIDFile else { throw history.failure }
                end = 0
            }
            // The job has a warning that its worker deletes this table.
            if position == 0, table.isTemporaryOutput { end = 0 }
        }

        written = WrittenBatches(destination: destination.name, end: end)
        try checkForLostBatches()
    }

    /// A batch without files, because an edit can turn this sink into a file sink.
    var note: StagedBatch? {
        guard let written else { return nil }
        return StagedBatch(
            directory: history?.address.description ?? "", prefix: history?.id ?? "", paths: [],
            historyID: position > 0 ? history?.id : nil, written: written)
    }

    private func checkForLostBatches() throws(SparkError) {
        guard let end = written?.end, position < end, let destination = format.destination
        else { return }

        warn(try destination.accept(lost: position..<end))
        written?.end = position
    }

    private func close() {
        planned = nil
        writer?.close()
        writer = nil
    }

    /// A connection is kept between batches only if a write can be retried after it has broken.
    func releaseConnection() { if format.holdsConnection, !canRetry { close() } }

    func write(_ rows: StoredRows, batchID: Int64) throws {
        do { try writeOnce(rows, batchID: batchID) } catch {
            guard canRetry, !context.isCancelled, !(error is RejectedRecords) else { throw error }

            // The connection may have broken, the table changed, or an earlier run committed.
            let expected = position
            close()
            if !format.holdsConnection {
                guard (try? open()) != nil, position < expected else { throw error }
            }
            try writeOnce(rows, batchID: batchID)
        }
        if rows.count > 0 { written?.end = batchID + 1 }
    }

    func route() throws -> WriteRoute? {
        var found: WriteRoute?
        try reporting { found = try format.route { try open() } }
        return found
    }

    /// Where `write` can recover from a failure, these two leave the batch to it.
    func plan(batchID: Int64) throws -> (any CommittedWrite)? {
        try recovering {
            guard let (writer, first) = try begin(batchID) else { return nil }
            planned = try format.plan(with: writer, partition, from: first, to: batchID + 1)
            return planned
        }
    }

    func commit(_ results: [[UInt8]], batchID: Int64) throws -> Bool {
        let isCommitted = try recovering { () -> Bool? in
            guard let write = planned.take() else { return nil }
            try write.commit(results)
            position = batchID + 1
            written?.end = position
            return true
        }
        return isCommitted == true
    }

    private func recovering<Value>(_ body: () throws -> Value?) throws -> Value? {
        do { return try body() } catch {
            guard canRetry, !context.isCancelled else { throw error }
            close()
            return nil
        }
    }

    /// - Returns: also where the batch's range starts; nil if the destination has the batch.
    private func begin(_ batchID: Int64) throws -> (writer: any SinkWriter, first: Int64)? {
        let writer = try open()
        try checkForLostBatches()
        _ = try numbering.writing(batchID).resume(after: position, in: tableName)
        guard position <= batchID else { return nil }
        // Empty batches are not written, so the stored position can be lower than the id.
        return (writer, connector.guarantee == .transactional ? position : batchID)
    }

    private func writeOnce(_ rows: StoredRows, batchID: Int64) throws {
        guard let (writer, first) = try begin(batchID) else { return }
        if connector.guarantee == .atLeastOnce { return try writeInParts(rows, to: writer) }
        try writer.write(
            SinkBatch(partition: partition, from: first, to: batchID + 1) { [format] body in
                let encode = format.makeEncoder()
                let cursor = StoredRows.Cursor(rows)
                var offset = first
                while cursor.advance() {
                    let (key, value) = try encode(cursor)
                    try body(SinkRecord(offset: offset, key: key, value: value, time: Timestamp(0)))
                    offset += 1
                }
            })
        position = batchID + 1
    }

    /// Such a writer needs no atomic batch, and can keep the whole of one in memory.
    private func writeInParts(_ rows: StoredRows, to writer: any SinkWriter) throws {
        let encode = format.makeEncoder()
        let cursor = StoredRows.Cursor(rows)
        let bytesMax = connector.options.batchBytes
        var first = 0 as Int64
        var hasRow = cursor.advance()
        while hasRow {
            var bytes = [UInt8]()
            var ranges = [(key: Range<Int>?, value: Range<Int>?)]()
            func keep(_ part: Bytes) -> Range<Int> {
                bytes += part
                return bytes.count - part.count..<bytes.count
            }
            while hasRow, bytes.count + ranges.count < bytesMax {
                let (key, value) = try encode(cursor)
                ranges.append((key.map(keep), value.map(keep)))
                hasRow = cursor.advance()
            }
            let end = first + Int64(ranges.count)
            try writer.write(
                SinkBatch(partition: partition, from: first, to: end) {
                    [bytes, ranges, first] body in
                    try bytes.withUnsafeBufferPointer { all in
                        for (offset, range) in zip(first..., ranges) {
                            try body(
                                SinkRecord(
                                    offset: offset, key: range.key.map { Bytes(rebasing: all[$0]) },
                                    value: range.value.map { Bytes(rebasing: all[$0]) },
                                    time: Timestamp(0)))
                        }
                    }
                })
            first = end
        }
    }

    func reporting(_ body: () throws -> Void) throws(SparkError) {
        do { try body() } catch let error as SparkError { throw error } catch {
            let cause = (error as? RejectedRecords)?.causes.min(by: <)?.value
            throw format.failure(cause.map { ConnectorError($0) } ?? error, in: context)
        }
    }
}

extension ConnectorContext {
    /// The context of a PySpark query's sink, or of its reads from a database.
    convenience init(
        spark name: String, schema: RowSchema? = nil, isCancelled: @escaping @Sendable () -> Bool,
        secrets: @escaping @Sendable (Secret) throws -> String? = { _ in nil },
        warn: @escaping @Sendable (String) -> Void = { _ in }
    ) {
        var runner = Runner()
        runner.isCancelled = isCancelled
        self.init(
            job: "spark", name: name, schema: schema, lostRecords: .stop, runner: runner,
            secrets: secrets, warn: warn)
    }
}
