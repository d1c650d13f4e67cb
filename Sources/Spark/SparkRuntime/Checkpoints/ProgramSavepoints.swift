internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRuntime
internal import MillraceStreamCore
internal import MillraceStreams
internal import SparkWire

/// Creates and restores the savepoints of a PySpark job that is halted.
package struct ProgramSavepoints {
    private let job: String
    private let client: TopicClient

    package init(of cluster: SparkCluster) {
        job = cluster.name
        client = TopicClient(cluster, timeout: .seconds(60)) { false }
    }

    /// - Returns: why it failed.
    package func run(restores: Bool, name: String) -> String? {
        do {
            try restores ? restore(name) : create(name)
            return nil
        } catch let error as ClientError where error.isAuthorizationFailure {
            return "\(error); run `millrace acl grant --job \(job) --submitter User:NAME`"
        } catch { return SparkError(running: error).message }
    }

    private func topicNames() throws -> [String] {
        try client.retrying { try client.call { try await $0.listTopics() } }.compactMap(\.name)
    }

    private func queries(in topics: [String]) -> [QueryTopics] {
        topics.sorted().compactMap { topic in
            QueryTopics(owning: topic).flatMap { $0.name == job && $0.triggers == topic ? $0 : nil }
        }
    }

    private func description(in topic: String) throws -> ProgramSavepoint? {
        try client.newestValues(of: topic)[Array(ProgramSavepoint.key.utf8)].map {
            try Checkpoint.checkVersion(of: $0, in: "topic \(topic)")
            return try ProgramSavepoint.read($0)
        }
    }

    private func create(_ name: String) throws {
        let topic = ProgramSavepoint.topicPrefix(of: job) + name
        let existing = try topicNames()
        var savepoint = ProgramSavepoint(
            name: name, createdAt: Timestamp(SystemClock.milliseconds()))
        var parts: [(checkpoint: FencedCheckpoint, claim: QueryClaim, first: Int32)] = []
        var count: Int32 = 1
        for query in queries(in: existing) {
            let checkpoint = try FencedCheckpoint(query, client: client)
            guard let claim = try checkpoint.readClaim() else { continue }
            parts.append((checkpoint, claim, count))
            savepoint.firstPartitions[query.query] = count
            savepoint.lanes = max(savepoint.lanes, claim.lanes)
            count += Int32(checkpoint.partitions(claim).count)
        }
        guard let last = parts.last else {
            throw SparkError(.runtime, "no query of job \(job) has a checkpoint yet")
        }
        savepoint.plan = Manifest.hash(parts.map(\.claim.manifest.plan))
        guard try client.createMissing(TopicPolicy.checkpoints(topic).newTopic(partitions: count))
        else { throw SparkError(.runtime, "topic \(topic) already exists; use another name") }
        for part in parts { try part.checkpoint.save(part.claim, to: .init(topic, part.first)) }
        let key = Array(ProgramSavepoint.key.utf8)
        try last.checkpoint.publish([
            ProducerRecord(topic: topic, partition: 0, key: key, value: try savepoint.json)
        ])
    }

    private func restore(_ name: String) throws {
        let topic = ProgramSavepoint.topicPrefix(of: job) + name
        guard let savepoint = try description(in: topic) else {
            throw SparkError(.runtime, "job \(job) has no complete savepoint '\(name)'")
        }
        let parts = try savepoint.firstPartitions.sorted(by: <).map { query, first in
            (try FencedCheckpoint(QueryTopics(name: job, query: query), client: client), first)
        }
        let existing = try topicNames()
        // All state is copied before the first query is switched.
        let switches = try parts.map { checkpoint, first in
            let newest = existing.compactMap(JobTopics(checkpoint.topics.job).generation).max()
            let records = try checkpoint.prepareRestore(
                from: NamedPartition(topic, first), generation: (newest ?? 0) + 1)
            return (checkpoint, records)
        }
        for (checkpoint, records) in switches where !records.isEmpty {
            try checkpoint.publish(records)
        }
        for query in queries(in: existing) where savepoint.firstPartitions[query.query] == nil {
            client.cluster.warn(
                "the checkpoint \(query.job) is newer than the savepoint, and was not changed")
        }
    }
}
