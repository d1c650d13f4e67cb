internal import Glibc
internal import MillraceBase
package import Server
internal import Settings

/// `millrace local`: a cluster for development on this machine, in one directory.
///
/// `DIR/node-1/` holds server.properties, data/, node.log and node.pid; `DIR/ca/` the authority of
/// a cluster with TLS. Nodes listen on the loopback address and live on when the command has ended.
package struct LocalCluster {
    /// One node as it is now.
    package struct Node: Sendable {
        package var id: Int32
        /// `broker`, `controller`.
        package var roles: [String]
        /// As the pid file says; nil if it is not running.
        package var processID: Int32?
        package var isServing: Bool
        /// Halted by `pause`.
        package var isPaused: Bool
        /// It was started, was not stopped, and is gone.
        package var hasDied: Bool
        package var isDecommissioned: Bool
        package var pidFile: String
        package var dataDirectory: String
        package var logFile: String
        package var configFile: String
        package var ports: [UInt16]
        /// `host:port` for clients; nil where no listener is of that kind.
        package var plaintext: String?
        package var tls: String?
    }

    /// One worker as it is now.
    package struct Worker: Sendable {
        /// `worker-1`
        package var name: String
        package var processID: Int32?
        package var isPaused: Bool
        /// It was started, was not stopped, and is gone.
        package var hasDied: Bool
        package var logFile: String
        package var configFile: String
    }

    /// The whole cluster as it is now.
    package struct Description: Sendable {
        /// `host:port[,host:port…]`; nil where no listener is of that kind.
        package var plaintext: String?
        package var tls: String?
        /// Path of the authority's certificate.
        package var ca: String?
        package var nodes: [Node]
        package var workers: [Worker]
        /// The services that have been started at least once.
        package var services: [Service: ServiceState]
        /// Of somebody who may submit jobs; nil where nobody asks for a signature.
        package var submitter: (certificate: String, key: String)?
        /// Nil if the cluster was created without `--secure`.
        package var security: Security?
    }

    /// Absolute.
    let directory: String

    /// A cluster that was made before.
    package init(existing path: String) throws(CommandError) {
        if access("\(path)/node-1/server.properties", R_OK) != 0, errno == EACCES {
            throw CommandError(
                "cannot read \(path): only the cluster's owner and root can use it", exitCode: 4)
        }
        guard access(path, F_OK) == 0,
            SystemFiles.text(of: "\(path)/node-1/server.properties") != nil
        else {
            throw CommandError(
                "\(path) contains no local cluster: create one with millrace local up --dir "
                    + "\(path)")
        }
        directory = try LocalFiles.absolute(path)
    }

    /// The executable for the cluster's processes.
    /// - Throws: for root in another user's cluster, because that user could not stop them.
    func programForOwner() throws(CommandError) -> String {
        var status = stat()
        if stat("\(directory)/node-1/server.properties", &status) == 0, status.st_uid != geteuid() {
            throw CommandError(
                "\(directory) belongs to user \(status.st_uid): start the cluster as that user")
        }
        return try DetachedProcess.ownProgram()
    }

    init(directory: String) { self.directory = directory }

    /// In the order of their folders.
    var nodes: [LocalNode] {
        (1...).lazy.map { LocalNode(directory: directory, position: $0) }
            .prefix { access($0.configFile, F_OK) == 0 }.map(\.self)
    }

    /// The nodes of these ids; all if there are none.
    func chosen(_ ids: [Int32]) throws(CommandError) -> [LocalNode] {
        let nodes = nodes
        if let unknown = ids.first(where: { id in !nodes.contains { $0.id == id } }) {
            throw CommandError("node \(unknown) does not exist in \(directory)", exitCode: 64)
        }
        return ids.isEmpty ? nodes : nodes.filter { ids.contains($0.id) }
    }

    // MARK: what there is

    /// The cluster as it is now.
    package func describe() throws(CommandError) -> Description {
        var found: [Node] = []
        for node in nodes { found.append(try describe(node)) }
        func joined(_ addresses: [String]) -> String? {
            addresses.isEmpty ? nil : addresses.joined(separator: ",")
        }
        let ca = "\(directory)/ca/ca.crt"
        let submitter = "\(directory)/ca/submitter"
        let members = found.filter { !$0.isDecommissioned }
        return Description(
            plaintext: joined(members.compactMap(\.plaintext)),
            tls: joined(members.compactMap(\.tls)),
            ca: access(ca, R_OK) == 0 ? ca : nil, nodes: found, workers: describeWorkers(),
            services: describeServices(),
            submitter: access("\(submitter).key", R_OK) == 0
                ? ("\(submitter).crt", "\(submitter).key") : nil,
            security: try describeSecurity())
    }

    private func describe(_ node: LocalNode) throws(CommandError) -> Node {
        let settings = try node.settings()
        let (running, isPaused) = (node.processID, node.isPaused)
        var roles: [String] = []
        if settings.roles.contains(.broker) { roles.append("broker") }
        if settings.roles.contains(.controller) { roles.append("controller") }
        return Node(
            id: settings.nodeID.rawValue, roles: roles, processID: running,
            isServing: running != nil && !isPaused && node.isServing(settings), isPaused: isPaused,
            hasDied: running == nil && node.hasPidFile && !node.isDecommissioned,
            isDecommissioned: node.isDecommissioned, pidFile: node.pidFile,
            dataDirectory: settings.logDirectories.first ?? "", logFile: node.logFile,
            configFile: node.configFile,
            ports: settings.listeners.map(\.port) + (settings.http.map { [$0.port] } ?? []),
            plaintext: settings.port(.plaintext).map { "\(LocalPlan.host):\($0)" },
            tls: settings.port(.ssl).map { "\(LocalPlan.host):\($0)" })
    }
}
