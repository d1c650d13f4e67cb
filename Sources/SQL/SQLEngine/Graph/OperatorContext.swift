internal import MillraceBase
package import MillraceStreams
package import SQLValues

/// A value that a query cannot process, such as an overflow.
package struct DataError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

/// What all operators of a query know. It is the same in every lane.
package struct QueryContext: Sendable {
    package let settings: QuerySettings
    /// The rules of `settings.timeZone`.
    package let zone: ZoneRules
    /// Whether aggregations and rankings may keep their results until `onInputEnd`. They do so if
    /// their output has no time attribute, which saves work and avoids errors in passing values.
    package internal(set) var defersResults: Bool
    /// Creates a lane's connection to Python.
    package let makeFunctionHost: @Sendable () -> any FunctionHost

    /// Whether a retraction must find its row by its bytes, so that rows are stored as keys are.
    var matchesStoredRows: Bool { settings.dialect != .spark && !settings.isBounded }

    package init(
        settings: QuerySettings, zone: ZoneRules, defersResults: Bool,
        makeFunctionHost: @escaping @Sendable () -> any FunctionHost
    ) {
        self.settings = settings
        self.zone = zone
        self.defersResults = defersResults
        self.makeFunctionHost = makeFunctionHost
    }
}

extension ResourceSettings {
    private static let defaultMemory = MemoryLimit.process.bytes / 4

    package var memoryBytes: Int { memory ?? Self.defaultMemory }

    /// The budget limits the default, because a lane has about 20 MiB of buffers outside it.
    package var laneCount: Int {
        lanes ?? min(max(min(Self.processors, memoryBytes / (32 << 20)), 4), 64)
    }
}

/// Runs Python functions for one lane. It ends its process when it is released.
package protocol FunctionHost: AnyObject {
    /// Calls a scalar or vectorized function for the selected rows, and sets them in `result`.
    /// - Parameter reject: gets each row for which the function raised an exception.
    /// - Throws: if the process fails. The lane then stops before it commits.
    func call(
        _ function: PythonFunction, arguments: [Column], rows: Selection, result: Column,
        reject: (_ row: Int, DataError) -> Void
    ) throws

    /// Calls a scalar `pandas_udf`. An iterator function can return results with a later request.
    func callSeries(_ request: SeriesRequest, next: SeriesRequest.NextRows) throws

    /// Calls a table function for the selected rows.
    /// - Parameter emit: gets the result rows in order, each as `ValueWriter` encodes its columns.
    func callTable(
        _ function: PythonFunction, arguments: [Column], rows: Selection,
        emit: (_ row: Int, Bytes) -> Void, reject: (_ row: Int, DataError) -> Void
    ) throws

    /// Calls an aggregate function for the log of one group; see `PythonAccumulator`.
    func fold(_ function: PythonFunction, log: Bytes, keepsAccumulator: Bool) throws -> FoldedGroup

    /// Calls a pandas function of a Spark query for the first groups, or for all if their results
    /// are small. Times are Unix milliseconds.
    /// - Parameter emit: gets consecutive result rows of one group.
    /// - Returns: the new state of each called group.
    func callGroups(
        _ call: PythonGroupCall, _ groups: [PythonGroup], time: Int64, watermark: Int64?,
        emit: (_ group: Int, ArrowColumns, Range<Int>) -> Void
    ) throws -> [PythonGroup.Stored]

    /// Starts or continues a call for one group, whose rows and results pass in several requests.
    func streamGroup(
        _ call: PythonGroupCall, _ group: PythonGroup, time: Int64, watermark: Int64?,
        emit: (ArrowColumns, Range<Int>) -> Void
    ) throws -> PythonStreamStep

    /// Ends the input of the functions that take an iterator, so that they run to their end.
    func endInput() throws
}

extension FunctionHost {
    package func endInput() throws {}

    package func callSeries(_: SeriesRequest, next: SeriesRequest.NextRows) throws {
        throw DataError("only Spark queries can call a pandas_udf")
    }

    package func callGroups(
        _: PythonGroupCall, _: [PythonGroup], time: Int64, watermark: Int64?,
        emit: (_ group: Int, ArrowColumns, Range<Int>) -> Void
    ) throws -> [PythonGroup.Stored] { throw groupsNotSupported }

    package func streamGroup(
        _: PythonGroupCall, _: PythonGroup, time: Int64, watermark: Int64?,
        emit: (ArrowColumns, Range<Int>) -> Void
    ) throws -> PythonStreamStep { throw groupsNotSupported }

    private var groupsNotSupported: DataError {
        DataError("only Spark queries can call grouped pandas functions")
    }
}

/// What the operators of one lane share.
package final class QueryLane {
    /// Records that `json.ignore-parse-errors` or its like has skipped.
    package var skippedRecords = 0
    /// Rows that a scan has read directly from files, less the records that described them.
    package var directRecords = 0
    /// The nodes that will emit no more rows, whatever their input is.
    package var completedNodes: Set<Int> = []
    /// What the driver's scans and sinks keep in this lane, by a name of their choice.
    package var attachments: [String: AnyObject] = [:]
    private(set) var triggers = TriggerLane()
    /// The host, and the operator that reports its failure at the end of the input.
    fileprivate var functions: (host: any FunctionHost, user: OperatorContext)?

    package static func of(_ wiring: Wiring) -> QueryLane {
        if let lane = wiring.attachment as? QueryLane { return lane }
        let lane = QueryLane()
        wiring.attachment = lane
        wiring.keep {
            lane.attachments = [:]
            lane.functions = nil
            lane.triggers = .init()
        }
        return lane
    }

    /// Call this after the finishers.
    /// - Returns: whether a function has failed, which the next commit reports.
    package func endFunctionInput() -> Bool {
        do { try functions?.host.endInput() } catch {
            functions?.user.fail(error)
            return true
        }
        return false
    }
}

/// One operator's view of its lane.
package final class OperatorContext {
    package let wiring: Wiring
    package let node: Int
    package let query: QueryContext
    package let lane: QueryLane
    private let output: Receive<Batch>
    private let made: UnsafeMutablePointer<Int>

    package init(_ wiring: Wiring, node: Int, query: QueryContext) {
        self.wiring = wiring
        self.node = node
        self.query = query
        lane = .of(wiring)
        output = wiring.output(of: node)
        made = wiring.counter(node)
    }

    package var functionHost: any FunctionHost {
        if let host = lane.functions?.host { return host }
        let host = query.makeFunctionHost()
        lane.functions = (host, self)
        return host
    }

    /// Calls `body` with each batch of another node.
    package func listen(to input: Int, _ body: @escaping (Batch) -> Void) {
        wiring.listen(to: input) { (batch: inout Batch, _: Timestamp) in body(batch) }
    }

    /// Passes a batch to the next operators.
    package func emit(_ batch: Batch) {
        guard !batch.rows.isEmpty else { return }
        made.pointee += batch.rows.count
        var batch = batch
        output(&batch, .none)
    }

    /// A builder whose batches go to the next operators.
    package func makeOutput(_ types: [SQLType]) -> BatchBuilder {
        BatchBuilder(types) { self.emit($0) }
    }

    /// Reports a row as a bad record. The caller drops the row.
    package func reject(_ details: RowDetails, _ error: any Error) {
        withSubject(details) { wiring.reject(node, error) }
    }

    /// Reports a row that is dropped as late. It goes to the errors topic, unless the query has
    /// declared the watermark that it missed.
    func noteLate(_ details: RowDetails) {
        guard !details.hasDeclaredWatermark else { return }
        withSubject(details) { wiring.onUndeclaredLateness(node, 1) }
    }

    /// Counts the rows of a partial result that reached this lane after their windows had closed.
    /// The receiver has already counted the element as one row.
    func countLate(rows: Int) {
        wiring.lateCount.pointee &+= rows &- 1
        if rows > 0 { wiring.onUndeclaredLateness(node, rows) }
    }

    /// Makes a row's source record the one that `body` rejects.
    func withSubject<Result>(_ details: RowDetails, _ body: () -> Result) -> Result {
        wiring.withSubject(details, body)
    }

    /// Stops the lane before it commits.
    package func fail(_ error: any Error) { wiring.fail(node, error) }

    /// Registers what the operator does when bounded input has ended; see `Wiring.finishers`.
    package func onInputEnd(_ body: @escaping () -> Bool) { wiring.finishers[node] = body }
}

extension Wiring {
    /// Makes a row's source record the one that `body` rejects.
    func withSubject<Result>(_ details: RowDetails, _ body: () -> Result) -> Result {
        let outer = subject.pointee
        subject.pointee = ExchangeElement(time: 0, origin: details.origin, key: .empty, value: nil)
        defer { subject.pointee = outer }
        return body()
    }
}

extension Int64 {
    /// Converts microseconds to the engine's milliseconds, rounding down.
    package var flooredMilliseconds: Int64 { self / 1000 - (self % 1000 < 0 ? 1 : 0) }
}
