internal import LaneHost
internal import MillraceStreams
internal import SQLEngine
package import SQLValues
package import SparkWire

extension StoredRows {
    /// Stores the rows that `decode` reads from Arrow streams.
    package static func decoding(
        _ types: [SQLType], _ decode: (any ArrowValueSink) throws(SparkError) -> Void
    ) throws(SparkError) -> StoredRows {
        let sink = DecodedRows(types)
        try decode(sink)
        return try sink.finish()
    }
}

/// Encodes the values of Arrow streams as `StoredRows` holds them.
private final class DecodedRows: ArrowValueSink {
    private static let blockBytes = 2 << 20

    private let builder: StoredRows.Builder
    private let writer = ValueWriter()
    @exclusivity(unchecked) private var rowCount = 0

    init(_ types: [SQLType]) { builder = StoredRows.Builder(types: types) }

    func appendNull() { writer.appendNull() }
    func append(integer: Int64) { writer.append(integer: integer) }
    func append(real: Double) { writer.append(real: real) }
    func append(decimal: Int128) { writer.append(decimal: decimal) }
    func append(bytes: Bytes) { writer.append(bytes: bytes) }

    func beginNested() -> Int { writer.openNestedValue() }
    func endNested(_ start: Int) { writer.closeNestedValue(at: start) }

    func endRow() {
        rowCount += 1
        if writer.count >= Self.blockBytes { flush() }
    }

    func finish() throws(SparkError) -> StoredRows {
        flush()
        return try builder.finish()
    }

    private func flush() {
        builder.append(encoded: writer.bytes, rowCount: rowCount)
        writer.reset()
        rowCount = 0
    }
}

/// Encodes a result as Arrow streams, each with one batch.
package struct ArrowResult {
    package typealias Stream = (bytes: [UInt8], rowCount: Int)

    private static let batchRows = 10_000
    /// One thread encodes consecutive blocks of at least this size.
    private static let taskBytes = 1 << 20
    /// Limits the memory of the encoded batches that wait for the client.
    private static let tasksMax = 4

    private let types: [SQLType]
    /// Has the schema and no arrays.
    private let emptyWriter: ArrowWriter

    /// - Parameter timeZone: The zone that is declared for TIMESTAMP_LTZ columns.
    package init(_ fields: [SparkField], timeZone: String) throws(SparkError) {
        types = fields.map(\.type)
        emptyWriter = try ArrowWriter(fields, timeZone: timeZone)
    }

    /// One stream with all rows of a small result.
    package func stream(of rows: [[SQLValue]]) throws(SparkError) -> [UInt8] {
        try encode(try StoredRows(types: types, rows: rows).blocks, batchRows: .max)[0].bytes
    }

    /// Passes on at least one stream. Other threads encode the next ones meanwhile.
    package func forEachStream(
        of rows: StoredRows, threads: Int, _ send: (Stream) throws(SparkError) -> Void
    ) throws(SparkError) {
        var blocks = rows.blocks[...]
        var tasks: [LaneThreads.Ahead<[Stream]>] = []
        func addTask() {
            var taken: [RowBlock] = []
            var bytes = 0
            while bytes < Self.taskBytes, let block = blocks.popFirst() {
                taken.append(block)
                bytes += block.bytes.count
            }

            // The caller would only wait for the first task.
            let task = LaneThreads.Ahead(threads: tasks.isEmpty ? 1 : threads) { [self, taken] in
                try encode(taken, batchRows: Self.batchRows)
            }
            tasks.append(task)
        }

        repeat {
            if tasks.isEmpty { addTask() }
            while !blocks.isEmpty, tasks.count < min(threads, Self.tasksMax) { addTask() }

            let streams: [Stream]
            do { streams = try tasks.removeFirst().result() } catch {
                throw SparkError(running: error)
            }
            for stream in streams { try send(stream) }
        } while !blocks.isEmpty || !tasks.isEmpty
    }

    private func encode(_ blocks: [RowBlock], batchRows: Int) throws(SparkError) -> [Stream] {
        let buffers = ArrowBuffers(types)
        var streams: [Stream] = []
        for block in blocks {
            var rest = block.bytes
            var left = block.rowCount
            while left > 0 {
                if buffers.rowCount == batchRows { streams.append(try drain(buffers)) }
                let count = min(left, batchRows - buffers.rowCount)
                rest = buffers.append(rest, count: count)
                left -= count
            }
            block.releasePages()
        }
        return streams + [try drain(buffers)]
    }

    private func drain(_ buffers: ArrowBuffers) throws(SparkError) -> Stream {
        let count = buffers.rowCount
        var writer = emptyWriter
        do {
            try buffers.moveArrays { writer.addArray(count: $0, nullCount: $1, buffers: $2) }
        } catch { throw SparkError(.runtime, error.description) }
        return withExtendedLifetime(buffers) { (writer.stream(rowCount: count), count) }
    }
}
