package import MillraceBase

extension ClusterImage {
    /// Whether `broker decommission` has removed the node: it set `millrace.decommissioned` and
    /// then unregistered the broker. Without that setting, an unregistered broker can return.
    package func isDecommissioned(_ node: NodeID) -> Bool {
        guard !brokers.contains(node) else { return false }
        let settings = configs[ConfigResource(.broker, String(node.rawValue))]
        return settings?["millrace.decommissioned"]?.trimmed.lowercased() == "true"
    }
}
