internal import LaneHost
internal import QueryHost
internal import SQLPython
internal import SQLValues
internal import SparkRuntime
internal import SparkWire

/// The tasks of a read, as _millrace/stores/worker.py describes them.
struct TaskPlan {
    /// The start of the plan, with what all tasks share.
    let head: ArraySlice<UInt8>
    let common: ArraySlice<UInt8>
    /// The local files and directories that the tasks need; nil if they must run in the driver.
    private(set) var localPaths: [String]?
    var tasks: [ArraySlice<UInt8>]

    init(_ encoded: ArraySlice<UInt8>) {
        var rest = encoded
        common = rest.takeFramed() ?? []
        head = encoded.dropLast(rest.count)
        tasks = Array(AnyIterator { rest.takeFramed() })
        guard tasks.first?.first == UInt8(ascii: "L") else { return }
        localPaths = tasks.removeFirst().dropFirst().split(separator: 0).map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}

/// Reads the partitions of a data source in several processes, ahead of the query.
final class PartitionTasks: Sendable {
    private struct Partition {
        var chunks: [StoredRows] = []
        var byteCount = 0
        var hasEnded = false
    }

    private struct State {
        /// Those that have started, without the ones that the query has read.
        var partitions: [Int: Partition] = [:]
        var startedCount = 0
        /// The partition that the query reads.
        var head = 0
        var threadCount = 0
        var failure: SparkError?
        var isClosed = false
    }

    /// What is read ahead of the partition that the query reads. A later partition must be able to
    /// run meanwhile, so it continues on disk.
    private static let aheadMax = (memory: 4 << 20, disk: 256 << 20)
    /// How long the query waits for rows before a further process is worth its start.
    private static let waitMax = Duration.milliseconds(500)

    private let common: ArraySlice<UInt8>
    private let tasks: [ArraySlice<UInt8>]
    private let call: DataSourceCall
    private let types: [SQLType]
    private let pool: DataSourcePool
    private let threadsMax: Int
    private let isCancelled: @Sendable () -> Bool
    private let state = Monitor(State())
    private let waited = Monitor(Duration.zero)

    init(
        _ plan: TaskPlan, of call: DataSourceCall, types: [SQLType], pool: DataSourcePool,
        threads: Int, isCancelled: @escaping @Sendable () -> Bool
    ) {
        common = plan.common
        tasks = plan.tasks
        self.call = call
        self.types = types
        self.pool = pool
        self.isCancelled = isCancelled
        threadsMax = max(threads, 1)
    }

    /// Ends the threads, and kills the processes that are still reading.
    func close() { state.update { $0.isClosed = true } }

    /// The next rows in the order of the partitions; nil at the end.
    func next() throws -> StoredRows? {
        while true {
            guard !isCancelled() else { throw HostError.interrupted }
            try addThreadIfNeeded()
            let began = ContinuousClock.now
            let found = state.wait(seconds: 0.1, until: takeRows)
            waited.take { $0 += .now - began }
            if let found { return try found.get() }
        }
    }

    private func takeRows(_ state: inout State) -> Result<StoredRows?, SparkError>? {
        if let failure = state.failure { return .failure(failure) }
        while state.head < tasks.count {
            guard var partition = state.partitions[state.head] else { return nil }
            guard partition.chunks.isEmpty else {
                let rows = partition.chunks.removeFirst()
                partition.byteCount -= rows.byteCount
                state.partitions[state.head] = partition
                return .success(rows)
            }
            guard partition.hasEnded else { return nil }
            state.partitions[state.head] = nil
            state.head += 1
        }
        return .success(nil)
    }

    private func addThreadIfNeeded() throws {
        let time = waited.read { $0 }
        let isNeeded = state.take { state in
            guard state.startedCount < tasks.count, state.threadCount < threadsMax,
                state.threadCount == 0 || time > Self.waitMax * (2 * state.threadCount)
            else { return false }
            state.threadCount += 1
            return true
        }
        guard isNeeded else { return }
        let code = startThread("spark-partition", stackBytes: 8 << 20) { [self] in
            do { try work() } catch {
                state.update { $0.failure = $0.failure ?? SparkError(running: error) }
            }
        }
        guard code == 0 else { throw SparkError(.runtime, OutOfMemory.describeThreadFailure(code)) }
    }

    // MARK: The reading threads

    private func work() throws {
        var process: DataSourceProcess?
        while let number = nextTask() {
            let kind = tasks[number].first
            let content = tasks[number].dropFirst()
            if kind == UInt8(ascii: "A") {
                try add(content, to: number)
            } else {
                let running = try process ?? open()
                process = running
                try running.send("T", ["\(number)", "\(common.count)"], [common, content])
                var columns = try running.send("N")
                while !columns.isEmpty {
                    // The source reads its next rows while these are decoded.
                    try running.post("N")
                    try add(columns, to: number)
                    columns = try running.result()
                }
            }
            // The query may need the process again as soon as it has the last partition.
            if state.read({ $0.startedCount == tasks.count }) { process = nil }
            state.update { $0.partitions[number]?.hasEnded = true }
        }
    }

    private func open() throws -> DataSourceProcess {
        let process = try pool.take(for: call) { [state] in state.read(\.isClosed) }
        try process.send("O", try call.words())
        return process
    }

    private func nextTask() -> Int? {
        state.wait { state -> Int?? in
            guard !state.isClosed, state.failure == nil, state.startedCount < tasks.count else {
                return .some(nil)
            }
            guard state.startedCount < state.head + 2 * threadsMax else { return nil }
            defer { state.startedCount += 1 }
            state.partitions[state.startedCount] = Partition()
            return state.startedCount
        }
    }

    private func add(_ columns: ArraySlice<UInt8>, to number: Int) throws {
        let (held, isClosed) = state.wait { state -> (Int, Bool)? in
            let size = state.partitions[number]?.byteCount ?? 0
            let limit = number == state.head ? Self.aheadMax.memory : Self.aheadMax.disk
            return size < limit || state.isClosed ? (size, state.isClosed) : nil
        }
        guard !isClosed else { throw HostError.interrupted }
        let builder = StoredRows.Builder(
            types: types, memoryBytes: held < Self.aheadMax.memory ? .max : 0)
        try ArrowRows.read(columns, as: types) { builder.append(encoded: $0, rowCount: $1) }
        let chunk = try builder.finish()
        state.update {
            $0.partitions[number]?.chunks.append(chunk)
            $0.partitions[number]?.byteCount += chunk.byteCount
        }
    }
}
