package import MillraceBase

// Which brokers may get new replicas.
extension ClusterImage {
    /// The broker setting that cordons log directories (KIP-1066).
    package static let cordonSetting = "cordoned.log.dirs"

    /// Whether the broker's dynamic settings cordon all its log directories.
    package func isCordoned(_ broker: NodeID) -> Bool {
        configs[ConfigResource(.broker, "\(broker.rawValue)")]?[Self.cordonSetting]?.trimmed == "*"
    }

    /// The brokers that lead, and are in an ISR, only where the other replicas are not enough.
    package var fullBrokers: Set<NodeID> { Set(brokers.filter(\.value.isDiskFull).map(\.key)) }

    /// Whether automatic placement and self-repair may put a new replica on the broker.
    package func acceptsNewReplicas(_ broker: NodeID) -> Bool {
        !isCordoned(broker) && brokers[broker]?.isLowOnDisk != true
    }
}
