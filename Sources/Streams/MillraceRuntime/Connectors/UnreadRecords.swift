package import MillraceClient
package import MillraceClientCore
internal import MillraceBase
internal import MillraceProtocol
internal import MillraceStreamCore
internal import MillraceStreams

extension Admin {
    /// Whether a journal or outbox has a committed record at or after the job's position.
    ///
    /// The end offset does not show this: markers and aborted records also have offsets.
    /// - Parameter partition: nil checks all partitions.
    package func hasUnreadRecords(
        in topic: String, partition: Int32? = nil, of job: String, _ client: ClientSettings
    ) async throws(ClientError) -> Bool {
        let partitions = try await describeTopics([topic]).flatMap(\.partitions)
            .filter { $0.partitionIndex == partition ?? $0.partitionIndex }
        guard !partitions.isEmpty else { return false }
        let positions = try await committedOffsets(of: job)
        var starts: [NamedPartition: StartPosition] = [:]
        for partition in partitions.map({ NamedPartition(topic, $0.partitionIndex) }) {
            starts[partition] = positions[partition].map { .offset($0.offset) } ?? .earliest
        }
        var settings = ConsumerSettings()
        settings.reset = .earliest
        settings.isolation = .readCommitted
        settings.maxWaitMs = 10
        settings.bufferBytes = 8 << 20
        return try await Consumer.open(client, settings).use { consumer throws(ClientError) in
            try await consumer.assign(starts)
            var hasRecords = false
            while !hasRecords, !consumer.isAtEnd {
                if Task.isCancelled { throw .closed }
                hasRecords = try await !consumer.poll(max: 1, timeout: .milliseconds(50)).isEmpty
                if let trouble = consumer.trouble, .now - trouble.since > client.requestTimeout {
                    throw trouble.error
                }
            }
            return hasRecords
        }
    }
}

/// The checks that keep an upgrade or a restore from losing the records of connectors.
extension JobSetup {
    /// Refuses a build that no longer has a connector whose topic has unprocessed records.
    func checkRemovedConnectors(_ compatibility: Compatibility) async throws(ClientError) {
        for topic in compatibility.removedConnectorTopics
        where !compatibility.options.dropped.contains(topic) {
            guard try await admin.hasUnreadRecords(in: topic, of: plan.job, options.client) else {
                continue
            }
            throw .settings(
                plan.vocabulary.translate(
                    "this build no longer has the connector of topic \(topic), which has "
                        + "unprocessed records; keep the connector's name:, run the current build "
                        + "until its backlog is 0, or discard the records with "
                        + "`upgrade --drop-state \(topic)`"))
        }
    }

    /// Refuses a state that needs deleted journal records. Sources do not read them again.
    func checkJournals(_ positions: [NamedPartition: Offset]) async throws(ClientError) {
        let journals = positions.filter { plan.connectors.source(of: $0.key.topic) != nil }
        guard !journals.isEmpty, plan.lostRecords == .stop else { return }
        for (partition, start) in try await admin.listOffsets(journals.mapValues { _ in .earliest })
        {
            guard let position = journals[partition], try start.get() > position else { continue }
            throw .settings(
                plan.vocabulary.translate(
                    "the savepoint needs records of \(partition) that were deleted after the job "
                        + "had processed them; use a newer savepoint, or set job.lostRecords = "
                        + ".skip to continue without them"))
        }
    }
}
