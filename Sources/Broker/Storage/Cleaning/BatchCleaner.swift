import MillraceBase
import MillraceRecords

/// Decides what of a batch stays when a log is cleaned, by Kafka's rules (`Cleaner`, `filterTo`).
struct BatchCleaner {
    /// What becomes of a batch.
    enum Outcome {
        case same
        case gone
        case changed([UInt8])
    }

    /// The last that a producer wrote: what its next batch is judged by.
    struct LastOfProducer: Sendable {
        var epoch: Int16
        /// Of its last batch with data; nil if only a marker is known in this epoch.
        var offset: Offset?
    }

    /// From here on older records of a key may have been there until now. Horizons that came with
    /// the batches count for the leader: whoever reads this replica needs the time anew.
    let horizonsEnd: Offset
    /// The log is known up to here, exclusive: what follows stays.
    let knownEnd: Offset
    let now: Timestamp
    let deleteRetentionMs: Int64
    /// Tombstones and idle markers go whose horizon is not after this; nil: none.
    let forgetsUntil: Timestamp?
    let inflatedBytesMax: Int
    let producers: [Int64: LastOfProducer]
    let contexts: CodecContexts
    var transactions: TransactionFilter
    /// The shorter retention of commit markers. No consumer needs one whose data are gone.
    var commitMarkerRetentionMs = Int64.max
    /// Of the records of the batch at hand: a second look into a large table costs as much as the
    /// rest.
    private var seen: [Seen] = []

    private struct Seen {
        var offset: Offset
        /// Nil: it has no key.
        var name: KeyOffsets.Name?
        var isTombstone: Bool
        var stays = false
    }

    init(
        horizonsEnd: Offset, knownEnd: Offset, now: Timestamp, deleteRetentionMs: Int64,
        forgetsUntil: Timestamp?, inflatedBytesMax: Int, producers: [Int64: LastOfProducer],
        contexts: CodecContexts, transactions: TransactionFilter
    ) {
        (self.horizonsEnd, self.knownEnd) = (horizonsEnd, knownEnd)
        (self.now, self.producers) = (now, producers)
        (self.deleteRetentionMs, self.forgetsUntil) = (deleteRetentionMs, forgetsUntil)
        self.inflatedBytesMax = inflatedBytesMax
        (self.contexts, self.transactions) = (contexts, transactions)
    }

    mutating func clean(
        _ header: RecordBatchHeader, _ bytes: UnsafeRawBufferPointer, keys: KeyOffsets
    ) throws(RecordsError) -> Outcome {
        let isControl = header.attributes.isControl
        // A marker without data behind it waits for its horizon, as a tombstone does.
        var isIdle = false
        if isControl { isIdle = try isIdleMarker(header, bytes) }
        let mayGo =
            isControl
            ? isIdle && isPastHorizon(header)
            : transactions.isAborted(header)
        let isLast = isLastOfProducer(header)
        if mayGo { return isLast ? empty(header) : .gone }
        let kept = try keptRecords(header, bytes, keys)
        guard kept.count > 0 else { return isLast ? empty(header) : .gone }
        let setsHorizon = (kept.hasTombstones || isIdle) && ownHorizon(of: header) == nil
        guard kept.count < Int(header.recordCount) || setsHorizon else { return .same }
        let horizon = setsHorizon ? newHorizon(header, bytes) : header.deleteHorizon
        return .changed(try rebuilt(header, bytes, horizon: horizon))
    }

    private func newHorizon(_ header: RecordBatchHeader, _ bytes: UnsafeRawBufferPointer)
        -> Timestamp
    {
        let isCommit = header.attributes.isControl && ControlMarker(header, bytes)?.isCommit == true
        let retention = min(deleteRetentionMs, isCommit ? commitMarkerRetentionMs : .max)
        return Timestamp(now.rawValue + min(retention, .max - max(0, now.rawValue)))
    }

    private mutating func isIdleMarker(
        _ header: RecordBatchHeader, _ bytes: UnsafeRawBufferPointer
    ) throws(RecordsError) -> Bool {
        try transactions.isIdle(
            marker: header, isCommit: ControlMarker(header, bytes)?.isCommit)
    }

    private func isLastOfProducer(_ header: RecordBatchHeader) -> Bool {
        guard header.hasProducerID, let last = producers[header.producerID] else { return false }
        if let offset = last.offset { return offset == header.lastOffset }
        return header.attributes.isControl && header.producerEpoch == last.epoch
    }

    /// The header alone goes on telling the producer's last sequence.
    private func empty(_ header: RecordBatchHeader) -> Outcome {
        let builder = BatchBuilder(of: header, deleteHorizon: nil)
        return .changed(builder.finish(maxTimestamp: header.maxTimestamp))
    }

    private mutating func keptRecords(
        _ header: RecordBatchHeader, _ bytes: UnsafeRawBufferPointer, _ keys: KeyOffsets
    ) throws(RecordsError) -> (count: Int, hasTombstones: Bool) {
        var kept = (count: 0, hasTombstones: false)
        var seen = self.seen
        self.seen = []
        seen.removeAll(keepingCapacity: true)
        defer { self.seen = seen }
        try forEachRecord(header, bytes) { record in
            seen.append(
                Seen(
                    offset: header.baseOffset + Int64(record.offsetDelta),
                    name: record.key.map(keys.name), isTombstone: record.value == nil))
        }
        for index in seen.indices where stays(seen[index], of: header, keys) {
            seen[index].stays = true
            kept.count += 1
            if seen[index].isTombstone { kept.hasTombstones = true }
        }
        return kept
    }

    /// Writes the batch anew, with the records that `keptRecords` has found to stay.
    private func rebuilt(
        _ header: RecordBatchHeader, _ bytes: UnsafeRawBufferPointer, horizon: Timestamp?
    ) throws(RecordsError) -> [UInt8] {
        let isLogAppendTime = header.attributes.isLogAppendTime
        var builder = BatchBuilder(of: header, deleteHorizon: horizon)
        var index = 0
        try forEachRecord(header, bytes) { record in
            index += 1
            guard seen[index - 1].stays else { return }
            let time = header.baseTimestamp.rawValue &+ record.timestampDelta
            builder.append(
                copying: record, timestamp: isLogAppendTime ? header.maxTimestamp : Timestamp(time))
        }
        return builder.finish(
            codec: try header.attributes.codec(), contexts: contexts,
            maxTimestamp: isLogAppendTime ? header.maxTimestamp : nil)
    }

    private func forEachRecord(
        _ header: RecordBatchHeader, _ bytes: UnsafeRawBufferPointer, _ body: (RecordView) -> Void
    ) throws(RecordsError) {
        try RecordPayload.withRecords(
            of: header, in: bytes, contexts: contexts, limit: inflatedBytesMax
        ) { payload throws(RecordsError) in
            var records = RecordIterator(payload: payload, count: header.recordCount)
            while let record = try records.next() { body(record) }
        }
    }

    private func stays(_ record: Seen, of header: RecordBatchHeader, _ keys: KeyOffsets) -> Bool {
        if header.attributes.isControl { return true }
        if record.offset >= knownEnd { return true }
        // Without a key nothing says what it would be replaced by; a compacted topic refuses it.
        guard let name = record.name else { return false }
        if let last = keys.last(name), record.offset < last { return false }
        if !record.isTombstone { return true }
        return !isPastHorizon(header)
    }

    private func ownHorizon(of header: RecordBatchHeader) -> Timestamp? {
        header.baseOffset < horizonsEnd ? header.deleteHorizon : nil
    }

    private func isPastHorizon(_ header: RecordBatchHeader) -> Bool {
        guard let forgetsUntil, let horizon = ownHorizon(of: header) else { return false }
        return horizon <= forgetsUntil
    }
}
