internal import MillraceBase

// Finds the problems that span several settings, so that one run reports them all.
extension NodeSettings {
    /// The problems of single settings, followed by those of each group of related settings. A
    /// problem that only follows from a rejected setting is left out.
    /// - Parameter others: problems that the caller has found.
    package static func problems(of config: ServerConfig, others: [String] = []) -> [String] {
        var found: [String] = []
        func attempt<Value>(_ check: () throws -> Value) -> Value? {
            do { return try check() } catch {
                found.append("\(error)")
                return nil
            }
        }
        _ = attempt { try nodeID(config) }
        let roles = attempt { try Self.roles(config) } ?? [.broker, .controller]
        if let listeners = attempt({ try ListenerSettings.all(of: config, roles: roles) }) {
            _ = attempt { try interBroker(config, listeners) }
            _ = attempt { try SecuritySettings(config, listeners: listeners) }
            let audit = ListenerAudit(view: BrokerConfigView(fixed: config), listeners: listeners)
            found += config.given.compactMap { audit.finding($0.key, $0.value.text) }
                .filter(\.isFatal).map(\.message)
        }
        _ = attempt { try directories(config) }
        _ = attempt { try http(config) }
        _ = attempt { try Network(config) }
        _ = attempt { try Groups(config) }
        _ = attempt { try Quorum(config) }
        if found.isEmpty, config.problems.isEmpty || config.rejectedKeys.isEmpty {
            _ = attempt { try NodeSettings(config) }
        }
        var seen: Set<String> = []
        return config.problems
            + (found + others).filter { problem in
                seen.insert(problem).inserted
                    && !config.rejectedKeys.contains { problem.contains($0) }
            }.map(config.redaction.applied)
    }

    /// A warning if no setting names a controller quorum. Nodes with such files do not find each
    /// other, and each one looks healthy.
    package var ownClusterWarning: String? {
        guard isSole, quorum.voters.isEmpty, quorum.bootstrap.isEmpty else { return nil }
        // The nodes of `millrace local up` state their roles and are unreachable from other hosts.
        let isLocal = listeners.allSatisfy { ["127.0.0.1", "::1", "localhost"].contains($0.host) }
        let isStated = ["process.roles", "listeners"].allSatisfy { config.explicit[$0] != nil }
        if isLocal, isStated { return nil }
        return "node \(nodeID.rawValue) forms a cluster of its own, because neither "
            + "controller.quorum.bootstrap.servers nor controller.quorum.voters is set; for a "
            + "cluster of several nodes, \(RemovedKeys.quorumAdvice)"
    }
}
