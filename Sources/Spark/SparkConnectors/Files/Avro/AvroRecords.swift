internal import MillraceConnectors
internal import MillraceSchemas
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues

/// The unread records of an Avro file, or of a piece of one.
final class AvroRecords {
    /// A decompressed block.
    private struct OpenBlock {
        var rest: ArraySlice<UInt8> = []
        var count = 0
    }

    let schema: WireSchema
    /// The header's entries from Spark.
    let sparkMetadata: [String: String]
    private let codec: AvroCodec
    /// Nil in a piece, which has all its blocks in `detached`.
    private let file: AvroBlockReader?
    private var detached: ArraySlice<AvroBlockReader.Block> = []
    private var block = OpenBlock()

    init(_ listed: ListedFile) throws {
        let file = try AvroBlockReader(listed.entry, in: listed.store)
        self.file = file
        codec = file.codec
        sparkMetadata = file.metadata.filter { $0.key.hasPrefix(CalendarRebase.keyPrefix) }

        do { schema = try WireSchema(avroOfFile: file.schema) } catch {
            throw BadFile(avroDamage: "\(error)")
        }
    }

    private init(pieceOf other: AvroRecords) {
        schema = other.schema
        sparkMetadata = other.sparkMetadata
        codec = other.codec
        file = nil
    }

    var isFinished: Bool { block.count == 0 && detached.isEmpty && file?.isAtEnd != false }

    /// Takes the next blocks, which another thread can then decompress and decode.
    /// - Returns: nil at the end, and before a block whose failure `read` must report.
    func detach(bytes: Int) -> AvroRecords? {
        let piece = AvroRecords(pieceOf: self)
        swap(&piece.block, &block)

        var left = bytes
        while left > 0, let next = try? file?.next() {
            piece.detached.append(next)
            left -= max(next.stored.count * (codec == .null ? 1 : 4), min(next.count, bytes) * 8)
        }
        return piece.isFinished ? nil : piece
    }

    /// Adds rows until the batch is full.
    /// - Parameter complete: Sets the columns of a row that the reader does not.
    /// - Returns: false at the end.
    func read(
        with reader: DatumReader, into output: BatchBuilder, complete: (Int) -> Void
    ) throws -> Bool {
        while !output.isFull {
            guard block.count > 0 else {
                guard try openNextBlock() else { return false }
                continue
            }

            let bytes = block.rest
            try bytes.withUnsafeBufferPointer { all in
                var rest = all
                while block.count > 0, !output.isFull {
                    let record = try decode(&rest, with: reader.decoder)
                    let row = output.addRow(RowDetails())
                    do { try reader.read(record, into: row) } catch {
                        output.removeLastRow()
                        throw error
                    }
                    complete(row)
                }
                block.rest = bytes.suffix(rest.count)
            }
        }
        return true
    }

    private func openNextBlock() throws -> Bool {
        guard let next = try detached.popFirst() ?? file?.next() else { return false }
        let bytes = try codec.decompress(next.stored)
        guard next.count <= bytes.count + SchemaLimits.emptyValues, next.count > 0 || bytes.isEmpty
        else { throw BadFile(avroDamage: "a block has a wrong record count") }

        block = OpenBlock(rest: bytes[...], count: next.count)
        return true
    }

    private func decode(
        _ rest: inout Bytes, with decoder: WireDecoder
    ) throws -> UnsafePointer<Datum> {
        let record: UnsafePointer<Datum>
        do { record = try decoder.decodeNext(&rest) } catch {
            throw BadFile(avroDamage: "\(error)")
        }

        block.count -= 1
        guard block.count > 0 || rest.isEmpty else {
            throw BadFile(avroDamage: "a block has bytes after its last record")
        }
        return record
    }
}
