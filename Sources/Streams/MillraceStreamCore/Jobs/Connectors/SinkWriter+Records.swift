package import MillraceClientCore
package import MillraceStreams

extension SinkWriter {
    /// Writes records from memory as one batch, and retries it without the rejected records.
    /// - Parameters:
    ///   - start: the outbox offset of the first record.
    ///   - asJSON: whether typed rows are converted.
    ///   - skipped: the offsets to leave out. Rejected offsets are added.
    ///   - onRejection: gets the newly rejected records in order, and throws to stop. It must throw
    ///     if there are none, because a retry would fail again.
    package func write(
        _ records: ArraySlice<ProducerRecord>, from start: Int64, of partition: OutboxPartition,
        asJSON: Bool = false, skipping skipped: inout Set<Int64>,
        onRejection: ([(offset: Int64, cause: String)]) throws -> Void
    ) throws {
        let all = SinkBatch(partition: partition, from: start, to: start + Int64(records.count)) {
            for (offset, record) in zip(start..., records) {
                try record.withSinkRecord(at: offset, $0)
            }
        }
        try write(asJSON ? all.withJSONRows : all, skipping: &skipped, onRejection: onRejection)
    }

    /// Writes a batch in the same way.
    package func write(
        _ all: SinkBatch, skipping skipped: inout Set<Int64>,
        onRejection: ([(offset: Int64, cause: String)]) throws -> Void
    ) throws {
        let offsets = all.from..<all.to
        while true {
            let rest = SinkBatch(partition: all.partition, from: all.from, to: all.to) {
                [skipped] body in
                try all.forEach { if !skipped.contains($0.offset) { try body($0) } }
            }
            let batch = skipped.isEmpty ? all : rest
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
        at offset: Int64, _ body: (SinkRecord) throws -> Void
    ) throws {
        try (key ?? []).withUnsafeBufferPointer { keyBytes in
            try (value ?? []).withUnsafeBufferPointer { valueBytes in
                try body(
                    SinkRecord(
                        offset: offset, key: key == nil ? nil : keyBytes,
                        value: value == nil ? nil : valueBytes,
                        time: timestamp))
            }
        }
    }
}
