internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords

extension FetchRequest {
    /// Asks for what a partition has from an offset on.
    /// - Parameter waitMs: how long it may wait for something new.
    init(of partition: PartitionID, epoch: Int32, from offset: Int64, waitMs: Int32) {
        self.init()
        (maxWaitMs, minBytes, maxBytes) = (waitMs, 1, 4 << 20)
        var asked = FetchRequest.Topic.Partition()
        asked.partition = partition.index
        asked.currentLeaderEpoch = epoch
        asked.fetchOffset = offset
        // More than there is: a batch may be cut where an answer is full.
        asked.partitionMaxBytes = 1 << 20
        var topic = FetchRequest.Topic()
        (topic.topic, topic.partitions) = (partition.topic, [asked])
        topics = [topic]
    }
}

extension FetchResponse {
    /// Calls `body` with the records of its only partition: whole batches, whose sums are right.
    func withBatches(
        in frame: [UInt8], _ body: (RecordBatchHeader, UnsafeRawBufferPointer) throws -> Void
    ) throws {
        guard case .frame(let range)? = responses.first?.partitions.first?.records else { return }
        try frame.withUnsafeBytes { bytes in
            var batches = BatchIterator(UnsafeRawBufferPointer(rebasing: bytes[range]))
            while let (header, batch) = try batches.next() {
                try header.checkCRC(batch)
                try body(header, batch)
            }
        }
    }
}
