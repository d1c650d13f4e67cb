internal import MillraceBase
package import MillraceClientCore
package import MillraceProtocol

/// What a cluster tells of itself at one moment, as `problems` judges it.
package struct ClusterState: Sendable {
    package var brokers: [DescribeClusterResponse.Broker] = []
    /// Why a broker does not answer; those that do are not here.
    package var silent: [Int32: ClientError] = [:]
    /// The silent brokers that are known to run, because they responded at a bootstrap address.
    package var misadvertised: Set<Int32> = []
    /// The reason if there is no active controller.
    package var quorum: Result<Admin.Quorum, ClientError>
    package var topics: [MetadataResponse.Topic] = []
    /// `min.insync.replicas` of the topics that have an out-of-sync replica.
    package var inSyncMin: [String: Int] = [:]
    /// The compacted topics among those.
    package var compacted: Set<String> = []
    /// The replicas that reassignments are adding.
    package var adding: [NamedPartition: [Int32]] = [:]

    package init(quorum: Result<Admin.Quorum, ClientError>) { self.quorum = quorum }

    package var partitionCount: Int { topics.reduce(0) { $0 + $1.partitions.count } }

    /// The replicas that should be in sync. An adding replica counts once it has joined the ISR.
    package func expectedReplicas(
        _ partition: MetadataResponse.Topic.Partition, of topic: MetadataResponse.Topic
    ) -> [Int32] {
        guard let new = adding[NamedPartition(topic.name ?? "", partition.partitionIndex)] else {
            return partition.replicaNodes
        }
        let isr = partition.isrNodes
        return partition.replicaNodes.filter { !new.contains($0) || isr.contains($0) }
    }
}

extension Admin {
    /// Collects the state. A node or controller that does not respond within `timeout` is recorded
    /// in the result and is not an error.
    /// - Parameter allMinimums: Also reads the settings of topics whose replicas are all in sync.
    package func clusterState(
        within timeout: Duration = .seconds(3), allMinimums: Bool = false
    ) async throws(ClientError) -> ClusterState {
        let brokers = try await describeCluster().brokers
        async let silent = reach(brokers, within: timeout)
        async let quorum = outcome { () async throws(ClientError) in
            try await self.describeQuorum(within: timeout)
        }
        let topics = try await listTopics()
        // The minimum only matters for a topic with an out-of-sync replica.
        let degraded = topics.filter { topic in
            topic.partitions.contains { $0.isrNodes.count < $0.replicaNodes.count }
        }
        // Earlier releases and clusters without a controller cannot list reassignments.
        async let moves = degraded.isEmpty ? [] : try? limited(to: timeout).listReassignments()
        let settings = try await settings(of: (allMinimums ? topics : degraded).compactMap(\.name))
        var state = ClusterState(quorum: await quorum)
        (state.brokers, state.silent) = (brokers, await silent)
        state.topics = topics
        for move in await moves ?? [] { state.adding[move.partition] = move.adding }
        for result in settings {
            for entry in result.configs {
                if entry.name == "min.insync.replicas" {
                    state.inSyncMin[result.resourceName] = entry.value.flatMap { Int($0) }
                } else if entry.value?.contains("compact") == true {
                    state.compacted.insert(result.resourceName)
                }
            }
        }
        return state
    }

    private func outcome<R>(
        _ body: () async throws(ClientError) -> R
    ) async -> Result<R, ClientError> {
        do throws(ClientError) { return .success(try await body()) } catch {
            return .failure(error)
        }
    }

    private func reach(
        _ brokers: [DescribeClusterResponse.Broker], within timeout: Duration
    ) async -> [Int32: ClientError] {
        await withTaskGroup(of: (Int32, ClientError?).self) { group in
            for broker in brokers {
                // A fenced broker is a problem either way; its response only refines the remedy.
                let limit = broker.isFenced ? timeout / 4 : timeout
                let node = NodeID(broker.brokerId)
                group.addTask { (node.rawValue, await self.reach(node, within: limit)) }
            }
            var silent: [Int32: ClientError] = [:]
            for await (node, error) in group { silent[node] = error }
            return silent
        }
    }

    /// The result for a topic that is denied or was deleted meanwhile has no entries.
    private func settings(
        of topics: [String]
    ) async throws(ClientError) -> [DescribeConfigsResponse.Result] {
        guard !topics.isEmpty else { return [] }
        let keys = ["min.insync.replicas", "cleanup.policy"]
        return try await describeConfigs(of: topics.map { .topic($0) }, keys: keys, from: .any)
    }
}
