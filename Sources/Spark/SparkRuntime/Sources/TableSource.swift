package import SQLEngine
package import SQLLanguage
package import SQLValues

// The sources and sinks other than Kafka. Only the query's thread calls them, except that the lanes
// run `RowReader.read`.

/// The rows of one scan.
package protocol RowReader: AnyObject {
    /// Adds the next rows, at most a few thousand, to `output`, which is flushed after the call.
    /// All calls must pass the same builder, because a reader may keep its columns.
    /// - Returns: false at the end.
    func read(into output: BatchBuilder) throws -> Bool
    /// Detaches the next rows, so that another lane can read them while this reader is split again.
    /// - Parameter bytes: About how much input the piece should have. Where pieces end must depend
    ///   only on this and on the data.
    func split(bytes: Int) throws -> RowSplit
}

extension RowReader {
    package func split(bytes: Int) throws -> RowSplit { .indivisible }
}

/// The result of `RowReader.split`.
package enum RowSplit {
    /// A reader that shares no mutable state with any other.
    case piece(any RowReader)
    /// The next rows must come from `read`. A later `split` may succeed.
    case indivisible
    case end
}

/// A table of `spark.read`.
package protocol BatchSource: AnyObject {
    /// - Parameter columns: For each column of the scan, as in `ScanColumn.path`.
    func reader(columns: [[Int]]) throws -> any RowReader
    /// An estimate of the size without compression; nil if it is unknown.
    func byteCount() throws -> Int?
    /// For planning joins. It describes the whole table, whatever filters it has taken.
    func statistics() throws -> TableStatistics?
    /// Whether its readers may be `Scan`s that other workers can read.
    var isShared: Bool { get }
}

extension BatchSource {
    package func byteCount() throws -> Int? { nil }
    package func statistics() throws -> TableStatistics? { nil }
    package var isShared: Bool { false }
}

/// A table of `spark.readStream`. Its positions are small JSON texts.
package protocol StreamSource: AnyObject {
    /// Describes the source in progress reports, and identifies it in the checkpoint. It has the
    /// form `KIND` or `KIND[INPUT]`.
    var name: String { get }
    /// Whether the source gives a query no reason for an empty first trigger.
    var waitsForData: Bool { get }
    /// As in `BatchSource`.
    var isShared: Bool { get }
    /// The seconds between the calls of `refresh` in an idle query.
    var pollInterval: Double { get }
    /// - Parameter position: The committed position; nil for a new source.
    /// - Returns: the position to continue from.
    func open(at position: String?, _ context: SourceContext) throws -> String
    /// Looks for new data.
    func refresh() throws
    /// Where the next trigger ends, within what `refresh` has found; `start` without new data.
    /// - Parameter isLimited: Whether the source's limit for one trigger applies.
    func end(after start: String, isLimited: Bool) throws -> String
    /// Whether a limit has kept known rows out of the last trigger.
    var hasBacklog: Bool { get }
    /// Whether the rows that have waited this long for a sink's interval should not wait longer.
    func isDue(after waited: Duration) -> Bool
    /// Reads the rows between two different positions. They must be the same after a restart.
    func reader(from start: String, to end: String, columns: [[Int]]) throws -> any RowReader
    /// The rows up to the position are not requested again.
    func commit(_ position: String)
    /// What the checkpoint must store with the trigger that `end` has planned. Nil deletes a key.
    func takeEntries() -> [String: String?]
    /// Whether no more rows can turn up that existed at a call of `processAllAvailable`.
    /// - Parameter request: The number of that call.
    func isDrained(request: Int) -> Bool
    func close()
}

extension StreamSource {
    package var pollInterval: Double { 1 }
    package var waitsForData: Bool { false }
    package var isShared: Bool { false }
    package var hasBacklog: Bool { false }
    package func isDue(after waited: Duration) -> Bool { false }
    package func commit(_ position: String) {}
    package func takeEntries() -> [String: String?] { [:] }
    package func isDrained(request: Int) -> Bool { true }
    package func close() {}
}

/// What a stream source gets when its query starts.
package struct SourceContext {
    /// The end of a planned trigger, which the query repeats first.
    package var plannedEnd: String?
    /// The stored results of `takeEntries`.
    package var entries: [String: String]
    /// Ends the wait of an idle query. Any thread may call it.
    package var wake: @Sendable () -> Void
    /// Whether the query ends when it has read the data that exists at its start.
    package var stopsAtEnd = false
    /// Nil without a checkpoint.
    package var store: SourceStore?
}

/// A sink outside Kafka.
package protocol BatchSink: AnyObject, Sendable {
    /// Describes the sink in progress reports.
    var description: String { get }
    /// Whether Spark refuses to run the sink without a checkpoint.
    var requiresCheckpoint: Bool { get }
    /// Whether a restart must repeat an unfinished write with the same id and rows. That costs a
    /// second transaction for each trigger.
    var needsRepeatedBatches: Bool { get }
    /// Whether the sink can finish a batch that Apache Spark may have written.
    var repeatsBatchOfSpark: Bool { get }
    /// How long a query without a trigger collects rows between two writes; nil if it does not.
    var interval: Duration? { get }
    /// - Returns: the id of the run's first batch, from `BatchNumbering.resume`.
    func open(_ context: SinkContext) throws -> Int64
    /// Is called for every trigger, also an empty one.
    func write(_ rows: StoredRows, batchID: Int64, isCancelled: () -> Bool) throws
    /// Whether `plan` may return a write.
    var isShared: Bool { get }
    /// Takes the place of `write` if several processes have rows, as in `QueryResult.Planner`.
    func plan(batchID: Int64, rows: [Int]) throws -> (any Write)?
    func route() throws -> WriteRoute?
    /// Takes the results of the last plan.
    /// - Returns: false if the sink must get the rows through `write` after all.
    func commit(_ results: [[UInt8]], batchID: Int64) throws -> Bool
    /// What the commit of the written batch must store, so that a later run can do the work of
    /// `didCommit`. Nil keeps the last note. A commit that is repeated calls this again.
    func commitNote() throws -> [UInt8]?
    /// Is called after a batch's commit, and before its progress is reported.
    func didCommit(batchID: Int64) throws
    func close()
}

extension BatchSink {
    package var requiresCheckpoint: Bool { false }
    package var needsRepeatedBatches: Bool { true }
    package var repeatsBatchOfSpark: Bool { false }
    package var interval: Duration? { nil }
    package var isShared: Bool { false }
    package func plan(batchID: Int64, rows: [Int]) throws -> (any Write)? { nil }
    package func route() throws -> WriteRoute? { nil }
    package func commit(_ results: [[UInt8]], batchID: Int64) throws -> Bool { false }
    package func commitNote() throws -> [UInt8]? { nil }
    package func didCommit(batchID: Int64) throws {}
    package func close() {}
}

/// What a sink gets when its query starts.
package struct SinkContext: Sendable {
    /// Stays the same in all runs from one checkpoint.
    package var queryID: String
    package var hasCheckpoint: Bool
    package var numbering: BatchNumbering
    /// Identifies the sequence of batch ids; nil without a checkpoint. `queryID` does not: it can
    /// be the hash of a location that another job, or a deleted checkpoint, also has.
    package var checkpointID: String?
    /// The last `BatchSink.commitNote` that the checkpoint has committed.
    package var commitNote: [UInt8]?
    /// The last batch that Apache Spark has planned, if the query has taken over its checkpoint.
    package var lastBatchOfSpark: Int64?
    /// Whether the query is stopping.
    package var isCancelled: @Sendable () -> Bool = { false }
    package var warn: @Sendable (String) -> Void = { _ in }
}

extension SinkContext {
    /// For the only write of a batch query.
    package static func batch(isCancelled: @escaping @Sendable () -> Bool) -> SinkContext {
        SinkContext(
            queryID: "", hasCheckpoint: false, numbering: BatchNumbering(), isCancelled: isCancelled
        )
    }
}

/// Reads a table whose rows are available as values.
package final class ValueRowReader: RowReader {
    private let columns: [[Int]]
    private let next: () throws -> [SQLValue]?
    private let writer = ValueWriter()

    /// - Parameter next: Returns a row with all columns of the table, or nil at the end.
    package init(columns: [[Int]], next: @escaping () throws -> [SQLValue]?) {
        self.columns = columns
        self.next = next
    }

    package func read(into output: BatchBuilder) throws -> Bool {
        for _ in 0..<Batch.capacity {
            guard let values = try next() else { return false }
            let row = output.addRow(RowDetails())
            for (path, column) in zip(columns, output.columns) {
                let value = path.reduce(SQLValue.list(values)) { value, index in
                    guard case .list(let parts) = value, index < parts.count else { return .null }
                    return parts[index]
                }
                if case .real(let real) = value {
                    column.set(row, real: real)
                } else {
                    writer.reset().append(value)
                    var reader = ValueReader(writer.bytes)
                    reader.read(into: column, at: row, borrows: false)
                }
            }
        }
        return true
    }
}
