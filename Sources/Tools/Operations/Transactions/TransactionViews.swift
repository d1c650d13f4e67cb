internal import MillraceBase
internal import MillraceClient
package import MillraceClientCore
internal import MillraceProtocol

/// The result of `transaction list`.
package struct TransactionList: Sendable {
    /// One transactional ID.
    package struct Entry: Sendable {
        package let id: String
        package let state: String
        package let producerID: Int64
        package let coordinator: Int32
    }

    /// Sorted by transactional ID.
    package let entries: [Entry]

    package var json: JSONValue {
        .list(
            entries.map {
                .object([
                    ("transactional_id", .text($0.id)), ("state", .text($0.state)),
                    ("producer_id", JSONValue($0.producerID)),
                    ("coordinator", JSONValue($0.coordinator)),
                ])
            })
    }
}

/// The result of `transaction describe`.
package struct TransactionDescriptions: Sendable {
    /// The coordinator's state of one transactional ID.
    package struct Entry: Sendable {
        package let id: String
        package let state: String
        package let producerID: Int64
        package let producerEpoch: Int16
        package let timeoutMs: Int32
        /// Nil if no transaction has started.
        package let startTimeMs: Int64?
        package let partitions: [NamedPartition]

        fileprivate var json: JSONValue {
            .object([
                ("transactional_id", .text(id)), ("state", .text(state)),
                ("producer_id", JSONValue(producerID)),
                ("producer_epoch", JSONValue(producerEpoch)), ("timeout_ms", JSONValue(timeoutMs)),
                ("start_time_ms", JSONValue(startTimeMs)),
                ("partitions", .list(partitions.map(\.json))),
            ])
        }
    }

    package let entries: [Entry]

    package var json: JSONValue { .list(entries.map(\.json)) }
}

extension ClusterOperations {
    /// Lists the transactional IDs of all unfenced brokers. An empty `states` selects all states.
    package func listTransactions(
        states: [String] = [], openFor duration: Duration? = nil
    ) async throws(OperationError) -> TransactionList {
        let found = try await request { () async throws(ClientError) in
            try await admin.listTransactions(states: states, openFor: duration)
        }
        return TransactionList(
            entries: found.map { coordinator, listed in
                TransactionList.Entry(
                    id: listed.transactionalId, state: listed.transactionState,
                    producerID: listed.producerId, coordinator: coordinator.rawValue)
            })
    }

    /// Describes transactional IDs. Throws if one of them does not exist.
    package func describeTransactions(
        _ ids: [String]
    ) async throws(OperationError) -> TransactionDescriptions {
        var entries: [TransactionDescriptions.Entry] = []
        for id in ids {
            let found = try await request("transaction \(id)") { () async throws(ClientError) in
                try await admin.describeTransaction(id)
            }
            guard let found else {
                throw OperationError(
                    "transactional ID \(id) not found; see millrace transaction list", .notFound)
            }
            let partitions = found.topics.flatMap { topic in
                topic.partitions.map { NamedPartition(topic.topic, $0) }
            }
            let start = found.transactionStartTimeMs
            entries.append(
                TransactionDescriptions.Entry(
                    id: id, state: found.transactionState, producerID: found.producerId,
                    producerEpoch: found.producerEpoch, timeoutMs: found.transactionTimeoutMs,
                    startTimeMs: start < 0 ? nil : start, partitions: partitions.sorted()))
        }
        return TransactionDescriptions(entries: entries)
    }
}

extension NamedPartition {
    package var json: JSONValue {
        .object([("topic", .text(topic)), ("partition", JSONValue(index))])
    }
}
