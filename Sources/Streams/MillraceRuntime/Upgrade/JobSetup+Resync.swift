internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams

// The part of a resync that concerns topics.
extension JobSetup {
    /// Notes where the rebuilt results end. The lanes must be sealed.
    func startResync(number: Int, lanes: Int32) async throws(ClientError) -> JobResync {
        try await prepareJournals()
        let outboxes = try await prepareOutboxes(lanes: lanes).outboxPartitions.keys
        var starts: [JobResync.Start] = []
        for topic in outboxes.sorted() + plan.ownedTopics
        where plan.capture?.rebuiltResult(in: topic) != nil {
            let (count, id) = try await awaitTopic(topic)
            let partitions = (0..<count).map { NamedPartition(topic, $0) }
            let ends = try await admin.awaitOffsets(of: partitions)
            starts.append(
                JobResync.Start(
                    topic: topic, topicID: id, offsets: partitions.map { ends[$0]?.rawValue ?? 0 }))
        }
        return JobResync(number: number, starts: starts)
    }

    /// Creates the missing owned topics. No lane may run.
    /// - Parameter written: the topics whose records are this job's, or are about to be replaced.
    /// - Returns: the new `JobClaim.ownedTopics`.
    func ownTopics(
        known: [String: String]? = nil, written: [String] = []
    ) async throws(ClientError) -> [String: String]? {
        var owned = (known ?? [:]).filter { plan.ownedTopics.contains($0.key) }
        for topic in plan.ownedTopics where owned[topic] == nil {
            try await createMissing([OutputTopics.newTopic(topic, isCompacted: true)])
            let (count, id) = try await awaitTopic(topic)
            owned[topic] = id
            guard !written.contains(topic) else { continue }
            let ends = try await admin.awaitOffsets(
                of: (0..<count).map { NamedPartition(topic, $0) })
            for (partition, start) in try await admin.listOffsets(ends.mapValues { _ in .earliest })
            where try start.get() != ends[partition] {
                owned[topic] = ""
            }
        }
        return owned.isEmpty ? nil : owned
    }

    /// Why an owned topic may differ from its query; nil if none does.
    func problem(withOwnedTopics ids: [String: String]?) async throws(ClientError) -> String? {
        for (topic, id) in (ids ?? [:]).sorted(by: <) {
            guard !id.isEmpty else {
                let cause = "topic \(topic) had records before the job began"
                return ConnectorContext.foreignRows(cause, job: plan.job)
            }
            guard try await wasDeleted(topic, id: id) else { continue }
            return "topic \(topic) was deleted; \(ConnectorContext.resyncAdvice(for: plan.job))"
        }
        return nil
    }

    /// Writes tombstones for the keys of owned topics that were not written since the resync began.
    /// The lanes must be sealed.
    /// - Parameter confirm: throws if another attempt has started.
    func removeOutdatedKeys(of resync: JobResync, confirm: () async throws -> Void) async throws {
        for topic in plan.ownedTopics where try await !admin.isMissing(topic) {
            let (count, id) = try await awaitTopic(topic)
            guard let starts = resync.offsets(in: topic, id: id), starts.contains(where: { $0 > 0 })
            else { continue }
            let partitions = (0..<count).map { NamedPartition(topic, $0) }
            let ends = try await admin.awaitOffsets(of: partitions)
            // Hashes take a tenth of the memory of the keys.
            var written: Set<Int> = []
            for (index, partition) in partitions.enumerated() {
                let start = Offset(index < starts.count ? starts[index] : 0)
                try await read(partition, from: start, to: ends[partition] ?? start) {
                    written.insert($0.key.hashValue)
                }
            }
            for (partition, start) in zip(partitions, starts) {
                var outdated: Set<[UInt8]> = []
                try await read(partition, from: .zero, to: Offset(start)) { record in
                    guard let key = record.key, !written.contains(record.key.hashValue) else {
                        return
                    }
                    if record.value == nil { outdated.remove(key) } else { outdated.insert(key) }
                }
                if !outdated.isEmpty { try await delete(Array(outdated), in: partition, confirm) }
            }
        }
    }

    private func read(
        _ partition: NamedPartition, from start: Offset, to end: Offset,
        _ body: (ConsumerRecord) -> Void
    ) async throws(ClientError) {
        guard start < end else { return }
        var settings = ConsumerSettings()
        settings.isolation = .readCommitted
        settings.reset = .earliest
        settings.maxWaitMs = 10
        settings.bufferBytes = 8 << 20
        try await Consumer.open(options.client, settings).use { consumer throws(ClientError) in
            try await consumer.assign([partition: .offset(start)])
            var next = start
            var limit = ContinuousClock.now + options.client.requestTimeout * 2
            repeat {
                let records = try await consumer.poll(max: 2000, timeout: .milliseconds(100))
                for record in records where record.offset < end { body(record) }
                if let last = records.last {
                    next = last.offset + 1
                    limit = .now + options.client.requestTimeout * 2
                } else if .now > limit {
                    throw await consumer.timeout(waitingFor: "the records of \(partition)")
                }
            } while next < end && !consumer.isAtEnd
        }
    }

    /// Uses the transactional ID of lane 0. The next process that runs or seals that lane fences
    /// this producer, so a frozen process cannot delete a key that was written again.
    private func delete(
        _ keys: [[UInt8]], in partition: NamedPartition, _ confirm: () async throws -> Void
    ) async throws {
        var settings = ProducerSettings()
        settings.createsTopics = false
        settings.transactionalID = "\(plan.job)/0"
        let producer = try await Producer.open(options.client, settings)
        do {
            for first in stride(from: 0, to: keys.count, by: 50_000) {
                try await confirm()
                try await producer.beginTransaction()
                try await producer.enqueue(
                    keys[first...].prefix(50_000).map {
                        ProducerRecord(
                            topic: partition.topic, partition: partition.index, key: $0, value: nil)
                    })
                try await producer.commitTransaction()
            }
        } catch {
            await producer.close()
            throw error
        }
        await producer.close()
    }
}
