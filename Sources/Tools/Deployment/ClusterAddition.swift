internal import Glibc
internal import MillraceBase
package import MillraceNet
package import Server
internal import Settings

/// `millrace cluster add`: new nodes and workers for a directory from `cluster init`.
///
/// The initializer checks everything and changes nothing. Each host's directory appears atomically.
package struct ClusterAddition {
    /// A node to be added.
    package struct Node {
        package let host: ClusterFolders.Host
        package let id: Int32
        let file: PropertiesFile
    }

    /// The file in a new worker's directory with the `acl grant` flags that `cluster deploy` runs.
    static let pendingGrantsFile = "grants.pending"

    /// An absolute path.
    package let directory: String
    package private(set) var nodes: [Node] = []
    package let workers: [ClusterFolders.Worker]
    package let areControllers: Bool
    /// Whether the directory has no submitter key yet, and gets one.
    package let addsSubmitter: Bool
    /// The nodes that get the registry and the console.
    package private(set) var services: [WebService: String] = [:]
    let cluster: ClusterDirectory
    let cloud: GoogleCloud?
    private let folders: ClusterFolders

    /// - Parameter hosts: an empty rack means the default: the host's name, or a zone.
    package init(
        directory path: String, hosts: [ClusterFolders.Host], areControllers: Bool,
        workers: [ClusterFolders.Worker]
    ) throws(CommandError) {
        cluster = try ClusterDirectory(path: path)
        directory = cluster.path
        self.workers = workers
        self.areControllers = areControllers
        folders = try ClusterFolders(
            hosts: hosts, workers: workers, port: cluster.template.brokerPort - 1,
            dataDirectory: cluster.template.settings.metadataDirectory, isSecure: cluster.isSecure,
            remoteURL: cluster.template.file["millrace.remote.url"])
        addsSubmitter = !workers.isEmpty && !cluster.has("submitter.crt")
        if !workers.isEmpty { _ = try PoolKeyFiles(directory: cluster.path) }
        var cloud = try GoogleCloud(existing: directory)
        try cluster.checkUnused(hosts: hosts, workers: workers)
        var zones: [String: String] = [:]
        for host in hosts { zones[host.name] = try cloud?.add(host) }
        for worker in workers { zones[worker.name] = try cloud?.add(worker) }
        self.cloud = cloud
        guard let last = Int32(exactly: Int(cluster.lastNodeID) + hosts.count) else {
            throw CommandError("no node id is left after \(cluster.lastNodeID)")
        }
        let added = areControllers ? hosts.map(\.inside) : []
        for (index, var host) in hosts.enumerated() {
            host.rack = zones[host.name] ?? (host.rack.isEmpty ? host.name : host.rack)
            let id = last - Int32(hosts.count - 1 - index)
            let file = try cluster.settings(
                for: host, id: id, isController: areControllers, newControllers: added)
            nodes.append(Node(host: host, id: id, file: file))
        }
    }

    /// Also runs a service on an existing or new node.
    package mutating func add(_ service: WebService, on node: String) throws(CommandError) {
        guard (cluster.nodes.map(\.name) + nodes.map(\.host.name)).contains(node) else {
            throw CommandError("--\(service) \(node) is not the name of a node", exitCode: 64)
        }
        guard !cluster.has("\(node)/\(service.settingsFile)") else {
            throw CommandError("\(node) already runs the \(service)")
        }
        services[service] = node
    }

    /// The node whose settings the new nodes copy.
    package var templateName: String { cluster.template.name }

    /// The `acl grant` flags that the new workers need, one principal per element.
    var grants: [String] {
        guard cluster.isSecure else { return [] }
        return (addsSubmitter ? ["--submitter User:submitter"] : [])
            + workers.map { "--worker User:\(ClusterSecurity.workerPrefix)\($0.name)" }
    }

    package func write(signedBy authority: CertificateAuthority) throws(CommandError) {
        try writeHosts(signedBy: authority)
        // `cluster deploy` reports a host whose address is unknown, and then updates the files.
        if let inventory = try? ClusterInventory(directory: directory) {
            try MonitoringFiles.update(inventory)
        }
    }

    private func writeHosts(signedBy authority: CertificateAuthority) throws(CommandError) {
        // First, so that an interrupted run cannot give the same id to two hosts.
        if let last = nodes.last {
            try LocalFiles.write(
                "\(last.id)\n", to: "\(directory)/\(ClusterDirectory.lastNodeIDFile)")
        }
        if addsSubmitter {
            try authority.issue("submitter", usage: .submitter, as: "submitter", in: directory)
        }
        try updateExistingNodes()
        // A listed host is skipped until its directory exists.
        try cloud?.writeHosts(to: directory)
        for node in nodes {
            try create(node.host.name) { (folder) throws(CommandError) in
                try write(node, to: folder, authority)
            }
        }
        for service in WebService.allCases {
            guard let node = services[service] else { continue }
            try service.create(on: node, in: directory, signedBy: authority)
            _ = try WebService.secure(in: ClusterSecurity(directory: directory))
        }
        guard !workers.isEmpty else { return }
        let poolKey = try PoolKeyFiles.share(in: directory)
        for worker in workers {
            try create(worker.name) { (folder) throws(CommandError) in
                try poolKey.writeKey(to: folder)
                try write(worker, to: folder, authority)
            }
        }
    }

    /// A replacement host must find the new controllers, and a reinstalled cluster the new ACLs.
    private func updateExistingNodes() throws(CommandError) {
        for node in cluster.nodes {
            if areControllers, !nodes.isEmpty {
                var file = node.file
                cluster.setControllers(in: &file, adding: nodes.map(\.host.inside))
                try LocalFiles.replace(file.path, with: file.text)
            }
            let path = "\(directory)/\(node.name)/\(InstallScript.grantsFile)"
            let lines = (SystemFiles.text(of: path) ?? "").split(whereSeparator: \.isNewline)
            let missing = grants.filter { !lines.contains($0[...]) }
            guard !missing.isEmpty else { continue }
            try LocalFiles.replace(
                path, with: (lines.map(String.init) + missing).map { $0 + "\n" }.joined())
        }
    }

    private func create(
        _ name: String, _ fill: (String) throws(CommandError) -> Void
    ) throws(CommandError) {
        let partial = "\(directory)/.\(name).partial"
        try LocalFiles.makeDirectory(partial)
        for file in try LocalFiles.entries(of: partial) { unlink("\(partial)/\(file)") }
        // During a CA rotation, the nodes trust more than the CA in ca/.
        let trusted = "\(directory)/\(templateName)/ca.crt"
        guard let ca = SystemFiles.text(of: trusted) else {
            throw CommandError("cannot read \(trusted): copy ca/ca.crt there")
        }
        try LocalFiles.write(ca, to: "\(partial)/ca.crt")
        try fill(partial)
        guard rename(partial, "\(directory)/\(name)") == 0 else {
            throw CommandError("cannot create \(directory)/\(name): \(errorText(errno))")
        }
    }

    private func write(
        _ node: Node, to folder: String, _ authority: CertificateAuthority
    ) throws(CommandError) {
        try authority.issue(
            node.host.name, names: node.host.certificateNames, usage: .both, as: "node", in: folder)
        try LocalFiles.write(node.file.text, to: "\(folder)/server.properties", isSecret: true)
        let grants = "\(directory)/\(templateName)/\(InstallScript.grantsFile)"
        if let text = SystemFiles.text(of: grants) {
            try LocalFiles.write(text, to: "\(folder)/\(InstallScript.grantsFile)")
        }
        try LocalFiles.write(
            folders.script(for: node.host, isFounder: false), to: "\(folder)/install.sh")
    }

    private func write(
        _ worker: ClusterFolders.Worker, to folder: String, _ authority: CertificateAuthority
    ) throws(CommandError) {
        let path = "\(folder)/worker.properties"
        let brokers = cluster.workerBootstrap
        try LocalFiles.write(
            cluster.workerTemplate?.text
                ?? "# Generated by millrace cluster add.\n"
                + ClusterDefaults.text(folders.settings(worker, brokers: brokers)),
            to: path, isSecret: true)
        var file = try PropertiesFile(path: path)
        file.set("millrace.worker.name", worker.name)
        file.set("bootstrap.servers", brokers)
        file.setDefault((PoolKeyFiles.setting, PoolKeyFiles.installedFile))
        if cluster.isSecure {
            try authority.issue(
                ClusterSecurity.workerPrefix + worker.name, usage: .client, as: "worker", in: folder
            )
            file.set("millrace.ssl.certificate.file", "\(ClusterFolders.installed)/worker.crt")
            file.set("millrace.ssl.key.file", "\(ClusterFolders.installed)/worker.key")
            if file["millrace.worker.job.certificate.file"] == nil {
                file.set(SecurityDefaults.jobBootstrapKey, cluster.jobBootstrap)
            }
        }
        try LocalFiles.write(file.text, to: path, isSecret: true)
        try LocalFiles.write(worker.address + "\n", to: "\(folder)/\(ClusterInventory.addressFile)")
        let own = grants.filter { !$0.hasPrefix("--worker") || $0.hasSuffix("/\(worker.name)") }
        if !own.isEmpty {
            try LocalFiles.write(
                own.map { $0 + "\n" }.joined(), to: "\(folder)/\(Self.pendingGrantsFile)")
        }
        try LocalFiles.write(folders.script(brokers: brokers), to: "\(folder)/install.sh")
    }
}

extension ClusterAddition {
    /// What the operator does next, with the commands.
    package var nextSteps: [String] {
        let path = InstallScript.quoted(directory)
        var steps: [(title: String, commands: [String])] = []
        if cloud != nil {
            let command = "sh \(path)/\(GoogleCloud.scriptFile) PROJECT millrace_*.deb"
            steps.append(("Create and install the new VMs", [command]))
        } else {
            let command = "millrace cluster deploy \(path) --package millrace_*.deb"
            steps.append(("Install the changes", [command]))
        }
        if !nodes.isEmpty {
            let connect = "eval \"$(millrace cluster env \(path))\""
            steps.append(("Connect as the administrator", [connect]))
            let title = "Add new controllers to the quorum and replicate the internal topics"
            steps.append((title, ["millrace cluster grow"]))
            steps.append(("Move partitions to the new nodes", ["millrace cluster rebalance"]))
        }
        return steps.map { "\($0.title):" + $0.commands.map { "\n    \($0)" }.joined() }
    }
}
