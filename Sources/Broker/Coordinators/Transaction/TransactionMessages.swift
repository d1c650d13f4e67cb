internal import MillraceBase
package import MillraceProtocol

/// A partition as coordinators keep it: by name, since that is what their logs hold.
package struct NamedPartition: Hashable, Comparable, Sendable {
    package var topic: String
    package var index: Int32

    package init(_ topic: String, _ index: Int32) { (self.topic, self.index) = (topic, index) }

    package static func < (a: Self, b: Self) -> Bool {
        a.topic == b.topic ? a.index < b.index : a.topic < b.topic
    }
}

/// A producer's id with the epoch that tells its lives apart.
package struct ProducerIdentity: Hashable, Sendable {
    package var id: Int64
    package var epoch: Int16

    package init(_ id: Int64, _ epoch: Int16) { (self.id, self.epoch) = (id, epoch) }
}

/// What transaction coordinators are asked. Requests about several transactional ids come once for
/// each.
package enum TransactionRequest: CoordinatorRequest {
    /// InitProducerId with a transactional id. `former` is what the producer had, if it goes on
    /// (KIP-360).
    case initialize(id: String, timeoutMs: Int32, former: ProducerIdentity?)
    /// The partitions exist. `raisesEpoch`: the transaction's end will (KIP-890).
    case add(id: String, ProducerIdentity, Set<NamedPartition>, raisesEpoch: Bool)
    /// Whether the partitions are in the open transaction.
    case verify(id: String, ProducerIdentity, Set<NamedPartition>)
    /// `raisesEpoch`: the producer goes on with the identity that it is answered (KIP-890).
    case end(id: String, ProducerIdentity, isCommit: Bool, raisesEpoch: Bool)
    case describe(id: String)
    case list(TransactionFilter)

    package var mayWrite: Bool {
        switch self {
        case .initialize, .add, .end: true
        case .verify, .describe, .list: false
        }
    }

    package var needsProof: Bool { false }

    /// Without KIP-890, consecutive transactions have the same epoch, so a replaced coordinator
    /// would take these requests for retries from the previous transaction.
    package var promisesChange: Bool {
        switch self {
        case .initialize, .end: true
        case .add(_, _, _, let raisesEpoch): !raisesEpoch
        case .verify, .describe, .list: false
        }
    }
}

/// Which transactions are listed.
package struct TransactionFilter: Sendable {
    /// Empty: all.
    package var states: Set<TransactionState> = []
    /// Empty: all.
    package var producerIDs: Set<Int64> = []
    /// Only those that are open for so long; negative: all.
    package var durationMs: Int64 = -1
    package init() {}
}

/// What transaction coordinators answer.
package enum TransactionResponse: CoordinatorResponse, Equatable {
    /// The identity that the producer has from now on.
    case producer(ProducerIdentity)
    case added
    /// Those that are not in the transaction.
    case verified(missing: Set<NamedPartition>)
    case described(DescribeTransactionsResponse.TransactionState)
    case list([ListTransactionsResponse.TransactionState])
    case failed(ErrorCode)

    package var errorCode: ErrorCode {
        switch self {
        case .producer, .added, .described, .list: .none
        case .verified(let missing): missing.isEmpty ? .none : .transactionAbortable
        case .failed(let code): code
        }
    }

    /// Of lists. One that would lack a coordinator's transactions is none: who looks for hanging
    /// ones would take them for such.
    package static func merged(_ answers: [TransactionResponse]) -> TransactionResponse {
        var transactions: [ListTransactionsResponse.TransactionState] = []
        for answer in answers {
            switch answer {
            case .list(let some): transactions += some
            // The second is said by one that lost its state, until it loads it again.
            case .failed(.coordinatorLoadInProgress), .failed(.notCoordinator):
                return .failed(.coordinatorLoadInProgress)
            default: break
            }
        }
        return .list(transactions)
    }
}

/// Markers that end a transaction in its partitions.
package struct EndMarkers: Equatable, Sendable {
    package var transactionalID: String
    package var producer: ProducerIdentity
    package var isCommit: Bool
    /// The epoch was raised for them: what the producer still sends is late (KIP-890).
    package var raisedEpoch: Bool
    package var partitions: Set<NamedPartition>
}

/// What only a transaction coordinator wants done.
package enum TransactionOrder: Equatable, Sendable {
    /// Get an id for a producer, and tell `producerID`.
    case allocateProducerID
    /// Write markers, and tell `marked` until each partition was told of once.
    case mark(EndMarkers)
    /// So many more ids are in a state; negative: fewer.
    case count(TransactionState, by: Int)
    /// A transaction was aborted since it took too long.
    case countTimeout
}

/// What happens to a transaction coordinator.
package enum TransactionEvent: CoordinatorEvent {
    case asked(TransactionRequest, RequestToken)
    case replay(CoordinatorRecord, transaction: Int64?)
    case replayEnd(transaction: Int64, isCommit: Bool)
    case loaded
    case committed(ChangeToken)
    case lost(ErrorCode)
    /// nil: there is none to be had now.
    case producerID(Int64?)
    /// These partitions were asked. All but the refused have their marker, or are gone.
    case marked(EndMarkers, refused: Set<NamedPartition>)
    case tick
}

package typealias TransactionEffect = CoordinatorEffect<TransactionResponse, TransactionOrder>

/// The settings of transactions.
package struct TransactionSettings: Sendable {
    /// `transaction.max.timeout.ms`
    package var timeoutMaxMs: Int32 = 900_000
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`
    package var timeoutCheckInterval = Duration.seconds(10)
    /// `transactional.id.expiration.ms`
    package var idExpiration = Duration.seconds(7 * 86_400)
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`
    package var expiryCheckInterval = Duration.seconds(3_600)
    /// How many bytes of records one append may have: below `max.message.bytes` of the log's topic.
    package var appendBytesMax = 1_000_000
    /// How long the record of a completed transaction waits for the id's next change, so that both
    /// need only one round of replication.
    package var completionDelay = Duration.zero
    /// In a simulation.
    package var mutations = CoordinatorMutations()

    package init() {}
}
