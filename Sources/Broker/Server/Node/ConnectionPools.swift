package import MillraceNet
package import Settings

/// Divides a node's connections among groups of listeners, so that clients cannot disconnect it
/// from the other nodes by using them all. Each group has a reserve, and they share the rest.
package struct ConnectionPools: Sendable {
    /// The connections of one group of listeners.
    package struct Pool: Sendable {
        package let quota: ConnectionQuota
        /// The most connections that the file descriptors allow this pool.
        let capacity: Int
    }

    private let settings: NodeSettings
    private let clients: Pool
    /// For an inter-broker listener that clients use too, if they also have another listener. It
    /// has the clients' limits, and counts its connections separately.
    private let shared: Pool
    /// For the listeners that only nodes use.
    private let nodes: Pool

    package init(_ settings: NodeSettings, budget: DescriptorBudget) {
        self.settings = settings
        let hasClients = settings.roles.contains(.broker)
        let hasShared = settings.listeners.contains { Self.isShared($0, settings) }
        let hasNodes = settings.listeners.contains(where: settings.isForNodesOnly)
        let reserved = budget.reservedPerGroup
        let groups = [hasClients, hasShared, hasNodes].count { $0 }
        let spareCount = budget.connections - groups * reserved
        let spare = SpareConnections(spareCount)
        func pool(capacity: Int) -> Pool {
            Pool(quota: ConnectionQuota(reserved: reserved, spare: spare), capacity: capacity)
        }
        let most = reserved + spareCount
        clients = pool(capacity: most)
        shared = pool(capacity: most)
        // `max.connections` does not apply to these listeners, so this limit protects the clients.
        // Without a controller listener there are no other nodes, and every peer is a client.
        let isLimited = hasClients && settings.controller != nil
        nodes = pool(capacity: isLimited ? budget.connections / 4 : most)
        apply(settings.network.limits)
    }

    package func pool(of listener: ListenerSettings) -> Pool {
        if settings.isForNodesOnly(listener) { return nodes }
        return Self.isShared(listener, settings) ? shared : clients
    }

    /// Applies `max.connections` and `max.connections.per.ip` to new connections.
    func apply(_ limits: ConnectionLimits) {
        var overrides: [IPAddress: Int] = [:]
        for (text, limit) in limits.overrides {
            if let address = IPAddress(text) { overrides[address] = limit }
        }
        for pool in [clients, shared] {
            pool.quota.update(total: limits.total, perIP: limits.perAddress, overrides: overrides)
        }
        // Every shard of another node connects, all from one address.
        let isAlone = settings.controller == nil
        nodes.quota.update(
            total: nodes.capacity, perIP: isAlone ? limits.perAddress : .max,
            overrides: isAlone ? overrides : [:])
    }

    private static func isShared(_ listener: ListenerSettings, _ settings: NodeSettings) -> Bool {
        listener.name == settings.interBrokerListener && !settings.isForNodesOnly(listener)
            && settings.listeners.contains { !$0.isController && $0.name != listener.name }
    }
}
