internal import Glibc
internal import MillraceNet
package import Server
internal import Settings
internal import Storage

/// `local add`: writes the files of one more node or worker of a local cluster.
///
/// A new directory is marked as pending until `complete`, so an interrupted command resumes.
package struct LocalExpansion {
    private static let serversKey = "controller.quorum.bootstrap.servers"

    private let cluster: LocalCluster
    /// The node whose settings a new node copies.
    private let first: LocalNode

    package init(_ cluster: LocalCluster) {
        self.cluster = cluster
        first = LocalNode(directory: cluster.directory, position: 1)
    }

    private var ca: String { "\(cluster.directory)/ca" }
    private var hasTLS: Bool { access("\(ca)/ca.crt", F_OK) == 0 }

    private static func pendingMark(_ folder: String) -> String { "\(folder)/add.pending" }
    private static func isPending(_ folder: String) -> Bool {
        access(pendingMark(folder), F_OK) == 0
    }

    /// Records that the last node or worker has joined.
    package func complete(worker: Bool) {
        let folder = worker ? cluster.workers.last?.folder : cluster.nodes.last?.folder
        if let folder { unlink(Self.pendingMark(folder)) }
    }

    // MARK: Nodes

    /// Whether the only node is configured without peers.
    package func isStandalone() throws(CommandError) -> Bool { try first.settings().isSole }

    /// Gives a standalone node the listeners and settings of a cluster member, and restarts it.
    /// Its voters must be dynamic already: without them, the new settings name no voter.
    package func openToPeers(timeout: Duration) throws(CommandError) {
        let settings = try first.settings()
        let found = StorageCommand.info(settings).first
        guard let clusterID = found?.identity?.clusterID else {
            throw CommandError("cannot read the cluster id: \(found?.problem ?? "no log.dirs")")
        }
        var file = try PropertiesFile(path: first.configFile)
        let mapKey = "listener.security.protocol.map"
        for setting in ClusterDefaults.sessions
            + (hasTLS ? ClusterDefaults.secured : ClusterDefaults.plain)
        {
            let known = Set(file.list(mapKey).map { $0.prefix { $0 != ":" } })
            guard setting.key == mapKey else {
                file.setDefault(setting)
                continue
            }
            let missing = setting.value.split(separator: ",").filter { entry in
                !known.contains(entry.prefix { $0 != ":" })
            }
            file.set(mapKey, (file.list(mapKey) + missing.map(String.init)).joined(separator: ","))
        }
        let controller = file.list("controller.listener.names").first ?? "CONTROLLER"
        var ports = settings.listeners.map { (name: $0.name, port: $0.port) }
        for name in [file["inter.broker.listener.name"] ?? "", controller]
        where !ports.contains(where: { $0.name == name }) {
            let port = try freePorts(1)[0]
            ports.append((name, port))
            for key in ["listeners", "advertised.listeners"] where file[key] != nil {
                file.set(key, "\(file[key] ?? ""),\(name)://\(LocalPlan.host):\(port)")
            }
        }
        file.remove("controller.quorum.voters")
        file.set("millrace.cluster.id", clusterID)
        let port = ports.first { $0.name == controller }?.port ?? 0
        file.set(Self.serversKey, "\(LocalPlan.host):\(port)")
        try validate(file)
        // The file changes while the node is down: a running standalone node has the old one.
        try cluster.stop(only: [first.id], graceful: true, timeout: timeout)
        try write(file, to: first.configFile)
        try cluster.start(only: [first.id], timeout: timeout)
    }

    /// Writes the directory of the next node, unless the last one is pending.
    /// - Returns: the node's id.
    package func makeNode(isController: Bool) throws(CommandError) -> Int32 {
        let nodes = cluster.nodes
        if let last = nodes.last, Self.isPending(last.folder) { return last.id }
        let position = nodes.count + 1
        let node = LocalNode(directory: cluster.directory, position: position)
        let (id, overflow) = (nodes.map(\.id).max() ?? 0).addingReportingOverflow(1)
        if overflow { throw CommandError("no node id is left above \(Int32.max)") }
        let isController = isController || position <= 3
        let listeners = try first.settings().listeners.filter { isController || !$0.isController }
        let ports = try freePorts(listeners.count + 1)
        var file = try PropertiesFile(path: first.configFile)
        for key in ["broker.id", "advertised.listeners", "metadata.log.dir", "log.dir"] {
            file.remove(key)
        }
        file.set("process.roles", isController ? "broker,controller" : "broker")
        file.set("node.id", "\(id)")
        if file["broker.rack"] == "r1" { file.set("broker.rack", "r\((position - 1) % 3 + 1)") }
        file.set(
            "listeners",
            zip(listeners, ports).map { "\($0.name)://\(LocalPlan.host):\($1)" }
                .joined(separator: ","))
        file.set("millrace.http.listener", "\(LocalPlan.host):\(ports[listeners.count])")
        file.set("log.dirs", "\(node.folder)/data")
        file.set("millrace.storage.format", "true")
        try LocalFiles.makeDirectory(node.folder)
        if hasTLS {
            file.set("millrace.ssl.certificate.file", "\(node.folder)/node.crt")
            file.set("millrace.ssl.key.file", "\(node.folder)/node.key")
            let names = ["localhost", LocalPlan.host, "::1"]
            try issue("node-\(position)", names: names, usage: .both, as: "node")
        }
        try validate(file)
        try LocalFiles.write("", to: Self.pendingMark(node.folder))
        try write(file, to: node.configFile)
        return id
    }

    /// Lists the current nodes in the bootstrap settings of every node and worker. A process
    /// reads them at its next start.
    package func updateBootstrapServers() throws(CommandError) {
        var listeners: [ListenerSettings] = []
        for node in cluster.nodes where !node.isDecommissioned {
            listeners += try node.settings().listeners
        }
        let servers = listeners.filter(\.isController).map { "\(LocalPlan.host):\($0.port)" }
        for node in cluster.nodes {
            var file = try PropertiesFile(path: node.configFile)
            file.set(Self.serversKey, servers.joined(separator: ","))
            try write(file, to: node.configFile)
        }
        for worker in cluster.workers {
            var file = try PropertiesFile(path: worker.configFile)
            for (key, value) in try settings(of: worker, port: 0)
            where ["bootstrap.servers", SecurityDefaults.jobBootstrapKey].contains(key) {
                file.set(key, value)
            }
            try write(file, to: worker.configFile)
        }
    }

    // MARK: Workers

    /// Writes the directory of the next worker, unless the last one is pending.
    /// - Returns: the worker's name.
    package func makeWorker() throws(CommandError) -> String {
        if let last = cluster.workers.last, Self.isPending(last.folder) { return last.name }
        let position = cluster.workers.count + 1
        let worker = LocalWorker(directory: cluster.directory, position: position)
        let lines = ClusterDefaults.text(try settings(of: worker, port: try freePorts(1)[0]))
        try LocalFiles.makeDirectory(worker.folder)
        if try cluster.describeSecurity() != nil {
            try issue(worker.name, names: [], usage: .client, as: "worker")
        }
        try LocalFiles.write("", to: Self.pendingMark(worker.folder))
        try LocalFiles.write("# Generated by millrace local add.\n" + lines, to: worker.configFile)
        try PoolKeyFiles.share(in: cluster.directory)
        return worker.name
    }

    private func settings(of worker: LocalWorker, port: UInt16) throws(CommandError) -> [Setting] {
        let found = try cluster.describe()
        return worker.settings(
            port: port,
            servers: found.security?.mtls ?? found.tls ?? found.plaintext ?? "",
            hasTLS: found.tls != nil, jobServers: found.security.map { $0.saslSSL ?? "" })
    }

    // MARK: Files

    /// Ports that are free and do not belong to a stopped node or worker of this cluster.
    private func freePorts(_ count: Int) throws(CommandError) -> [UInt16] {
        let used =
            try cluster.describe().nodes.flatMap(\.ports) + cluster.workers.compactMap(\.port)
        while true {
            let ports = try FreePorts.take(count)
            if !ports.contains(where: used.contains) { return ports }
        }
    }

    /// Issues a certificate into the directory that has the name of its owner.
    private func issue(
        _ owner: String, names: [String], usage: CertificateAuthority.Usage, as file: String
    ) throws(CommandError) {
        let folder = "\(cluster.directory)/\(owner)"
        for suffix in ["crt", "key"] { unlink("\(folder)/\(file).\(suffix)") }
        try withCommandError { try CertificateAuthority(directory: ca) }
            .issue(owner, names: names, usage: usage, as: file, in: folder)
    }

    /// Throws if a node would reject these settings.
    private func validate(_ file: PropertiesFile) throws(CommandError) {
        let draft = "\(cluster.directory)/draft.properties"
        try LocalFiles.write(file.text, to: draft, isSecret: true)
        defer { unlink(draft) }
        _ = try SettingsLoader.load(
            path: draft, environment: SettingsLoader.providerEnvironment(), overrides: [])
    }

    /// Writes settings; they are private if the file that they were read from is.
    private func write(_ file: PropertiesFile, to path: String) throws(CommandError) {
        var status = stat()
        let isSecret = stat(file.path, &status) != 0 || status.st_mode & 0o077 == 0
        try LocalFiles.write(file.text, to: path, isSecret: isSecret)
    }
}
