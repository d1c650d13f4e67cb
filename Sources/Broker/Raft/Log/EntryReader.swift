internal import MillraceBase
internal import MillraceRecords

/// Reads what a batch of the metadata log, or of a snapshot, says.
struct EntryReader {
    private let contexts = CodecContexts()
    /// How many bytes a batch may have once decompressed.
    private let bytesMax: Int

    init(bytesMax: Int) { self.bytesMax = bytesMax }

    func entry(
        _ header: RecordBatchHeader, _ batch: UnsafeRawBufferPointer
    ) throws(RecordsError) -> RaftEntry {
        let offsets = header.baseOffset >= .zero && header.lastOffsetDelta >= 0
        guard offsets, header.nextOffset > header.baseOffset, header.leaderEpoch >= LeaderEpoch(0)
        else {
            throw .invalid("the batch has an invalid offset range or no leader epoch", records: [])
        }
        var entry = RaftEntry(
            baseOffset: header.baseOffset, end: header.nextOffset, epoch: header.leaderEpoch,
            timestamp: header.maxTimestamp, isControl: header.attributes.isControl, values: [],
            byteCount: header.byteCount)
        if entry.isControl {
            entry.voters = try Self.voters(in: controlRecords(header, batch))
        } else {
            entry.values = try values(header, batch)
        }
        return entry
    }

    /// The voters that control records state, the last set if there are several.
    static func voters(in records: [ControlRecord]) throws(RecordsError) -> VoterSet? {
        guard let record = records.last(where: { $0.kind == .kraftVoters }) else { return nil }
        guard let voters = record.voters else {
            throw .invalid("a VotersRecord contains an invalid voter set", records: [])
        }
        return voters
    }

    /// The values of a batch's records.
    func values(
        _ header: RecordBatchHeader, _ batch: UnsafeRawBufferPointer
    ) throws(RecordsError) -> [[UInt8]] {
        try RecordPayload.withRecords(
            of: header, in: batch, contexts: contexts, limit: bytesMax
        ) { payload throws(RecordsError) -> [[UInt8]] in
            var records = RecordIterator(payload: payload, count: header.recordCount)
            var values: [[UInt8]] = []
            while let record = try records.next() {
                guard let value = record.value else {
                    throw .invalid("a metadata record has no value", records: [])
                }
                values.append(Array(value))
            }
            guard values.count == Int(header.lastOffsetDelta) + 1 else {
                throw .invalid(
                    "the record count of the batch does not match its offset range", records: [])
            }
            return values
        }
    }

    /// The records of a control batch; kinds that are not known here are left out.
    func controlRecords(
        _ header: RecordBatchHeader, _ batch: UnsafeRawBufferPointer
    ) throws(RecordsError) -> [ControlRecord] {
        try RecordPayload.withRecords(
            of: header, in: batch, contexts: contexts, limit: bytesMax
        ) { payload throws(RecordsError) -> [ControlRecord] in
            var records = RecordIterator(payload: payload, count: header.recordCount)
            var known: [ControlRecord] = []
            while let record = try records.next() {
                guard let kind = ControlRecord.Kind(key: record.key) else { continue }
                known.append(ControlRecord(kind: kind, value: record.value.map { Array($0) } ?? []))
            }
            return known
        }
    }
}
