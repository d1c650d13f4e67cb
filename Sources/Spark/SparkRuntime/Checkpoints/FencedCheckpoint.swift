internal import MillraceClient
internal import MillraceClientCore
internal import MillraceRuntime
internal import MillraceStreamCore
internal import QueryHost
internal import SQLValues
internal import SparkWire

/// The checkpoint of a query that is not running, opened to copy it to or from a savepoint.
///
/// Every write uses the query's transactional id. If the query starts meanwhile, the next commit
/// fails, so a copy never mixes two triggers.
final class FencedCheckpoint {
    private typealias Values = [[UInt8]: [UInt8]]

    let topics: QueryTopics
    private let client: TopicClient
    private let writer: TransactionWriter
    /// The chunks of a `ContextState` that `publish` writes. They can exceed memory.
    private let chunks = StoredRows.Builder(types: [.bytes, .bytes])

    private var triggers: NamedPartition { NamedPartition(topics.triggers, 0) }

    init(_ topics: QueryTopics, client: TopicClient) throws {
        self.topics = topics
        self.client = client
        writer = try TransactionWriter(topics, options: .ofState, client: client)
    }

    /// Returns nil if the query has never started.
    func readClaim() throws -> QueryClaim? {
        try values(in: triggers)[Checkpoint.claimKey].map {
            try Checkpoint.checkVersion(of: $0, in: "topic \(topics.triggers)")
            return try QueryClaim.read($0)
        }
    }

    /// The partitions of the checkpoint: that of the triggers, and then one for each lane.
    func partitions(_ claim: QueryClaim) -> [NamedPartition] {
        let state = JobTopics(topics.job, generation: claim.generation ?? 0).state
        return [triggers] + (0..<(claim.hasState ? claim.lanes : 0)).map { .init(state, $0) }
    }

    /// Copies the checkpoint to consecutive partitions.
    func save(_ claim: QueryClaim, to first: NamedPartition) throws {
        let sources = partitions(claim)
        if let state = sources.dropFirst().first?.topic {
            guard try !client.describe([state]).isEmpty,
                claim.stateTopicID == nil || claim.stateTopicID == client.topicID(of: state)
            else { throw SparkError(.runtime, "the state is lost: topic \(state) was deleted") }
        }
        for (index, source) in zip(first.index..., sources) {
            try copy(source, to: NamedPartition(first.topic, index))
        }
        try commit([.changelogMarker(in: triggers)])
    }

    /// Copies saved state to a new topic, which the checkpoint does not refer to yet.
    /// - Returns: the records whose commit switches the checkpoint to the savepoint.
    func prepareRestore(from first: NamedPartition, generation: Int) throws -> [ProducerRecord] {
        _ = try client.createMissing(
            TopicPolicy.checkpoints(topics.triggers).newTopic(partitions: 1))
        var replacedChunks: Set<[UInt8]> = []
        let current = try values(in: triggers) { replacedChunks.insert($0.key ?? []) }
        for key in replacedChunks { chunks.append([.bytes(key), .null]) }
        var saved = try values(in: first) {
            chunks.append([$0.key, $0.value].map { $0.map(SQLValue.bytes) ?? .null })
        }
        guard var claim = try? QueryClaim.read(saved[Checkpoint.claimKey] ?? []),
            var log = try? TriggerLog.read(saved[Checkpoint.logKey] ?? []),
            (1...256).contains(claim.lanes)
        else { throw SparkError(.runtime, "\(first) is damaged; restore another savepoint") }
        claim.generation = generation
        if claim.hasState {
            let new = JobTopics(topics.job, generation: generation)
            _ = try client.createMissing(TopicPolicy.state(new).newTopic(partitions: claim.lanes))
            claim.stateTopicID = client.topicID(of: new.state)
        }
        for (index, target) in zip(first.index..., partitions(claim)).dropFirst() {
            try copy(NamedPartition(first.topic, index), to: target)
        }
        if let replaced = try? TriggerLog.read(current[Checkpoint.logKey] ?? []) {
            log.continueNumbering(after: replaced)
        }
        saved[Checkpoint.claimKey] = try claim.json
        saved[Checkpoint.logKey] = try log.json
        return Set(current.keys).union(saved.keys).filter { current[$0] != saved[$0] }.map {
            ProducerRecord(topic: topics.triggers, partition: 0, key: $0, value: saved[$0])
        }
    }

    /// Commits records, and waits until readers see them: the next transaction cannot begin
    /// before the commit markers are written.
    func publish(_ records: [ProducerRecord]) throws {
        let rows = try chunks.take()
        try commit(records) {
            try StateChanges.send([rows], to: topics.triggers, with: writer.producer, for: client)
        }
        try commit([.changelogMarker(in: triggers)])
    }

    @discardableResult
    private func commit(_ records: [ProducerRecord], after body: () throws -> Void = {}) throws
        -> [Int64]
    {
        do { return try writer.commit(records, after: body) } catch let error as ClientError {
            guard error.isFenced else { throw error }
            throw SparkError(
                .runtime,
                "a query or another command has opened the checkpoint \(topics.job); stop it, "
                    + "and repeat this command")
        }
    }

    private func values(in partition: NamedPartition, onChunk: (ProducerRecord) -> Void = { _ in })
        throws -> Values
    {
        var values = Values()
        try read(partition, as: partition) { records in
            for record in records {
                let key = record.key ?? []
                if ContextState.isChunk(key) { onChunk(record) } else { values[key] = record.value }
            }
        }
        return values
    }

    private func copy(_ source: NamedPartition, to target: NamedPartition) throws {
        try read(source, as: target) { if !$0.isEmpty { try commit($0) } }
    }

    /// Reads up to a new marker, because a replaced leader can report an outdated end.
    private func read(
        _ source: NamedPartition, as target: NamedPartition,
        _ body: ([ProducerRecord]) throws -> Void
    ) throws {
        var end: Int64 = -1
        // The acknowledgement of a repeated write can lack its offset.
        while end < 0 { end = try commit([.changelogMarker(in: source)])[0] }
        let reader = RangeReader([source: 0..<end], client, isolation: .readCommitted) {
            throw SparkError(.runtime, "cannot read \(source): \($0)")
        }
        try reader.read { fetched, _ in
            var records: [ProducerRecord] = []
            _ = try Cluster.forEachRecord(in: fetched) { _, key, value in
                records.append(
                    ProducerRecord(
                        topic: target.topic, partition: target.index, key: key.map { Array($0) },
                        value: value.map { Array($0) }))
                return true
            }
            try body(records)
            return true
        }
    }
}
