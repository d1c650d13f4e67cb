package import MillraceBase
package import MillraceClient
package import MillraceClientCore
internal import MillraceProtocol
package import MillraceStreamCore

/// Follows the claims and events in a job's status topic, and appends to them.
actor JobLedger: Closable {
    private(set) var history = JobHistory()
    /// Whether a lane has reported, since the ledger started, that the sources have caught up.
    private(set) var areSourcesRead = false
    private var followsLanes = false
    private let topic: String
    private let client: ClientSettings
    private let admin: Admin
    private let consumer: Consumer
    private var producer: Producer?
    private var follower: Task<Void, Never>?
    /// The offset after the last record that was applied.
    private var next = Offset.zero
    /// The last error of the consumer.
    private var trouble: ClientError?
    /// Set once a record could not be applied: the history is incomplete from there on.
    private var damage: ClientError?

    private init(_ job: String, _ client: ClientSettings, _ admin: Admin, _ consumer: Consumer) {
        topic = JobTopics(job).status
        self.client = client
        self.admin = admin
        self.consumer = consumer
    }

    /// Reads the status topic to its end, and keeps following it while `body` runs.
    static func following<Value>(
        _ job: String, _ client: ClientSettings, _ admin: Admin,
        _ body: (JobLedger) async throws(ClientError) -> Value
    ) async throws(ClientError) -> Value {
        var settings = ConsumerSettings()
        settings.reset = .earliest
        let ledger = JobLedger(job, client, admin, try await Consumer.open(client, settings))
        return try await ledger.use { ledger throws(ClientError) in
            try await ledger.start()
            return try await body(ledger)
        }
    }

    private func start() async throws(ClientError) {
        try await consumer.assign([NamedPartition(topic, 0): .earliest])
        follower = Task { await follow() }
        try await refresh()
    }

    func close() async {
        follower?.cancel()
        await follower?.value
        await consumer.close()
        await producer?.close()
    }

    private func follow() async {
        while !Task.isCancelled, damage == nil {
            do throws(ClientError) {
                for record in try await consumer.poll(timeout: .seconds(5)) { apply(record) }
            } catch {
                trouble = error
                try? await Task.sleep(for: .seconds(1))
            }
        }
    }

    private func apply(_ record: ConsumerRecord) {
        guard damage == nil else { return }
        do {
            try history.apply(key: record.key ?? [], value: record.value)
            next = record.offset + 1
            guard followsLanes, let status = try? record.value.map(LaneStatus.read) else { return }
            if status.areSourcesRead == true { areSourcesRead = true }
        } catch {
            damage = .malformed(
                "cannot read the record at offset \(record.offset.rawValue) of \(topic): \(error)")
        }
    }

    /// Applies later lane statuses to `areSourcesRead`.
    func followLanes() { followsLanes = true }

    /// Waits until everything that the topic holds now is applied.
    @discardableResult
    func refresh() async throws(ClientError) -> JobHistory {
        let partition = NamedPartition(topic, 0)
        let end = try await admin.awaitOffsets(of: [partition])[partition] ?? .zero
        // Compaction may have removed the last record.
        let settled = ContinuousClock.now + .seconds(2)
        return try await wait { next >= end || .now > settled && consumer.isAtEnd }
    }

    private func wait(until isReached: () -> Bool) async throws(ClientError) -> JobHistory {
        var limit = ContinuousClock.now + client.requestTimeout
        var seen = next
        while true {
            if let damage { throw damage }
            if isReached() { return history }
            if next != seen {
                limit = .now + client.requestTimeout
                seen = next
            }
            guard .now < limit, !Task.isCancelled else {
                if let trouble { throw trouble }
                throw await consumer.timeout(waitingFor: "the records of \(topic)")
            }
            try? await Task.sleep(for: .milliseconds(5))
        }
    }

    /// Writes the event.
    /// - Returns: the history including the event and everything before it.
    @discardableResult
    func append(_ event: JobEvent) async throws(ClientError) -> JobHistory {
        if case .heartbeat = event {
            return try await append(event, key: JobEvent.keyPrefix + "heartbeat")
        }
        return try await append(event, key: JobEvent.keyPrefix + randomName())
    }

    /// Writes the first claim of a job. If several processes do so, the first record holds.
    func append(_ claim: JobClaim) async throws(ClientError) -> JobHistory {
        try await append(claim, key: JobClaim.keyPrefix + randomName())
    }

    private func append(
        _ record: some StatusRecord, key: String
    ) async throws(ClientError) -> JobHistory {
        let value: [UInt8]
        do { value = try record.json } catch { throw .malformed("status record: \(error)") }
        let offset = try await send(key, value)
        guard offset >= .zero else { throw .unreachable("\(topic) returned no offset") }
        return try await wait { next > offset }
    }

    /// Deletes the status records of lanes that no longer exist.
    func removeStatus(of lanes: Range<Int32>) async throws(ClientError) {
        for lane in lanes { _ = try await send("\(lane)", nil) }
    }

    private func send(_ key: String, _ value: [UInt8]?) async throws(ClientError) -> Offset {
        let record = ProducerRecord(topic: topic, partition: 0, key: Array(key.utf8), value: value)
        return try await openProducer().send(record).offset
    }

    private func openProducer() async throws(ClientError) -> Producer {
        if let producer { return producer }
        var settings = ProducerSettings()
        settings.createsTopics = false
        settings.linger = .zero
        let opened = try await Producer.open(client, settings)
        guard let producer else {
            producer = opened
            return opened
        }
        await opened.close()
        return producer
    }
}

/// A name that no other process draws.
func randomName() -> String { String(UInt64.random(in: .min ... .max), radix: 16) }

extension Admin {
    /// An offset of each partition. Waits for partitions that have no leader yet.
    package func awaitOffsets(
        of partitions: [NamedPartition], at position: StartPosition = .latest
    ) async throws(ClientError) -> [NamedPartition: Offset] {
        let wanted = Dictionary(uniqueKeysWithValues: partitions.map { ($0, position) })
        var attempts = 0
        while true {
            do throws(ClientError) {
                var ends: [NamedPartition: Offset] = [:]
                for (partition, end) in try await listOffsets(wanted) {
                    ends[partition] = try end.get()
                }
                return ends
            } catch {
                attempts += 1
                guard case .refused = error, error.isRetriable, attempts < 100 else { throw error }
                try? await Task.sleep(for: .milliseconds(100))
            }
        }
    }

    /// Whether the cluster says that the topic does not exist.
    func isMissing(_ topic: String) async throws(ClientError) -> Bool {
        let code = try await describeTopics([topic]).first?.errorCode
        return code == ErrorCode.unknownTopicOrPartition.rawValue
    }

    /// The state and shuffle topics of all generations of a job, by name.
    func generations(of job: String) async throws(ClientError) -> [String: Int] {
        var found: [String: Int] = [:]
        for name in try await listTopics().compactMap(\.name) {
            found[name] = JobTopics(job).generation(of: name)
        }
        return found
    }

    /// Deletes the topics of generations that were replaced or abandoned.
    func deleteObsoleteTopics(of job: String, _ history: JobHistory) async throws(ClientError) {
        let obsolete = history.obsoleteGenerations
        guard !obsolete.isEmpty else { return }
        let names = try await generations(of: job).filter { obsolete.contains($0.value) }.keys
        guard !names.isEmpty else { return }
        for answer in try await deleteTopics(names.sorted()) {
            let code = ErrorCode(rawValue: answer.errorCode)
            guard code != .none, code != .unknownTopicOrPartition else { continue }
            throw .refused(code, "cannot delete topic \(answer.name ?? "")")
        }
    }
}

extension JobClaim {
    /// Reads the claim that holds from a job's status topic, which must exist.
    package static func stored(
        of job: String, _ client: ClientSettings, _ admin: Admin
    ) async throws(ClientError) -> JobClaim? {
        try await JobLedger.following(job, client, admin) { await $0.history.claim }
    }
}
