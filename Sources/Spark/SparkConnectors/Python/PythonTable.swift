internal import SQLEngine
internal import SQLLanguage
package import SQLPython
internal import SQLValues
package import SparkRuntime
package import SparkWire

/// The rows of a Python data source or a store.
final class PythonTable: BatchSource {
    let call: DataSourceCall
    private let types: [SQLType]
    private let context: ScanContext

    init(_ table: TableDefinition, _ context: ScanContext) {
        call = DataSourceCall(ConnectorOptions("python", of: table).all)
        (types, self.context) = (table.columns.map(\.type), context)
    }

    func open() throws -> DataSourceProcess {
        try call.open(in: context.environment, isCancelled: context.isCancelled)
    }

    func reader(columns: [[Int]]) throws -> any RowReader {
        try reader(columns: columns) { try open().send("P", $0) }
    }

    /// - Parameter plan: Gets the positions of the columns to read, and returns the tasks.
    func reader(
        columns paths: [[Int]], plan: ([String]) throws -> ArraySlice<UInt8>
    ) throws -> any RowReader {
        // A batch without columns would not have a number of rows.
        let needed = paths.isEmpty ? [0] : Set(paths.map { $0[0] }).sorted()
        let tasks = PartitionTasks(
            plan: try plan(needed.map { "\($0)" }), of: call, types: needed.map { types[$0] },
            pool: context.environment.dataSources, threads: context.settings.resources.threadCount,
            isCancelled: context.isCancelled)
        return PartitionReader(
            tasks, paths: paths.map { [needed.firstIndex(of: $0[0]) ?? 0] + $0.dropFirst() })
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
private final class PartitionReader: RowReader {
    private let tasks: PartitionTasks
    private let paths: [[Int]]
    private var current: StoredRowReader?
    private var isExhausted = true

    init(_ tasks: PartitionTasks, paths: [[Int]]) { (self.tasks, self.paths) = (tasks, paths) }

    deinit { tasks.close() }

    private func next() throws -> StoredRowReader? {
        try tasks.next().map { StoredRowReader(StoredRows.Cursor($0), paths: paths) }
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
