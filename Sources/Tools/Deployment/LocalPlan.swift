internal import MillraceBase
internal import Server
internal import Settings

/// The settings of each node of a new local cluster.
struct LocalPlan {
    /// Where a node listens.
    struct Ports {
        var plaintext: UInt16
        var http: UInt16
        var tls: UInt16
        /// Of a cluster: brokers among themselves where there is TLS.
        var internals: UInt16
        var controller: UInt16
        var mtls: UInt16
        var sasl: UInt16
        var saslSSL: UInt16

        /// How many different ones a node is given.
        static let count = 8

        /// - Parameter numbers: as many as `count` says.
        init(_ numbers: ArraySlice<UInt16>) {
            let all = Array(numbers)
            (plaintext, http, tls, internals, controller) = (all[0], all[1], all[2], all[3], all[4])
            (mtls, sasl, saslSSL) = (all[5], all[6], all[7])
        }
    }

    static let host = "127.0.0.1"

    /// Absolute.
    let directory: String
    /// One for each node.
    let ports: [Ports]
    let workerCount: Int
    let hasTLS: Bool
    /// The key of delegation tokens; nil if the cluster is not secure.
    let tokenSecret: String?
    let clusterID: String
    /// Of each node's metadata directory.
    let directoryIDs: [Uuid]
    /// Over all those that are made here.
    let config: [Setting]

    var nodes: ClosedRange<Int> { 1...ports.count }

    var workerNames: [String] { (0..<workerCount).map { "worker-\($0 + 1)" } }

    var isSecure: Bool { tokenSecret != nil }

    var controllers: ClosedRange<Int> { 1...ClusterDefaults.controllers(nodes: ports.count) }

    /// What `storage format` is told of the first voters.
    var voters: [InitialVoter] {
        controllers.map { node in
            InitialVoter(
                id: NodeID(Int32(node)), directoryID: directoryIDs[node - 1],
                endpoints: [.init(listener: "CONTROLLER", address: controllerAddress(node))])
        }
    }

    private func controllerAddress(_ node: Int) -> NodeSettings.Address {
        NodeSettings.Address(host: Self.host, port: ports[node - 1].controller)
    }

    /// The lines of a node's server.properties.
    func settings(_ node: Int) -> [Setting] {
        let folder = "\(directory)/node-\(node)"
        var settings: [Setting] = [
            ("process.roles", controllers.contains(node) ? "broker,controller" : "broker"),
            ("node.id", "\(node)"), ("broker.rack", "r\((node - 1) % 3 + 1)"),
            ("listeners", listeners(node)),
            ("millrace.http.listener", "\(Self.host):\(ports[node - 1].http)"),
            ("log.dirs", "\(folder)/data"), ("millrace.storage.format", "true"),
        ]
        settings += ports.count > 1 ? clustered : isSecure ? ClusterDefaults.secured : []
        settings += ClusterDefaults.replication(nodes: ports.count)
        if hasTLS {
            settings += [
                ("millrace.ssl.certificate.file", "\(folder)/node.crt"),
                ("millrace.ssl.key.file", "\(folder)/node.key"),
                ("millrace.ssl.ca.file", "\(directory)/ca/ca.crt"),
            ]
        }
        for (key, value) in (tokenSecret.map(securitySettings) ?? []) + config {
            settings.removeAll { $0.key == key }
            settings.append((key, value))
        }
        return settings
    }

    private func listeners(_ node: Int) -> String {
        let own = ports[node - 1]
        var listeners = ["PLAINTEXT://\(Self.host):\(own.plaintext)"]
        if hasTLS { listeners.append("SSL://\(Self.host):\(own.tls)") }
        if isSecure {
            listeners += [("MTLS", own.mtls), ("SASL", own.sasl), ("SASL_SSL", own.saslSSL)].map {
                "\($0)://\(Self.host):\($1)"
            }
        }
        if ports.count > 1 || isSecure {
            if hasTLS { listeners.append("INTERNAL://\(Self.host):\(own.internals)") }
            if controllers.contains(node) {
                listeners.append("CONTROLLER://\(Self.host):\(own.controller)")
            }
        }
        return listeners.joined(separator: ",")
    }

    /// What nodes need to find and trust each other.
    private var clustered: [Setting] {
        let servers = controllers.map { "\(controllerAddress($0))" }.joined(separator: ",")
        return [
            ("millrace.cluster.id", clusterID), ("controller.quorum.bootstrap.servers", servers),
        ] + ClusterDefaults.sessions + (hasTLS ? ClusterDefaults.secured : ClusterDefaults.plain)
    }
}
