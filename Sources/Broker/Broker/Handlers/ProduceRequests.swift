internal import Coordinators
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords
internal import Replication
internal import Settings
internal import Storage

/// Carries out the Produce requests of a shard's connections, and the parts of others' that are for
/// its partitions.
final class ProduceRequests {
    private var operations = ProduceOperations()
    /// Looks for requests whose time is up: one for all, as their times hardly differ.
    private var timer: (id: TimerID, at: Instant)?

    /// Kafka ignores the timeout of `acks=1`, so a client may send none.
    private static let defaultTimeoutMs: Int32 = 30_000

    func handle(_ request: ProduceRequest, _ context: RequestContext, _ shard: Shard) {
        guard request.acks == 1, !shard.identity.settings.acknowledgesAtLeader,
            !shard.identity.brokenRules.replicas.contains(.acknowledgeAtLeader)
        else { return produce(request, context, shard) }

        var replicated = request
        replicated.acks = -1
        if request.timeoutMs <= 0 { replicated.timeoutMs = Self.defaultTimeoutMs }
        produce(replicated, context, shard)
    }

    private func produce(_ request: ProduceRequest, _ context: RequestContext, _ shard: Shard) {
        let topics = ProduceOperation.topics(of: request)
        guard !topics.isEmpty else {
            return respond(to: context.token, acks: request.acks, ProduceResults(for: []), shard)
        }
        let operation = ProduceOperation(request, of: topics, token: context.token)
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
        if transaction != nil { shard.admissions.checks.startCollecting() }
        var item = 0
        for topic in topics {
            let found = resolve(topic, context, access, isTransactional: transaction != nil, shard)
            var jobs: JobRecordAccess?
            if case .success(let index) = found, let pool = shard.topics.poolTopic(index) {
                jobs = JobRecordAccess(topic: pool, caller: context.caller, shard: shard)
            }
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
                    if let code = jobs?.refusal(of: UnsafeRawBufferPointer(bytes)) {
                        complete(id, item, .refused(code), shard)
                        continue
                    }
                    append(
                        bytes, to: entry, version: context.version, transaction, acks: request.acks,
                        operation: id, item: item, remote: &remote, shard)
                }
            }
        }
        if transaction != nil { shard.admissions.checks.sendCollected(shard) }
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
        isTransactional: Bool, _ shard: Shard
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
        // From version 12 on, a transactional write would add the partition to the transaction.
        if topics.isInternal(index), isTransactional || context.clientID != "__admin_client" {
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
            let outcome = route(
                header, bytes, to: entry.id, entry.slot, transaction, waitsForAll: acks == -1,
                waiter: waiter, shard)
            if let outcome { refuse(outcome, at: entry.id, waiter, shard) }
        } catch {
            complete(operation, item, outcome(of: error, startOffset: nil), shard)
        }
    }

    /// Passes a batch through schema validation and transaction checks to its partition.
    /// - Returns: as `append`.
    private func route(
        _ header: RecordBatchHeader, _ bytes: UnsafeMutableRawBufferPointer, to id: TopicPartition,
        _ slot: PartitionSlot?, _ transaction: ProduceTransaction?, waitsForAll: Bool,
        waiter: AppendWaiter, _ shard: Shard
    ) -> ProduceOutcome? {
        func pass(
            _ bytes: UnsafeMutableRawBufferPointer, _ slot: PartitionSlot?, _ shard: Shard
        ) -> ProduceOutcome? {
            header.attributes.isTransactional
                ? admit(
                    header, bytes, to: id, transaction, waitsForAll: waitsForAll, waiter: waiter,
                    shard)
                : append(header, bytes, to: slot, waitsForAll: waitsForAll, waiter: waiter, shard)
        }
        guard let partition = slot.flatMap({ shard.replicas[$0] }),
            !shard.schemas.admits(header, UnsafeRawBufferPointer(bytes), to: partition, shard)
        else { return pass(bytes, slot, shard) }
        let batch = Array(UnsafeRawBufferPointer(rebasing: bytes[..<header.byteCount]))
        shard.schemas.hold(header, batch, for: partition, shard) { [self] shard, refusal in
            let outcome = refusal ?? pass(shard.hold(batch), shard.topics.slot(of: id), shard)
            if let outcome { refuse(outcome, at: id, waiter, shard) }
        }
        return nil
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
                || shard.disk.admitsProduced(header.byteCount, to: partition, in: shard.topics)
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
                refuse(outcome, at: id, waiter, shard)
            }
        }
        return nil
    }

    func outcome(of error: RecordsError, startOffset: Offset?) -> ProduceOutcome {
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
        shard.admissions.checks.startCollecting()
        defer { shard.admissions.checks.sendCollected(shard) }
        for item in part.items {
            let bytes = shard.hold(item.batch)
            let waiter = AppendWaiter.produce(
                shard: part.shard, operation: part.operation, item: item.index)
            let outcome: ProduceOutcome?
            do throws(RecordsError) {
                let header = try RecordBatchHeader(reading: UnsafeRawBufferPointer(bytes))
                outcome = route(
                    header, bytes, to: item.partition, shard.topics.slot(of: item.partition),
                    part.transaction, waitsForAll: part.waitsForAll, waiter: waiter, shard)
            } catch {
                outcome = self.outcome(of: error, startOffset: nil)
            }
            if let outcome, outcome.errorCode.isFinal {
                refuse(outcome, at: item.partition, waiter, shard)
            } else if let outcome {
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
        let outcome: ProduceOutcome
        switch result {
        case .success(let append):
            outcome = .appended(
                at: append.baseOffset.rawValue, logAppendTime: append.logAppendTime.rawValue,
                logStartOffset: append.logStartOffset.rawValue)
        case .failure(let code): outcome = .refused(code)
        }
        tell(outcome, waiter, shard)
    }

    /// Reports a partition's refusal. A replaced leader has stale producer state and settings.
    private func refuse(
        _ outcome: ProduceOutcome, at id: TopicPartition, _ waiter: AppendWaiter, _ shard: Shard
    ) {
        shard.leadershipProofs.screen(outcome.errorCode, of: id, shard) { [self] shard, code in
            tell(code == outcome.errorCode ? outcome : .refused(code), waiter, shard)
        }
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
        guard let operation = operations.complete(id, item, outcome) else { return }
        finish(operation, last: outcome, shard)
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
            finish(operation, last: .refused(.requestTimedOut), shard)
        }
        if let next = operations.nextDeadline { look(at: next, shard) }
    }

    /// - Parameter outcome: of the partition that was completed last.
    private func finish(_ operation: ProduceOperation, last outcome: ProduceOutcome, _ shard: Shard)
    {
        let (token, acks) = (operation.token, operation.acks)
        switch operation.partitions {
        case .several(let results): respond(to: token, acks: acks, results, shard)
        case .one(let partition):
            guard outcome.errorCode == .none else {
                let results = ProduceResults(for: [partition.asTopic])
                results.complete(0, outcome)
                return respond(to: token, acks: acks, results, shard)
            }
            guard acks != 0 else { return shard.staySilent(token) }
            let reply = partition.acknowledgement(outcome, to: token, writer: &shard.writer)
            shard.send(token, reply)
        }
    }

    private func respond(
        to token: ReplyToken, acks: Int16, _ results: ProduceResults, _ shard: Shard
    ) {
        guard acks == 0 else {
            var response = results.response
            if results.hasFailed, token.version >= 10 { response.tellLeaders(token, shard) }
            return shard.reply(token, response)
        }
        shard.staySilent(token)
        // With acks=0 there is no answer that could bear an error: the connection is closed.
        if results.hasFailed {
            shard.close(token.connection, "a Produce request with acks=0 failed: \(results.cause)")
        }
    }
}
