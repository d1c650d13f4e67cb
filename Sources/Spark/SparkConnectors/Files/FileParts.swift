internal import LaneHost
internal import MillraceStreams
internal import SQLEngine
internal import SQLRuntime
internal import SQLValues
internal import SparkRuntime

/// Consecutive rows of a block.
struct RowSpan {
    let block: RowBlock
    let range: Range<Int>

    var bytes: Bytes { Bytes(rebasing: block.bytes[range]) }
}

/// Reads the rows of spans, and keeps their mapped pages from accumulating in memory.
struct SpanReader {
    private static let residentBytesMax = 4 << 20

    private let columnCount: Int
    private var blocks: [ObjectIdentifier: RowBlock] = [:]
    private var byteCount = 0

    init(columnCount: Int) { self.columnCount = columnCount }

    mutating func forEachRow(in span: RowSpan, _ body: (Bytes) throws -> Void) rethrows {
        var reader = ValueReader(span.bytes)
        while !reader.isAtEnd {
            let rest = reader.rest
            for _ in 0..<columnCount { reader.skip() }
            try body(Bytes(rebasing: rest.dropLast(reader.rest.count)))
        }
        blocks[ObjectIdentifier(span.block)] = span.block
        byteCount += span.range.count
        guard byteCount >= Self.residentBytesMax else { return }
        for block in blocks.values { block.releasePages() }
        (blocks, byteCount) = ([:], 0)
    }
}

/// The rows of one file, without the columns of `partitionBy`.
struct FilePart {
    /// Empty, or the partition directories with a slash at the end.
    let directory: String
    /// The partition of the DataFrame.
    let partition: Int
    /// Counts the files of the partition in the directory.
    let number: Int
    /// Each piece is encoded on its own. Their bounds depend only on the rows.
    var pieces: [[RowSpan]] = [[]]
    var byteCount = 0
}

/// The rows of one directory and one partition, in their order.
struct FileGroup {
    /// Where the files and their pieces end.
    struct Limits {
        /// The number of partitions that share the rows evenly.
        let shares: Int
        let rows: Int
        let bytes: Int
        let pieceBytes: Int
    }

    let directory: String
    let partition: Int
    var spans: [RowSpan] = []
    var rowCount = 0

    /// Divides the rows into files. Without rows, there is one empty file.
    func parts(_ limits: Limits, reader: inout SpanReader) -> [FilePart] {
        var parts: [FilePart] = []
        var part = FilePart(directory: directory, partition: partition, number: 0)
        let shares = min(limits.shares, rowCount)
        var (index, rows, pieceBytes) = (0, 0, 0)
        for span in spans {
            var (start, end) = (span.range.lowerBound, span.range.lowerBound)
            func endSpan() {
                guard start < end else { return }
                part.pieces[part.pieces.count - 1].append(
                    RowSpan(block: span.block, range: start..<end))
                start = end
            }
            reader.forEachRow(in: span) { row in
                let own = shares == 1 ? partition : partition + index * shares / rowCount
                if own != part.partition || rows >= limits.rows || part.byteCount >= limits.bytes {
                    endSpan()
                    parts.append(part)
                    let number = own == part.partition ? part.number + 1 : 0
                    part = FilePart(directory: directory, partition: own, number: number)
                    (rows, pieceBytes) = (0, 0)
                } else if pieceBytes >= limits.pieceBytes {
                    endSpan()
                    part.pieces.append([])
                    pieceBytes = 0
                }
                (index, rows) = (index + 1, rows + 1)
                end += row.count
                pieceBytes += row.count
                part.byteCount += row.count
            }
            endSpan()
        }
        return parts + [part]
    }
}

/// Sorts rows into groups. Whenever its buffers are full, it moves them to a temporary file.
struct FileGrouper {
    private static let bufferedBytesMax = 32 << 20

    private var groups: [FileGroup] = []
    private var buffers: [[UInt8]] = []
    /// By partition and directory. As strings, some different directories would be equal.
    private var indices: [[UInt8]: Int] = [:]
    private var bufferedBytes = 0
    private var file: TemporaryFile?

    /// The index of a group, which is created at its first use.
    mutating func group(directory: String, partition: Int) -> Int {
        let name = Array("\(partition)/\(directory)".utf8)
        if let index = indices[name] { return index }
        indices[name] = groups.count
        groups.append(FileGroup(directory: directory, partition: partition))
        buffers.append([])
        return groups.count - 1
    }

    /// Adds some columns of the cursor's row.
    mutating func add(_ columns: [Int], of cursor: StoredRows.Cursor, to group: Int) throws {
        for column in columns {
            buffers[group].append(contentsOf: cursor.cells[column])
            bufferedBytes += cursor.cells[column].count
        }
        groups[group].rowCount += 1
        guard bufferedBytes >= Self.bufferedBytesMax else { return }
        let target = if let file { file } else { try TemporaryFile() }
        file = target
        try flush { try RowBlock(appending: $0, to: target, rowCount: 0) }
    }

    consuming func finish() -> [FileGroup] {
        if bufferedBytes > 0 { flush { RowBlock(copying: $0, rowCount: 0) } }
        return groups
    }

    private mutating func flush(_ store: (Bytes) throws -> RowBlock) rethrows {
        var (joined, ends) = ([UInt8](), [(group: Int, end: Int)]())
        joined.reserveCapacity(bufferedBytes)
        for index in buffers.indices where !buffers[index].isEmpty {
            joined += buffers[index]
            buffers[index] = []
            ends.append((index, joined.count))
        }
        let block = try joined.withUnsafeBufferPointer(store)
        var start = 0
        for (group, end) in ends {
            groups[group].spans.append(RowSpan(block: block, range: start..<end))
            start = end
        }
        bufferedBytes = 0
    }
}
