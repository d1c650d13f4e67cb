internal import MillraceBase
internal import MillraceProtocol

// What administrators ask: DescribeTransactions, ListTransactions (KIP-664).
extension TransactionCoordinator {
    func describe(_ id: String) -> TransactionResponse {
        guard let transaction = entries[exact: id]?.transaction else {
            return .failed(.transactionalIdNotFound)
        }
        var told = DescribeTransactionsResponse.TransactionState()
        (told.transactionalId, told.transactionState) = (id, transaction.state.name)
        told.transactionTimeoutMs = transaction.timeoutMs
        told.transactionStartTimeMs = transaction.started?.rawValue ?? -1
        (told.producerId, told.producerEpoch) = (
            transaction.producer.id, transaction.producer.epoch
        )
        told.topics = Dictionary(grouping: transaction.partitions, by: \.topic)
            .sorted { $0.key < $1.key }.map { name, places in
                var topic = DescribeTransactionsResponse.TransactionState.Topic()
                (topic.topic, topic.partitions) = (name, places.map(\.index).sorted())
                return topic
            }
        return .described(told)
    }

    func list(
        _ filter: TransactionFilter, _ now: Moment
    ) -> [ListTransactionsResponse.TransactionState] {
        entries.keys.sorted().map(\.text).compactMap { id in
            guard let transaction = entries[exact: id]?.transaction,
                filter.states.isEmpty || filter.states.contains(transaction.state),
                filter.producerIDs.isEmpty || filter.producerIDs.contains(transaction.producer.id),
                filter.durationMs < 0 || (transaction.age(now) ?? -1) >= filter.durationMs
            else { return nil }
            var told = ListTransactionsResponse.TransactionState()
            (told.transactionalId, told.producerId) = (id, transaction.producer.id)
            told.transactionState = transaction.state.name
            return told
        }
    }
}

extension Transaction {
    /// How long it has been open, in milliseconds; nil if it is not.
    fileprivate func age(_ now: Moment) -> Int64? {
        guard state == .ongoing || state.isPrepared, let started else { return nil }
        return now.timestamp.rawValue &- started.rawValue
    }
}
