internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords
internal import Replication
internal import Storage

/// Reads a topic with `millrace.committed.only` for a consumer that did not ask for committed
/// records, and so would not skip aborted ones. It gets an empty batch in place of each, which
/// advances its position.
struct CommittedRead {
    /// Its reader is `committedOnly`.
    var read: PartitionRead
    /// Set for clients such as kafka-python 2.0.2, which return transaction markers as records,
    /// and crash on a response that has only empty batches.
    let hidesMarkers: Bool

    /// As `PartitionRead.perform`.
    func perform(into outcome: inout FetchOutcome, _ shard: Shard) -> Bool {
        let partition = read.partition
        var rest = read
        // Clients compare their position with the high watermark to find the end.
        outcome.highWatermark = outcome.lastStableOffset

        while true {
            if hidesMarkers, partition.emptyRun.contains(rest.offset) {
                rest.offset = partition.emptyRun.upperBound
            }
            let hasRead = rest.perform(into: &outcome, shard)
            let aborted = outcome.aborted
            outcome.aborted = []
            guard let slice = outcome.slice, hidesMarkers || !aborted.isEmpty,
                !shard.identity.brokenRules.replicas.contains(.exposeAborted)
            else { return hasRead }

            do throws(FileFault) {
                let batches = try CommittedBatches(slice, aborted)
                if batches.firstRecord != nil || !hidesMarkers {
                    outcome.slice = try batches.withoutHidden()
                    return true
                }
                outcome.slice = nil
                guard batches.end > rest.offset else { return false }
                rest.offset = batches.end
                partition.emptyRun = read.offset..<batches.end
            } catch {
                shard.replicas.note(.file(error))
                outcome = FetchOutcome(errorCode: ErrorCode.kafkaStorageError.rawValue)
                return true
            }
        }
    }
}

/// The whole batches of a slice, divided into those with committed records and hidden ones.
struct CommittedBatches {
    private let slice: LogSlice
    private var hidden: [(header: RecordBatchHeader, position: Int64)] = []
    private var endPosition: Int64
    /// The base offset of the first batch with committed records.
    private(set) var firstRecord: Offset?
    /// The offset after the last batch.
    private(set) var end: Offset

    init(_ slice: LogSlice, _ aborted: [AbortedTransaction]) throws(FileFault) {
        self.slice = slice
        endPosition = slice.position
        end = slice.baseOffset

        let byProducer = Dictionary(grouping: aborted, by: \.producerID)
        try slice.forEachHeader { header, position in
            if header.hasNoRecords(aborted: byProducer) {
                hidden.append((header, position))
            } else if firstRecord == nil {
                firstRecord = header.baseOffset
            }
            endPosition = position + Int64(header.byteCount)
            end = header.nextOffset
            return true
        }
    }

    /// The batches, with an empty one in place of each hidden one.
    func withoutHidden() throws(FileFault) -> LogSlice {
        guard !hidden.isEmpty else { return slice }

        var bytes: [UInt8] = []
        bytes.reserveCapacity(slice.byteCount)
        let stored = try slice.bytes()
        var start = 0
        for (header, position) in hidden {
            let place = Int(position - slice.position)
            bytes += stored[start..<place]
            bytes += Self.emptyBatch(for: header)
            start = place + header.byteCount
        }
        bytes += stored[start..<Int(endPosition - slice.position)]
        return LogSlice(bytes, bytes.indices, at: slice.baseOffset)
    }

    private static func emptyBatch(for header: RecordBatchHeader) -> [UInt8] {
        var plain = header
        plain.attributes = BatchAttributes()
        plain.batchLength = Int32(RecordBatchHeader.size - RecordBatchHeader.overhead)
        plain.producerID = -1
        plain.producerEpoch = -1
        plain.baseSequence = -1
        let builder = BatchBuilder(of: plain, deleteHorizon: nil)
        return builder.finish(maxTimestamp: header.maxTimestamp)
    }
}

extension RecordBatchHeader {
    /// Whether the batch is a marker, empty, or part of one of these transactions.
    func hasNoRecords(aborted byProducer: [Int64: [AbortedTransaction]]) -> Bool {
        if attributes.isControl || recordCount == 0 { return true }
        guard attributes.isTransactional, let aborted = byProducer[producerID] else { return false }
        return aborted.contains { $0.firstOffset <= baseOffset && baseOffset <= $0.lastOffset }
    }
}
