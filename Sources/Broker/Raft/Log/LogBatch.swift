package import MillraceBase
internal import MillraceRecords

/// One batch of the metadata log: what it says, and its bytes as they stand in every replica's log.
package struct LogBatch: Hashable, Sendable {
    package var entry: RaftEntry
    package var bytes: [UInt8]

    package init(entry: RaftEntry, bytes: [UInt8]) { (self.entry, self.bytes) = (entry, bytes) }

    /// A batch of records that carry state.
    package init(
        _ values: [[UInt8]], at offset: Offset, epoch: LeaderEpoch, timestamp: Timestamp
    ) {
        let bytes = MetadataBatch.records(
            values, at: offset, epoch: epoch, timestamp: timestamp)
        let entry = RaftEntry(
            baseOffset: offset, end: offset + Int64(values.count), epoch: epoch,
            timestamp: timestamp, isControl: false, values: values, byteCount: bytes.count)
        self.init(entry: entry, bytes: bytes)
    }

    init(
        control records: [ControlRecord], voters: VoterSet?, at offset: Offset, epoch: LeaderEpoch,
        timestamp: Timestamp
    ) {
        let bytes = MetadataBatch.control(records, at: offset, epoch: epoch, timestamp: timestamp)
        let entry = RaftEntry(
            baseOffset: offset, end: offset + Int64(records.count), epoch: epoch,
            timestamp: timestamp, isControl: true, values: [], byteCount: bytes.count,
            voters: voters)
        self.init(entry: entry, bytes: bytes)
    }

    /// The batches that came in an answer, CRC and form checked. The last may be cut off, as Kafka
    /// fills an answer up to its limit: it is left out, and asked for again.
    ///
    /// - Parameter bytesMax: how many bytes a batch may have once decompressed.
    /// - Throws: `.corrupt`.
    package static func read(
        _ bytes: UnsafeRawBufferPointer, bytesMax: Int = 256 << 20
    ) throws(RaftError) -> [LogBatch] {
        let reader = EntryReader(bytesMax: bytesMax)
        var iterator = BatchIterator(bytes)
        var batches: [LogBatch] = []
        while iterator.position < bytes.count {
            let rest = bytes.count - iterator.position
            if isCut(UnsafeRawBufferPointer(rebasing: bytes[iterator.position...]), rest) { break }
            do throws(RecordsError) {
                guard let (header, batch) = try iterator.next() else { break }
                try header.checkCRC(batch)
                let entry = try reader.entry(header, batch)
                batches.append(LogBatch(entry: entry, bytes: Array(batch)))
            } catch {
                throw .corrupt(error)
            }
        }
        return batches
    }

    /// Whether the batch is longer than what is there of it.
    private static func isCut(_ bytes: UnsafeRawBufferPointer, _ count: Int) -> Bool {
        guard count >= RecordBatchHeader.overhead else { return true }
        let length = Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: 8, as: Int32.self))
        return Int(length) > count - RecordBatchHeader.overhead
    }
}
