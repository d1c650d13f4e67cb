internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore

/// Stops a job's lanes wherever they run.
///
/// A lane checks the plan record in its state before it processes anything. Sealing takes the
/// lane's transactional ID, which fences its owner, and commits another value for that record.
struct LaneSealer: Sendable {
    let job: String
    let client: ClientSettings
    /// Throws if a later attempt has started.
    let confirmAttempt: @Sendable () async throws(ClientError) -> Void

    /// Seals every lane with `value`.
    /// - Parameter isWritten: false only fences the lanes, for a job whose state topic is gone.
    /// - Returns: the offset after the seal in each partition.
    @discardableResult
    func seal(
        _ partitions: [NamedPartition], with value: String, isWritten: Bool = true
    ) async throws -> GenerationReader.Ends {
        try await withThrowingTaskGroup(of: (NamedPartition, Offset).self) { group in
            var ends: GenerationReader.Ends = [:]
            for (index, partition) in partitions.enumerated() {
                // Each producer has a thread.
                if index >= 8, let (sealed, end) = try await group.next() { ends[sealed] = end }
                group.addTask { (partition, try await seal(partition, isWritten ? value : nil)) }
            }
            for try await (sealed, end) in group { ends[sealed] = end }
            return ends
        }
    }

    private func seal(_ partition: NamedPartition, _ value: String?) async throws -> Offset {
        var attempts = 0
        while true {
            do throws(ClientError) { return try await sealOnce(partition, value) } catch {
                // A restarting lane may fence the sealer in turn.
                attempts += 1
                guard error.endsLifeOnly, attempts < 20 else { throw error }
                try await Task.sleep(for: .milliseconds(100))
            }
        }
    }

    private func sealOnce(
        _ partition: NamedPartition, _ value: String?
    ) async throws(ClientError) -> Offset {
        var settings = Self.settings
        settings.transactionalID = "\(job)/\(partition.index)"
        settings.transactionTimeoutMs = 10_000
        try await confirmAttempt()
        return try await Producer.open(client, settings).use { producer throws(ClientError) in
            // An attempt that starts after this check fences this producer with its own seal.
            try await confirmAttempt()
            guard let value else { return .zero }
            try await producer.beginTransaction()
            let end = try await Self.append(Array(value.utf8), to: partition, producer)
            try await producer.commitTransaction()
            return end
        }
    }

    /// Appends a plan record to partitions that no lane writes to. Unlike a request for the end
    /// offset, a write cannot be answered by a leader that was replaced.
    /// - Returns: the offset after the record in each partition.
    @discardableResult
    func mark(
        _ partitions: [NamedPartition], with value: String?
    ) async throws(ClientError) -> GenerationReader.Ends {
        guard !partitions.isEmpty else { return [:] }
        return try await Producer.open(client, Self.settings).use { producer throws(ClientError) in
            var ends: GenerationReader.Ends = [:]
            for partition in partitions {
                let bytes = value.map { Array($0.utf8) }
                ends[partition] = try await Self.append(bytes, to: partition, producer)
            }
            return ends
        }
    }

    private static var settings: ProducerSettings {
        var settings = ProducerSettings()
        settings.createsTopics = false
        settings.linger = .zero
        settings.deliveryTimeout = .seconds(30)
        return settings
    }

    private static func append(
        _ value: [UInt8]?, to partition: NamedPartition, _ producer: Producer
    ) async throws(ClientError) -> Offset {
        let record = ProducerRecord(
            topic: partition.topic, partition: partition.index, key: StateCopier.planKey,
            value: value)
        let offset = try await producer.send(record).offset
        guard offset >= .zero else { throw .unreachable("\(partition) returned no offset") }
        return offset + 1
    }
}
