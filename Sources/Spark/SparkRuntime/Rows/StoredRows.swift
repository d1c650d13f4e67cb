internal import LaneHost
package import MillraceStreams
package import SQLEngine
package import SQLValues
package import SparkWire

/// Immutable rows in `ValueWriter`'s encoding. Large results are kept in a temporary file.
package final class StoredRows: FixedRows, Sequence {
    package let types: [SQLType]
    package let count: Int
    package let byteCount: Int
    package let blocks: [RowBlock]

    init(types: [SQLType], blocks: [RowBlock]) {
        self.types = types
        self.blocks = blocks
        count = blocks.reduce(0) { $0 + $1.rowCount }
        byteCount = blocks.reduce(0) { $0 + $1.bytes.count }
    }

    package convenience init(
        types: [SQLType], rows: some Sequence<[SQLValue]>
    ) throws(SparkError) {
        let builder = Builder(types: types)
        for row in rows { builder.append(row) }
        self.init(types: types, blocks: try builder.finish().blocks)
    }

    package var underestimatedCount: Int { count }

    package func makeIterator() -> AnyIterator<[SQLValue]> {
        let cursor = Cursor(self)
        return AnyIterator { [types] in
            guard cursor.advance() else { return nil }
            return types.indices.map {
                var reader = ValueReader(cursor.cells[$0])
                return reader.value(types[$0])
            }
        }
    }

    package func forEachBatch(_ body: (Batch) -> Void) {
        withoutActuallyEscaping(body) { body in
            let cursor = Cursor(self)
            let output = BatchBuilder(types, receive: body)
            let unpacker = RowUnpacker(width: types.count)
            while cursor.read(into: output, with: unpacker) {}
            withExtendedLifetime(cursor, output.flush)
        }
    }

    /// Whether both have equal rows in the same order.
    func isEqual(to other: StoredRows) -> Bool {
        guard count == other.count, byteCount == other.byteCount else { return false }
        let left = Cursor(self)
        let right = Cursor(other)
        while left.advance(), right.advance() {
            guard compareBytes(left.row, right.row) == 0 else { return false }
        }
        return true
    }

    /// Reads rows without copying them. Their bytes are valid as long as the cursor.
    package final class Cursor {
        /// The encoded values of the current row.
        package let cells: UnsafeMutableBufferPointer<Bytes>
        /// The blocks that are not read yet.
        private var blocks: ArraySlice<RowBlock>
        /// Keeps the bytes of earlier rows alive.
        private let owner: StoredRows
        private var current: RowBlock?
        private var reader = ValueReader(.empty)
        private var rowsLeft = 0

        package init(_ rows: StoredRows) {
            owner = rows
            blocks = rows.blocks[...]
            cells = .allocate(capacity: rows.types.count)
            cells.initialize(repeating: .empty)
        }

        deinit { cells.deallocate() }

        /// Moves on to a block with rows left, if there is one.
        private func findRows() -> Bool {
            while rowsLeft == 0 {
                current?.releasePages()
                current = blocks.popFirst()
                guard let current else { return false }
                reader = ValueReader(current.bytes)
                rowsLeft = current.rowCount
            }
            return true
        }

        /// Moves past about this many bytes of rows.
        /// - Returns: a cursor over them; nil at the end.
        func take(bytes: Int) -> Cursor? {
            guard findRows() else { return nil }
            let piece = Cursor(owner)
            piece.blocks = []
            piece.current = current
            piece.reader = reader
            let size = reader.rest.count
            let rows = rowsLeft
            // Skipping rows takes time, so a block is divided only if it is much too large.
            if size <= 3 * bytes { rowsLeft = 0 }
            while rowsLeft > 0, size - reader.rest.count < bytes { _ = advance() }
            piece.rowsLeft = rows - rowsLeft
            if rowsLeft == 0 { current = nil }
            return piece
        }

        /// - Returns: false after the last row.
        package func advance() -> Bool {
            guard rowsLeft > 0 || findRows() else { return false }
            rowsLeft -= 1
            var reader = reader
            for index in cells.indices { cells[index] = reader.skip() }
            self.reader = reader
            return true
        }

        /// The encoded values of the current row, joined.
        package var row: Bytes {
            Bytes(start: cells.first?.baseAddress, count: cells.reduce(0) { $0 + $1.count })
        }

        package func bytes(_ column: Int) -> Bytes? {
            var reader = ValueReader(cells[column])
            return reader.bytes()
        }

        package func integer(_ column: Int) -> Int64? {
            var reader = ValueReader(cells[column])
            return reader.integer()
        }

        /// Adds up to one batch of the next rows to `output`.
        /// - Returns: false at the end.
        func read(into output: BatchBuilder, with unpacker: RowUnpacker) -> Bool {
            var wanted = Batch.capacity
            while wanted > 0 {
                guard findRows() else { return false }
                let count = Swift.min(wanted, rowsLeft)
                reader = ValueReader(unpacker.read(reader.rest, count: count, into: output))
                rowsLeft -= count
                wanted -= count
            }
            return true
        }
    }

    /// Collects rows. One thread may use it at a time.
    package final class Builder {
        package static let usualMemoryBytes = 16 << 20
        private static let blockBytes = 2 << 20
        /// Smaller blocks are joined when they are adopted.
        private static let sharedBytesMin = 512 << 10
        /// What stays in memory if no file can be written.
        private static let bytesWithoutDisk = 32 << 20

        private let types: [SQLType]
        private let memoryBytes: Int
        private let writer = ValueWriter()
        private var blocks: [RowBlock] = []
        private var file: TemporaryFile?
        private var unsealedRows = 0
        private var sealedBytes = 0
        package private(set) var count = 0
        /// Why rows were lost. `finish` throws it.
        private(set) var failure: SparkError?

        /// - Parameter memoryBytes: Rows beyond this size go to a temporary file.
        package init(types: [SQLType], memoryBytes: Int = usualMemoryBytes) {
            self.types = types
            self.memoryBytes = memoryBytes
        }

        /// The size of the rows that were added one by one.
        package var byteCount: Int { sealedBytes + writer.count }

        /// Adds each row as often as its weight says. Retractions are skipped.
        package func append(_ batch: Batch) { append(batch, sign: 1) }

        /// - Parameter sign: With -1, only the retractions are added.
        func append(_ batch: Batch, sign: Int64) {
            let rows = batch.rows
            let details = batch.details
            var start = 0
            // The rows between those with other weights are written together.
            for index in rows.indices where details[rows[index]].weight != sign {
                if start < index { append(batch.columns, rows: rows[start..<index]) }
                for _ in 0..<Swift.max(sign * details[rows[index]].weight, 0) {
                    append(batch.columns, rows: rows[index...index])
                }
                start = index + 1
            }
            append(batch.columns, rows: rows[start...])
        }

        private func append(_ columns: [Column], rows: Selection.SubSequence) {
            var rest = rows
            while !rest.isEmpty {
                let written = RowPacker().append(
                    columns, rows: Selection(rebasing: rest), to: writer, upTo: Self.blockBytes)
                endRows(written)
                rest = rest.dropFirst(written)
            }
        }

        package func append(_ row: [SQLValue]) {
            for index in types.indices { writer.append(index < row.count ? row[index] : .null) }
            endRows(1)
        }

        /// Shares the memory of `rows`, which must have the same types.
        package func append(contentsOf rows: StoredRows) {
            seal()
            blocks += rows.blocks
            count += rows.count
        }

        /// Like `append(contentsOf:)`, but rows in memory count towards this builder's limit.
        func adopt(_ rows: StoredRows) throws(SparkError) {
            for block in rows.blocks {
                guard block.isMapped || block.bytes.count >= Self.sharedBytesMin else {
                    append(encoded: block.bytes, rowCount: block.rowCount)
                    continue
                }
                seal()
                if block.isMapped || !spill(block.bytes, rowCount: block.rowCount) {
                    blocks.append(block)
                }
                count += block.rowCount
            }
            if let failure { throw failure }
        }

        /// Adds rows as a `RowBlock` has them.
        package func append(encoded bytes: Bytes, rowCount: Int) {
            writer.append(raw: bytes)
            endRows(rowCount)
        }

        /// Adds the row that `encode` writes, with one value for each type.
        package func appendRow(_ encode: (ValueWriter) -> Void) {
            encode(writer)
            endRows(1)
        }

        /// Returns the rows so far. More can be added afterwards.
        package func finish() throws(SparkError) -> StoredRows {
            seal()
            if let failure { throw failure }
            return StoredRows(types: types, blocks: blocks)
        }

        /// Returns the rows so far, and starts again without any.
        func take() throws(SparkError) -> StoredRows {
            defer {
                blocks = []
                file = nil
                sealedBytes = 0
                count = 0
            }
            return try finish()
        }

        private func endRows(_ added: Int) {
            count += added
            unsealedRows += added
            if writer.count >= Self.blockBytes { seal() }
        }

        private func seal() {
            guard unsealedRows > 0 else { return }
            if !spill(writer.bytes, rowCount: unsealedRows) {
                blocks.append(RowBlock(copying: writer.bytes, rowCount: unsealedRows))
            }
            unsealedRows = 0
            writer.reset()
        }

        /// Counts the rows of a block, and adds them through the file if they exceed the memory.
        /// - Returns: false if the caller must add them in memory.
        private func spill(_ bytes: Bytes, rowCount: Int) -> Bool {
            guard failure == nil else { return true }
            sealedBytes += bytes.count
            guard sealedBytes > memoryBytes, bytes.count > 0 else { return false }

            do throws(SpillError) {
                let target = if let file { file } else { try TemporaryFile() }
                file = target
                blocks.append(try RowBlock(appending: bytes, to: target, rowCount: rowCount))
            } catch {
                guard sealedBytes > Self.bytesWithoutDisk else { return false }
                failure = SparkError(.runtime, error.description)
            }
            return true
        }
    }
}
