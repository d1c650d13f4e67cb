internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkRuntime

/// Consecutive rows of a block.
struct RowSpan {
    let block: RowBlock
    let range: Range<Int>
    let rowCount: Int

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
        didRead(span)
    }

    /// Removes the first rows of a span, up to the one that reaches either limit.
    mutating func take(from span: inout RowSpan, rows: Int, bytes: Int) -> RowSpan {
        var first = span
        if rows < span.rowCount || bytes < span.range.count {
            let extent = RowPacking.measure(
                span.bytes, width: columnCount, rowsMax: rows, bytesMax: bytes)
            first = RowSpan(
                block: span.block, range: span.range.prefix(extent.bytes), rowCount: extent.rows)
            didRead(first)
        }

        span = RowSpan(
            block: span.block, range: first.range.upperBound..<span.range.upperBound,
            rowCount: span.rowCount - first.rowCount)
        return first
    }

    mutating func didRead(_ span: RowSpan) {
        blocks[ObjectIdentifier(span.block)] = span.block
        byteCount += span.range.count
        guard byteCount >= Self.residentBytesMax else { return }
        for block in blocks.values { block.releasePages() }
        blocks = [:]
        byteCount = 0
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
        var index = 0
        var rows = 0
        var pieceBytes = 0
        for var rest in spans {
            while !rest.range.isEmpty {
                let share = index * shares / rowCount
                let own = partition + share
                if own != part.partition || rows >= limits.rows || part.byteCount >= limits.bytes {
                    parts.append(part)
                    let number = own == part.partition ? part.number + 1 : 0
                    part = FilePart(directory: directory, partition: own, number: number)
                    rows = 0
                    pieceBytes = 0
                } else if pieceBytes >= limits.pieceBytes {
                    part.pieces.append([])
                    pieceBytes = 0
                }

                let shareEnd = ((share + 1) * rowCount + shares - 1) / shares
                let span = reader.take(
                    from: &rest, rows: min(shareEnd - index, limits.rows - rows),
                    bytes: min(limits.bytes - part.byteCount, limits.pieceBytes - pieceBytes))
                part.pieces[part.pieces.count - 1].append(span)
                part.byteCount += span.range.count
                pieceBytes += span.range.count
                index += span.rowCount
                rows += span.rowCount
            }
        }
        return parts + [part]
    }
}
