internal import MillraceBase
package import MillraceClientCore
internal import MillraceRecords
package import MillraceStreams

// Reads the records of fetched batches.
extension Cluster {
    /// Calls `body` with each record, including tombstones, while it returns true.
    /// - Returns: whether it has seen all records.
    package static func forEachRecord(
        in fetched: FetchedRecords,
        _ body: (Int64, _ key: UnsafeRawBufferPointer?, UnsafeRawBufferPointer?) -> Bool
    ) throws -> Bool {
        try scan(fetched) { body($0.offset, $1, $2) }
    }

    /// Like `forEachRecord`, with the headers and the partition.
    package static func scan(
        _ fetched: FetchedRecords,
        _ body: (RecordDetails, _ key: UnsafeRawBufferPointer?, UnsafeRawBufferPointer?) -> Bool
    ) throws -> Bool {
        let contexts = CodecContexts()
        var continues = true
        try fetched.bytes.withUnsafeBytes { bytes in
            var batches = BatchIterator(bytes)
            while continues, let (header, batch) = try batches.next() {
                try header.checkCRC(batch)
                guard !header.attributes.isControl else { continue }
                try RecordPayload.withRecords(
                    of: header, in: batch, contexts: contexts, limit: 256 << 20
                ) { payload throws(RecordsError) in
                    var records = RecordIterator(payload: payload, count: header.recordCount)
                    while continues, let record = try records.next() {
                        let offset = header.baseOffset + Int64(record.offsetDelta)
                        guard offset >= fetched.from else { continue }
                        let details = RecordDetails(
                            offset: offset.rawValue, partition: fetched.partition.index,
                            headerBytes: record.headerBytes)
                        continues = body(details, record.key, record.value)
                    }
                }
            }
        }
        return continues
    }
}
