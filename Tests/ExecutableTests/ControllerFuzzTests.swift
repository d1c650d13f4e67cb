import BrokerProtocol
import Foundation
import MillraceBase
import MillraceProtocol
import TestSupport
import Testing

/// Frames that no node would send, against the controllers of a cluster without TLS: noise, and
/// what nodes ask of each other with some bytes changed. All nodes live on.
struct ControllerFuzzTests {
    @Test func hostileNodesEndNobody() async throws {
        try await fuzz(seed: 1) { sent, _ in sent < 1500 }
    }

    @Test(.soak)
    func soakHostileNodes() async throws {
        let length = Soak.length
        let seed = UInt64(Date.now.timeIntervalSince1970)
        try await fuzz(seed: seed) { _, elapsed in elapsed < length }
    }

    private func fuzz(seed: UInt64, while goesOn: (Int, Duration) -> Bool) async throws {
        let cluster = try await LocalNode.start(tls: false, nodes: 3)
        do {
            let nodes = cluster.description.nodes
            // Behind the clients' port.
            let attack = FrameAttack(port: UInt16(nodes[0].ports[1]), processes: nodes.map(\.pid))
            let id = try clusterID(cluster)
            let fuzzer = FrameFuzzer(
                seed: seed, recordings: try questions(of: id),
                vocabulary: [id, Self.log, "CONTROLLER", "PLAINTEXT"])
            try attack.run(fuzzer, seed: seed, while: goesOn)
        } catch {
            await cluster.remove()
            throw error
        }
        await cluster.remove()
    }

    private static let log = "__cluster_metadata"

    private func clusterID(_ cluster: LocalNode) throws -> String {
        let file = "\(cluster.description.nodes[0].dataDir)/meta.properties"
        let lines = try String(contentsOfFile: file, encoding: .utf8).split(separator: "\n")
        let line = try #require(lines.first { $0.hasPrefix("cluster.id=") })
        return String(line.dropFirst("cluster.id=".count))
    }

    /// One of each kind that nodes send, right but for what a stranger cannot know.
    private func questions(of cluster: String) throws -> [[UInt8]] {
        try quorum(cluster) + broker(cluster)
    }

    private func quorum(_ cluster: String) throws -> [[UInt8]] {
        var vote = VoteRequest()
        (vote.clusterId, vote.voterId, vote.topics) = (cluster, 1, [VoteRequest.Topic()])
        vote.topics[0].topicName = Self.log
        vote.topics[0].partitions = [VoteRequest.Topic.Partition()]
        vote.topics[0].partitions[0].replicaEpoch = 3
        vote.topics[0].partitions[0].replicaId = 2
        var begin = BeginQuorumEpochRequest()
        (begin.clusterId, begin.voterId) = (cluster, 1)
        begin.topics = [BeginQuorumEpochRequest.Topic()]
        begin.topics[0].topicName = Self.log
        begin.topics[0].partitions = [BeginQuorumEpochRequest.Topic.Partition()]
        begin.topics[0].partitions[0].leaderId = 2
        begin.topics[0].partitions[0].leaderEpoch = 3
        var end = EndQuorumEpochRequest()
        (end.clusterId, end.topics) = (cluster, [EndQuorumEpochRequest.Topic()])
        end.topics[0].topicName = Self.log
        end.topics[0].partitions = [EndQuorumEpochRequest.Topic.Partition()]
        end.topics[0].partitions[0].leaderId = 2
        end.topics[0].partitions[0].leaderEpoch = 3
        var fetch = FetchRequest()
        (fetch.clusterId, fetch.maxWaitMs, fetch.maxBytes) = (cluster, 10, 1 << 20)
        fetch.replicaState.replicaId = 2
        fetch.topics = [FetchRequest.Topic()]
        fetch.topics[0].topicId = Uuid(high: 0, low: 1)
        fetch.topics[0].partitions = [FetchRequest.Topic.Partition()]
        fetch.topics[0].partitions[0].currentLeaderEpoch = 1
        var snapshot = FetchSnapshotRequest()
        (snapshot.clusterId, snapshot.topics) = (cluster, [FetchSnapshotRequest.Topic()])
        snapshot.topics[0].name = Self.log
        snapshot.topics[0].partitions = [FetchSnapshotRequest.Topic.Partition()]
        return [
            try FrameAttack.frame(vote, .vote, 2),
            try FrameAttack.frame(begin, .beginQuorumEpoch, 1),
            try FrameAttack.frame(end, .endQuorumEpoch, 1),
            try FrameAttack.frame(fetch, .fetch, 18),
            try FrameAttack.frame(snapshot, .fetchSnapshot, 1),
        ]
    }

    private func broker(_ cluster: String) throws -> [[UInt8]] {
        var registration = BrokerRegistrationRequest()
        (registration.brokerId, registration.clusterId) = (9, cluster)
        registration.listeners = [BrokerRegistrationRequest.Listener()]
        registration.listeners[0].name = "PLAINTEXT"
        registration.listeners[0].host = "127.0.0.1"
        registration.listeners[0].port = 1
        registration.logDirs = [Uuid(high: 5, low: 5)]
        var heartbeat = BrokerHeartbeatRequest()
        (heartbeat.brokerId, heartbeat.brokerEpoch) = (9, 20)
        var alter = AlterPartitionRequest()
        (alter.brokerId, alter.topics) = (9, [AlterPartitionRequest.Topic()])
        alter.topics[0].partitions = [AlterPartitionRequest.Topic.Partition()]
        var ids = AllocateProducerIdsRequest()
        ids.brokerId = 9
        var topic = CreateTopicsRequest.Topic()
        (topic.name, topic.numPartitions, topic.replicationFactor) = ("fuzz", 1, 1)
        var create = CreateTopicsRequest()
        (create.topics, create.timeoutMs) = ([topic], 1000)
        var envelope = EnvelopeRequest()
        envelope.requestData = Array(try FrameAttack.frame(create, .createTopics, 7).dropFirst(4))
        var voter = UpdateRaftVoterRequest()
        (voter.clusterId, voter.voterId) = (cluster, 3)
        return [
            try FrameAttack.frame(registration, .brokerRegistration, 4),
            try FrameAttack.frame(heartbeat, .brokerHeartbeat, 2),
            try FrameAttack.frame(alter, .alterPartition, 3),
            try FrameAttack.frame(ids, .allocateProducerIds, 0),
            try FrameAttack.frame(envelope, .envelope, 0),
            try FrameAttack.frame(voter, .updateRaftVoter, 0),
        ]
    }
}
