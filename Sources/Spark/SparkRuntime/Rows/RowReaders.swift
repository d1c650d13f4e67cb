internal import MillraceStreamCore
package import SQLEngine

/// Reads columns of `StoredRows`.
package final class StoredRowReader: RowReader {
    private let cursor: StoredRows.Cursor
    private let paths: [[Int]]
    private lazy var unpacker = RowUnpacker(width: cursor.cells.count, paths: paths)

    /// - Parameter paths: For each column of the scan, as in `ScanColumn.path`.
    private init(_ cursor: StoredRows.Cursor, paths: [[Int]]) {
        self.cursor = cursor
        self.paths = paths
    }

    /// - Parameter paths: The values to read; nil for all columns.
    package convenience init(_ rows: StoredRows, paths: [[Int]]? = nil) {
        self.init(StoredRows.Cursor(rows), paths: paths ?? rows.types.indices.map { [$0] })
    }

    package func read(into output: BatchBuilder) -> Bool {
        cursor.read(into: output, with: unpacker)
    }

    package func split(bytes: Int) -> RowSplit {
        cursor.take(bytes: bytes).map { .piece(StoredRowReader($0, paths: paths)) } ?? .end
    }
}

/// Reads the numbers of `spark.range`.
final class NumberReader: Scan {
    private struct Split: StatusRecord {
        var start: Int64
        var count: UInt64
        var step: Int64
    }

    /// What a row is assumed to cost, compared with a byte of a file.
    private static let rowBytes = 32
    private static let splitsMax = 1 << 16

    private var next: Int64
    private var count: UInt64
    private let step: Int64

    private init(from start: Int64, count: UInt64, step: Int64) {
        next = start
        self.count = count
        self.step = step
    }

    /// - Precondition: `step` is not 0.
    convenience init(from start: Int64, to end: Int64, step: Int64) {
        let distance = (Int128(end) - Int128(start)) * Int128(step.signum())
        let count = (distance + Int128(step.magnitude) - 1) / Int128(step.magnitude)
        self.init(from: start, count: UInt64(max(count, 0)), step: step)
    }

    var byteCount: Int { Int(min(count, 1 << 40)) * Self.rowBytes }

    var rowCount: Int { Int(min(count, 1 << 50)) }

    func read(into output: BatchBuilder) -> Bool {
        for _ in 0..<min(count, UInt64(Batch.capacity)) {
            let row = output.addRow(RowDetails())
            for column in output.columns { column.set(row, integer: next) }
            next = next &+ step
            count = count - 1
        }
        return count > 0
    }

    func split(bytes: Int) -> RowSplit {
        let taken = min(count, UInt64(max(bytes / Self.rowBytes, 1)))
        guard taken > 0 else { return .end }
        defer {
            next = next &+ Int64(taken) &* step
            count = count - taken
        }
        return .piece(NumberReader(from: next, count: taken, step: step))
    }

    func plan(_ sizes: SplitSizes) throws -> ScanPlan? {
        let each = max(sizes.bytes(ofTotal: byteCount), byteCount / Self.splitsMax)
        let rest = NumberReader(from: next, count: count, step: step)
        var splits: [ScanPlan.Split] = []
        while case .piece(let piece as NumberReader) = rest.split(bytes: each) {
            guard splits.count <= 2 * Self.splitsMax else { return nil }
            let split = Split(start: piece.next, count: piece.count, step: step)
            splits.append(ScanPlan.Split(try split.json, byteCount: piece.byteCount))
        }
        return ScanPlan(shared: [], splits: splits)
    }

    func reader(of content: [UInt8]) throws -> any RowReader {
        let split = try Split.read(content)
        return NumberReader(from: split.start, count: split.count, step: split.step)
    }
}
