package import MillraceBase

// Which brokers may get new replicas.
extension ClusterImage {
    /// The broker setting that cordons log directories (KIP-1066).
    package static let cordonSetting = "cordoned.log.dirs"

    /// Whether the broker's dynamic settings cordon all its log directories.
    package func isCordoned(_ broker: NodeID) -> Bool {
        configs[ConfigResource(.broker, "\(broker.rawValue)")]?[Self.cordonSetting]?.trimmed == "*"
    }

    /// Whether automatic placement and self-repair may put a new replica on the broker.
    package func acceptsNewReplicas(_ broker: NodeID) -> Bool {
        !isCordoned(broker) && brokers[broker]?.isLowOnDisk != true
    }
}
