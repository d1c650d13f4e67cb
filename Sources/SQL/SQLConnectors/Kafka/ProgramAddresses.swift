internal import MillraceBase
package import MillraceClient
internal import MillraceNet

/// The bootstrap servers that a program or a table names.
package struct ProgramAddresses: Sendable {
    private static let idTimeout = Duration.seconds(5)

    private let list: String
    /// Each `HOST:PORT`, without a scheme or a login.
    package let entries: [String]

    package init(_ list: String) {
        self.list = list
        entries = (list.split(separator: "@").last ?? "").split(separator: ",").map {
            String($0.split(separator: "/").last ?? "").trimmed
        }
    }

    /// A placeholder such as `host1:port1` has no valid port.
    private var brokers: [BrokerAddress] {
        entries.map { entry in
            BrokerAddress(entry[...])
                ?? BrokerAddress(host: String(entry.prefix { $0 != ":" }), port: 9092)
        }
    }

    private static func resolved(_ brokers: [BrokerAddress]) -> [SocketAddress] {
        brokers.flatMap { (try? Resolver.resolve(host: $0.host, port: $0.port)) ?? [] }
    }

    /// Whether any host name resolves. This can block.
    package var resolves: Bool { !Self.resolved(brokers).isEmpty }

    /// Whether all names are such as a Compose file has.
    package var hasOnlyContainerNames: Bool {
        brokers.allSatisfy { $0.host == "host.docker.internal" || !$0.host.contains(".") }
    }

    /// Whether the addresses stand for a cluster that a job or a command has chosen. That holds if
    /// they are its own, or if they are from a Compose file or a laptop and lead to no other one.
    ///
    /// They get no login. This can block.
    /// - Parameter hasLogin: Whether the program has its own TLS or SASL options for them.
    package func stand(for cluster: Admin, hasLogin: Bool) async throws -> Bool {
        let addresses = Self.resolved(brokers)
        guard !addresses.isEmpty else { return hasOnlyContainerNames }

        let isDockerHost = brokers.allSatisfy { $0.host == "host.docker.internal" }
        if addresses.allSatisfy({ $0.ip.isLoopback && !$0.acceptsConnections }) { return true }

        let own = try await cluster.describeCluster()
        let advertised = own.brokers.map {
            BrokerAddress(host: $0.host, port: UInt16(clamping: $0.port))
        }
        if Self.resolved(advertised).contains(where: addresses.contains) { return true }

        if let id = await clusterID() { return id == own.clusterId }

        // On a host of the cluster, its port can be a listener that requires TLS.
        let isOwnPort = addresses.allSatisfy { address in
            address.ip.isLoopback && advertised.contains { $0.port == address.port }
        }
        return !hasLogin && (isOwnPort || isDockerHost)
    }

    /// Nil if the addresses do not report one to a client without a login.
    package func clusterID() async -> String? {
        guard
            let settings = try? ClientSettings(
                servers: list, properties: [:], flags: ConnectionFlags()),
            let other = try? await Admin.open(settings)
        else { return nil }

        let id = try? await other.reportedClusterID(within: Self.idTimeout)
        await other.close()
        return id == "" ? nil : id
    }
}
