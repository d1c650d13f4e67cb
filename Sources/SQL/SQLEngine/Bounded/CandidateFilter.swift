internal import MillraceStreams
internal import SQLValues

/// Drops rows before the shuffle of a top-N if this lane has already sent enough better ones. It
/// stops when it drops few rows or has too many keys.
final class CandidateFilter {
    private static var sampleRows: Int { 4096 }

    private let context: OperatorContext
    private let spec: RankSpec
    private let bytesMax: Int
    /// Has only sort keys. It is nil once the filter has stopped.
    private var best: TopRows?
    private let key = ValueWriter()
    private let selection = SelectionBuffer()
    private var receivedCount = 0
    /// The rows of the current sample that were compared with a cutoff.
    private var comparedCount = 0
    private var droppedCount = 0

    init(_ context: OperatorContext, _ spec: RankSpec, ties: TieOrder) {
        self.context = context
        self.spec = spec
        bytesMax = context.wiring.memory?.bufferBytes ?? 8 << 20
        best = TopRows(RowNumbering(spec), ties: ties)
        context.wiring.memory?.track(
            bytes: { [self] in best?.byteCount ?? 0 }, spill: { [self] in best = nil })
    }

    func receive(_ batch: Batch) {
        // Filtering a small input would cost more than it saves.
        receivedCount += batch.rows.count
        guard receivedCount >= Batch.capacity, let best else { return context.emit(batch) }

        select(from: batch, best)
        if best.byteCount > bytesMax { self.best = nil }
        if comparedCount >= Self.sampleRows {
            if droppedCount < comparedCount / 16 { self.best = nil }
            comparedCount = 0
            droppedCount = 0
        }
        context.emit(Batch(columns: batch.columns, rows: selection.rows, details: batch.details))
    }

    private func select(from batch: Batch, _ best: TopRows) {
        let partitionColumns = spec.partition.map { batch.columns[$0] }
        let sortKeys = spec.order
        let key = key
        selection.removeAll()

        for row in batch.rows {
            key.reset()
            key.append(keys: partitionColumns, at: row)
            let entry = best.entry(of: key.bytes)
            key.reset()
            for part in sortKeys {
                batch.columns.withElement(at: part.column) {
                    key.appendSortable($0, at: row, by: part)
                }
            }

            let verdict = best.compare(key.bytes, in: entry)
            if verdict != .noCutoff { comparedCount += 1 }
            if verdict == .rejected { droppedCount += 1 } else { selection.append(row) }
            guard verdict == .noCutoff || verdict == .better else { continue }

            let input = SortInput(order: key.bytes, row: .empty, weight: batch.details[row].weight)
            best.add(input, verdict, to: entry)
        }
    }
}
