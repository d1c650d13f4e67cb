internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords
internal import Replication
internal import Storage

/// Carries out the Produce requests of a shard's connections, and the parts of others' that are for
/// its partitions.
final class ProduceRequests {
    private var operations = ProduceOperations()
    /// Looks for requests whose time is up: one for all, as their times hardly differ.
    private var timer: (id: TimerID, at: Instant)?

    func handle(_ request: ProduceRequest, _ context: RequestContext, _ shard: Shard) {
        let topics = ProduceOperation.topics(of: request)
        let operation = ProduceOperation(request, of: topics, token: context.token)
        guard operation.remaining > 0 else { return finish(operation, shard) }
        if let deadline = operation.deadline { look(at: deadline, shard) }
        // The operation is put where results find it before the first append may give one.
        let id = operations.insert(operation)
        var remote: [Int: [ProduceItem]] = [:]
        let access = ProduceAccess(context, shard)
        let refusal =
            access?.denial(of: request, context, shard)
            ?? ((-1...1).contains(request.acks) ? nil : .invalidRequiredAcks)
        let transaction = request.transactionalId.map {
            ProduceTransaction(id: $0, version: context.version)
        }
        var item = 0
        for topic in topics {
            let found = resolve(topic, context, access, shard)
            for partition in topic.partitionData {
                defer { item += 1 }
                if let refusal {
                    complete(id, item, .refused(refusal), shard)
                    continue
                }
                switch place(partition, of: found, in: shard.topics) {
                case .failure(let code): complete(id, item, .refused(code), shard)
                case .success(let entry):
                    guard let bytes = records(partition, in: context.frame) else {
                        complete(
                            id, item,
                            .refused(.invalidRecord, "the record set must contain one batch"),
                            shard)
                        continue
                    }
                    append(
                        bytes, to: entry, version: context.version, transaction, acks: request.acks,
                        operation: id, item: item, remote: &remote, shard)
                }
            }
        }
        guard !remote.isEmpty else { return }
        for (owner, items) in remote.sorted(by: { $0.key < $1.key }) {
            shard.post(
                owner,
                .produce(
                    ProducePart(
                        shard: shard.identity.index, operation: id, waitsForAll: request.acks == -1,
                        transaction: transaction, items: items)))
        }
    }

    /// The topic that a request names, by id from version 13 on.
    private func resolve(
        _ topic: ProduceRequest.TopicData, _ context: RequestContext, _ access: ProduceAccess?,
        _ shard: Shard
    ) -> Result<Int, ErrorCode> {
        let topics = shard.topics
        let index =
            context.version >= 13
            ? topics.index(id: TopicID(topic.topicId)) : topics.index(name: topic.name)
        if access?.denies(topic: topic.name, at: index, context, shard) == true {
            return .failure(.topicAuthorizationFailed)
        }
        guard let index else {
            return .failure(context.version >= 13 ? .unknownTopicId : .unknownTopicOrPartition)
        }
        guard !topics.isInternal(index) || context.clientID == "__admin_client" else {
            return .failure(.invalidTopicException)
        }
        return .success(index)
    }

    private func place(
        _ partition: ProduceRequest.TopicData.PartitionData, of topic: Result<Int, ErrorCode>,
        in topics: TopicTable
    ) -> Result<PartitionEntry, ErrorCode> {
        topic.flatMap { index in
            guard let entry = topics.partition(index, partition.index) else {
                return .failure(.unknownTopicOrPartition)
            }
            return entry.shard == nil ? .failure(.notLeaderOrFollower) : .success(entry)
        }
    }

    private func records(
        _ partition: ProduceRequest.TopicData.PartitionData, in frame: UnsafeMutableRawBufferPointer
    ) -> UnsafeMutableRawBufferPointer? {
        guard case .frame(let range)? = partition.records else { return nil }
        return UnsafeMutableRawBufferPointer(rebasing: frame[range])
    }

    private func append(
        _ bytes: UnsafeMutableRawBufferPointer, to entry: PartitionEntry, version: Int16,
        _ transaction: ProduceTransaction?, acks: Int16, operation: UInt64, item: Int,
        remote: inout [Int: [ProduceItem]], _ shard: Shard
    ) {
        do throws(RecordsError) {
            let header = try BatchValidator.checkForm(UnsafeRawBufferPointer(bytes))
            // Before version 7 clients do not know zstd (KIP-110).
            guard header.attributes.codecNumber != CompressionCodec.zstd.rawValue || version >= 7
            else { return complete(operation, item, .refused(.unsupportedCompressionType), shard) }
            guard !header.attributes.isTransactional || transaction != nil else {
                return complete(
                    operation, item, .refused(.transactionalIdAuthorizationFailed), shard)
            }
            if let owner = entry.shard, owner != shard.identity.index {
                let batch = Array(UnsafeRawBufferPointer(rebasing: bytes[..<header.byteCount]))
                remote[owner, default: []].append(
                    ProduceItem(index: item, partition: entry.id, batch: batch))
                return
            }
            let waiter = AppendWaiter.produce(
                shard: shard.identity.index, operation: operation, item: item)
            let outcome =
                header.attributes.isTransactional
                ? admit(
                    header, bytes, to: entry.id, transaction, waitsForAll: acks == -1,
                    waiter: waiter, shard)
                : append(
                    header, bytes, to: entry.slot, waitsForAll: acks == -1, waiter: waiter, shard)
            if let outcome { complete(operation, item, outcome, shard) }
        } catch {
            complete(operation, item, outcome(of: error, startOffset: nil), shard)
        }
    }

    /// Appends a batch to a partition of this shard.
    /// - Returns: the outcome if it is known at once; nil if the waiter is told.
    private func append(
        _ header: RecordBatchHeader, _ bytes: UnsafeMutableRawBufferPointer,
        to slot: PartitionSlot?, waitsForAll: Bool, waiter: AppendWaiter, _ shard: Shard
    ) -> ProduceOutcome? {
        guard let slot, let partition = shard.replicas[slot] else {
            return .refused(shard.notServed)
        }
        if shard.admissions.hasRefused, header.hasProducerID,
            shard.admissions.isPremature(header, at: partition)
        {
            // Told that the order is wrong, librdkafka would abort its transaction.
            let refusal = AppendRefusal.predecessorMissing(producerID: header.producerID)
            return ProduceOutcome(
                errorCode: header.attributes.isTransactional
                    ? refusal.errorCode : .outOfOrderSequenceNumber,
                logStartOffset: partition.startOffset.rawValue)
        }
        // An oversized batch gets its own error below, and must not mark the disk as full.
        guard
            header.byteCount > partition.log.config.batchBytesMax
                || shard.disk.admitsProduced(header.byteCount)
        else {
            partition.noteRejectedAppend(at: shard.now.instant)
            return .refused(.kafkaStorageError, "the broker's disk is almost full")
        }
        let taken: PartitionAppend?
        do throws(RecordsError) {
            taken = try shard.replicas.append(
                header, in: bytes, to: partition, slot, waitsForAll: waitsForAll, waiter: waiter,
                now: shard.now)
        } catch {
            if case .timestampsOutOfRange = error {
                shard.log.warn(
                    "rejected records with out-of-range timestamps; check the clocks of this "
                        + "host and the client", code: "records.time", about: "",
                    ["partition": .text(partition.name)])
            }
            return outcome(of: error, startOffset: partition.startOffset)
        }
        switch taken {
        case .staged(let append)?:
            shard.metrics.recordsIn.add(Int(header.recordCount))
            if !shard.traffic.isEmpty {
                shard.traffic[partition.id.topic]?.received(
                    bytes: header.byteCount, records: Int64(header.recordCount))
            }
            shard.effects.append(
                .write(
                    slot, append,
                    UnsafeRawBufferPointer(
                        rebasing: UnsafeRawBufferPointer(bytes)[..<header.byteCount])))
            return nil
        case .duplicate?:
            shard.runReplicasEffects()
            return nil
        case .refused(let refusal)?:
            return ProduceOutcome(
                errorCode: refusal.errorCode, logStartOffset: partition.startOffset.rawValue)
        case .notEnoughReplicas?: return .refused(.notEnoughReplicas)
        case .notLeader?: return .refused(.notLeaderOrFollower)
        case nil: return .refused(.kafkaStorageError)
        }
    }

    /// Appends a batch of a transaction once the partition is part of that.
    /// - Returns: as `append`.
    private func admit(
        _ header: RecordBatchHeader, _ bytes: UnsafeMutableRawBufferPointer,
        to id: TopicPartition, _ transaction: ProduceTransaction?, waitsForAll: Bool,
        waiter: AppendWaiter, _ shard: Shard
    ) -> ProduceOutcome? {
        guard let transaction else { return .refused(.transactionalIdAuthorizationFailed) }
        let claim = TransactionClaim(
            id: transaction.id, producerID: header.producerID, producerEpoch: header.producerEpoch,
            joins: transaction.version >= 12)
        if let slot = shard.topics.slot(of: id), let partition = shard.replicas[slot],
            shard.admissions.isOpen(claim, at: id, partition)
                || !claim.joins
                    && shard.identity.brokenRules.transactions.contains(.admitUnverified)
        {
            return append(
                header, bytes, to: slot, waitsForAll: waitsForAll, waiter: waiter, shard)
        }
        let batch = Array(UnsafeRawBufferPointer(rebasing: bytes[..<header.byteCount]))
        shard.admissions.admit(
            claim, to: id, bytes: batch.count, shard
        ) { [self] shard, code in
            let outcome =
                code == .none
                ? append(
                    header, shard.hold(batch), to: shard.topics.slot(of: id),
                    waitsForAll: waitsForAll, waiter: waiter, shard)
                : .refused(transaction, code)
            if let outcome {
                // It may come again: smaller, perhaps, if it was too large.
                if outcome.errorCode != .none { shard.admissions.refused(header, at: id) }
                tell(outcome, waiter, shard)
            }
        }
        return nil
    }

    private func outcome(of error: RecordsError, startOffset: Offset?) -> ProduceOutcome {
        var outcome = ProduceOutcome(errorCode: error.errorCode, message: error.text)
        if let startOffset, error.isFoundByLog { outcome.logStartOffset = startOffset.rawValue }
        outcome.recordErrors = error.refusals.map { refusal in
            var element = ProduceResponse.Response.PartitionResponse.RecordError()
            element.batchIndex = refusal.batchIndex
            element.batchIndexErrorMessage = refusal.message
            return element
        }
        return outcome
    }

    /// Appends what another shard's connection brought.
    func append(_ part: ProducePart, _ shard: Shard) {
        var results: [ProducePartResult] = []
        for item in part.items {
            let bytes = shard.hold(item.batch)
            let outcome: ProduceOutcome?
            do throws(RecordsError) {
                let header = try RecordBatchHeader(reading: UnsafeRawBufferPointer(bytes))
                let waiter = AppendWaiter.produce(
                    shard: part.shard, operation: part.operation, item: item.index)
                outcome =
                    header.attributes.isTransactional
                    ? admit(
                        header, bytes, to: item.partition, part.transaction,
                        waitsForAll: part.waitsForAll, waiter: waiter, shard)
                    : append(
                        header, bytes, to: shard.topics.slot(of: item.partition),
                        waitsForAll: part.waitsForAll, waiter: waiter, shard)
            } catch {
                outcome = self.outcome(of: error, startOffset: nil)
            }
            if let outcome {
                results.append(ProducePartResult(index: item.index, outcome: outcome))
            }
        }
        if !results.isEmpty {
            shard.post(part.shard, .produced(operation: part.operation, results))
        }
    }

    /// An append is acknowledged or lost: tells the shard whose connection waits for it.
    func appended(
        _ result: Result<AppendResult, ErrorCode>, for waiter: AppendWaiter, _ shard: Shard
    ) {
        var outcome = ProduceOutcome()
        switch result {
        case .success(let append):
            outcome.baseOffset = append.baseOffset.rawValue
            outcome.logAppendTime = append.logAppendTime.rawValue
            outcome.logStartOffset = append.logStartOffset.rawValue
        case .failure(let code): outcome.errorCode = code
        }
        tell(outcome, waiter, shard)
    }

    private func tell(_ outcome: ProduceOutcome, _ waiter: AppendWaiter, _ shard: Shard) {
        guard case .produce(let origin, let operation, let item) = waiter else { return }
        if origin == shard.identity.index {
            complete(operation, item, outcome, shard)
        } else {
            shard.post(
                origin,
                .produced(
                    operation: operation, [ProducePartResult(index: item, outcome: outcome)]))
        }
    }

    /// Another shard tells what became of its items.
    func produced(_ operation: UInt64, _ results: [ProducePartResult], _ shard: Shard) {
        for result in results { complete(operation, result.index, result.outcome, shard) }
    }

    /// Notes the outcome for one partition; the last one sends the answer.
    private func complete(
        _ id: UInt64, _ item: Int, _ outcome: ProduceOutcome, _ shard: Shard
    ) {
        if outcome.errorCode != .none {
            shard.metrics.failed(
                api: ApiKey.produce.rawValue, errorCode: outcome.errorCode.rawValue)
        }
        if let operation = operations.complete(id, item, outcome) { finish(operation, shard) }
    }

    // MARK: Time

    private func look(at deadline: Instant, _ shard: Shard) {
        if let timer {
            guard deadline < timer.at else { return }
            shard.upkeep.timers.cancel(timer.id)
        }
        timer = (shard.upkeep.timers.schedule(.produce, at: deadline), deadline)
    }

    /// Answers requests whose time is up. Their batches are in the log, and may yet be committed.
    func expire(_ shard: Shard) {
        timer = nil
        for operation in operations.takeExpired(at: shard.now.instant) {
            shard.metrics.failed(
                api: ApiKey.produce.rawValue, errorCode: ErrorCode.requestTimedOut.rawValue)
            finish(operation, shard)
        }
        if let next = operations.nextDeadline { look(at: next, shard) }
    }

    private func finish(_ operation: ProduceOperation, _ shard: Shard) {
        guard operation.acks == 0 else {
            var response = operation.response
            if operation.hasFailed, operation.token.version >= 10 {
                response.tellLeaders(operation.token, shard)
            }
            return shard.reply(operation.token, response)
        }
        shard.staySilent(operation.token)
        // With acks=0 there is no answer that could bear an error: the connection is closed.
        if operation.hasFailed {
            shard.close(operation.token.connection, "a Produce request with acks=0 failed")
        }
    }
}

/// A Produce request that is being carried out, on the shard of its connection.
struct ProduceOperation {
    let token: ReplyToken
    let acks: Int16
    /// How long it waits for other replicas; nil if it waits for none.
    let deadline: Instant?
    /// The answer, as it is where nothing more becomes known in time.
    private(set) var response = ProduceResponse()
    /// The first item of each topic; none are kept of a single topic.
    private var firstItems: [Int] = []
    /// Items without an outcome.
    private(set) var remaining = 0
    private var hasRefused = false

    /// - Parameter topics: of the request; their partitions, counted through, are its items.
    init(
        _ request: ProduceRequest, of topics: [ProduceRequest.TopicData], token: ReplyToken
    ) {
        (self.token, acks) = (token, request.acks)
        let patience = Duration.milliseconds(max(0, request.timeoutMs))
        deadline = request.acks == -1 ? token.received + patience : nil
        response.responses.reserveCapacity(topics.count)
        for topic in topics {
            if topics.count > 1 { firstItems.append(remaining) }
            remaining += topic.partitionData.count
            var answer = ProduceResponse.Response()
            (answer.name, answer.topicId) = (topic.name, topic.topicId)
            answer.partitionResponses.reserveCapacity(topic.partitionData.count)
            for partition in topic.partitionData {
                var told = ProduceResponse.Response.PartitionResponse()
                told.index = partition.index
                told.note(.refused(.requestTimedOut))
                answer.partitionResponses.append(told)
            }
            response.responses.append(answer)
        }
    }

    /// The topics of a request that name a partition, and each partition once.
    static func topics(of request: ProduceRequest) -> [ProduceRequest.TopicData] {
        let named = distinct(merged(request.topicData))
        let hasEmpty = named.contains { $0.partitionData.isEmpty }
        return hasEmpty ? named.filter { !$0.partitionData.isEmpty } : named
    }

    /// A topic that is named twice is one.
    private static func merged(
        _ topics: [ProduceRequest.TopicData]
    ) -> [ProduceRequest.TopicData] {
        guard topics.count > 1 else { return topics }
        var places: [ProduceTopic: Int] = [:]
        var merged: [ProduceRequest.TopicData] = []
        for topic in topics {
            let name = ProduceTopic(name: topic.name, id: topic.topicId)
            if let place = places[name] {
                merged[place].partitionData += topic.partitionData
            } else {
                places[name] = merged.count
                merged.append(topic)
            }
        }
        return merged
    }

    /// Of a partition that is named twice the last words hold, as Kafka's map has it.
    private static func distinct(
        _ topics: [ProduceRequest.TopicData]
    ) -> [ProduceRequest.TopicData] {
        func hasRepeats(_ topic: ProduceRequest.TopicData) -> Bool {
            let partitions = topic.partitionData
            return partitions.count > 1
                && Set(partitions.lazy.map(\.index)).count < partitions.count
        }
        guard topics.contains(where: hasRepeats) else { return topics }
        return topics.map { topic in
            var (topic, seen) = (topic, Set<Int32>())
            let last = topic.partitionData.reversed().filter { seen.insert($0.index).inserted }
            topic.partitionData = last.reversed()
            return topic
        }
    }

    mutating func complete(_ item: Int, _ outcome: ProduceOutcome) {
        // The last topic that begins at the item or before it.
        var (topic, end) = (0, firstItems.count)
        while end - topic > 1 {
            let middle = (topic + end) / 2
            if firstItems[middle] <= item { topic = middle } else { end = middle }
        }
        let first = firstItems.isEmpty ? 0 : firstItems[topic]
        response.responses[topic].partitionResponses[item - first].note(outcome)
        remaining -= 1
        if outcome.errorCode != .none { hasRefused = true }
    }

    /// Whether a partition took nothing, as far as is known.
    var hasFailed: Bool { hasRefused || remaining > 0 }
}

/// How a request names a topic.
private struct ProduceTopic: Hashable {
    var name: String
    var id: Uuid
}

extension ProduceResponse.Response.PartitionResponse {
    fileprivate mutating func note(_ outcome: ProduceOutcome) {
        errorCode = outcome.errorCode.rawValue
        baseOffset = outcome.baseOffset
        logAppendTimeMs = outcome.logAppendTime
        logStartOffset = outcome.logStartOffset
        errorMessage = outcome.message
        recordErrors = outcome.recordErrors
    }
}

/// Produce requests that wait for something, in slots that are used again: one is made, filled and
/// taken for every request.
struct ProduceOperations {
    private var slots: [ProduceOperation?] = []
    /// How often each slot was taken: an id names its operation only.
    private var generations: [UInt32] = []
    private var free: [Int] = []

    /// Keeps an operation.
    /// - Returns: its id, which is not used again.
    mutating func insert(_ operation: ProduceOperation) -> UInt64 {
        let slot: Int
        if let used = free.popLast() {
            slot = used
            slots[slot] = operation
        } else {
            slot = slots.count
            slots.append(operation)
            generations.append(0)
        }
        return UInt64(generations[slot]) << 32 | UInt64(slot)
    }

    /// When the first of them has waited long enough.
    var nextDeadline: Instant? { slots.lazy.compactMap { $0?.deadline }.min() }

    /// Takes out those that have waited long enough.
    mutating func takeExpired(at now: Instant) -> [ProduceOperation] {
        slots.indices.compactMap { slot in
            guard let deadline = slots[slot]?.deadline, deadline <= now else { return nil }
            return take(slot)
        }
    }

    private mutating func take(_ slot: Int) -> ProduceOperation? {
        generations[slot] &+= 1
        free.append(slot)
        return slots[slot].take()
    }

    /// Notes what became of an item.
    /// - Returns: the operation, which is then gone, if that was its last item.
    mutating func complete(
        _ id: UInt64, _ item: Int, _ outcome: ProduceOutcome
    ) -> ProduceOperation? {
        let slot = Int(id & 0xFFFF_FFFF)
        guard slot < slots.count, UInt64(generations[slot]) == id >> 32 else { return nil }
        slots[slot]?.complete(item, outcome)
        return slots[slot]?.remaining == 0 ? take(slot) : nil
    }
}
