internal import MillraceBase
internal import MillraceStreams

/// Encodes rows as Parquet files with flat, optional columns.
final class ParquetEncoder: FileEncoder {
    private static let magic = Array("PAR1".utf8)

    private let reader: RowReader
    private let rowGroupBytes: Int
    private let pageWriter: PageWriter
    /// For each written column, its index in the reader's schema.
    private let columns: [Int]
    private let writers: UnsafeMutablePointer<ColumnWriter>
    private var footer: ParquetFooter
    private var fileBytes = 0
    private var group = (rows: 0, bytes: 0)

    init(_ reader: RowReader, columns: [Int], options: ParquetOptions) {
        let written = columns.map { reader.schema.columns[$0] }
        (self.reader, self.columns, rowGroupBytes) = (reader, columns, options.rowGroupBytes)
        pageWriter = PageWriter(options.compression)
        footer = ParquetFooter(columns: written, compression: options.compression)
        writers = .allocate(capacity: columns.count)
        for (index, column) in written.enumerated() {
            (writers + index).initialize(to: ColumnWriter(column.type))
        }
    }

    deinit {
        writers.deinitialize(count: columns.count)
        writers.deallocate()
    }

    func start(to output: FileOutput) throws {
        for index in columns.indices { writers[index].reset() }
        (footer.rowGroups, fileBytes, group) = ([], Self.magic.count, (0, 0))
        try Self.magic.withUnsafeBytes(output)
    }

    func add(_ record: UnsafeBufferPointer<UInt8>, to output: FileOutput) throws {
        for index in columns.indices {
            try writers[index].add(reader[columns[index]], pageWriter: pageWriter)
        }
        group = (group.rows + 1, group.bytes + record.count)
        if group.bytes >= rowGroupBytes { try finishRowGroup(to: output) }
    }

    func finish(to output: FileOutput) throws {
        if group.rows > 0 { try finishRowGroup(to: output) }
        var end = ThriftWriter()
        footer.write(to: &end)
        let footerBytes = UInt32(end.bytes.count)
        end.bytes.writeLittleEndian(footerBytes)
        end.bytes.writeBytes(Self.magic)
        try end.bytes.withBytes(output)
    }

    private func finishRowGroup(to output: FileOutput) throws {
        var chunks: [ParquetChunk] = []
        for index in columns.indices {
            let chunk = try writers[index].finishChunk(
                at: fileBytes, pageWriter: pageWriter, to: output)
            fileBytes += chunk.storedBytes
            chunks.append(chunk)
        }
        footer.rowGroups.append((group.rows, chunks))
        group = (0, 0)
    }
}
