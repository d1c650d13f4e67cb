internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol

/// Where a transactional id stands, with Kafka's numbers.
package enum TransactionState: Int8, CaseIterable, Sendable {
    case empty = 0
    case ongoing = 1
    /// It is decided; not all partitions have their marker.
    case prepareCommit = 2
    case prepareAbort = 3
    case completeCommit = 4
    case completeAbort = 5
    /// These two are never in our log, and Kafka keeps them to itself.
    case dead = 6
    case prepareEpochFence = 7

    /// As Kafka's tools show it.
    package var name: String {
        switch self {
        case .empty: "Empty"
        case .ongoing: "Ongoing"
        case .prepareCommit: "PrepareCommit"
        case .prepareAbort: "PrepareAbort"
        case .completeCommit: "CompleteCommit"
        case .completeAbort: "CompleteAbort"
        case .dead: "Dead"
        case .prepareEpochFence: "PrepareEpochFence"
        }
    }

    var isPrepared: Bool { self == .prepareCommit || self == .prepareAbort }
    var isComplete: Bool { self == .completeCommit || self == .completeAbort }
    var isCommit: Bool { self == .prepareCommit || self == .completeCommit }
}

/// A transactional id as its coordinator knows it, and as one record of the log holds it.
struct Transaction: Equatable {
    /// The last epoch that a producer is given: one more is left to fence it.
    static let lastEpochOfProducer = Int16.max - 1

    var state = TransactionState.empty
    /// Who writes, or after the end's decision: whom the markers name.
    var producer: ProducerIdentity
    /// The id before this one, whose epochs ran out.
    var previousID: Int64
    /// The id that the producer has after this transaction, if it is another.
    var nextID: Int64?
    /// Who has the epoch before the present one may be told this again: the answer that raised it
    /// may be lost. nil where somebody else may have been given it. Not in the log.
    var retryEpoch: Int16?
    var timeoutMs: Int32
    var partitions: Set<NamedPartition> = []
    var updated: Timestamp
    var started: Timestamp?
    /// The last end raised the epoch, or will (KIP-890).
    var raisesEpoch = false

    /// A transactional id that is used for the first time.
    init(producerID: Int64, timeoutMs: Int32, now: Timestamp) {
        producer = ProducerIdentity(producerID, 0)
        (previousID, self.timeoutMs, updated) = (producerID, timeoutMs, now)
    }

    /// What the producer calls itself: after the decision it is the next one already.
    var holder: ProducerIdentity { nextID.map { ProducerIdentity($0, 0) } ?? producer }

    /// Epochs have run out: the next raise takes another id.
    var isExhausted: Bool { producer.epoch >= Self.lastEpochOfProducer }

    /// Whether this is the producer itself, which did not hear of the present identity.
    func missedRaise(_ asked: ProducerIdentity) -> Bool {
        asked.epoch == retryEpoch
            && (asked.id == producer.id || producer.epoch == 0 && asked.id == previousID)
    }

    /// The producer has another identity from now on.
    /// - Parameters:
    ///   - newID: needed if the epochs ran out.
    ///   - retryEpoch: of who may ask again.
    mutating func raise(newID: Int64?, retryEpoch: Int16?) {
        self.retryEpoch = retryEpoch
        previousID = producer.id
        if let newID {
            producer = ProducerIdentity(newID, 0)
        } else {
            raiseEpoch()
        }
    }

    /// The end is decided. What the markers name is one epoch above what the producer wrote with,
    /// so that nothing it sent before can follow them.
    mutating func prepare(isCommit: Bool, raisesEpoch: Bool, nextID: Int64?, now: Timestamp) {
        state = isCommit ? .prepareCommit : .prepareAbort
        (self.raisesEpoch, self.nextID, updated) = (raisesEpoch, nextID, now)
        guard raisesEpoch else { return }
        retryEpoch = producer.epoch
        raiseEpoch()
    }

    private mutating func raiseEpoch() {
        producer.epoch = Int16(clamping: Int(producer.epoch) + 1)
    }

    /// All partitions have their marker.
    mutating func complete(now: Timestamp) {
        state = state == .prepareCommit ? .completeCommit : .completeAbort
        (partitions, updated) = ([], now)
        guard let nextID else { return }
        previousID = producer.id
        (producer, self.nextID) = (ProducerIdentity(nextID, 0), nil)
    }
}

extension Transaction {
    /// Kafka's record of it.
    var value: TransactionLogValue {
        var value = TransactionLogValue()
        (value.producerId, value.producerEpoch) = (producer.id, producer.epoch)
        (value.previousProducerId, value.nextProducerId) = (previousID, nextID ?? -1)
        (value.transactionTimeoutMs, value.transactionStatus) = (timeoutMs, state.rawValue)
        value.transactionLastUpdateTimestampMs = updated.rawValue
        value.transactionStartTimestampMs = started?.rawValue ?? -1
        value.clientTransactionVersion = raisesEpoch ? 2 : 0
        guard state != .empty else {
            value.transactionPartitions = nil
            return value
        }
        value.transactionPartitions = Dictionary(grouping: partitions, by: \.topic)
            .sorted { $0.key < $1.key }.map { name, places in
                var topic = TransactionLogValue.TransactionPartition()
                (topic.topic, topic.partitionIds) = (name, places.map(\.index).sorted())
                return topic
            }
        return value
    }

    /// - Returns: nil if the record says that there is no such id.
    init?(_ value: TransactionLogValue) {
        let found = TransactionState(rawValue: value.transactionStatus) ?? .dead
        guard found != .dead else { return nil }
        // A fence that was not carried out: the transaction is still to be ended.
        state = found == .prepareEpochFence ? .ongoing : found
        producer = ProducerIdentity(value.producerId, value.producerEpoch)
        previousID = value.previousProducerId
        nextID = value.nextProducerId < 0 ? nil : value.nextProducerId
        timeoutMs = value.transactionTimeoutMs
        updated = Timestamp(value.transactionLastUpdateTimestampMs)
        if value.transactionStartTimestampMs >= 0 {
            started = Timestamp(value.transactionStartTimestampMs)
        }
        raisesEpoch = value.clientTransactionVersion >= 2
        for topic in value.transactionPartitions ?? [] {
            for index in topic.partitionIds {
                partitions.insert(NamedPartition(topic.topic, index))
            }
        }
        guard raisesEpoch, state.isPrepared || state.isComplete else { return }
        // Who ended it with the epoch before may still ask.
        if producer.epoch > 0 {
            retryEpoch = producer.epoch - 1
        } else if previousID != producer.id {
            retryEpoch = Self.lastEpochOfProducer
        }
    }
}
