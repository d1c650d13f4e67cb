package import MillraceBase
internal import MillraceRecords

/// The content of a remote segment's `.meta` object.
package struct RemoteIndex: Sendable {
    /// Whole batches that are downloaded together.
    package struct Chunk: Sendable {
        package var end: Offset
        var position: Int64
        package var byteCount: Int
        var maxTimestamp: Timestamp
        /// Unlike the CRCs of the batches, it also covers their offsets and epochs.
        var checksum: UInt32
    }

    /// `topic-0`, for people who inspect the store.
    var partitionName: String
    var segmentName = ""
    package var chunks: [Chunk] = []
    /// The aborted transactions that overlap the segment, wherever their markers are.
    package var aborted: [AbortedTransaction] = []

    /// The number of the chunk that contains an offset, or the first one after it.
    package func chunk(at offset: Offset) -> Int? {
        let index = chunks.partitionPoint { $0.end > offset }
        return index < chunks.count ? index : nil
    }

    var bytes: [UInt8] {
        SealedFile.encode { writer in
            for name in [partitionName, segmentName] {
                writer.writeInteger(UInt16(name.utf8.count))
                writer.writeText(name)
            }
            writer.writeInteger(UInt32(chunks.count))
            for chunk in chunks {
                writer.writeInteger(chunk.end.rawValue)
                writer.writeInteger(UInt32(chunk.byteCount))
                writer.writeInteger(chunk.maxTimestamp.rawValue)
                writer.writeInteger(chunk.checksum)
            }
            for transaction in aborted { writer.writeBytes(transaction.bytes) }
        }
    }

    static func decode(_ bytes: [UInt8]) -> RemoteIndex? {
        SealedFile.decode(bytes) { reader in
            var index = RemoteIndex(partitionName: try reader.readText(Int(reader.readUInt16())))
            index.segmentName = try reader.readText(Int(reader.readUInt16()))
            var position: Int64 = 0
            for _ in 0..<(try reader.readUInt32()) {
                let chunk = try Chunk(
                    end: Offset(reader.readInt64()), position: position,
                    byteCount: Int(reader.readUInt32()),
                    maxTimestamp: Timestamp(reader.readInt64()), checksum: reader.readUInt32())
                index.chunks.append(chunk)
                position += Int64(chunk.byteCount)
            }
            index.aborted = AbortedTransaction.all(in: try reader.readBytes(reader.remaining))
            return index
        }
    }
}

/// The verified batches of a `RemoteIndex.Chunk`.
package struct RemoteChunk: Sendable {
    let bytes: [UInt8]
    /// Where each batch ends.
    private var ends: [(offset: Offset, position: Int)] = []

    init(_ bytes: [UInt8]) throws {
        self.bytes = bytes
        try bytes.withUnsafeBytes { bytes in
            var batches = BatchIterator(bytes)
            while let (header, _) = try batches.next() {
                ends.append((header.nextOffset, batches.position))
            }
        }
    }

    /// The batches from the one that contains `offset`, up to `limit`. The first one can exceed
    /// `maxBytes`. Returns nil if there is none.
    package func read(
        from offset: Offset, upTo limit: Offset, maxBytes: Int
    ) -> (slice: LogSlice, end: Offset)? {
        let first = ends.partitionPoint { $0.offset > offset }
        guard first < ends.count, ends[first].offset <= limit else { return nil }
        let start = first == 0 ? 0 : ends[first - 1].position
        let count = ends.partitionPoint { $0.offset > limit || $0.position - start > maxBytes }
        let last = ends[max(first, count - 1)]
        return (LogSlice(bytes, start..<last.position, at: offset), last.offset)
    }
}

extension LogSlice {
    /// Refers to bytes in memory. A fetch does not wait for more.
    package init(_ bytes: [UInt8], _ range: Range<Int>, at offset: Offset) {
        self.init(
            file: FileExcerpt(bytes), position: Int64(range.lowerBound), byteCount: range.count,
            baseOffset: offset, segmentBaseOffset: offset, endsSegment: true)
    }
}
