internal import MillraceAWS
internal import MillraceBase
package import MillraceConnectors
public import MillraceStreams

/// Commits each batch as a snapshot, together with a table property that holds its position.
@usableFromInline
package final class IcebergWriter: SinkWriter {
    private static let attemptsMax = 20

    private let sink: IcebergSink
    private let context: ConnectorContext
    private let catalog: any TableCatalog
    private let files: TableFiles
    private let columns: [TableColumn]
    private let key: [TableColumn]
    private var contents: TableContents
    private var table: TableMetadata

    /// - Parameter stores: opens the files under an absolute path or a URL.
    package init(
        _ sink: IcebergSink, context: ConnectorContext,
        stores: @escaping (String) throws -> any ManagedFileStore
    ) throws {
        guard let rows = context.schema else { throw refusal("an Iceberg sink requires rows") }
        if let problem = sink.problem(with: rows) { throw refusal(problem) }
        (self.sink, self.context) = (sink, context)
        catalog = try sink.catalog.open(
            database: sink.database, table: sink.table, context: context, stores: stores)
        let (table, schema) = try sink.prepare(in: catalog, for: rows)
        (self.table, columns) = (table, schema.columns)
        key = columns.filter { sink.mode.key.contains($0.input.name) }
        files = try TableFiles(at: table.location, open: stores)
        contents = sink.cache.take()
    }

    @usableFromInline
    package func close() {
        if !context.isCancelled { sink.cache.park(contents) }
        contents = TableContents()
    }

    private func property(of partition: OutboxPartition) -> String {
        "millrace.position.\(partition.topicID)-\(partition.index)"
    }

    @usableFromInline
    package func position(of partition: OutboxPartition) -> Int64? {
        table.number(property(of: partition)).map { Int64($0) }
    }

    @usableFromInline
    package func write(_ batch: SinkBatch) throws { try write(batch, replacesRows: false) }

    /// - Parameter replacesRows: whether all earlier rows are deleted. The sink must have no key.
    package func write(_ batch: SinkBatch, replacesRows: Bool) throws {
        let encoder = try BatchEncoder(
            columns, key: key, spec: PartitionSpec(table.specID, of: table), options: parquetOptions
        )
        try sink.takesColumnBatches ? encoder.addColumns(of: batch) : encoder.addRows(of: batch)
        let layout = encoder.layout
        // No files are written while the catalog is unavailable.
        try reload(before: batch)
        if batch.from == 0, context.runner.isContinuous, !contents.live.isEmpty {
            context.report(
                "the Iceberg table already had rows when this sink began, and they stay even if "
                    + "the source no longer has them; for an exact copy, write to a new table",
                about: "earlier rows")
        }
        defer { files.discard() }
        let data = try encoder.finish().map { partition, file in
            try context.checkRunning()
            return try files.writeData(file, layout: layout, partition: partition)
        }
        for attempt in 1... {
            if attempt > 1 { try prepareRetry(attempt, of: batch) }
            var edit = FileEdit(removed: replacesRows ? contents.live.map(\.file) : [])
            if !key.isEmpty {
                var index = try contents.takeIndex(key: key.map(\.stored), in: files, context)
                edit.deletedRows = index.take(encoder.changes.keys)
                edit.index = index
            }
            edit.added = try data + PositionDeletes.write(edit.deletedRows, to: files)
            if try commit(edit, properties: [property(of: batch.partition): "\(batch.to)"]) {
                break
            }
            files.discard(keeping: data.count)
        }
        context.count("commits")
        if encoder.skippedTombstones > 0 {
            context.count("skippedTombstones", by: encoder.skippedTombstones)
        }
        context.attempt("compact the Iceberg table", compact)
    }

    private func prepareRetry(_ attempt: Int, of batch: SinkBatch) throws {
        guard attempt <= Self.attemptsMax else {
            throw ConnectorError(
                "other writers came first in \(Self.attemptsMax) commits; let them commit less "
                    + "often"
            )
        }
        context.count("conflicts")
        try context.pause(for: .milliseconds(Int.random(in: 0...20 * attempt)))
        try reload(before: batch)
    }

    private var parquetOptions: ParquetOptions {
        let codec = table[property: "write.parquet.compression-codec"]?.lowercased()
        return ParquetOptions(
            compression: codec == "zstd" ? .zstd : codec == "uncompressed" ? .uncompressed : .snappy
        )
    }

    private func reload() throws {
        guard let current = try catalog.load(), current.uuid == table.uuid else {
            throw ConnectorError(
                "the Iceberg table \(sink.database).\(sink.table) was dropped or replaced")
        }
        table = current
    }

    private func reload(before batch: SinkBatch) throws {
        try reload()
        let stored = position(of: batch.partition) ?? 0
        guard stored == batch.from else {
            throw ConnectorError(
                "the Iceberg table has the position \(stored) instead of \(batch.from); another "
                    + "instance of the sink has written to it"
            )
        }
        try contents.follow(table, in: files)
    }

    private func compact() throws {
        try contents.follow(table, in: files)
        let compaction = Compaction(files: files, options: parquetOptions, context: context)
        let edit = try compaction.run(&contents)
        if !edit.removed.isEmpty, try commit(edit) { context.count("compactions") }
    }

    /// - Returns: false if another commit came first. After an error the commit may still take
    ///   effect, so its files must stay.
    private func commit(_ edit: FileEdit, properties: [String: String] = [:]) throws -> Bool {
        let snapshot = try NewSnapshot(edit, after: contents.manifests, of: table, in: files)
        let expiry = SnapshotExpiry(table, now: unixMilliseconds())
        let change = TableChange(
            snapshot: snapshot.json, properties: properties, expired: expiry.ids)
        let written = exchange(&files.uncommitted, with: [])
        let outcome = Result { try catalog.commit(change, on: table) }
        if case .success(let next?) = outcome {
            table = next
        } else {
            // Even a conflict can be the answer to a request that a proxy has repeated.
            try reload()
            guard table.snapshots.contains(where: { $0[int: "snapshot-id"] == snapshot.id }) else {
                do { _ = try outcome.get() } catch let refused as CommitRefused {
                    files.uncommitted = written
                    throw refused.cause
                }
                files.uncommitted = written
                return false
            }
        }
        contents.didCommit(snapshot, edit)
        context.attempt("expire snapshots") {
            let ids = expiry.ids
            guard !table.snapshots.contains(where: { ids.contains($0[int: "snapshot-id"] ?? -1) })
            else {
                throw ConnectorError("the catalog keeps them; use its own maintenance")
            }
            try expiry.removeFiles(in: files, keeping: contents)
            guard expiry.isBlocked else { return }
            throw ConnectorError(
                "the table has a tag, a branch or a rollback in its history; expire them with "
                    + "another engine"
            )
        }
        return true
    }
}
