internal import LaneHost
package import MillraceStreams
package import SQLEngine
internal import SQLRuntime
package import SQLValues
package import SparkWire

/// Immutable rows in `ValueWriter`'s encoding. Large results are kept in a temporary file.
package final class StoredRows: FixedRows, Sequence {
    package let types: [SQLType]
    package let count: Int
    package let byteCount: Int
    package let blocks: [RowBlock]

    private init(types: [SQLType], blocks: [RowBlock]) {
        (self.types, self.blocks) = (types, blocks)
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
            let (cursor, output) = (Cursor(self), BatchBuilder(types, receive: body))
            let paths = types.indices.map { [$0] }
            while cursor.advance() { cursor.append(paths, to: output) }
            withExtendedLifetime(cursor, output.flush)
        }
    }

    /// Whether both have equal rows in the same order.
    func isEqual(to other: StoredRows) -> Bool {
        guard count == other.count, byteCount == other.byteCount else { return false }
        let (left, right) = (Cursor(self), Cursor(other))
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
            (owner, blocks, cells) = (rows, rows.blocks[...], .allocate(capacity: rows.types.count))
            cells.initialize(repeating: .empty)
        }

        deinit { cells.deallocate() }

        /// Moves on to a block with rows left, if there is one.
        private func findRows() -> Bool {
            while rowsLeft == 0 {
                current?.releasePages()
                current = blocks.popFirst()
                guard let current else { return false }
                (reader, rowsLeft) = (ValueReader(current.bytes), current.rowCount)
            }
            return true
        }

        /// Moves past about this many bytes of rows.
        /// - Returns: a cursor over them; nil at the end.
        func take(bytes: Int) -> Cursor? {
            guard findRows() else { return nil }
            let piece = Cursor(owner)
            (piece.blocks, piece.current, piece.reader) = ([], current, reader)
            let (size, rows) = (reader.rest.count, rowsLeft)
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

        /// Adds the current row to a batch.
        /// - Parameter paths: for each column of the batch, as in `ScanColumn.path`.
        func append(_ paths: [[Int]], to output: BatchBuilder) {
            let row = output.addRow(RowDetails())
            // A later field of the same struct continues here, so a wide one is passed only once.
            var sibling = (parent: ArraySlice<Int>(), next: 0, rest: ValueReader(.empty))
            for (path, column) in zip(paths, output.columns) {
                var value = ValueReader(cells[path[0]])
                guard path.count > 1, let last = path.last else {
                    value.read(into: column, at: row, borrows: true)
                    continue
                }

                if last >= sibling.next, path.dropLast() == sibling.parent {
                    value = sibling.rest
                    for _ in sibling.next..<last { value.skip() }
                } else {
                    for field in path.dropFirst() {
                        value = ValueReader(value.bytes() ?? .empty)
                        for _ in 0..<field { value.skip() }
                    }
                }
                value.read(into: column, at: row, borrows: true)
                sibling = (path.dropLast(), last + 1, value)
            }
        }
    }

    /// Collects rows. One thread may use it at a time.
    package final class Builder {
        private static let blockBytes = 2 << 20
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
        package init(types: [SQLType], memoryBytes: Int = 16 << 20) {
            (self.types, self.memoryBytes) = (types, memoryBytes)
        }

        /// The size of the rows that were added one by one.
        package var byteCount: Int { sealedBytes + writer.count }

        /// Adds each row as often as its weight says. Retractions are skipped.
        package func append(_ batch: Batch) { append(batch, sign: 1) }

        /// - Parameter sign: With -1, only the retractions are added.
        func append(_ batch: Batch, sign: Int64) {
            for row in batch.rows {
                for _ in 0..<Swift.max(sign * batch.details[row].weight, 0) {
                    writer.appendExactly(batch.columns, at: row)
                    endRow()
                }
            }
        }

        package func append(_ row: [SQLValue]) {
            for index in types.indices {
                let value = index < row.count ? row[index] : .null
                if case .real(let real) = value {
                    writer.appendExactly(real)
                } else {
                    writer.append(value)
                }
            }
            endRow()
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
                guard block.isMapped else {
                    append(encoded: block.bytes, rowCount: block.rowCount)
                    continue
                }
                seal()
                blocks.append(block)
                count += block.rowCount
            }
            if let failure { throw failure }
        }

        /// Adds rows as a `RowBlock` has them.
        package func append(encoded bytes: Bytes, rowCount: Int) {
            writer.append(raw: bytes)
            (count, unsealedRows) = (count + rowCount, unsealedRows + rowCount)
            if writer.count >= Self.blockBytes { seal() }
        }

        /// Adds the row that `encode` writes, with one value for each type.
        package func appendRow(_ encode: (ValueWriter) -> Void) {
            encode(writer)
            endRow()
        }

        /// Returns the rows so far. More can be added afterwards.
        package func finish() throws(SparkError) -> StoredRows {
            seal()
            if let failure { throw failure }
            return StoredRows(types: types, blocks: blocks)
        }

        /// Returns the rows so far, and starts again without any.
        func take() throws(SparkError) -> StoredRows {
            defer { (blocks, file, sealedBytes, count) = ([], nil, 0, 0) }
            return try finish()
        }

        private func endRow() {
            count += 1
            unsealedRows += 1
            if writer.count >= Self.blockBytes { seal() }
        }

        private func seal() {
            guard unsealedRows > 0 else { return }
            defer { (unsealedRows, _) = (0, writer.reset()) }
            guard failure == nil else { return }
            sealedBytes += writer.count
            guard sealedBytes > memoryBytes, writer.count > 0 else {
                return blocks.append(RowBlock(copying: writer.bytes, rowCount: unsealedRows))
            }
            do throws(SpillError) {
                let target = if let file { file } else { try TemporaryFile() }
                file = target
                blocks.append(
                    try RowBlock(appending: writer.bytes, to: target, rowCount: unsealedRows))
            } catch {
                guard sealedBytes <= Self.bytesWithoutDisk else {
                    return failure = SparkError(.runtime, error.description)
                }
                blocks.append(RowBlock(copying: writer.bytes, rowCount: unsealedRows))
            }
        }
    }
}

extension ValueWriter {
    /// Unlike `append(real:)`, this keeps the sign of a zero.
    fileprivate func appendExactly(_ real: Double) {
        guard real == 0 else { return append(real: real) }
        append(byte: 9)
        append(fixed: real.bitPattern.littleEndian)
    }

    /// Appends a row as `StoredRows` holds it.
    @inline(__always)
    package func appendExactly(_ columns: [Column], at row: Int) {
        for column in columns {
            if column.storage == .real, !column.nulls[row] {
                appendExactly(column.reals[row])
            } else {
                append(column, at: row)
            }
        }
    }

    /// Appends bytes or NULL.
    package func append(optional bytes: Bytes?) {
        if let bytes { append(bytes: bytes) } else { appendNull() }
    }
}
