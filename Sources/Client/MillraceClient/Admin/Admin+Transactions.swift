package import MillraceBase
package import MillraceClientCore
package import MillraceProtocol

/// Transactions, and those that nobody will end (KIP-664).
extension Admin {
    package typealias ListedTransaction = (
        coordinator: NodeID, state: ListTransactionsResponse.TransactionState
    )
    /// A producer that a partition knows, with its open transaction if it has one.
    package typealias PartitionProducer = DescribeProducersResponse.Topic.Partition.ActiveProducer

    /// The transactional ids that all brokers coordinate.
    /// - Parameters:
    ///   - states: Kafka's names; empty: all.
    ///   - duration: only transactions that are open for so long.
    ///   - others: asked too, though they may be lost.
    package func listTransactions(
        states: [String] = [], producerIDs: [Int64] = [], openFor duration: Duration? = nil,
        alsoOf others: [NodeID] = []
    ) async throws(ClientError) -> [ListedTransaction] {
        var request = ListTransactionsRequest()
        (request.stateFilters, request.producerIdFilters) = (states, producerIDs)
        request.durationFilter = duration.map { Int64($0 / .milliseconds(1)) } ?? -1
        var found: [ListedTransaction] = []
        for broker in Set(try await brokers()).union(others).sorted() {
            let answer = try await ask(
                request, .listTransactions, as: ListTransactionsResponse.self, of: .node(broker))
            try Self.check(
                answer.errorCode,
                "node \(broker.rawValue) cannot list all its transactions yet; retry shortly")
            if let state = answer.unknownStateFilters.first {
                throw .refused(.invalidRequest, "unknown transaction state \(state)")
            }
            found += answer.transactionStates.map { (broker, $0) }
        }
        return found.sorted {
            ExactName($0.state.transactionalId) < ExactName($1.state.transactionalId)
        }
    }

    /// What the coordinator of a transactional id knows of it; nil if it does not know the id.
    package func describeTransaction(
        _ id: String
    ) async throws(ClientError) -> DescribeTransactionsResponse.TransactionState? {
        var request = DescribeTransactionsRequest()
        request.transactionalIds = [id]
        let answer: DescribeTransactionsResponse = try await coordinated(
            id, isTransaction: true, request, .describeTransactions)
        guard let found = answer.transactionStates.first else {
            throw .malformed("no transaction in the response")
        }
        if ErrorCode(rawValue: found.errorCode) == .transactionalIdNotFound { return nil }
        try Self.check(found.errorCode, id)
        return found
    }

    /// The producers that the leaders of partitions know.
    package func producers(
        of partitions: [NamedPartition]
    ) async throws(ClientError) -> [NamedPartition: Result<[PartitionProducer], ClientError>] {
        try await askLeaders(partitions, .describeProducers) { partitions in
            var request = DescribeProducersRequest()
            request.topics = PartitionList.byTopic(partitions.map { ($0, ()) }).map {
                name, places in
                var topic = DescribeProducersRequest.Topic()
                (topic.name, topic.partitionIndexes) = (name, places.map { $0.0 })
                return topic
            }
            return request
        } read: { (answer: DescribeProducersResponse) in
            answer.topics.flatMap { topic in
                topic.partitions.map { part in
                    let name = NamedPartition(topic.name, part.partitionIndex)
                    let code = ErrorCode(rawValue: part.errorCode)
                    guard code == .none else { return (name, .failure(.refused(code, "\(name)"))) }
                    return (name, .success(part.activeProducers))
                }
            }
        }
    }

    /// Whether nobody will end a producer's transaction in a partition: no coordinator has it in an
    /// open transaction of that producer.
    /// - Parameter producer: as `producers` told it. If anything happened to it since, its
    ///   transaction does not hang.
    /// - Throws: also if a coordinator cannot tell now: it may be the one that has the transaction.
    package func isHanging(
        _ producer: PartitionProducer, in partition: NamedPartition
    ) async throws(ClientError) -> Bool {
        let state = ["__transaction_state"]
        let topics = try await describeTopics(state)
        let terms = try Self.coordinatorTerms(topics)
        // One that is lost, and whose successor is not known here yet, may have the transaction.
        let leaders = topics.flatMap { topic in topic.partitions.map { NodeID($0.leaderId) } }
        let known = try await listTransactions(producerIDs: [producer.producerId], alsoOf: leaders)
        for (_, listed) in known {
            let found = try await describeTransaction(listed.transactionalId)
            let topic = found?.topics.first { $0.topic == partition.topic }
            if topic?.partitions.contains(partition.index) == true { return false }
        }
        // One that moved may have been asked where it was not yet, and where it was no more.
        guard try Self.coordinatorTerms(try await describeTopics(state)) == terms else {
            throw .refused(
                .coordinatorNotAvailable, "the transaction coordinators changed; retry")
        }
        // Last: a transaction that ended meanwhile is known to no coordinator either.
        return try await producers(of: [partition])[partition]?.get().contains(producer) ?? false
    }

    /// The leader epochs of the partitions of `__transaction_state`, whose leaders coordinate.
    /// - Throws: if one has no leader.
    package static func coordinatorTerms(
        _ topics: [MetadataResponse.Topic]
    ) throws(ClientError) -> [Int32: Int32] {
        var terms: [Int32: Int32] = [:]
        for topic in topics {
            // Without the topic there was no transaction yet.
            if ErrorCode(rawValue: topic.errorCode) == .unknownTopicOrPartition { continue }
            try check(topic.errorCode, topic.name)
            for partition in topic.partitions {
                let name = NamedPartition(topic.name ?? "", partition.partitionIndex)
                guard partition.leaderId >= 0 else {
                    throw .refused(
                        .coordinatorNotAvailable,
                        "\(name) has no leader and may be part of the transaction; "
                            + "run 'millrace cluster health' to find the cause")
                }
                terms[partition.partitionIndex] = partition.leaderEpoch
            }
        }
        return terms
    }

    /// Ends a producer's transaction in one partition, as if its coordinator had aborted it.
    /// - Throws: also if it does not hang, or not any more.
    package func abortTransaction(
        of producer: PartitionProducer, in partition: NamedPartition
    ) async throws(ClientError) {
        guard try await isHanging(producer, in: partition) else {
            throw .refused(.invalidTxnState, "the transaction is no longer hanging")
        }
        let outcomes: [NamedPartition: Result<Void, ClientError>] = try await askLeaders(
            [partition], .writeTxnMarkers
        ) { _ in
            var marker = WriteTxnMarkersRequest.Marker()
            marker.producerId = producer.producerId
            marker.producerEpoch = Int16(clamping: producer.producerEpoch)
            marker.coordinatorEpoch = max(0, producer.coordinatorEpoch)
            marker.topics = [.init()]
            marker.topics[0].name = partition.topic
            marker.topics[0].partitionIndexes = [partition.index]
            return WriteTxnMarkersRequest.with { $0.markers = [marker] }
        } read: { (answer: WriteTxnMarkersResponse) in
            answer.markers.flatMap(\.topics).flatMap { topic in
                topic.partitions.map { part in
                    let code = ErrorCode(rawValue: part.errorCode)
                    return (
                        NamedPartition(topic.name, part.partitionIndex),
                        code == .none ? .success(()) : .failure(.refused(code, ""))
                    )
                }
            }
        }
        guard let outcome = outcomes[partition] else {
            throw .malformed("the WriteTxnMarkers response omits \(partition)")
        }
        try outcome.get()
    }
}
