internal import BrokerProtocol
internal import Metadata
internal import MillraceBase

/// Collects the replicas that the metadata log takes from a node, by reassignment or by deleting
/// their topic. An image alone cannot distinguish a deleted topic from one that it never had.
struct RemovedReplicas {
    private let node: NodeID
    private var partitions: [TopicPartition: LeaderEpoch] = [:]

    init(of node: NodeID) { self.node = node }

    /// Notes a record before it is applied to `image`.
    mutating func note(_ record: MetadataRecord, appliedTo image: ClusterImage) {
        switch record {
        case .removeTopic(let removal):
            if let topic = image.topics[TopicID(removal.topicId)] { note(topic, replacedBy: nil) }
        case .partitionChange(let change) where change.replicas?.contains(node.rawValue) == false:
            let id = TopicPartition(topic: TopicID(change.topicId), index: change.partitionId)
            guard let partition = image.topics[id.topic]?[partition: id.index], isLocal(partition)
            else { return }
            // Removing a replica raises the leader epoch.
            partitions[id] = LeaderEpoch(partition.leaderEpoch.rawValue &+ 1)
        default: break
        }
    }

    /// Notes that a snapshot replaces an image. Only a newer snapshot proves a removal.
    mutating func note(_ image: ClusterImage, replacedBy snapshot: ClusterImage) {
        guard snapshot.end > image.end else { return }
        for (id, topic) in image.topics { note(topic, replacedBy: snapshot.topics[id]) }
    }

    /// Returns the replicas that were removed since the last call, each with the first leader epoch
    /// after its removal.
    mutating func take() -> [TopicPartition: LeaderEpoch] {
        defer { partitions = [:] }
        return partitions
    }

    private mutating func note(_ topic: TopicImage, replacedBy next: TopicImage?) {
        for (index, partition) in zip(Int32(0)..., topic.partitions)
        where isLocal(partition) && !isLocal(next?[partition: index]) {
            let id = TopicPartition(topic: topic.id, index: index)
            if next == nil {
                partitions[id] = LeaderEpoch(Int32.max)
            } else if let moved = next?[partition: index],
                moved.partitionEpoch > partition.partitionEpoch
            {
                partitions[id] = moved.leaderEpoch
            }
        }
    }

    private func isLocal(_ partition: PartitionImage?) -> Bool {
        partition?.replicas.contains(node) == true
    }
}
