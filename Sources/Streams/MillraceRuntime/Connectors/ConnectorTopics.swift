internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreamCore
internal import MillraceStreams

/// The topics of a job's connectors, as the cluster has them.
struct ConnectorLayout: Equatable, Sendable {
    /// The partition count of each outbox.
    var outboxPartitions: [String: Int32] = [:]
    /// The IDs of the outboxes and the checkpoint topic.
    var topicIDs: [String: String] = [:]
}

/// Creates and verifies the journals, the outboxes and the checkpoint topic.
extension JobSetup {
    var connectorPolicies: [TopicPolicy] {
        let connectors = plan.connectors
        guard !connectors.isEmpty else { return [] }
        return [.checkpoints(connectors.checkpointTopic)] + connectors.queues.map(TopicPolicy.queue)
    }

    /// Creates the checkpoint topic and then the journals, which are inputs of the lanes.
    /// - Throws: `.settings` if the checkpoints were deleted: connectors would repeat records.
    func prepareJournals() async throws(ClientError) {
        let connectors = plan.connectors
        guard !connectors.isEmpty else { return }
        if try await admin.isMissing(connectors.checkpointTopic) {
            for topic in connectors.queues where try await !admin.isMissing(topic) {
                guard try await wasDeleted(connectors.checkpointTopic, id: nil) else { break }
                throw .settings(wasLost(connectors.checkpointTopic))
            }
        }
        let checkpoints = TopicPolicy.checkpoints(connectors.checkpointTopic)
        try await createMissing([checkpoints.newTopic(partitions: 1)])
        try await createMissing(
            connectors.sources.map {
                TopicPolicy.queue($0.topic).newTopic(partitions: Int32($0.partitions))
            })
        for source in connectors.sources { _ = try await awaitTopic(source.topic) }
    }

    /// Creates the missing outboxes. Their partition counts do not change with a rescale.
    func prepareOutboxes(lanes: Int32) async throws(ClientError) -> ConnectorLayout {
        let connectors = plan.connectors
        var layout = ConnectorLayout()
        guard !connectors.isEmpty else { return layout }
        try await createMissing(
            connectors.sinks.map {
                let partitions = $0.connector.options.isSingleWriter ? 1 : lanes
                return TopicPolicy.queue($0.topic).newTopic(partitions: partitions)
            })
        for topic in connectors.sinks.map(\.topic) + [connectors.checkpointTopic] {
            let (partitions, id) = try await awaitTopic(topic)
            guard let id else {
                throw .settings("connectors need topic IDs, which Kafka has from version 2.8 on")
            }
            layout.topicIDs[topic] = id
            if topic != connectors.checkpointTopic { layout.outboxPartitions[topic] = partitions }
        }
        return layout
    }

    /// Why the job must stop, if a topic of its connectors was deleted since the lanes started.
    func lostConnectorTopic(of layout: JobLayout) async throws(ClientError) -> String? {
        var ids = layout.connectors.topicIDs
        for source in plan.connectors.sources {
            ids[source.topic] = layout.inputs.topicIDs[source.topic]
        }
        for (topic, id) in ids where try await wasDeleted(topic, id: id) { return wasLost(topic) }
        return nil
    }

    private func wasLost(_ topic: String) -> String {
        guard topic == plan.connectors.checkpointTopic else {
            return "topic \(topic) was deleted, possibly with unprocessed records; restart the job "
                + "to continue without them"
        }
        return "topic \(topic) with the checkpoints of the job's connectors was deleted; to start "
            + "over, delete the job with all its topics, or run it under a new --name"
    }
}
