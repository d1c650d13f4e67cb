internal import MillraceBase

extension ClusterImage {
    /// A replication default that `cluster grow` has stored for all brokers.
    package func replicationDefault(_ name: String) -> Int16? {
        configs[ConfigResource(.broker, "")]?[name].flatMap { Int16($0.trimmed) }
    }
}

extension ControllerSettings {
    /// These settings with the cluster-wide replication defaults of the internal topics.
    package func applyingReplicationDefaults(of image: ClusterImage) -> ControllerSettings {
        var settings = self
        let (offsets, transactions) = ("__consumer_offsets", "__transaction_state")
        if let factor = image.replicationDefault("offsets.topic.replication.factor") {
            settings.internalTopics[offsets]?.replicationFactor = factor
            let shares = "__share_group_state"
            let own = internalTopics[shares]?.replicationFactor ?? factor
            settings.internalTopics[shares]?.replicationFactor = max(own, factor)
        }
        if let factor = image.replicationDefault("transaction.state.log.replication.factor") {
            settings.internalTopics[transactions]?.replicationFactor = factor
        }
        if let minimum = image.replicationDefault("transaction.state.log.min.isr") {
            settings.internalTopics[transactions]?.configs.removeAll {
                $0.name == Controller.minInSync
            }
            settings.internalTopics[transactions]?.configs.append(
                (Controller.minInSync, "\(minimum)"))
        }
        return settings
    }
}
