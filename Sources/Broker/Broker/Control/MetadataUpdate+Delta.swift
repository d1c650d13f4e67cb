internal import Metadata
internal import MillraceBase
internal import Settings

extension MetadataUpdate {
    /// What the shards take up of a change of the published image.
    init(image: ClusterImage, delta: ClusterDelta, identity: ControlIdentity) {
        let settings = identity.settings
        let view = MetadataView(
            image: image, clusterID: identity.clusterID, nodeID: settings.nodeID,
            fixed: settings.config, policy: settings.security.authorization)
        var deleted: [TopicID] = []
        var changed: [TopicUpdate] = []
        var listed: Set<TopicID> = []
        let configs = delta.configs
        let reconfigured = Set(configs.lazy.filter { $0.kind == .topic }.map(\.name))
        for (id, change) in delta.topics {
            if let topic = image.topics[id] {
                listed.insert(id)
                let isWhole = change.isCreated || reconfigured.contains(topic.name)
                changed.append(TopicUpdate(topic, view, only: isWhole ? nil : change.partitions))
            } else if change.isDeleted {
                deleted.append(id)
            }
        }
        var brokerConfigChanged = false
        for resource in configs {
            switch resource.kind {
            case .topic:
                guard let topic = image.topic(named: resource.name),
                    listed.insert(topic.id).inserted
                else { continue }
                changed.append(TopicUpdate(topic, view))
            case .broker: brokerConfigChanged = true
            default: break
            }
        }
        self.init(
            view: view, deleted: deleted, changed: changed,
            brokerConfigChanged: brokerConfigChanged)
    }
}

extension TopicUpdate {
    /// - Parameter changed: the sorted indexes of the partitions to list; nil lists all.
    init(_ topic: TopicImage, _ view: MetadataView, only changed: [Int32]? = nil) {
        let indexes = changed ?? topic.partitions.indices.map(Int32.init)
        // After an aborted metadata transaction, a delta can name partitions that do not exist.
        let partitions = indexes.compactMap { index in
            topic[partition: index].map { partition in
                Partition(
                    index: index, leader: partition.leader,
                    leaderEpoch: partition.leaderEpoch, partitionEpoch: partition.partitionEpoch,
                    replicas: partition.replicas, isr: partition.isr,
                    adding: partition.addingReplicas, removing: partition.removingReplicas)
            }
        }
        self.init(
            id: topic.id, name: topic.name, partitions: partitions,
            overrides: view.topicOverrides(topic.name))
        isPartial = partitions.count < topic.partitions.count
    }
}
