internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords
internal import Replication
internal import Storage

/// Applies `JobOwnership` to each record that a client writes to or reads from a topic of the pool.
struct JobRecordAccess {
    /// The pool's own batches are about 1 MiB.
    private static let decompressedBytesMax = 64 << 20

    let topic: JobOwnership.Topic
    let caller: Caller
    let shard: Shard

    private var authorizer: Authorizer { shard.access.authorizer }

    /// Returns the error for a batch with a record of another submitter's job. An admitted change
    /// of a definition goes to the audit trail.
    func refusal(of batch: UnsafeRawBufferPointer) -> ErrorCode? {
        guard topic == .jobs || !authorizer.allowsEveryJob(caller) else { return nil }

        var changes: [(job: String?, action: String)] = []
        do throws(RecordsError) {
            try forEachRecord(of: try BatchValidator.checkForm(batch), in: batch) { record in
                changes.append((job(of: record), Self.action(of: record)))
            }
        } catch {
            return error.errorCode
        }

        if let denied = changes.first(where: { !authorizer.allows(caller, .write, job: $0.job) }) {
            let resource = denied.job.map(JobOwnership.status) ?? .topic(topic.rawValue)
            shard.audit.denied(caller, api: .produce, .write, on: resource)
            return .topicAuthorizationFailed
        }
        for case (let job?, let action) in changes where topic == .jobs {
            shard.audit.change(caller, job: job, action: action)
        }
        return nil
    }

    /// The command that the sender names, or else the kind of the record.
    private static func action(of record: RecordView) -> String {
        if record.key?.reversed().starts(with: "+check".utf8.reversed()) == true { return "check" }
        let named = (try? record.headers())?.first { $0.key == JobOwnership.actionHeader }?.value
        return named.map { String(decoding: $0.prefix(40), as: UTF8.self) }
            ?? (record.value == nil ? "cancel" : "update")
    }

    /// Removes the records of other submitters' jobs. Each batch keeps its offsets, so that the
    /// consumer's position advances.
    func filter(_ outcome: inout FetchOutcome) {
        guard let slice = outcome.slice, !authorizer.allowsEveryJob(caller) else { return }

        do {
            let stored = try slice.bytes()
            var visible: [UInt8] = []
            var batches: [(header: RecordBatchHeader, start: Int)] = []
            try slice.forEachHeader { header, position in
                batches.append((header, Int(position - slice.position)))
                return true
            }
            for (header, start) in batches {
                visible += try stored[start..<start + header.byteCount].withUnsafeBytes {
                    try visibleRecords(of: header, in: $0)
                }
            }
            outcome.slice = LogSlice(visible, visible.indices, at: slice.baseOffset)
        } catch {
            if let fault = error as? FileFault { shard.replicas.note(.file(fault)) }
            outcome = FetchOutcome(errorCode: ErrorCode.kafkaStorageError.rawValue)
        }
    }

    private func visibleRecords(
        of header: RecordBatchHeader, in batch: UnsafeRawBufferPointer
    ) throws(RecordsError) -> [UInt8] {
        guard !header.attributes.isControl, header.recordCount > 0 else { return Array(batch) }

        var builder = BatchBuilder(of: header, deleteHorizon: nil)
        try forEachRecord(of: header, in: batch) { record in
            guard authorizer.allows(caller, .read, job: job(of: record)) else { return }
            let time = Timestamp(header.baseTimestamp.rawValue &+ record.timestampDelta)
            builder.append(copying: record, timestamp: time)
        }
        if builder.count == header.recordCount { return Array(batch) }
        return builder.finish(maxTimestamp: header.maxTimestamp)
    }

    private func job(of record: RecordView) -> String? {
        record.key.flatMap { topic.job(ofKey: $0) }
    }

    private func forEachRecord(
        of header: RecordBatchHeader, in batch: UnsafeRawBufferPointer, _ body: (RecordView) -> Void
    ) throws(RecordsError) {
        try RecordPayload.withRecords(
            of: header, in: batch, contexts: shard.replicas.contexts,
            limit: Self.decompressedBytesMax
        ) { payload throws(RecordsError) in
            var records = RecordIterator(payload: payload, count: header.recordCount)
            while let record = try records.next() { body(record) }
        }
    }
}

extension JobRecordAccess {
    /// Returns nil unless the fetched topic belongs to the pool and ACLs apply to the consumer.
    @inline(__always)
    init?(_ operation: FetchOperation, _ target: FetchTarget, _ shard: Shard) {
        guard shard.access.isEnabled, operation.replica == nil else { return nil }
        let index =
            operation.token.version >= 13
            ? shard.topics.index(id: target.topicID) : shard.topics.index(name: target.topicName)
        // The topic may have been deleted since it was read.
        let topic =
            index.map(shard.topics.poolTopic) ?? JobOwnership.Topic(rawValue: target.topicName)
        guard let topic else { return nil }
        self.init(topic: topic, caller: operation.connection.caller, shard: shard)
    }
}
