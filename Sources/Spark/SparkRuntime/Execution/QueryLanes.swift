internal import LaneHost
internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams
internal import QueryHost
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// Divides the rows of sources among the lanes. Only the query's thread calls it.
protocol LaneFeed: AnyObject {
    /// The input of the next round by lane, in the order of the rows; nil at the end.
    func next(for query: QueryLanes) throws -> [DrivenLanes.Input?]?
    /// The feed to use if the lanes are in several processes.
    func spread() -> any LaneFeed
}

extension LaneFeed {
    func spread() -> any LaneFeed { self }
}

/// The rows that have reached the sink in one lane.
final class ResultRows {
    static let attachmentName = "result"

    let types: [SQLType]
    let added: StoredRows.Builder
    let retracted: StoredRows.Builder
    private let columns: [Int]?

    /// - Parameter columns: Those that the sink needs; nil for all.
    init(types: [SQLType], columns: [Int]?, memoryBytes: Int) {
        let kept = columns?.map { types[$0] } ?? types
        self.types = kept
        self.columns = columns
        added = StoredRows.Builder(types: kept, memoryBytes: memoryBytes)
        retracted = StoredRows.Builder(types: kept, memoryBytes: memoryBytes)
    }

    func append(_ batch: Batch) {
        var batch = batch
        if let columns { batch.columns = columns.map { [all = batch.columns] in all[$0] } }
        added.append(batch)
        retracted.append(batch, sign: -1)
    }
}

/// The lanes of a compiled query in one process, with the sources and errors of Spark.
final class QueryLanes {
    let driven: DrivenLanes
    let compiled: CompiledQuery
    let isCancelled: @Sendable () -> Bool
    /// The budget of the process.
    let memoryBytes: Int
    /// The lanes of all processes.
    let count: Int
    /// Set in the driver if executors run some of them.
    var group: LaneGroup?
    private var wasLarge = false

    /// - Parameters:
    ///   - own: Those that this process runs; nil for all.
    ///   - changes: Gets the changelog records of each lane, on its thread.
    ///   - copies: The local copies to continue from.
    init(
        _ compiled: CompiledQuery, lanes: Int, own: [Int32]?, resources: LaneResources,
        isCancelled: @escaping @Sendable () -> Bool, changes: StateChanges? = nil,
        copies: [Int32: any StateCopy] = [:]
    ) {
        var options = resources.options(for: compiled.query.settings.resources, lanes: lanes)
        let topics = compiled.plan.inputTopics
        options.partitions = { lane in topics.map { NamedPartition($0, lane) } }
        options.changes = changes?.add
        options.spillsResults = true
        options.ownLanes = own
        self.compiled = compiled
        self.isCancelled = isCancelled
        count = lanes
        memoryBytes = compiled.query.settings.resources.memoryBytes
        driven = DrivenLanes(compiled.plan, options, copies: copies)
    }

    deinit { if wasLarge { ProcessHeap.trimSoon() } }

    /// Lanes without stored state.
    static func empty(
        _ compiled: CompiledQuery, lanes: Int, own: [Int32]?, in environment: QueryEnvironment,
        isCancelled: @escaping @Sendable () -> Bool
    ) throws -> QueryLanes {
        let query = QueryLanes(
            compiled, lanes: lanes, own: own, resources: environment.resources,
            isCancelled: isCancelled)
        try query.describingFailures(query.driven.settle)
        return query
    }

    /// The executors' latest reports.
    var reports: [ExecutorReport] { group?.reports ?? [] }
    var warnings: [String] { driven.warnings + reports.flatMap(\.warnings) }
    var operators: [QueryLane] { driven.tasks.map { QueryLane.of($0.wiring) } }
    /// The sources whose rows cannot change the result any more.
    var unneededTopics: Set<String> { compiled.plan.unneededTopics(in: driven.tasks) }

    /// The number of rows that the scans of a virtual topic have produced in all lanes.
    func rowCount(of topic: String) -> Int {
        operators.sum { ($0.attachments[topic] as? any CountedScan)?.rowCount ?? 0 }
            + reports.sum { $0.rowCounts[topic] ?? 0 }
    }

    var loads: [LaneLoad] {
        let own = zip(driven.all, operators).map { lane, operators in
            var load = lane.load
            load.rows += operators.attachments.values.sum { ($0 as? ScanOutput)?.rowCount ?? 0 }
            return load
        }
        return group?.loads(with: own) ?? own
    }

    /// The columns of a scan that does not read Kafka.
    func types(of topic: String) -> [SQLType] {
        driven.all.first?.scan(of: topic, as: ScanOutput.self)?.types ?? []
    }

    /// Passes rows to such a scan.
    func input(_ rows: StoredRows, of topic: String) -> DrivenLanes.Input {
        input(StoredRowReader(rows), of: topic)
    }

    func input(_ reader: any RowReader, of topic: String) -> DrivenLanes.Input {
        { [isCancelled] lane in
            _ = try lane.scan(of: topic, as: ScanOutput.self)?
                .read(reader, count: .max, in: lane, isCancelled: isCancelled)
        }
    }

    /// Gives the lanes of all processes their times and static rows.
    func begin(_ command: BeginCommand) throws {
        try group?.begin(command, sides: compiled.query.staticInputs)
        driven.setWallTime(Timestamp(command.wallTime))
        if let times = command.times {
            operators.beginTrigger(times)
        } else if !compiled.query.staticInputs.isEmpty {
            operators.buildTables()
        }
    }

    /// Lets the functions that take an iterator run to their end.
    func endFunctionInput() throws {
        if operators.contains(where: { $0.endFunctionInput() }) { try driven.collectChanges() }
    }

    /// Runs a trigger or a bounded query.
    /// - Parameters:
    ///   - feeds: Are read one after the other.
    ///   - receive: Gets the result in order, and the rows that it retracts.
    ///   - didRun: Is called after the results of each round.
    func run(
        _ kind: TriggerDriver.Kind, feeds: [any LaneFeed],
        receive: (_ added: StoredRows, _ retracted: StoredRows) throws -> Void,
        didRun: () throws -> Void = {}, perform: (TriggerDriver.Action) throws -> Void
    ) throws {
        var open = (group == nil ? feeds : feeds.map { $0.spread() })[...]
        let results = operators.compactMap {
            $0.attachments[ResultRows.attachmentName] as? ResultRows
        }
        if group == nil, kind != .bounded { operators.keepPartials() }
        try describingFailures {
            try driven.drive(kind) { round, inputs in
                guard let rounds = group?.rounds else {
                    return try driven.run(round, inputs: inputs)
                }
                try rounds.lanes.start(round, inputs: inputs)
                return try rounds.finish(receive: receive)
            } read: {
                while let feed = open.first {
                    if let inputs = try feed.next(for: self) { return inputs }
                    open.removeFirst()
                }
                return operators.releasePartials() ? [] : nil
            } didRun: {
                guard !isCancelled() else { throw HostError.interrupted }
                watchMemory()
                for rows in results where rows.added.count > 0 || rows.retracted.count > 0 {
                    try receive(try rows.added.take(), try rows.retracted.take())
                }
                try didRun()
            } perform: { action in
                if action == .report {
                    try group?.collectReports(meanwhile: endFunctionInput) ?? endFunctionInput()
                }
                try perform(action)
            }
        }
    }

    func watchMemory() {
        let held = driven.all.sum(of: \.memory.byteCount)
        wasLarge = wasLarge || held > 64 << 20
        guard compiled.query.settings.resources.memory == nil, held > memoryBytes / 16 else {
            return
        }
        driven.all.first?.memory.pool.limit = ProcessHeap.share(of: memoryBytes)
    }

    /// Marks an error that a damaged local copy has caused.
    func classify(_ error: any Error) -> any Error {
        driven.hasDamagedCopy ? DamagedCopy(SparkError(running: error)) : error
    }

    func describingFailures(_ body: () throws -> Void) throws {
        do { try body() } catch let failure as LaneFailure { throw describe(failure) }
    }

    /// The cause comes first, because it can start with Spark's error condition.
    private func describe(_ failure: LaneFailure) -> HostError {
        guard case .record(let record) = failure else { return HostError("\(failure)") }
        guard let place = record.place,
            let source = compiled.sources.first(where: { $0.virtualTopic == place.partition.topic })
        else {
            // The plan does not have the real name of a panel's topic.
            return HostError(record.cause.replacing(/^cannot write to topic \S+\s/, with: ""))
        }
        let topics = source.options.topics?.joined(separator: " or ") ?? source.options.summary
        return HostError(
            "\(record.cause) (in the record at offset \(place.offset.rawValue) of partition "
                + "\(place.partition.index) of \(topics))")
    }
}

/// What a lane keeps for the scans of one virtual topic.
protocol CountedScan: AnyObject {
    /// The rows that they have produced since the lane started.
    var rowCount: Int { get }
}

extension DrivenLane {
    /// What the scans of a virtual topic keep in this lane.
    func scan<Scan: CountedScan>(of topic: String, as _: Scan.Type) -> Scan? {
        QueryLane.of(task.wiring).attachments[topic] as? Scan
    }
}
