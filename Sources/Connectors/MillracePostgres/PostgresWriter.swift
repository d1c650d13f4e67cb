internal import MillraceBase
internal import MillraceStreams

/// Writes each batch and its position in one transaction.
final class PostgresWriter: SinkWriter {
    private static let copyChunkBytes = 64 << 10
    private static let insertChunkBytes = 4 << 20

    private let table: PostgresTable
    private let connection: PostgresConnection
    private let managed: (write: TableWrite, settings: String)?
    /// Nil if positions are not stored.
    private let offsets: PostgresOffsets?
    private let copy: PostgresCopy?
    /// During a resync: the statement that takes written keys off the outdated ones.
    private var keepRows: String?
    private let encoder: PostgresRowEncoder
    private let statements: (copy: String, insert: String, delete: String)

    init(
        _ table: PostgresTable, rule: PostgresConversion.Rule?,
        managed: (write: TableWrite, settings: String)?, on connection: PostgresConnection,
        context: ConnectorContext
    ) throws {
        self.table = table
        self.connection = connection
        self.managed = managed
        statements = (table.copy, table.insert, table.delete)
        encoder = try PostgresRowEncoder(
            table.layout, schema: context.schema ?? RowSchema(columns: []), rule: rule)
        offsets =
            managed?.write.storesPosition == false
            ? nil
            : try PostgresOffsets(schemaName: table.schemaName, on: connection, context: context)
        copy = offsets.flatMap { PostgresCopy(table, $0, on: connection, context: context) }
        try copy?.prepare()
        guard table.isUnlogged else {
            context.resolve("unlogged")
            return
        }
        context.report(
            "table \(table.layout.table) is UNLOGGED, so a crash of the server empties it and its "
                + "rows are not written again; run: ALTER TABLE \(table.layout.table) SET LOGGED",
            about: "unlogged")
    }

    func position(of partition: OutboxPartition) throws -> Int64? {
        do { return try offsets?.position(of: partition) } catch let error as PostgresError {
            throw error.connectorError("cannot read table \(table.schemaName).millrace_offsets")
        }
    }

    func write(_ batch: SinkBatch) throws {
        do {
            if let managed { return try writeWhole(batch, managed.write.mode, managed.settings) }
            try begin(batch)
            var rejections: [Int64: String]
            do {
                rejections = try table.usesCopy ? stream(batch) : writeAtOnce(batch)
            } catch let error as PostgresError where error.mayBeIsolated {
                try connection.execute("ROLLBACK")
                try begin(batch)
                rejections = try writeInParts(batch)
            }
            try connection.execute(rejections.isEmpty ? "COMMIT" : "ROLLBACK")
            if !rejections.isEmpty { throw RejectedRecords(rejections) }
        } catch let error as PostgresError {
            throw error.connectorError("cannot write to table \(table.layout.table)")
        }
    }

    func close() { connection.close() }

    /// Writes a batch of any size to a managed table, and fails at the first bad row.
    private func writeWhole(_ batch: SinkBatch, _ mode: TableWrite.Mode, _ settings: String) throws
    {
        if let offsets {
            try offsets.begin(batch, settings: settings)
        } else if mode.isStream {
            try connection.execute("BEGIN ISOLATION LEVEL READ COMMITTED; \(settings)")
        }
        // Unlike TRUNCATE, this does not block readers.
        if mode == .replaceEach { try connection.execute("DELETE FROM \(table.layout.table)") }
        let rejections = try table.usesCopy ? stream(batch) : insertInChunks(batch)
        try connection.execute(rejections.isEmpty ? "COMMIT" : "ROLLBACK")
        if !rejections.isEmpty { throw RejectedRecords(rejections) }
    }

    /// - Returns: the records that could not be encoded.
    private func insertInChunks(_ batch: SinkBatch) throws -> [Int64: String] {
        var changes = EncodedChanges(layout: table.layout, asLines: false)
        try batch.forEach { record in
            changes.add(record, encoder: encoder, asLine: false)
            guard changes.byteCount >= Self.insertChunkBytes else { return }
            try connection.checkCancellation()
            try writeArrays(changes.offsets.indices, of: changes)
            changes.removeChanges()
        }
        try writeArrays(changes.offsets.indices, of: changes)
        return changes.rejections
    }

    private func begin(_ batch: SinkBatch) throws {
        try offsets?.begin(batch)
        guard let copy else { return }
        try copy.checkRowsAreKept()
        keepRows = try copy.hasOutdatedRows() ? table.delete(from: copy.outdated) : nil
    }

    /// Sends rows while it encodes the next ones, so that the server works at the same time.
    /// - Returns: the records that could not be encoded.
    private func stream(_ batch: SinkBatch) throws -> [Int64: String] {
        let encoder = encoder
        let connection = connection
        var lines = ByteWriter(capacity: 2 * Self.copyChunkBytes)
        var rejections: [Int64: String] = [:]
        try connection.execute(statements.copy)
        try batch.forEach { record in
            guard record.value != nil else { return }
            do { try encoder.read(record) } catch {
                rejections[record.offset] = "\(error)"
                return
            }
            encoder.writeLine(to: &lines)
            guard lines.count >= Self.copyChunkBytes else { return }
            try connection.checkCancellation()
            try lines.withBytes { try connection.copy($0) }
            lines.reset()
        }
        try lines.withBytes { try connection.copy($0) }
        try connection.endCopy()
        return rejections
    }

    /// - Returns: the records that could not be encoded.
    private func writeAtOnce(_ batch: SinkBatch) throws -> [Int64: String] {
        let changes = try EncodedChanges(
            batch, encoder: encoder, layout: table.layout, asLines: false)
        try writeArrays(changes.offsets.indices, of: changes)
        return changes.rejections
    }

    /// Writes all rows that the server accepts. Each part is checked against the parts before it.
    /// - Returns: the bad records.
    private func writeInParts(_ batch: SinkBatch) throws -> [Int64: String] {
        let changes = try EncodedChanges(
            batch, encoder: encoder, layout: table.layout, asLines: table.usesCopy)
        var rejections = changes.rejections
        var search = BadRowSearch(count: changes.offsets.count)
        var preamble = "SAVEPOINT part"
        while let range = search.next {
            try connection.checkCancellation()
            do {
                if table.usesCopy {
                    try connection.execute("\(preamble); \(statements.copy)")
                    try changes.withLines(range) { try connection.copy($0) }
                    try connection.endCopy()
                } else {
                    try connection.execute(preamble)
                    try writeArrays(range, of: changes)
                }
                search.advance(succeeded: true)
                preamble = "RELEASE part; SAVEPOINT part"
            } catch let error as PostgresError where error.mayBeIsolated {
                if range.count == 1 {
                    guard try isFault(of: range, in: changes, error) else { throw error }
                    rejections[changes.offsets[range.lowerBound]] = cause(of: error)
                }
                search.advance(succeeded: false)
                preamble = "ROLLBACK TO part"
            }
        }
        return rejections
    }

    private func cause(of error: PostgresError) -> String {
        guard error.state == "23505", table.layout.keyCount > 0 else { return "\(error)" }
        return "\(error); rows arrive in another order than in their source, so drop the table's "
            + "other unique constraints, or delete the row that conflicts"
    }

    /// Whether one row, and not the table or the server, has caused an error.
    private func isFault(
        of row: Range<Int>, in changes: borrowing EncodedChanges, _ error: PostgresError
    ) throws -> Bool {
        guard error.mayBeInvalidText else { return true }
        guard !table.usesCopy else { return error.isInCopiedValue }
        try connection.execute("ROLLBACK TO part")
        let isDeletion = changes.latest(in: row).1.isEmpty
        let columns = isDeletion ? table.layout.keyCount : table.layout.pairs.count
        do {
            try changes.withArrays(of: Array(row), columns: columns) {
                try connection.execute(table.conversion(columns: columns), binary: $0, of: $1)
            }
            return false
        } catch let repeated as PostgresError { return repeated.state == error.state }
    }

    private func writeArrays(_ range: Range<Int>, of changes: borrowing EncodedChanges) throws {
        let (deletions, rows) = changes.latest(in: range)
        func run(_ statement: String, on chosen: [Int], columns: Int) throws {
            guard !chosen.isEmpty else { return }
            try changes.withArrays(of: chosen, columns: columns) {
                try connection.execute(statement, binary: $0, of: $1)
            }
        }
        try run(statements.delete, on: deletions, columns: table.layout.keyCount)
        if let keepRows { try run(keepRows, on: rows, columns: table.layout.keyCount) }
        try run(statements.insert, on: rows, columns: table.layout.pairs.count)
    }
}
