package import MillraceBase

extension NodeSettings {
    /// What a node is: `process.roles`.
    package struct Roles: OptionSet, Sendable, Hashable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        package static let broker = Roles(rawValue: 1)
        package static let controller = Roles(rawValue: 2)
    }

    /// `host:port` of another node.
    package struct Address: Sendable, Hashable, CustomStringConvertible {
        /// A name or an address, without brackets.
        package var host: String
        package var port: UInt16

        package init(host: String, port: UInt16) { (self.host, self.port) = (host, port) }

        /// `host:port`, with an IPv6 address in brackets.
        package init(_ text: String, key: String) throws(ConfigError) {
            (host, port) = try Endpoint.hostAndPort(text, key: key)
            if host.isEmpty { throw ConfigError("\(key): \(text) has no host: use host:port") }
        }

        package var description: String {
            host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
        }
    }

    /// One of `controller.quorum.voters`: a voter of a static quorum.
    package struct StaticVoter: Sendable, Hashable {
        package var id: NodeID
        package var address: Address

        /// `id@host:port`.
        init(_ text: String) throws(ConfigError) {
            let key = "controller.quorum.voters"
            let parts = text.split(
                separator: "@", maxSplits: 1, omittingEmptySubsequences: false)
            guard parts.count == 2, let id = Int32(parts[0]), id >= 0 else {
                throw .invalid(text, key, "Each entry should be in the form `{id}@{host}:{port}`.")
            }
            (self.id, address) = (NodeID(id), try Address(String(parts[1]), key: key))
        }
    }

    /// How this node reaches others of a kind: their listener's name is this node's too, and its
    /// certificate and authorities serve for what it asks as for what it answers.
    package struct Link: Sendable, Equatable {
        package var listener: String
        package var securityProtocol: SecurityProtocol
        /// nil: plain text.
        package var tls: TLSSettings?
    }

    /// Whether this node is its cluster's only controller, and needs nobody to found it.
    package var isSole: Bool {
        roles == [.broker, .controller] && quorum.voters.allSatisfy { $0.id == nodeID }
            && (quorum.bootstrap.isEmpty || clusterID == nil && quorum.bootstrap.allSatisfy(isOwn))
    }

    /// Whether a controller's address is this node's, as in the file that Kafka comes with. With
    /// `millrace.cluster.id` the cluster is there, and others may have joined since.
    private func isOwn(_ address: Address) -> Bool {
        listeners.contains { listener in
            listener.isController && listener.port == address.port
                && [listener.advertisedHost, "localhost", "127.0.0.1", "::1"].contains(address.host)
        }
    }

    static func roles(_ config: ServerConfig) throws(ConfigError) -> Roles {
        guard let given = config.explicit["process.roles"] else { return [.broker, .controller] }
        let names = ConfigKey.elements(of: given.text)
        if names.isEmpty {
            throw ConfigError("process.roles is empty: set it to broker, controller or both")
        }
        if Set(names).count < names.count {
            throw ConfigError("Duplicate role names found in `process.roles`: \(given.text)")
        }
        return names.reduce(into: []) { $0.insert($1 == "broker" ? .broker : .controller) }
    }

    /// Kafka's rules for what a node of these roles must name.
    func checkRoles() throws(ConfigError) {
        if isSole { return }
        if quorum.voters.isEmpty, quorum.bootstrap.isEmpty {
            throw ConfigError(
                "If using process.roles, either controller.quorum.bootstrap.servers must contain "
                    + "the set of bootstrap controllers or controller.quorum.voters must contain a "
                    + "parseable set of controllers.")
        }
        let isVoter = quorum.voters.contains { $0.id == nodeID }
        let voters = "controller.quorum.voters=\(config.list("controller.quorum.voters"))"
        if roles.contains(.controller) {
            if !quorum.voters.isEmpty, !isVoter {
                throw ConfigError(
                    "If process.roles contains the 'controller' role, the node id "
                        + "\(nodeID.rawValue) must be included in the set of voters \(voters)")
            }
            if !listeners.contains(where: \.isController) {
                throw ConfigError(
                    "controller.listener.names must contain at least one value appearing in the "
                        + "'listeners' configuration when running the KRaft controller role")
            }
        } else {
            if isVoter {
                throw ConfigError(
                    "If process.roles contains just the 'broker' role, the node id "
                        + "\(nodeID.rawValue) must not be included in the set of voters \(voters)")
            }
            if config.list("controller.listener.names").isEmpty {
                throw ConfigError(
                    "controller.listener.names must contain at least one value when running "
                        + "KRaft with just the broker role")
            }
            if listeners.contains(where: \.isController) {
                throw ConfigError(
                    "controller.listener.names must not contain a value appearing in the "
                        + "'listeners' configuration when running KRaft with just the broker role")
            }
        }
    }

    /// The link to controllers, by the first of `controller.listener.names`; nil if there is none.
    /// - Parameter listeners: those of a single-node cluster, which uses the first that it opens.
    static func controllerLink(
        _ config: ServerConfig, listeners: [ListenerSettings]
    ) throws(ConfigError) -> Link? {
        let names = config.list("controller.listener.names").map { $0.uppercased() }
        let opened = names.first { name in listeners.contains { $0.name == name } }
        guard let name = opened ?? names.first else { return nil }
        guard let kind = try ListenerSettings.protocolMap(config)[name] else {
            throw ConfigError(
                "Controller listener with name \(name) defined in controller.listener.names not "
                    + "found in listener.security.protocol.map (an explicit security mapping for "
                    + "each controller listener is required if listener.security.protocol.map is "
                    + "non-empty, or if there are security protocols other than PLAINTEXT in use)")
        }
        let tls = try TLSSettings.of(name, kind) { config.value($0, listener: name) }
        return Link(listener: name, securityProtocol: kind, tls: tls)
    }
}
