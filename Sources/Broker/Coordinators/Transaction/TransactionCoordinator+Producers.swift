internal import MillraceBase
internal import MillraceProtocol

// What producers ask: to be the one of a transactional id, to add partitions, to end.
extension TransactionCoordinator {
    /// InitProducerId: whoever had the id before is fenced, and its open transaction aborted.
    mutating func initialize(
        _ id: String, _ timeoutMs: Int32, _ former: ProducerIdentity?,
        _ request: TransactionRequest, _ token: RequestToken, _ now: Moment,
        _ effects: inout [TransactionEffect]
    ) {
        guard timeoutMs > 0, timeoutMs <= settings.timeoutMaxMs else {
            return effects.append(.reply(token, .failed(.invalidTransactionTimeout)))
        }
        guard var transaction = entries[exact: id]?.transaction else {
            guard let producerID = takeID(for: request, token, &effects) else { return }
            let transaction = Transaction(
                producerID: producerID, timeoutMs: timeoutMs, now: now.timestamp)
            return give(transaction, id, token, now, &effects)
        }
        guard !transaction.state.isPrepared else { return park(id, request, token, now, &effects) }
        // Its answer may have been lost, or its transaction aborted by time.
        let isRepeated = former.map(transaction.missedRaise) ?? false
        let isOpen = transaction.state == .ongoing
        if let former, former != transaction.producer, isOpen || !isRepeated {
            return effects.append(.reply(token, .failed(.producerFenced)))
        }
        if isOpen {
            // Nobody is told this epoch: the producer asks again once the abort is done.
            let change = abort(id, transaction, now, &effects)
            return changes.wait(for: change, .reply(token, .failed(.concurrentTransactions)))
        }
        let isSame = settings.mutations.contains(.keepEpoch)
        if !isRepeated && !isSame || transaction.producer.epoch == .max {
            var newID: Int64?
            if transaction.isExhausted {
                newID = takeID(for: request, token, &effects)
                if newID == nil { return }
            }
            transaction.raise(newID: newID, retryEpoch: former?.epoch)
        }
        (transaction.state, transaction.timeoutMs) = (.empty, timeoutMs)
        (transaction.started, transaction.updated) = (nil, now.timestamp)
        give(transaction, id, token, now, &effects)
    }

    /// A producer has the id from now on.
    private mutating func give(
        _ transaction: Transaction, _ id: String, _ token: RequestToken, _ now: Moment,
        _ effects: inout [TransactionEffect]
    ) {
        let change = change(id, to: transaction, now, &effects)
        changes.wait(for: change, .reply(token, .producer(transaction.producer)))
    }

    /// Why a producer is not who it says; nil if it is.
    private func refusal(_ producer: ProducerIdentity, _ transaction: Transaction?) -> ErrorCode? {
        guard let transaction, transaction.holder.id == producer.id else {
            return .invalidProducerIdMapping
        }
        return transaction.holder.epoch == producer.epoch ? nil : .producerFenced
    }

    /// Adds partitions to the transaction, which begins with the first.
    mutating func add(
        _ partitions: Set<NamedPartition>, to id: String, _ producer: ProducerIdentity,
        _ raisesEpoch: Bool, _ request: TransactionRequest, _ token: RequestToken, _ now: Moment,
        _ effects: inout [TransactionEffect]
    ) {
        if let code = refusal(producer, entries[exact: id]?.transaction) {
            return effects.append(.reply(token, .failed(code)))
        }
        guard var transaction = entries[exact: id]?.transaction else { return }
        guard !transaction.state.isPrepared else { return park(id, request, token, now, &effects) }
        let isOpen = transaction.state == .ongoing
        if partitions.isEmpty || isOpen && partitions.isSubset(of: transaction.partitions) {
            return reply(.added, about: id, token, &effects)
        }
        if !isOpen { transaction.started = now.timestamp }
        transaction.state = .ongoing
        transaction.partitions.formUnion(partitions)
        (transaction.raisesEpoch, transaction.updated) = (raisesEpoch, now.timestamp)
        guard TransactionRecords.record(id, transaction).bytesMax <= settings.appendBytesMax else {
            // Kafka's answer, too, to what its log cannot hold.
            return effects.append(.reply(token, .failed(.unknownServerError)))
        }
        let change = change(id, to: transaction, now, &effects)
        changes.wait(for: change, .reply(token, .added))
    }

    /// Whether partitions are in the open transaction: they may be written to.
    func verify(
        _ partitions: Set<NamedPartition>, of id: String, _ producer: ProducerIdentity
    ) -> TransactionResponse {
        if let code = refusal(producer, entries[exact: id]?.transaction) { return .failed(code) }
        guard let transaction = entries[exact: id]?.transaction, !transaction.state.isPrepared
        else {
            return .failed(.concurrentTransactions)
        }
        return .verified(missing: partitions.subtracting(transaction.partitions))
    }

    /// EndTxn.
    mutating func end(
        _ id: String, _ producer: ProducerIdentity, _ isCommit: Bool, _ raisesEpoch: Bool,
        _ request: TransactionRequest, _ token: RequestToken, _ now: Moment,
        _ effects: inout [TransactionEffect]
    ) {
        guard var transaction = entries[exact: id]?.transaction else {
            return effects.append(.reply(token, .failed(.invalidProducerIdMapping)))
        }
        // It speaks of the transaction that a request begins which still waits.
        if hasParkedAddition(of: producer, to: id) {
            return park(id, request, token, now, &effects)
        }
        let state = transaction.state
        let isRepeated =
            (state.isPrepared || state.isComplete)
            && (raisesEpoch ? transaction.missedRaise(producer) : transaction.producer == producer)
        if !isRepeated, let code = refusal(producer, transaction) {
            return effects.append(.reply(token, .failed(code)))
        }
        // With nothing open a commit is a mistake; an abort was one before it raised the epoch.
        let isPossible =
            isRepeated
            ? state.isCommit == isCommit
            : state == .ongoing || state.isPrepared || raisesEpoch && !isCommit
        guard isPossible else {
            // Its time was up before the commit came. Kafka 4.3 says INVALID_TXN_STATE, of which
            // Kafka Streams' threads die (KAFKA-20785); a fenced one begins anew.
            let isLate = isRepeated && raisesEpoch && isCommit
            return effects.append(
                .reply(token, .failed(isLate ? .producerFenced : .invalidTxnState)))
        }
        guard !state.isPrepared else { return park(id, request, token, now, &effects) }
        if isRepeated, transaction.producer.epoch < .max {
            return reply(.producer(transaction.producer), about: id, token, &effects)
        }
        var newID: Int64?
        if raisesEpoch, transaction.isExhausted {
            newID = takeID(for: request, token, &effects)
            if newID == nil { return }
        }
        guard state == .ongoing else {
            // An abort of nothing raises the epoch all the same.
            transaction.raise(newID: newID, retryEpoch: producer.epoch)
            (transaction.state, transaction.raisesEpoch) = (.completeAbort, true)
            (transaction.started, transaction.updated) = (now.timestamp, now.timestamp)
            return give(transaction, id, token, now, &effects)
        }
        transaction.prepare(
            isCommit: isCommit, raisesEpoch: raisesEpoch, nextID: newID, now: now.timestamp)
        let change = decide(id, transaction, now, &effects)
        if settings.mutations.contains(.answerUndecided) {
            return effects.append(.reply(token, .producer(transaction.holder)))
        }
        changes.wait(for: change, .reply(token, .producer(transaction.holder)))
    }

    private func hasParkedAddition(of producer: ProducerIdentity, to id: String) -> Bool {
        entries[exact: id]?.ending?.parked.contains { parked in
            if case .add(_, producer, _, _) = parked.request { true } else { false }
        } ?? false
    }

    // MARK: Ids

    /// An id for a producer. If there is none, the request is handled again once one is here.
    private mutating func takeID(
        for request: TransactionRequest, _ token: RequestToken,
        _ effects: inout [TransactionEffect]
    ) -> Int64? {
        if let id = spareID {
            spareID = nil
            return id
        }
        awaitingID.append((request, token))
        if awaitingID.count == 1 { effects.append(.order(.allocateProducerID)) }
        return nil
    }

    mutating func received(
        _ id: Int64?, _ now: Moment, _ effects: inout [TransactionEffect]
    ) {
        var waiting = awaitingID
        awaitingID = []
        guard let id else {
            for (_, token) in waiting {
                effects.append(.reply(token, .failed(.coordinatorLoadInProgress)))
            }
            return
        }
        spareID = id
        while spareID != nil, !waiting.isEmpty {
            let (request, token) = waiting.removeFirst()
            handle(request, token, now, &effects)
        }
        guard !waiting.isEmpty else { return }
        awaitingID = waiting
        effects.append(.order(.allocateProducerID))
    }
}
