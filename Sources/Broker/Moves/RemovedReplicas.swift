internal import BrokerProtocol
internal import Metadata
internal import MillraceBase

/// Collects the replicas that the metadata log takes from a node, by reassignment or by deleting
/// their topic. An image alone cannot distinguish a deleted topic from one that it never had.
struct RemovedReplicas {
    private let node: NodeID
    private var partitions: Set<TopicPartition> = []

    init(of node: NodeID) { self.node = node }

    /// Notes a record before it is applied to `image`.
    mutating func note(_ record: MetadataRecord, appliedTo image: ClusterImage) {
        switch record {
        case .removeTopic(let removal):
            if let topic = image.topics[TopicID(removal.topicId)] { note(topic, replacedBy: nil) }
        case .partitionChange(let change) where change.replicas?.contains(node.rawValue) == false:
            let id = TopicPartition(topic: TopicID(change.topicId), index: change.partitionId)
            if isLocal(image.topics[id.topic]?[partition: id.index]) { partitions.insert(id) }
        default: break
        }
    }

    /// Notes that a snapshot replaces an image.
    mutating func note(_ image: ClusterImage, replacedBy snapshot: ClusterImage) {
        for (id, topic) in image.topics { note(topic, replacedBy: snapshot.topics[id]) }
    }

    /// Returns the replicas that were removed since the last call.
    mutating func take() -> Set<TopicPartition> {
        defer { partitions = [] }
        return partitions
    }

    private mutating func note(_ topic: TopicImage, replacedBy next: TopicImage?) {
        for (index, partition) in zip(Int32(0)..., topic.partitions)
        where isLocal(partition) && !isLocal(next?[partition: index]) {
            partitions.insert(TopicPartition(topic: topic.id, index: index))
        }
    }

    private func isLocal(_ partition: PartitionImage?) -> Bool {
        partition?.replicas.contains(node) == true
    }
}
