internal import MillraceNet
package import Server
internal import Settings

/// `millrace cluster init`: a folder for each host of a new cluster, with all that it needs to be
/// installed beside the package.
package struct ClusterFolders {
    /// A host that becomes a node.
    package struct Host: Sendable {
        /// Of its folder, and of its certificate.
        package var name: String
        package var rack: String
        /// Where other nodes find it: a name or an address.
        package var inside: String
        /// Where clients find it.
        package var outside: String

        package init(name: String, rack: String, inside: String, outside: String) {
            (self.name, self.rack, self.inside, self.outside) = (name, rack, inside, outside)
        }

        var hasTwoAddresses: Bool { inside != outside }

        var certificateNames: [String] {
            var names: [String] = []
            for name in [name, inside, outside, "localhost", "127.0.0.1"]
            where !names.contains(name) { names.append(name) }
            return names
        }
    }

    /// Where the files go on a host.
    static let installed = "/etc/millrace"
    /// Where the package's unit may write.
    package static let dataDirectory = "/var/lib/millrace"

    private let hosts: [Host]
    private let workers: [Worker]
    /// Of clients; brokers use the next one among themselves, controllers the one after.
    private let port: UInt16
    private let dataDirectory: String
    private let isSecure: Bool
    private let remote: RemoteStoreOptions?
    /// The `millrace.remote.url` of the nodes.
    private let remoteURL: String?
    /// The nodes that also run the registry and the console.
    package var services: [WebService: String] = [:]
    private let clusterID = StorageCommand.randomUuid()

    package init(
        hosts: [Host], workers: [Worker] = [], port: UInt16, dataDirectory: String,
        isSecure: Bool = false, remote: RemoteStoreOptions? = nil, remoteURL: String? = nil
    ) throws(CommandError) {
        let names =
            hosts.flatMap { [$0.name, $0.inside, $0.outside] }
            + workers.flatMap { [$0.name, $0.address] }
        // Four numbers that are not an IPv4 address are a typing error, not a name.
        let isMistyped = { (name: String) in
            name.count { $0 == "." } == 3 && name.allSatisfy { $0.isNumber || $0 == "." }
                && IPAddress(name) == nil
        }
        if let wrong = names.first(where: { !CertificateAuthority.isHost($0) || isMistyped($0) }) {
            throw CommandError("\(wrong) is not a valid host name or IP address", exitCode: 64)
        }
        let folders = hosts.map(\.name) + workers.map(\.name)
        let isFolder = { (name: String) in
            name != "ca" && !name.hasPrefix(".") && !name.hasPrefix("-") && !name.contains("*")
        }
        if let wrong = folders.first(where: { !isFolder($0) }) {
            throw CommandError(
                "\(wrong) cannot be used as a host's directory name: it must not be 'ca', start "
                    + "with '.' or '-', or contain '*'", exitCode: 64)
        }
        // It stands in a script, and in a unit of systemd.
        let special = "'\"\\%$\n"
        if !dataDirectory.hasPrefix("/") || dataDirectory.contains(where: special.contains) {
            throw CommandError(
                "--data-dir \(dataDirectory) must be an absolute path without any of ' \" \\ % $",
                exitCode: 64)
        }
        if Set(folders).count < folders.count {
            throw CommandError(
                "duplicate host name: give each node and worker a unique name", exitCode: 64)
        }
        if port == 0 || port > UInt16.max - 2 {
            throw CommandError(
                "--port \(port) is out of range: a node also uses the next two ports, so choose "
                    + "1 to 65533", exitCode: 64)
        }
        if port > UInt16.max - 5, hosts.contains(where: \.hasTwoAddresses) {
            throw CommandError(
                "--port \(port) is out of range: a node with two addresses also uses the next "
                    + "five ports, so choose 1 to 65530", exitCode: 64)
        }
        if isSecure { try Self.checkForSecurity(port: port, workers: workers) }
        (self.hosts, self.workers, self.isSecure) = (hosts, workers, isSecure)
        (self.remote, self.remoteURL) = (remote, remoteURL)
        (self.port, self.dataDirectory) = (port, dataDirectory)
    }

    private static func checkForSecurity(
        port: UInt16, workers: [Worker]
    ) throws(CommandError) {
        if port > UInt16.max - 3 {
            throw CommandError(
                "--port \(port) is out of range: a secure node also uses the next three ports, so "
                    + "choose 1 to 65532", exitCode: 64)
        }
        let limit = ClusterSecurity.workerNameMax
        if let long = workers.first(where: { $0.name.utf8.count > limit }) {
            throw CommandError(
                "the worker name \(long.name) is too long for a certificate: use at most \(limit) "
                    + "characters", exitCode: 64)
        }
    }

    private var controllers: Range<Int> { 0..<ClusterDefaults.controllers(nodes: hosts.count) }

    private func controllerAddress(_ index: Int) -> NodeSettings.Address {
        NodeSettings.Address(host: hosts[index].inside, port: port + 2)
    }

    private func settings(_ index: Int) -> [Setting] {
        let host = hosts[index]
        let inside = NodeSettings.Address(host: host.inside, port: port + 1)
        let outside = NodeSettings.Address(host: host.outside, port: port)
        var listeners = "SSL://:\(port),INTERNAL://:\(port + 1)"
        var advertised = "SSL://\(outside),INTERNAL://\(inside)"
        let isController = controllers.contains(index)
        if isController {
            listeners += ",CONTROLLER://:\(port + 2)"
            advertised += ",CONTROLLER://\(controllerAddress(index))"
        }
        let servers = controllers.map { "\(controllerAddress($0))" }.joined(separator: ",")
        return [
            ("process.roles", isController ? "broker,controller" : "broker"),
            ("node.id", "\(index + 1)"), ("broker.rack", host.rack), ("listeners", listeners),
            ("advertised.listeners", advertised), ("log.dirs", dataDirectory),
            ("millrace.cluster.id", "\(clusterID)"), ("millrace.storage.format", "true"),
            ("controller.quorum.bootstrap.servers", servers),
            ("millrace.ssl.certificate.file", "\(Self.installed)/node.crt"),
            ("millrace.ssl.key.file", "\(Self.installed)/node.key"),
            ("millrace.ssl.ca.file", "\(Self.installed)/ca.crt"),
        ] + ClusterDefaults.secured + ClusterDefaults.sessions
            + ClusterDefaults.replication(nodes: hosts.count)
    }

    /// Who begins the cluster.
    private static let founder = 0

    private func clients(_ hosts: some Sequence<Host>) -> String {
        hosts.map { "\(NodeSettings.Address(host: $0.outside, port: port))" }.joined(separator: ",")
    }

    /// The same for a new host and for one that takes a lost one's place: what a start formats by
    /// itself is nobody who votes, and is given its seat by the others. So somebody must say, once,
    /// that there are no others yet.
    func script(for host: Host, isFounder: Bool) -> String {
        """
        #!/bin/sh
        # Run as root on \(host.name) after installing the Millrace package.
        set -e
        cd "$(dirname "$0")"
        \(InstallScript.copyNodeSettings) \(Self.installed)/
        install -m 644 node.crt ca.crt \(Self.installed)/
        install -d -o millrace -g millrace -m 750 '\(dataDirectory)'
        \(privileges)\(isFounder ? founding : "")\
        \(InstallScript.startNode(port: port + 1))echo '\(host.name) is ready.'

        """
    }

    /// What the package's unit does not allow, where it is needed.
    private var privileges: String {
        var lines: [String] = []
        if dataDirectory != Self.dataDirectory {
            lines.append("ReadWritePaths=\"\(dataDirectory)\"")
        }
        if let directory = remoteURL.flatMap(RemoteStoreOptions.directory) {
            // The hyphen lets the node start while the directory is not mounted.
            lines.append("ReadWritePaths=\"-\(directory)\"")
        }
        if port < 1024 {
            // The unit's empty bounding set would cancel the ambient capability.
            lines += ["CapabilityBoundingSet", "AmbientCapabilities"].map {
                "\($0)=CAP_NET_BIND_SERVICE"
            }
        }
        guard !lines.isEmpty else { return "" }
        let folder = "/etc/systemd/system/millrace.service.d"
        return """
            install -d \(folder)
            cat >\(folder)/cluster.conf <<'END'
            [Unit]
            RequiresMountsFor="\(dataDirectory)"
            [Service]
            \(lines.joined(separator: "\n"))
            END
            systemctl daemon-reload

            """
    }

    private var founding: String {
        let joining = controllers.dropFirst().map { "\($0 + 1)" }.joined(separator: ",")
        let others = hosts.dropFirst()
            .map { "\(NodeSettings.Address(host: $0.inside, port: port + 1))" }
            .joined(separator: ",")
        // With an empty disk, and the others out of reach, only the mark tells that there is one.
        let mark = "\(Self.installed)/founded"
        let answers =
            others.isEmpty
            ? ""
            : " || timeout 5 millrace topic list -b \(others) \\\n"
                + "            \(InstallScript.nodeCredentials) >/dev/null 2>&1"
        return """
            if [ "$1" = --new-cluster ]; then
                if [ -e \(mark) ]\(answers); then
                    echo 'The cluster already exists: run install.sh without --new-cluster.' >&2
                    exit 1
                fi
                runuser -u millrace -- millrace storage format \\
                    --config \(Self.installed)/server.properties --cluster-id \(clusterID) \\
                    --standalone\(joining.isEmpty ? "" : " --joining \(joining)")
                touch \(mark)
            fi

            """
    }

    private var readme: String {
        let first = hosts[Self.founder].name
        return """
            Millrace cluster \(clusterID), \(hosts.count) \(hosts.count == 1 ? "node" : "nodes").

            WARNING: this cluster is open to anyone who can reach it. TLS encrypts the traffic, but
            clients are not authenticated or authorized. Anyone who can connect to port \(port) can
            read, write and delete all topics and administer the cluster, without a certificate.
            Use a firewall to restrict that port to trusted hosts.
            To close the cluster, run: millrace cluster secure prepare --dir DIRECTORY

            To install the cluster, and again after you replace or add a host, edit a file here or
            get a new package, run in this directory:

                millrace cluster deploy . --package PATH/TO/millrace.deb --user SSH-USER

            To check it:

                millrace cluster describe --bootstrap-server \(clients(hosts)) --ca ca/ca.crt

            Without SSH, install the package on each host, copy the host's directory to it, and run
            its install.sh as root. Start with \(first), and pass --new-cluster there, only once.
            When all nodes are ready, run services.sh where there is one.

            Ports: \(port) for clients (TLS), \(port + 1) for brokers, \(port + 2) for controllers.
            The broker and controller ports require a node certificate issued by the CA in ca/.
            Nodes with two addresses serve workers and jobs on the client port plus 4 and 5.
            The HTTP port (9644 by default) serves health checks, and metrics to clients that have
            the token in metrics.token. prometheus.yml contains it.

            To add a node or a worker, run: millrace cluster add --help

            Keep this directory: you need it to replace a failed host.
            Keep ca/ca.key secret: anyone who has it can issue a certificate and join as a node.

            """
    }

    /// Writes all folders into a new or empty directory.
    /// - Parameter cloud: the VMs for which `gcp.sh` is written too.
    /// - Returns: its absolute path.
    package func write(to path: String, cloud: GoogleCloud? = nil) throws(CommandError) -> String {
        try LocalFiles.makeDirectory(path)
        let directory = try LocalFiles.absolute(path)
        if let name = try LocalFiles.entries(of: directory).first {
            throw CommandError(
                "\(path) is not empty (it contains \(name)): use an empty or new directory")
        }
        try LocalFiles.makeDirectory("\(directory)/ca")
        let authority = try CertificateAuthority.create(
            "Millrace cluster CA", in: "\(directory)/ca")
        for index in hosts.indices { try writeHost(index, to: directory, authority) }
        let brokers = clients(hosts)
        try write(workers, to: directory, authority, brokers: brokers)
        try cloud?.write(
            to: directory, clusterID: clusterID, port: port, dataDirectory: dataDirectory,
            bucket: remote?.bucketToCreate)
        try LocalFiles.write(
            readme + readme(workers, brokers: brokers) + (cloud == nil ? "" : GoogleCloud.readme),
            to: "\(directory)/README.txt")
        for service in WebService.allCases {
            guard let node = services[service] else { continue }
            try service.create(on: node, in: directory, signedBy: authority)
        }
        if isSecure {
            var security = try ClusterSecurity(directory: directory)
            try security.prepare()
            try security.enforce()
        }
        if hosts.contains(where: \.hasTwoAddresses) { try PrivateListeners.add(in: directory) }
        let inventory = try ClusterInventory(directory: directory)
        try inventory.acceptOpenAccess()
        try MonitoringFiles.update(inventory)
        return directory
    }

    private func writeHost(
        _ index: Int, to directory: String, _ authority: CertificateAuthority
    ) throws(CommandError) {
        let host = hosts[index]
        let folder = "\(directory)/\(host.name)"
        try LocalFiles.makeDirectory(folder)
        let names = host.certificateNames
        try authority.issue(host.name, names: names, usage: .both, as: "node", in: folder)
        let ca = String(decoding: authority.certificate, as: UTF8.self)
        try LocalFiles.write(ca, to: "\(folder)/ca.crt")
        let file = "\(folder)/server.properties"
        try LocalFiles.write(
            "# Generated by millrace cluster init.\n"
                + ClusterDefaults.text(settings(index) + (remote?.settings ?? [])),
            to: file, isSecret: remote != nil)
        _ = try SettingsLoader.load(
            path: file, environment: SettingsLoader.providerEnvironment(), overrides: [])
        try LocalFiles.write(
            script(for: host, isFounder: index == Self.founder), to: "\(folder)/install.sh")
    }
}
