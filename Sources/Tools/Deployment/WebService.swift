internal import Glibc
internal import MillraceNet
internal import Server
internal import Settings

/// The console or the schema registry of a cluster from `cluster init`.
///
/// It runs on a node's host. Its files are in that node's directory, where `services.sh` starts it.
package enum WebService: String, CaseIterable, Sendable {
    case registry, console

    static let script = "services.sh"
    static let adminPasswordFile = "admin.password"

    var unit: String { "millrace-\(self)" }
    var settingsFile: String { "\(self).env" }
    private var passwordFile: String { "\(self).password" }
    private var variable: String { "\(rawValue.uppercased())_FLAGS" }
    private var defaultPort: UInt16 { self == .console ? 9646 : 8081 }

    /// Where the service reads a file that only root can read on the host.
    private func credential(_ file: String) -> String { "/run/credentials/\(unit).service/\(file)" }

    /// The flags in a node's directory; nil if the service does not run there.
    private func flags(in folder: String) -> [String]? {
        (try? PropertiesFile(path: "\(folder)/\(settingsFile)"))?[variable]?
            .split { $0.isWhitespace || $0 == "\"" }.map(String.init)
    }

    func port(in folder: String) -> UInt16? {
        guard let flags = flags(in: folder) else { return nil }
        let listen = flags.firstIndex { $0.hasPrefix("--listen") }
            .map { flags[$0].contains("=") ? flags[$0] : flags.dropFirst($0 + 1).first ?? "" }
        return listen?.split(separator: ":").last.flatMap { UInt16($0) } ?? defaultPort
    }

    /// The node that runs this service, and the service's URL.
    /// - Parameter isPrivate: Whether the URL is for the cluster's own hosts.
    package func location(
        in cluster: ClusterInventory, isPrivate: Bool = false
    ) -> (node: String, url: String)? {
        for node in cluster.nodes {
            let preferred = node.addresses(of: isPrivate ? [PrivateListeners.ssl] : [])
            guard let port = port(in: node.directory),
                let host = (preferred + node.addresses(of: ["SSL"])).first?.host
            else { continue }
            return (node.name, "https://\(NodeSettings.Address(host: host, port: port))")
        }
        return nil
    }

    /// The file with the password of the console of an open cluster.
    package static func consolePasswordFile(in cluster: ClusterInventory) -> String? {
        cluster.nodes.first { $0.has(console.passwordFile) }
            .map { "\($0.directory)/\(console.passwordFile)" }
    }

    /// Writes the service's files into the directory of a node, for an open cluster.
    /// `secure(in:)` adapts them to a secure one.
    func create(
        on name: String, in directory: String, signedBy authority: CertificateAuthority
    ) throws(CommandError) {
        let cluster = try ClusterInventory(directory: directory)
        guard let node = cluster.nodes.first(where: { $0.name == name }),
            let host = node.addresses(of: ["SSL"]).first?.host, let inside = node.brokerAddress
        else { throw CommandError("--\(self) \(name) is not the name of a node", exitCode: 64) }
        let folder = node.directory
        if !node.has("web.crt") {
            let names = ClusterFolders.Host(
                name: name, rack: "", inside: inside.host, outside: host)
            try authority.issue(
                WebCertificate.commonName(String(name.prefix(60))), names: names.certificateNames,
                usage: .server, as: "web", in: folder)
        }
        var flags = [
            "--listen=:\(defaultPort)", "--http-cert=\(credential("web.crt"))",
            "--http-key=\(credential("web.key"))", "--ca=\(ClusterFolders.installed)/ca.crt",
            "--bootstrap-server=\(cluster.workerBootstrap)",
        ]
        if self == .console {
            try Self.createPassword(at: "\(folder)/\(passwordFile)")
            flags += [
                "--public-url=https://\(NodeSettings.Address(host: host, port: defaultPort))",
                "--password-file=\(credential(passwordFile))",
            ]
            if let registry = Self.registry.location(in: cluster, isPrivate: true) {
                flags.append("--schema-registry=\(registry.url)")
            }
        } else {
            flags.append("--allow-anonymous")
        }
        try LocalFiles.write(
            HostScripts.services(port: inside.port), to: "\(folder)/\(Self.script)")
        try LocalFiles.write(
            "# The flags of millrace \(self). Delete this file to stop the service.\n"
                + "\(variable)=\(flags.joined(separator: " "))\n", to: "\(folder)/\(settingsFile)")
    }

    /// Makes the services of a cluster use its SASL listeners and logins. The registry accepts
    /// anonymous clients as long as the nodes do.
    /// - Returns: The files that were created or changed, relative to the cluster's directory.
    static func secure(in cluster: ClusterSecurity) throws(CommandError) -> [String] {
        var changed: [String] = []
        for node in cluster.nodes where node.stage != .open {
            let folder = "\(cluster.directory)/\(node.name)"
            for service in allCases {
                guard let old = service.flags(in: folder) else { continue }
                if try createPassword(at: "\(cluster.directory)/\(adminPasswordFile)") {
                    changed.append(adminPasswordFile)
                }
                let password = "\(folder)/\(service.passwordFile)"
                if service == .registry { try createPassword(at: password) }
                let new = service.secured(old, cluster.jobBootstrap, node.stage)
                guard new != old else { continue }
                var file = try PropertiesFile(path: "\(folder)/\(service.settingsFile)")
                file.set(service.variable, new.joined(separator: " "))
                try LocalFiles.replace(file.path, with: file.text)
                if service == .console { unlink(password) }
                changed.append("\(node.name)/\(service.settingsFile)")
            }
        }
        return changed
    }

    private func secured(_ old: [String], _ servers: String, _ stage: ClusterSecurity.Stage)
        -> [String]
    {
        var flags = old
        if !old.contains(where: { $0.hasPrefix("--sasl-") }) {
            flags.removeAll {
                $0.hasPrefix("--bootstrap-server=") || $0.hasPrefix("--password-file=")
            }
            flags.append("--bootstrap-server=\(servers)")
            flags +=
                self == .console
                ? ["--sasl-login"]
                : [
                    "--sasl-user=millrace/registry",
                    "--sasl-password-file=\(credential(passwordFile))",
                ]
        }
        return flags.map { $0 == "--allow-anonymous" && stage == .enforced ? "--sasl-login" : $0 }
    }

    /// - Returns: Whether the file is new.
    @discardableResult
    private static func createPassword(at path: String) throws(CommandError) -> Bool {
        guard access(path, F_OK) != 0 else { return false }
        try LocalFiles.write(SecurityDefaults.secret() + "\n", to: path, isSecret: true)
        return true
    }
}

extension ClusterInventory {
    /// The password with which the super user signs in to the console and the registry.
    package var adminPasswordFile: String? {
        let path = "\(directory)/\(WebService.adminPasswordFile)"
        return access(path, F_OK) == 0 ? path : nil
    }
}
