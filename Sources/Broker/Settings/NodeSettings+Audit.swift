internal import Metadata

// Checks that each static setting takes effect on this node.
extension NodeSettings {
    /// Adds a warning for each setting without effect.
    /// - Throws: if such a setting asks for authorization, authentication or encryption.
    mutating func audit() throws(ConfigError) {
        let audit = ListenerAudit(view: BrokerConfigView(fixed: config), listeners: listeners)
        for (key, value) in config.given {
            guard let finding = audit.finding(key, value.text) else { continue }
            if finding.isFatal { throw ConfigError(finding.message) }
            warnings.append(finding.message)
        }
        try auditInterBrokerProtocol()
        auditReplicaSelector()
        if let ignoredMetadataDirectory {
            warnings.append(
                "metadata.log.dir=\(ignoredMetadataDirectory) has no effect: the metadata log is "
                    + "stored in \(metadataDirectory)")
        }
        if !config.list("cordoned.log.dirs").isEmpty {
            warnings.append(
                "cordoned.log.dirs has no effect as a static setting: run `millrace broker drain`, "
                    + "or set it dynamically")
        }
        for topic in topicsWithMetrics where TopicName.refusal(of: topic) != nil {
            warnings.append(
                "millrace.metrics.topics: '\(topic)' is not a topic name and is ignored; patterns "
                    + "are not supported")
        }
    }

    private mutating func auditReplicaSelector() {
        guard let name = config.text("replica.selector.class"), !name.isEmpty else { return }
        if !replication.selectsByRack, name != Replication.leaderSelector {
            warnings.append(
                "replica.selector.class=\(name) is not supported, so consumers fetch from "
                    + "leaders: use \(Replication.rackSelector)")
        }
    }

    private mutating func auditInterBrokerProtocol() throws(ConfigError) {
        let key = "security.inter.broker.protocol"
        guard let wanted = config.explicit[key]?.text, let link = interBroker,
            wanted != link.securityProtocol.rawValue
        else { return }
        let actual =
            "the inter-broker listener \(link.listener) uses \(link.securityProtocol.rawValue)"
        switch SecurityProtocol(rawValue: wanted) {
        case .plaintext?: warnings.append("\(key)=\(wanted) has no effect: \(actual)")
        default:
            throw ConfigError(
                "\(key)=\(wanted) cannot be enforced: \(actual); add a listener that uses "
                    + "\(wanted), and name it in inter.broker.listener.name if that is set")
        }
    }
}
