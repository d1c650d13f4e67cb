internal import MillraceAuth
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

/// The topics that hold the pool together. All are compacted and have one partition.
package enum PoolTopics {
    /// Pieces of executables: `PieceKey` → bytes.
    static let executables = JobOwnership.Topic.executables.rawValue
    /// The job's name → its `JobRecord`.
    package static let jobs = JobOwnership.Topic.jobs.rawValue
    /// `JOB/WORKER` → `JobReport`.
    static let status = JobOwnership.Topic.status.rawValue
    /// The group of the workers.
    package static let group = "__millrace_workers"

    /// Makes those that are missing.
    static func make(_ admin: Admin) async throws(ClientError) {
        // The newest segment is never compacted: what was overwritten goes once it is full.
        let sizes = [(executables, 64), (jobs, 1), (status, 1)]
        let topics = sizes.map { name, megabytes in
            NewTopic(
                name, partitions: 1,
                configs: [
                    ("cleanup.policy", "compact"), ("segment.bytes", "\(megabytes << 20)"),
                    // Else brokers refuse what a host writes whose clock is ahead.
                    ("message.timestamp.type", "LogAppendTime"),
                ])
        }
        for answer in try await admin.createTopics(topics) {
            let code = ErrorCode(rawValue: answer.errorCode)
            guard code != .none, code != .topicAlreadyExists else { continue }
            let remedy =
                code == .invalidReplicationFactor
                ? " To fix it, add or start brokers, or lower default.replication.factor" : ""
            throw .refused(code, "\(answer.name): \(answer.errorMessage ?? "")\(remedy)")
        }
    }
}

/// Reads one of the pool's topics, from its beginning if nothing else is said.
struct TopicReading {
    private let consumer: Consumer

    /// - Parameter maxWaitMs: How long a fetch at the end waits for records.
    init(
        _ topic: String, _ client: ClientSettings, from start: StartPosition = .earliest,
        maxWaitMs: Int32 = 10
    ) async throws(ClientError) {
        var settings = ConsumerSettings()
        settings.reset = .earliest
        settings.bufferBytes = 8 << 20
        // The end is known once a fetch there came back with nothing.
        settings.maxWaitMs = maxWaitMs
        // Whoever changes a job does so in a transaction, which another one may have ended.
        settings.isolation = .readCommitted
        consumer = try await Consumer.open(client, settings)
        do throws(ClientError) {
            try await consumer.assign([NamedPartition(topic, 0): start])
        } catch {
            await consumer.close()
            throw error
        }
    }

    /// What comes next; nothing if nothing came within the time.
    /// - Throws: also `.closed` once the task is cancelled: then nothing is waited for any more,
    ///   and who asks until something comes would never end.
    func next(timeout: Duration = .seconds(1)) async throws(ClientError) -> [ConsumerRecord] {
        guard !Task.isCancelled else { throw .closed }
        return try await consumer.poll(max: 100, timeout: timeout)
    }

    /// Hands on all records that there are now.
    /// - Throws: also what keeps the brokers from answering, after `patience`.
    func readAll(
        patience: Duration, _ body: (ConsumerRecord) throws(ClientError) -> Void
    ) async throws(ClientError) {
        while true {
            let records = try await nextUntilEnd(timeout: patience)
            if records.isEmpty { return }
            for record in records { try body(record) }
        }
    }

    /// Returns the next records, or none at the end.
    /// - Throws: also the error that has kept the brokers from responding for `timeout`.
    func nextUntilEnd(timeout: Duration) async throws(ClientError) -> [ConsumerRecord] {
        while true {
            let records = try await next(timeout: .milliseconds(200))
            if let trouble = consumer.trouble, ContinuousClock.now - trouble.since > timeout {
                throw trouble.error
            }
            if !records.isEmpty || consumer.isAtEnd { return records }
        }
    }

    /// Reads to the end, and returns the last value of each key.
    func newestValues(timeout: Duration) async throws(ClientError) -> [String: [UInt8]] {
        var values: [String: [UInt8]] = [:]
        try await readAll(patience: timeout) { record in
            if let key = record.key { values[String(decoding: key, as: UTF8.self)] = record.value }
        }
        return values
    }

    func close() async { await consumer.close() }

    /// Runs `body`, and closes the reading however it ends.
    func closing<Value>(
        _ body: (TopicReading) async throws(ClientError) -> Value
    ) async throws(ClientError) -> Value {
        do throws(ClientError) {
            let value = try await body(self)
            await close()
            return value
        } catch {
            await close()
            throw error
        }
    }

    /// The newest value under each key of a topic; nil if there is no such topic.
    static func newest(
        of topic: String, _ client: ClientSettings, _ admin: Admin
    ) async throws(ClientError) -> [String: [UInt8]]? {
        let code = try await admin.describeTopics([topic]).first.map {
            ErrorCode(rawValue: $0.errorCode)
        }
        if code == .topicAuthorizationFailed {
            throw .refused(
                .topicAuthorizationFailed,
                "cannot read topic \(topic); see millrace acl grant --submitter")
        }
        guard code == ErrorCode.none else { return nil }
        try await waitForEnd(of: NamedPartition(topic, 0), client, admin)
        return try await TopicReading(topic, client).closing { reading async throws(ClientError) in
            try await reading.newestValues(timeout: client.requestTimeout)
        }
    }

    /// Waits until all that is written can be read: what follows an open transaction cannot, and a
    /// new leader tells the end only once it knows what is committed (KIP-207).
    private static func waitForEnd(
        of partition: NamedPartition, _ client: ClientSettings, _ admin: Admin
    ) async throws(ClientError) {
        let limit = ContinuousClock.now + client.requestTimeout
        while .now < limit {
            if let end = try await end(of: partition, .readUncommitted, admin),
                let readable = try await self.end(of: partition, .readCommitted, admin),
                readable >= end
            {
                return
            }
            guard (try? await Task.sleep(for: .milliseconds(20))) != nil else { throw .closed }
        }
        throw .timedOut("open transactions on \(partition) to finish")
    }

    /// - Returns: nil while its leader cannot tell.
    private static func end(
        of partition: NamedPartition, _ isolation: IsolationLevel, _ admin: Admin
    ) async throws(ClientError) -> Offset? {
        switch try await admin.listOffsets([partition: .latest], isolation: isolation)[partition] {
        case .success(let end)?: return end
        case .failure(let error)? where !error.isRetriable: throw error
        case .failure, nil: return nil
        }
    }
}
