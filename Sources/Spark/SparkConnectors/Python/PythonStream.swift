internal import SQLPython
internal import SparkRuntime
internal import SparkWire

/// The stream of a Python data source or a store. A position is the JSON of an offset.
final class PythonStream: StreamSource {
    var name: String { table.call.summary }
    /// The log of a table can be on S3, where each request has a price.
    var pollInterval: Double { table.call.store == nil ? 0.1 : 0.5 }
    var isShared: Bool { table.isShared }
    private(set) var hasBacklog = false
    private let table: PythonTable
    private var process: DataSourceProcess?
    /// The failure of a `commit`, which the next trigger reports.
    private var failure: (any Error)?
    private var committed: String?

    init(_ table: PythonTable) { self.table = table }

    private func running() throws -> DataSourceProcess {
        if let failure { throw failure }
        guard let process else { throw SparkError(.runtime, "\(name) is closed") }
        return process
    }

    func open(at position: String?, _ context: SourceContext) throws -> String {
        process = try table.open()
        let start = try running().text(
            "S", ["\(context.stopsAtEnd)"] + (position.map { [$0] } ?? []))
        committed = start
        return start
    }

    func refresh() {}

    /// A user's reader does not report its backlog, and may return only a page for each trigger.
    func isDue(after waited: Duration) -> Bool { table.call.store == nil }

    func end(after start: String, isLimited: Bool) throws -> String {
        // The offset follows a flag for the backlog.
        let response = try running().text("E", [start, "\(isLimited)"])
        hasBacklog = response.hasPrefix("+")
        return String(response.dropFirst())
    }

    func reader(from start: String, to end: String, columns: [[Int]]) throws -> any RowReader {
        try table.reader(columns: columns) { try running().send("Q", [start, end] + $0) }
    }

    func commit(_ position: String) {
        guard position != committed else { return }
        committed = position
        do { try running().send("C", [position]) } catch { failure = error }
    }

    func close() { process.take()?.finish() }
}
