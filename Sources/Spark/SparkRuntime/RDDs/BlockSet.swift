internal import MillraceStreams
internal import SQLEngine
internal import SQLPython
package import SQLValues
internal import SparkWire
internal import Synchronization

/// The data of an RDD or a broadcast: for each partition, a list of blocks that only Python
/// decodes. Large sets are in a temporary file.
package final class BlockSet: Sendable {
    /// Bytes that stay valid as long as this value.
    package struct Block: Sendable {
        fileprivate let owner: RowBlock
        /// The task that has written it.
        let task: Int
        /// Any thread may read them: they never change, and `owner` keeps them allocated.
        nonisolated(unsafe) let bytes: Bytes

        /// Reads the bytes, and lets those in a file leave the resident memory again.
        package func withBytes<Result>(_ body: (UnsafeBufferPointer<UInt8>) throws -> Result)
            rethrows -> Result
        {
            defer { owner.releasePages() }
            return try body(bytes)
        }
    }

    /// Collects blocks in any order of their partitions.
    package final class Builder {
        let rows: StoredRows.Builder

        /// - Parameter budget: The memory of the process. All sets share a quarter of it.
        package init(budget: Int) {
            let room = budget / 4 - BlockSet.heapBytes.load(ordering: .relaxed)
            rows = StoredRows.Builder(
                types: BlockSet.rowTypes, memoryBytes: min(max(room, 0), 16 << 20))
        }

        package func add(_ block: UnsafeBufferPointer<UInt8>, to partition: Int, task: Int = 0) {
            rows.appendRow {
                $0.append(integer: Int64(task))
                $0.append(integer: Int64(partition))
                $0.append(bytes: block)
            }
        }

        /// Passes on the blocks in the order in which they were added.
        package func forEach(_ body: (_ task: Int, _ partition: Int, Block) throws -> Void) throws {
            try BlockSet.forEach(in: try rows.finish(), body)
        }

        /// Blocks for other partitions than `0..<count` are left out.
        package func finish(partitions count: Int) throws -> BlockSet {
            var partitions = [[Block]](repeating: [], count: count)
            try forEach { _, partition, block in
                if partitions.indices.contains(partition) { partitions[partition].append(block) }
            }
            return BlockSet(partitions)
        }
    }

    /// The task that has written a block, the block's partition, and its bytes.
    package static let rowTypes: [SQLType] = [.int, .int, .bytes]
    private static let heapBytes = Atomic(0)

    package let partitions: [[Block]]
    package let byteCount: Int
    let ownHeapBytes: Int

    init(_ partitions: [[Block]]) {
        self.partitions = partitions
        byteCount = partitions.joined().reduce(0) { $0 + $1.bytes.count }
        ownHeapBytes = partitions.joined().reduce(0) {
            $0 + ($1.owner.isMapped ? 0 : $1.bytes.count)
        }
        Self.heapBytes.add(ownHeapBytes, ordering: .relaxed)
    }

    /// Joins the partitions with equal numbers.
    package convenience init(joining sets: [BlockSet]) {
        let count = sets.map(\.partitions.count).max() ?? 0
        self.init(
            (0..<count).map { index in sets.flatMap { $0.partitions.dropFirst(index).first ?? [] } }
        )
    }

    deinit { Self.heapBytes.subtract(ownHeapBytes, ordering: .relaxed) }

    /// - Parameter rows: Have the `rowTypes`.
    static func forEach(
        in rows: StoredRows, _ body: (_ task: Int, _ partition: Int, Block) throws -> Void
    ) rethrows {
        for owner in rows.blocks {
            var reader = ValueReader(owner.bytes)
            defer { owner.releasePages() }
            for _ in 0..<owner.rowCount {
                let task = Int(reader.integer() ?? 0)
                let partition = Int(reader.integer() ?? 0)
                let block = Block(owner: owner, task: task, bytes: reader.bytes() ?? .empty)
                try body(task, partition, block)
            }
        }
    }
}

// Conversions between the rows of DataFrames and column blocks.
extension BlockSet {
    /// The rows of one partition that are not in a block yet.
    private final class OpenBlock {
        let batch: BatchBuilder
        var byteCount = 0

        init(_ batch: BatchBuilder) { self.batch = batch }
    }

    static let columnBlockBytes = 1 << 20

    package static func encode(_ division: RowDivision, budget: Int) throws -> BlockSet {
        try encode(
            division.rows, columns: 0..<division.width, budget: budget,
            isConsecutive: division.ends != nil, partition: division.makeAssigner()
        ).finish(partitions: division.count)
    }

    private static func encode(
        _ rows: StoredRows, columns: Range<Int>, budget: Int, isConsecutive: Bool,
        partition: (StoredRows.Cursor) -> Int
    ) -> Builder {
        let result = Builder(budget: budget)
        let writer = ValueWriter()
        let row = StoredRows.Cursor(rows)
        let types = Array(rows.types[columns])
        let unpacker = RowUnpacker(width: rows.types.count, paths: columns.map { [$0] })
        var open: [Int: OpenBlock] = [:]
        var current: (number: Int, block: OpenBlock)?
        while row.advance() {
            let number = partition(row)
            if current?.number != number {
                if isConsecutive { open.popFirst()?.value.batch.flush() }
                let block =
                    open[number]
                    ?? OpenBlock(
                        BatchBuilder(types) {
                            ColumnBlock.write($0, to: writer.reset())
                            result.add(writer.bytes, to: number)
                        })
                open[number] = block
                current = (number, block)
            }
            guard let block = current?.block else { continue }
            _ = unpacker.read(row.row, count: 1, into: block.batch)
            if block.batch.count == 1 { block.byteCount = 0 }
            block.byteCount += row.row.count
            if block.byteCount > columnBlockBytes { block.batch.flush() }
        }
        withExtendedLifetime(row) { for block in open.values { block.batch.flush() } }
        return result
    }

    /// Decodes column blocks. A further INT column has the partition of each row.
    package func rows(types: [SQLType]) throws -> StoredRows {
        let rows = StoredRows.Builder(types: types + [.int])
        for (number, blocks) in partitions.enumerated() {
            func addRow(_ encode: (ValueWriter) -> Void) {
                rows.appendRow {
                    encode($0)
                    $0.append(integer: Int64(number))
                }
            }

            for block in blocks {
                try block.withBytes { try ColumnBlock.read($0, as: types, addRow: addRow) }
            }
        }
        return try rows.finish()
    }
}
