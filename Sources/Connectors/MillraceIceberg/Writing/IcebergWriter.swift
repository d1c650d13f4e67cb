internal import MillraceBase
package import MillraceConnectors
public import MillraceStreams

/// Commits each batch as a snapshot, together with its position.
@usableFromInline
package final class IcebergWriter: SinkWriter {
    private let sink: IcebergSink
    private let context: ConnectorContext
    private let session: TableSession
    private let columns: [TableColumn]
    private let key: [TableColumn]

    /// - Parameter stores: opens the files under an absolute path or a URL.
    package init(
        _ sink: IcebergSink, context: ConnectorContext,
        stores: @escaping (String) throws -> any ManagedFileStore
    ) throws {
        let rows = try sink.rows(in: context)
        self.sink = sink
        self.context = context
        let catalog = try sink.catalog.open(
            database: sink.database, table: sink.table, context: context, stores: stores)
        var contents = sink.cache.take()
        let (table, schema) = try sink.prepare(
            in: catalog, for: rows, context: context, contents: &contents, stores: stores)
        columns = schema.columns
        key = columns.filter { sink.mode.key.contains($0.input.name) }
        session = try TableSession(
            table, in: catalog, of: sink, context: context, contents: contents, stores: stores)
        if let copy = context.runner.copy { try recordOpening(of: copy.partition) }
    }

    private func recordOpening(of partition: OutboxPartition) throws {
        try session.retrying {
            defer { session.files.discard() }
            let progress = try session.progress(of: partition)
            guard progress.startsResync || progress.hasUnrecordedReview else { return true }
            return try session.commit(FileEdit(), progress.state, after: progress.history)
        }
    }

    @usableFromInline
    package func close() {
        if !context.isCancelled { sink.cache.park(session.contents) }
        session.contents = TableContents()
    }

    @usableFromInline
    package func position(of partition: OutboxPartition) throws -> Int64? {
        let progress = try progress(of: partition)
        return progress.history.state.map { Int64($0.position) }
    }

    /// Whether the current snapshot lacks batches that the sink has committed.
    package func isRolledBack(_ partition: OutboxPartition) -> Bool {
        SinkHistory(session.table, partition).isRolledBack
    }

    private func progress(of partition: OutboxPartition) throws -> SinkProgress {
        let progress = try session.progress(of: partition)
        guard !progress.startsResync else {
            throw ConnectorError(
                "the Iceberg table was rolled back or compacted during the resync, so its rows "
                    + "are written again")
        }
        if progress.state.hasEarlierRows, context.runner.isContinuous, context.runner.copy == nil,
            !key.isEmpty || progress.history.state == nil
        {
            context.report(
                "the Iceberg table already had rows when this sink began, and they stay even if "
                    + "the source no longer has them; for an exact copy, write to a new table",
                about: "earlier rows")
        }
        return progress
    }

    @usableFromInline
    package func write(_ batch: SinkBatch) throws { try write(batch, replacesRows: false) }

    /// - Parameter replacesRows: whether all earlier rows are deleted. The sink must have no key.
    package func write(_ batch: SinkBatch, replacesRows: Bool) throws {
        let table = session.table
        let encoder = try BatchEncoder(
            columns, key: key, spec: PartitionSpec(table.specID, of: table),
            options: table.parquetOptions
        )
        try sink.takesColumnBatches ? encoder.addColumns(of: batch) : encoder.addRows(of: batch)
        try sink.cache.excludingOtherCommits {
            defer { session.files.discard() }
            try commit(batch, from: encoder, replacesRows: replacesRows)
            if encoder.skippedTombstones > 0 {
                context.count("skippedTombstones", by: encoder.skippedTombstones)
            }
            didCommit(to: batch.partition)
        }
    }

    private func commit(_ batch: SinkBatch, from encoder: BatchEncoder, replacesRows: Bool) throws {
        let files = session.files
        let layout = encoder.layout
        // No files are written while the catalog is unavailable, or the sink must stop.
        try session.reload()
        _ = try progress(before: batch)
        let data = try encoder.finish().map { partition, file in
            try context.checkRunning()
            return try files.writeData(file, layout: layout, partition: partition)
        }
        try commit(batch, adding: data, changes: encoder.changes, replacesRows: replacesRows)
    }

    /// Starts a batch whose data files come from several processes. The sink must have no key.
    /// - Returns: also the directory of those files.
    package func plan(_ batch: SinkBatch) throws -> (part: IcebergPart, directory: String) {
        try session.reload()
        _ = try progress(before: batch)
        let table = session.table
        let part = IcebergPart(
            metadata: table.json.serialized, columnsProperty: sink.columnsProperty(context))
        return (part, TableFiles.normalized(table[property: "write.data.path"] ?? table.location))
    }

    /// Ends the planned batch with the results of `IcebergPart.write`.
    /// - Returns: false if this process cannot find one of the files.
    package func commit(_ batch: SinkBatch, parts: [[UInt8]]) throws -> Bool {
        let data = try parts.flatMap(IcebergPart.files)
        let files = session.files
        let local = data.filter { TableFiles.normalized($0.path).hasPrefix("/") }
        guard try local.allSatisfy({ try files.find($0.path) != nil }) else { return false }
        try sink.cache.excludingOtherCommits {
            files.uncommitted = data.map(\.path)
            defer { files.discard() }
            try commit(batch, adding: data, changes: [:], replacesRows: false)
            didCommit(to: batch.partition)
        }
        return true
    }

    private func didCommit(to partition: OutboxPartition) {
        context.count("commits")
        context.attempt("compact the Iceberg table") { try compact(partition) }
    }

    private func commit(
        _ batch: SinkBatch, adding data: [ContentFile], changes: [KeyDigest: Int64],
        replacesRows: Bool
    ) throws {
        let files = session.files
        try session.retrying {
            let progress = try progress(before: batch)
            var edit = FileEdit(removed: replacesRows ? session.contents.live.map(\.file) : [])
            if !key.isEmpty {
                var index = try session.contents.takeIndex(
                    key: key.map(\.stored), in: files, context)
                edit.deletedRows = index.take(changes.keys)
                edit.index = index
            }
            edit.added = try data + PositionDeletes.write(edit.deletedRows, to: files)
            var state = progress.state
            state.position = Int(batch.to)
            if try session.commit(edit, state, after: progress.history) { return true }
            files.discard(keeping: data.count)
            return false
        }
    }

    private func progress(before batch: SinkBatch) throws -> SinkProgress {
        let progress = try progress(of: batch.partition)
        guard progress.state.position == batch.from else {
            throw ConnectorError(
                "the Iceberg table has the position \(progress.state.position) instead of "
                    + "\(batch.from); "
                    + (progress.history.isRolledBack
                        ? "it was rolled back" : "another instance of the sink has written to it"))
        }
        let ids = Set(ColumnIDs.of(session.table.schema).values)
        func isDropped(_ column: RowSchema.Column) -> Bool {
            !ids.contains(Int(column.fieldID ?? 0)) || hasDroppedField(column)
        }
        func hasDroppedField(_ column: RowSchema.Column) -> Bool {
            if case .row(let fields) = column.logicalType {
                return fields.contains(where: isDropped)
            }
            return column.children.contains(where: hasDroppedField)
        }
        if let column = columns.first(where: { isDropped($0.stored) }) {
            throw ConnectorError(
                "the column '\(column.stored.name)', or a field of it, was dropped from the "
                    + "Iceberg table")
        }
        try session.followTable()
        return progress
    }

    private func compact(_ partition: OutboxPartition) throws {
        let progress = try progress(of: partition)
        try session.followTable()
        let compaction = Compaction(
            files: session.files, options: session.table.parquetOptions, context: context,
            outdatedThrough: progress.state.outdatedThrough)
        let edit = try compaction.run(&session.contents)
        if !edit.removed.isEmpty, try session.commit(edit, progress.state, after: progress.history)
        {
            context.count("compactions")
        }
    }
}
