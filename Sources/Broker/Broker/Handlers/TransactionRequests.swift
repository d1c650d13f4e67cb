internal import Coordinators
internal import MillraceAuth
internal import Metadata
internal import MillraceProtocol
internal import MillraceRegex

/// What is asked of transactions: by producers, by brokers that are written to, by administrators.
/// Each transactional id's coordinator decides, on whatever shard that is.
final class TransactionRequests {
    let requests = CoordinatorRequests<TransactionCoordinator>()
    let coordinators: CoordinatorRunner<TransactionCoordinator>

    init() { coordinators = CoordinatorRunner(gathering: requests) }

    // MARK: Partitions

    /// Adds partitions to transactions, or verifies that they are in it, for brokers that take
    /// transactional records: version 4 and above. A transaction of which this node does not have
    /// the coordinator is answered NOT_COORDINATOR.
    func addPartitions(
        _ request: AddPartitionsToTxnRequest, _ shard: Shard,
        finish: @escaping (Shard, AddPartitionsToTxnResponse) -> Void
    ) {
        add(request.transactions, byBroker: true, shard) { shard, results in
            var response = AddPartitionsToTxnResponse()
            response.resultsByTransaction = results
            finish(shard, response)
        }
    }

    private typealias Addition = AddPartitionsToTxnRequest.Transaction
    private typealias Result = AddPartitionsToTxnResponse.ResultsByTransaction

    private func add(
        _ transactions: [Addition], byBroker: Bool, _ shard: Shard,
        finish: @escaping (Shard, [Result]) -> Void
    ) {
        var results = transactions.map { Self.refusal(of: $0, byBroker: byBroker, shard.topics) }
        let places = results.indices.filter { results[$0] == nil }
        let asked = places.map { place -> (key: String, TransactionRequest) in
            let transaction = transactions[place]
            let id = transaction.transactionalId
            let producer = ProducerIdentity(transaction.producerId, transaction.producerEpoch)
            let partitions = Set(
                transaction.topics.flatMap { topic in
                    topic.partitions.map { NamedPartition(topic.name, $0) }
                })
            return transaction.verifyOnly
                ? (id, .verify(id: id, producer, partitions))
                : (id, .add(id: id, producer, partitions, raisesEpoch: byBroker))
        }
        requests.ask(asked, shard) { shard, answers in
            for (place, answer) in zip(places, answers) {
                results[place] = Result(transactions[place]) { partition in
                    switch answer {
                    case .added: .none
                    case .verified(let missing):
                        missing.contains(partition) ? .transactionAbortable : .none
                    case .failed(let code): code
                    default: .unknownServerError
                    }
                }
            }
            finish(shard, results.compactMap { $0 })
        }
    }

    /// The result of a request that is refused here. One refused partition fails the others.
    ///
    /// As in Kafka, a client cannot add an internal topic, whatever its permissions.
    private static func refusal(
        of transaction: Addition, byBroker: Bool, _ topics: TopicTable
    ) -> Result? {
        guard !transaction.transactionalId.isEmpty else {
            return Result(transaction) { _ in .invalidRequest }
        }
        func error(_ partition: NamedPartition) -> ErrorCode? {
            if !byBroker, TopicName.isInternal(partition.topic) { return .topicAuthorizationFailed }
            let id = topics.id(of: partition.topic, partition.index)
            return id == nil ? .unknownTopicOrPartition : nil
        }
        let isWhole = transaction.topics.allSatisfy { topic in
            topic.partitions.allSatisfy { error(NamedPartition(topic.name, $0)) == nil }
        }
        return isWhole ? nil : Result(transaction) { error($0) ?? .operationNotAttempted }
    }

    /// AddPartitionsToTxn as clients send it (up to version 3) and as brokers do.
    func addPartitions(
        _ request: AddPartitionsToTxnRequest, _ context: RequestContext, _ shard: Shard
    ) {
        guard context.version < 4 else {
            return addPartitions(request, shard) { shard, response in
                var response = response
                // Version 5 has a word of its own for a partition that is not in the transaction.
                if context.version < 5 {
                    response.replace(.transactionAbortable, with: .invalidTxnState)
                }
                shard.answer(response, response.firstError, context)
            }
        }
        var transaction = Addition()
        transaction.transactionalId = request.v3AndBelowTransactionalId
        transaction.producerId = request.v3AndBelowProducerId
        transaction.producerEpoch = request.v3AndBelowProducerEpoch
        transaction.topics = request.v3AndBelowTopics.map { topic in
            var asked = Addition.Topic()
            (asked.name, asked.partitions) = (topic.name, topic.partitions)
            return asked
        }
        add([transaction], byBroker: false, shard) { shard, results in
            var response = AddPartitionsToTxnResponse()
            response.resultsByTransaction = results
            if context.version < 2 {
                response.replace(.producerFenced, with: .invalidProducerEpoch)
            }
            let code = response.firstError
            response.moveToVersion3()
            shard.answer(response, code, context)
        }
    }

    /// AddOffsetsToTxn: the group's partition of `__consumer_offsets` is in the transaction.
    func addOffsets(
        _ request: AddOffsetsToTxnRequest, _ context: RequestContext, _ shard: Shard
    ) {
        func answer(_ shard: Shard, _ code: ErrorCode) {
            var response = AddOffsetsToTxnResponse()
            response.errorCode = Self.fenced(code, context.version < 2).rawValue
            shard.answer(response, response.errorCode, context)
        }
        let id = request.transactionalId
        guard !id.isEmpty else { return answer(shard, .invalidRequest) }
        guard let entry = shard.topics.entry(named: InternalTopic.consumerOffsets) else {
            shard.control(.createTopics(names: [InternalTopic.consumerOffsets], caller: .node))
            return answer(shard, .coordinatorNotAvailable)
        }
        let partition = NamedPartition(
            InternalTopic.consumerOffsets,
            Hashes.coordinatorPartition(request.groupId, count: Int32(entry.partitions.count)))
        let producer = ProducerIdentity(request.producerId, request.producerEpoch)
        let asked = TransactionRequest.add(id: id, producer, [partition], raisesEpoch: false)
        requests.ask([(id, asked)], shard) { shard, answers in
            switch answers.first {
            case .added?: answer(shard, .none)
            case .failed(let code)?: answer(shard, code)
            default: answer(shard, .unknownServerError)
            }
        }
    }

    // MARK: Producers

    /// InitProducerId with a transactional id.
    func initialize(
        _ request: InitProducerIdRequest, as id: String, _ context: RequestContext, _ shard: Shard
    ) {
        let former =
            request.producerId == -1
            ? nil : ProducerIdentity(request.producerId, request.producerEpoch)
        let asked = TransactionRequest.initialize(
            id: id, timeoutMs: request.transactionTimeoutMs, former: former)
        requests.ask([(id, asked)], shard) { shard, answers in
            var response = InitProducerIdResponse()
            (response.producerId, response.producerEpoch) = (-1, -1)
            switch answers.first {
            case .producer(let given)?:
                (response.producerId, response.producerEpoch) = (given.id, given.epoch)
            case .failed(let code)?:
                response.errorCode = Self.fenced(code, context.version < 4).rawValue
            default: response.errorCode = ErrorCode.unknownServerError.rawValue
            }
            shard.answer(response, response.errorCode, context)
        }
    }

    func end(_ request: EndTxnRequest, _ context: RequestContext, _ shard: Shard) {
        let id = request.transactionalId
        func answer(_ shard: Shard, _ answer: TransactionResponse?) {
            var response = EndTxnResponse()
            switch answer {
            case .producer(let given)?:
                (response.producerId, response.producerEpoch) = (given.id, given.epoch)
            case .failed(let code)?:
                response.errorCode = Self.fenced(code, context.version < 2).rawValue
            default: response.errorCode = ErrorCode.unknownServerError.rawValue
            }
            shard.answer(response, response.errorCode, context)
        }
        guard !id.isEmpty else { return answer(shard, .failed(.invalidRequest)) }
        let asked = TransactionRequest.end(
            id: id, ProducerIdentity(request.producerId, request.producerEpoch),
            isCommit: request.committed, raisesEpoch: context.version >= 5)
        requests.ask([(id, asked)], shard) { shard, answers in answer(shard, answers.first) }
    }

    /// Older clients know one word for all epochs that are not the present one.
    private static func fenced(_ code: ErrorCode, _ isOld: Bool) -> ErrorCode {
        isOld && code == .producerFenced ? .invalidProducerEpoch : code
    }

    // MARK: Administrators

    func describe(
        _ request: DescribeTransactionsRequest, _ context: RequestContext, _ shard: Shard
    ) {
        describe(request, shard) { shard, response in
            var response = response
            // A deleted topic keeps no transaction open.
            for index in response.transactionStates.indices {
                response.transactionStates[index].topics.removeAll {
                    shard.topics.index(name: $0.topic) == nil
                }
            }
            shard.answer(response, response.transactionStates.firstError(\.errorCode), context)
        }
    }

    func describe(
        _ request: DescribeTransactionsRequest, _ shard: Shard,
        finish: @escaping (Shard, DescribeTransactionsResponse) -> Void
    ) {
        let ids = request.transactionalIds
        let asked = ids.map { (key: $0, TransactionRequest.describe(id: $0)) }
        requests.ask(asked, shard) { shard, answers in
            var response = DescribeTransactionsResponse()
            response.transactionStates = zip(ids, answers).map { id, answer in
                var state = DescribeTransactionsResponse.TransactionState()
                state.transactionalId = id
                switch answer {
                case _ where id.isEmpty: state.errorCode = ErrorCode.invalidRequest.rawValue
                case .described(let described): state = described
                case .failed(let code): state.errorCode = code.rawValue
                default: state.errorCode = ErrorCode.unknownServerError.rawValue
                }
                return state
            }
            finish(shard, response)
        }
    }

    func list(_ request: ListTransactionsRequest, _ context: RequestContext, _ shard: Shard) {
        list(request, shard) { shard, response in
            shard.answer(response, response.errorCode, context)
        }
    }

    func list(
        _ request: ListTransactionsRequest, _ shard: Shard,
        finish: @escaping (Shard, ListTransactionsResponse) -> Void
    ) {
        var response = ListTransactionsResponse()
        var filter = TransactionFilter()
        for name in request.stateFilters {
            if let state = TransactionState.allCases.first(where: { $0.name == name }) {
                filter.states.insert(state)
            } else {
                response.unknownStateFilters.append(name)
            }
        }
        filter.producerIDs = Set(request.producerIdFilters)
        filter.durationMs = request.durationFilter
        var pattern: LinearRegex?
        if let text = request.transactionalIdPattern, !text.isEmpty {
            pattern = try? .limited(text)
            if pattern == nil {
                response.errorCode = ErrorCode.invalidRegularExpression.rawValue
                return finish(shard, response)
            }
        }
        // States that are all unknown let nothing through.
        guard request.stateFilters.isEmpty || !filter.states.isEmpty else {
            return finish(shard, response)
        }
        requests.askAll(.list(filter), shard) { shard, answers in
            switch TransactionResponse.merged(answers) {
            case .list(let states):
                response.transactionStates = states.filter { state in
                    pattern?.matches(state.transactionalId) ?? true
                }
            case .failed(let code): response.errorCode = code.rawValue
            default: response.errorCode = ErrorCode.unknownServerError.rawValue
            }
            finish(shard, response)
        }
    }
}

extension AddPartitionsToTxnResponse.ResultsByTransaction {
    /// An answer about each partition of a transaction.
    fileprivate init(
        _ transaction: AddPartitionsToTxnRequest.Transaction,
        code: (NamedPartition) -> ErrorCode
    ) {
        self.init()
        transactionalId = transaction.transactionalId
        topicResults = transaction.topics.map { topic in
            var result = TopicResult()
            result.name = topic.name
            result.resultsByPartition = topic.partitions.map { index in
                var place = TopicResult.ResultsByPartition()
                place.partitionIndex = index
                place.partitionErrorCode = code(NamedPartition(topic.name, index)).rawValue
                return place
            }
            return result
        }
    }
}

extension AddPartitionsToTxnResponse {
    /// The first error in it.
    fileprivate var firstError: Int16 {
        resultsByTransaction.flatMap(\.topicResults).flatMap(\.resultsByPartition)
            .firstError(\.partitionErrorCode)
    }

    /// Says it in the words of an older version.
    fileprivate mutating func replace(_ code: ErrorCode, with older: ErrorCode) {
        for index in resultsByTransaction.indices {
            for topic in resultsByTransaction[index].topicResults.indices {
                var places = resultsByTransaction[index].topicResults[topic].resultsByPartition
                for place in places.indices where places[place].partitionErrorCode == code.rawValue
                {
                    places[place].partitionErrorCode = older.rawValue
                }
                resultsByTransaction[index].topicResults[topic].resultsByPartition = places
            }
        }
    }

    /// Up to version 3 the answer is about one transaction.
    fileprivate mutating func moveToVersion3() {
        resultsByTopicV3AndBelow = (resultsByTransaction.first?.topicResults ?? []).map { topic in
            var told = ResultsByTopicV3AndBelow()
            told.name = topic.name
            told.resultsByPartition = topic.resultsByPartition.map { place in
                var result = ResultsByTopicV3AndBelow.ResultsByPartition()
                result.partitionIndex = place.partitionIndex
                result.partitionErrorCode = place.partitionErrorCode
                return result
            }
            return told
        }
        resultsByTransaction = []
    }
}
