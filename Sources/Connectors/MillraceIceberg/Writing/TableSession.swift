internal import MillraceAWS
internal import MillraceBase
internal import MillraceStreams

/// Follows one table, and commits a sink's snapshots to it.
final class TableSession {
    private static let attemptsMax = 20

    private let sink: IcebergSink
    private let context: ConnectorContext
    private let catalog: any TableCatalog
    let files: TableFiles
    private(set) var table: TableMetadata
    var contents: TableContents

    init(
        _ table: TableMetadata, in catalog: any TableCatalog, of sink: IcebergSink,
        context: ConnectorContext, contents: TableContents, stores: @escaping TableFiles.Opener
    ) throws {
        self.table = table
        self.catalog = catalog
        self.sink = sink
        self.context = context
        self.contents = contents
        files = try TableFiles(at: table.location, open: stores)
        try files.usePaths(of: table)
    }

    func reload() throws {
        guard let current = try catalog.load(), current.uuid == table.uuid else {
            throw ConnectorError(
                "the Iceberg table \(sink.database).\(sink.table) was dropped or replaced")
        }
        table = current
        try files.usePaths(of: table)
    }

    func progress(of partition: OutboxPartition) throws -> SinkProgress {
        try SinkProgress(table, partition, contents: &contents, files: files, context: context)
    }

    func followTable() throws { try contents.follow(table, in: files) }

    /// Calls `body` with the reloaded table until it returns true.
    func retrying(_ body: () throws -> Bool) throws {
        for attempt in 1...Self.attemptsMax {
            if attempt > 1 {
                context.count("conflicts")
                try context.pause(for: .milliseconds(Int.random(in: 0...20 * attempt)))
                try reload()
            }
            if try body() { return }
        }
        throw ConnectorError(
            "other writers came first in \(Self.attemptsMax) commits; let them commit less often")
    }

    /// - Returns: false if another commit came first. After an error the commit may still take
    ///   effect, so its files must stay.
    func commit(_ edit: FileEdit, _ state: SinkState, after history: SinkHistory) throws -> Bool {
        try followTable()
        let snapshot = try NewSnapshot(
            edit, after: contents.manifests, of: table, in: files, notes: history.summary(state))
        let expiry = SnapshotExpiry(
            table, options: sink.properties, now: Int(SystemClock.milliseconds()))
        let change = TableChange(
            snapshot: snapshot.json, properties: history.properties(state, snapshot: snapshot.json),
            expired: expiry.ids)
        let written = exchange(&files.uncommitted, with: [])
        let outcome = Result { try catalog.commit(change, on: table) }
        if case .success(let next?) = outcome {
            table = next
        } else {
            // Even a conflict can be the answer to a request that a proxy has repeated.
            try reload()
            guard table.snapshots.contains(where: { $0.id == snapshot.id }) else {
                do { _ = try outcome.get() } catch let refused as CommitRefused {
                    files.uncommitted = written
                    throw refused.cause
                }
                files.uncommitted = written
                return false
            }
        }
        contents.didCommit(snapshot, edit)
        if let warning = SnapshotExpiry.warning(about: table) { context.warn(warning) }
        context.attempt("expire snapshots") {
            try expiry.removeFiles(in: files, of: table, contents: &contents)
        }
        return true
    }
}
