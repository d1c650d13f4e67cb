internal import MillraceBase
internal import MillracePostgres
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// Decodes the changes of a `postgres-cdc` table into retractions and insertions.
final class ChangeScan {
    private let context: OperatorContext
    private let output: BatchBuilder
    private let decoder: any RowDecoder
    private let (old, new) = (ValueWriter(), ValueWriter())

    /// - Parameter changes: the node that emits `JSONChange`s.
    static func add(
        _ table: TableDefinition, _ columns: [ScanColumn], fields: [SQLField], changes: Int,
        to builder: QueryBuilder
    ) -> RowStream {
        let (node, query) = (builder.job.nextID, builder.query)
        builder.job.add("decode", inputs: [changes]) { wiring in
            let context = OperatorContext(wiring, node: node, query: query)
            let scan = ChangeScan(context, table, columns, types: fields.map(\.type))
            wiring.listen(to: changes) { (change: inout JSONChange, time: Timestamp) in
                scan.read(change, time)
            }
            wiring.onFlush(node, scan.output.flush)
        }
        return RowStream(node: node, fields: fields)
    }

    private init(
        _ context: OperatorContext, _ table: TableDefinition, _ columns: [ScanColumn],
        types: [SQLType]
    ) {
        (self.context, output) = (context, context.makeOutput(types))
        let targets = zip(columns, output.columns).compactMap { scanned, column -> FieldTarget? in
            guard case .path(let path) = scanned else { return nil }
            return FieldTarget(path: path, column: column)
        }
        decoder = RowFormat(.json).decoder(table.columns, into: targets)
    }

    private func read(_ change: JSONChange, _ time: Timestamp) {
        // Both rows go into one batch, so that they can be taken back.
        output.makeRoom(for: 2)
        // An old row that cannot be decoded was a bad record, and was never emitted.
        let retracted = change.old.flatMap { try? add($0, weight: -1, time) }
        guard let json = change.new else { return }
        do {
            let row = try add(json, weight: 1, time)
            guard retracted == row - 1 else { return }
            old.reset().append(output.columns, at: row - 1)
            new.reset().append(output.columns, at: row)
            // The update has changed only columns that the query does not use.
            if old.bytes.elementsEqual(new.bytes) { for _ in 0..<2 { output.removeLastRow() } }
        } catch { context.wiring.reject(context.node, error) }
    }

    private func add(_ json: Bytes, weight: Int64, _ time: Timestamp) throws(DataError) -> Int {
        var details = RowDetails(
            weight: weight, origin: context.wiring.subject.pointee?.origin ?? .none)
        details.recordTime = time.rawValue
        let row = output.addRow(details)
        do { _ = try decoder.decode(json, into: row) } catch {
            output.removeLastRow()
            throw error
        }
        return row
    }
}
