internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// The current rows of an updating result.
final class MaterializedRows {
    private struct Entry {
        var weight: Int64
        let sortKey: [UInt8]
    }

    private var entries: [[UInt8]: Entry] = [:]
    private let columns: [Column]
    private let order: [SortKey]
    private let scratch = ValueWriter()

    /// Rows are sorted by a unique key if there is one, so that an update does not move its row.
    /// The number of a top-N row comes last in such a key.
    init(_ relation: Relation) {
        columns = relation.types.map { Column($0) }
        let key = relation.uniqueKeys.last?.sorted() ?? []
        order = (key + columns.indices.filter { !key.contains($0) }).map { SortKey($0) }
    }

    func apply(_ batch: Batch) {
        for row in batch.rows {
            scratch.reset().append(batch.columns, at: row)
            let (encoded, weight) = (Array(scratch.bytes), batch.details[row].weight)
            if let index = entries.index(forKey: encoded) {
                entries.values[index].weight += weight
                if entries.values[index].weight == 0 { entries.remove(at: index) }
                continue
            }
            scratch.reset()
            for key in order { scratch.appendSortable(batch.columns[key.column], at: row, by: key) }
            entries[encoded] = Entry(weight: weight, sortKey: Array(scratch.bytes))
        }
    }

    /// Whether a row was retracted more often than it was added.
    var hasNegativeWeight: Bool { entries.values.contains { $0.weight < 0 } }

    /// Calls `body` with the first rows in order. The row is at index 0 of the columns.
    func forEach(limit: Int = .max, _ body: ([Column]) -> Void) {
        typealias Row = (key: [UInt8], value: Entry)
        func precedes(_ left: Row, _ right: Row) -> Bool {
            left.value.sortKey.lexicographicallyPrecedes(right.value.sortKey)
        }
        var rows: [Row] = []
        var cutoff: Row?
        for row in entries where row.value.weight > 0 && cutoff.map({ precedes(row, $0) }) != false
        {
            rows.append(row)
            guard rows.count / 2 > limit else { continue }
            rows = Array(rows.sorted(by: precedes).prefix(limit))
            cutoff = rows.last
        }
        rows.sort(by: precedes)
        var remaining = limit
        for (encoded, entry) in rows where remaining > 0 && !Console.hasFailed {
            encoded.withUnsafeBufferPointer { bytes in
                var reader = ValueReader(bytes)
                for column in columns { reader.read(into: column, at: 0, borrows: true) }
                for _ in 0..<min(Int(entry.weight), remaining) where !Console.hasFailed {
                    body(columns)
                    remaining -= 1
                }
            }
        }
    }
}
