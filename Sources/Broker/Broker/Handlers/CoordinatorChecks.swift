internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

/// Asks a transaction's coordinator to add or verify partitions (AddPartitionsToTxn).
///
/// The partitions of one Produce request share a request, so the coordinator writes its log once.
final class CoordinatorChecks {
    private struct Check {
        let partition: NamedPartition
        let completion: (Shard, ErrorCode) -> Void
    }

    private let timeout: Duration
    private var isCollecting = false
    private var collected: (claim: TransactionClaim, checks: [Check])?

    init(timeout: Duration) { self.timeout = timeout }

    /// Holds checks back until `sendCollected`, which must follow within the same event.
    func startCollecting() { isCollecting = true }

    func sendCollected(_ shard: Shard) {
        isCollecting = false
        if let (claim, checks) = collected.take() { send(claim, checks, shard) }
    }

    /// - Parameter completion: may be called before this function returns.
    func ask(
        _ claim: TransactionClaim, _ partition: TopicPartition, _ shard: Shard,
        completion: @escaping (Shard, ErrorCode) -> Void
    ) {
        guard let name = shard.topics.name(of: partition.topic) else {
            return completion(shard, .unknownTopicOrPartition)
        }
        let check = Check(partition: NamedPartition(name, partition.index), completion: completion)
        if isCollecting, collected == nil {
            collected = (claim, [check])
        } else if collected?.claim == claim {
            collected?.checks.append(check)
        } else {
            send(claim, [check], shard)
        }
    }

    private func send(_ claim: TransactionClaim, _ checks: [Check], _ shard: Shard) {
        let finish: (Shard, AddPartitionsToTxnResponse?) -> Void = { shard, response in
            let codes = Self.codes(of: response)
            for check in checks {
                check.completion(shard, Self.producerError(for: codes(check.partition)))
            }
        }
        let entry = shard.topics.coordinatorPartition(
            of: claim.id, in: InternalTopic.transactionState)
        guard let coordinator = entry?.leader, coordinator != .none else {
            return finish(shard, nil)
        }
        let request = Self.request(claim, checks)
        guard coordinator != shard.identity.settings.nodeID else {
            return shard.transactions.addPartitions(request, shard, finish: finish)
        }
        shard.peerCalls.ask(
            coordinator, request, api: .addPartitionsToTxn, version: 5, timeout: timeout, shard,
            then: finish)
    }

    private static func request(
        _ claim: TransactionClaim, _ checks: [Check]
    ) -> AddPartitionsToTxnRequest {
        var transaction = AddPartitionsToTxnRequest.Transaction()
        transaction.transactionalId = claim.id
        transaction.producerId = claim.producerID
        transaction.producerEpoch = claim.producerEpoch
        transaction.verifyOnly = !claim.joins
        // A Produce request lists the partitions of a topic together.
        for check in checks {
            if transaction.topics.last?.name != check.partition.topic {
                var topic = AddPartitionsToTxnRequest.Transaction.Topic()
                topic.name = check.partition.topic
                transaction.topics.append(topic)
            }
            let last = transaction.topics.count - 1
            transaction.topics[last].partitions.append(check.partition.index)
        }
        return AddPartitionsToTxnRequest.with { $0.transactions = [transaction] }
    }

    /// Returns a lookup of each partition's error code, which gives nil if there is no answer.
    private static func codes(
        of response: AddPartitionsToTxnResponse?
    ) -> (NamedPartition) -> Int16? {
        if let code = response?.errorCode, code != 0 { return { _ in code } }
        var codes: [NamedPartition: Int16] = [:]
        for topic in response?.resultsByTransaction.first?.topicResults ?? [] {
            for result in topic.resultsByPartition {
                codes[NamedPartition(topic.name, result.partitionIndex)] = result.partitionErrorCode
            }
        }
        return { [codes] in codes[$0] }
    }

    /// Temporary failures become NOT_ENOUGH_REPLICAS, which every client retries.
    private static func producerError(for code: Int16?) -> ErrorCode {
        switch code.map(ErrorCode.init(rawValue:)) {
        case .producerFenced?: .invalidProducerEpoch
        case .notCoordinator?, .coordinatorNotAvailable?, .coordinatorLoadInProgress?,
            .concurrentTransactions?, .operationNotAttempted?, nil:
            .notEnoughReplicas
        case let code?: code
        }
    }
}
