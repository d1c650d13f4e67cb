package import MillraceBase

/// The end of a producer's transaction in one partition, as its coordinator tells it: a control
/// batch of one record (KIP-98).
package struct TransactionMarker: Hashable, Sendable {
    package var producerID: Int64
    package var producerEpoch: Int16
    package var isCommit: Bool
    package var coordinatorEpoch: Int32
    /// Whether the end raised the producer's epoch: from transaction.version 2 on (KIP-890).
    package var raisesEpoch: Bool

    package init(
        producerID: Int64, producerEpoch: Int16, isCommit: Bool, coordinatorEpoch: Int32,
        raisesEpoch: Bool
    ) {
        (self.producerID, self.producerEpoch) = (producerID, producerEpoch)
        (self.isCommit, self.coordinatorEpoch) = (isCommit, coordinatorEpoch)
        self.raisesEpoch = raisesEpoch
    }

    /// Its batch: the key is a version and a kind, the value a version and the coordinator's epoch.
    package func batch(at time: Timestamp) -> [UInt8] {
        var builder = BatchBuilder(
            producer: BatchProducer(id: producerID, epoch: producerEpoch, baseSequence: -1),
            isTransactional: true, isControl: true, capacity: 128)
        let epoch = UInt32(bitPattern: coordinatorEpoch)
        let value = [0, 0] + (0..<4).map { UInt8(truncatingIfNeeded: epoch >> (24 - 8 * $0)) }
        builder.append(timestamp: time, key: [0, 0, 0, isCommit ? 1 : 0], value: value)
        return builder.finish()
    }
}
