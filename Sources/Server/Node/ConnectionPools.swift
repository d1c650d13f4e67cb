internal import MillraceNet
internal import Settings

/// Divides a node's connections among its listeners, so that clients cannot disconnect it from
/// the other nodes by using them all.
struct ConnectionPools: Sendable {
    struct Pool: Sendable {
        let quota = ConnectionQuota()
        /// The pool's share of the file descriptors, in connections.
        let capacity: Int
    }

    private let settings: NodeSettings
    private let clients: Pool
    /// For an inter-broker listener that clients use too, if they also have another listener. It
    /// has the clients' limits, and counts its connections separately.
    private let shared: Pool
    /// For the listeners that only nodes use.
    private let nodes: Pool

    /// - Parameter total: how many connections the file descriptors allow.
    init(_ settings: NodeSettings, total: Int) {
        self.settings = settings
        // Without a controller listener there are no other nodes, and every peer is a client.
        let reserved = total / (settings.controller == nil ? 2 : 4)
        let hasShared = settings.listeners.contains { Self.isShared($0, settings) }
        shared = Pool(capacity: hasShared ? reserved : 0)
        if !settings.roles.contains(.broker) {
            nodes = Pool(capacity: total)
        } else if settings.listeners.contains(where: settings.isForNodesOnly) {
            nodes = Pool(capacity: hasShared ? reserved / 2 : reserved)
        } else {
            nodes = Pool(capacity: 0)
        }
        clients = Pool(capacity: total - shared.capacity - nodes.capacity)
        apply(settings.network.limits)
    }

    func pool(of listener: ListenerSettings) -> Pool {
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
            pool.quota.update(
                total: min(limits.total, pool.capacity), perIP: limits.perAddress,
                overrides: overrides)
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
