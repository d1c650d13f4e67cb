package import MillraceBase
package import MillraceClientCore
package import MillraceStreams

extension SinkWriter {
    /// Writes records from memory as one batch, and retries it without the rejected records.
    /// - Parameters:
    ///   - start: the outbox offset of the first record.
    ///   - skipped: the offsets to leave out. Rejected offsets are added.
    ///   - defaultTime: the time of records without a timestamp.
    ///   - onRejection: gets the newly rejected records in order, and throws to stop. It must throw
    ///     if there are none, because a retry would fail again.
    package func write(
        _ records: ArraySlice<ProducerRecord>, from start: Int64, of partition: OutboxPartition,
        skipping skipped: inout Set<Int64>, defaultTime: Timestamp = .none,
        onRejection: ([(offset: Int64, cause: String)]) throws -> Void
    ) throws {
        let offsets = start..<start + Int64(records.count)
        while true {
            let batch = SinkBatch(partition: partition, from: start, to: offsets.upperBound) {
                [skipped] body in
                for (offset, record) in zip(offsets, records) where !skipped.contains(offset) {
                    try record.withSinkRecord(at: offset, defaultTime: defaultTime, body)
                }
            }
            do { return try write(batch) } catch let rejection as RejectedRecords {
                let new = rejection.causes.filter {
                    offsets.contains($0.key) && !skipped.contains($0.key)
                }
                try onRejection(new.sorted(by: <).map { ($0.key, $0.value) })
                skipped.formUnion(new.keys)
            }
        }
    }
}

extension ProducerRecord {
    fileprivate func withSinkRecord(
        at offset: Int64, defaultTime: Timestamp, _ body: (SinkRecord) throws -> Void
    ) throws {
        try (key ?? []).withUnsafeBufferPointer { keyBytes in
            try (value ?? []).withUnsafeBufferPointer { valueBytes in
                try body(
                    SinkRecord(
                        offset: offset, key: key == nil ? nil : keyBytes,
                        value: value == nil ? nil : valueBytes,
                        time: timestamp == .none ? defaultTime : timestamp))
            }
        }
    }
}
