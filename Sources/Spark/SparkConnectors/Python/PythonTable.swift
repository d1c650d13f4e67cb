internal import SQLEngine
internal import SQLLanguage
package import SQLPython
internal import SQLValues
package import SparkRuntime
package import SparkWire

/// The rows of a Python data source or a store.
final class PythonTable: FilteringSource, KeyedSource {
    let call: DataSourceCall
    private let types: [SQLType]
    private let context: ScanContext
    /// The words of the request `F`; nil if the query has pushed nothing.
    private var pushed: [String]?

    init(_ table: TableDefinition, _ context: ScanContext) {
        call = DataSourceCall(ConnectorOptions("python", of: table).all).pinned(
            by: context.settings)
        types = table.columns.map(\.type)
        self.context = context
    }

    func open() throws -> DataSourceProcess {
        try call.open(in: context.environment, isCancelled: context.isCancelled)
    }

    func push(_ request: StoreRequest, isRead: Bool) throws -> StoreResponse {
        var filters = request.filters
        if call.store == .delta || call.store == .iceberg { filters += request.implied }
        if call.store != nil { filters = filters.map(\.withoutNullSafeTests) }

        var response = StoreResponse()
        guard !filters.isEmpty || request.limit != nil && call.store != nil else { return response }
        let id = isRead ? "\(UInt64.random(in: 0 ... .max))" : ""
        let limit = request.limit.map { "\($0)" } ?? ""
        let words = filters.flatMap(\.words)
        let result = try open().text("F", [id, "", limit] + words)
        pushed = [id, result, limit] + words

        for (index, letter) in zip(filters.indices, result) where letter != "-" {
            response.used.append(filters[index])
            if letter == "D", index < request.filters.count { response.decided.append(index) }
        }
        if result.last == "L" { response.limit = request.limit }
        return response
    }

    var isShared: Bool { call.mayBeShared }
    var takesJoinKeys: Bool { call.store == .delta || call.store == .iceberg }

    func reader(columns: [[Int]]) throws -> any RowReader {
        try reader(columns: columns, keys: nil)
    }

    func reader(columns: [[Int]], keys: JoinKeys?) throws -> any RowReader {
        guard !types.isEmpty else { return ValueRowReader(columns: []) { nil } }
        return try reader(columns: columns) { positions in
            let process = try open()
            if let pushed { try process.send("F", pushed) }
            if let keys { try process.send(keys: keys) }
            return try process.send("P", positions)
        }
    }

    /// - Parameter plan: Gets the positions of the columns to read, and returns the tasks.
    func reader(
        columns paths: [[Int]], plan: ([String]) throws -> ArraySlice<UInt8>
    ) rethrows -> any Scan {
        // A batch without columns would not have a number of rows.
        let needed = paths.isEmpty ? [0] : Set(paths.map { $0[0] }).sorted()
        // The column after the table's is `FileColumn.name`.
        let types = self.types + [.string]
        return PartitionReader(
            TaskPlan(try plan(needed.map { "\($0)" })), sharedPaths: call.sharedPaths,
            paths: paths.map { [needed.firstIndex(of: $0[0]) ?? 0] + $0.dropFirst() }
        ) { [call, context] in
            PartitionTasks(
                $0, of: call, types: needed.map { types[$0] },
                pool: context.environment.dataSources,
                threads: context.settings.resources.threadCount, isCancelled: context.isCancelled)
        }
    }
}

extension DataSourceCall {
    /// Creates the data source in a process.
    package func open(
        in environment: QueryEnvironment, isCancelled: @escaping () -> Bool
    ) throws(SparkError) -> DataSourceProcess {
        let words = try words()
        do {
            let process = try environment.dataSources.take(for: self, isCancelled: isCancelled)
            try process.send("O", words)
            return process
        } catch { throw SparkError(error) }
    }
}

/// Reads the partitions in order.
private final class PartitionReader: Scan {
    private let taskPlan: TaskPlan
    private let sharedPaths: SharedPaths
    private let makeTasks: (TaskPlan) -> PartitionTasks
    private let tasks: PartitionTasks
    private let paths: [[Int]]
    private var current: StoredRowReader?
    private var isExhausted = true

    init(
        _ plan: TaskPlan, sharedPaths: SharedPaths, paths: [[Int]],
        makeTasks: @escaping (TaskPlan) -> PartitionTasks
    ) {
        taskPlan = plan
        self.sharedPaths = sharedPaths
        self.makeTasks = makeTasks
        tasks = makeTasks(plan)
        self.paths = paths
    }

    deinit { tasks.close() }

    /// A store has made its tasks large enough to be worth a lane.
    func plan(_ sizes: SplitSizes) -> ScanPlan? {
        guard taskPlan.localPaths?.allSatisfy(sharedPaths.contains(path:)) == true else {
            return nil
        }
        return ScanPlan(
            shared: Array(taskPlan.head),
            splits: taskPlan.tasks.map { ScanPlan.Split(Array($0), byteCount: sizes.most) })
    }

    func reader(of split: [UInt8]) -> any RowReader {
        var own = taskPlan
        own.tasks = [split[...]]
        return PartitionReader(own, sharedPaths: sharedPaths, paths: paths, makeTasks: makeTasks)
    }

    private func next() throws -> StoredRowReader? {
        try tasks.next().map { StoredRowReader($0, paths: paths) }
    }

    func read(into output: BatchBuilder) throws -> Bool {
        // The rows of the last call, which point into an exhausted reader, are flushed by now.
        if isExhausted { current = try next() }
        guard let current else { return false }
        isExhausted = !current.read(into: output)
        return true
    }

    func split(bytes: Int) throws -> RowSplit {
        while true {
            if isExhausted { current = try next() }
            guard let current else { return .end }
            let result = current.split(bytes: bytes)
            isExhausted = if case .end = result { true } else { false }
            if !isExhausted { return result }
        }
    }
}
