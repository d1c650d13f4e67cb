internal import Glibc
internal import MillraceBase
internal import MillraceNet
package import Server
internal import Settings

/// The hosts in a directory from `cluster init`, and how its administrator connects to them.
package struct ClusterInventory: Sendable {
    /// A node or a worker. One machine can be both.
    package struct Host: Sendable {
        /// The name of its directory.
        package let name: String
        /// Nil for a worker.
        package let nodeID: Int32?
        /// The name under which a worker joins the pool.
        package let workerName: String?
        /// Where SSH connects.
        package let address: String
        let directory: String
        /// Nil for a worker.
        let settings: NodeSettings?
        /// The ports on which its service listens.
        let ports: [UInt16]
        /// Where a worker accepts the job processes of others. Without a host, it is its address
        /// towards the brokers.
        var peerAddress: (host: String?, port: UInt16)?

        /// The systemd unit.
        package var unit: String { nodeID == nil ? "millrace-worker" : "millrace" }
        var settingsFile: String { nodeID == nil ? "worker.properties" : "server.properties" }

        func has(_ file: String) -> Bool { access("\(directory)/\(file)", F_OK) == 0 }
    }

    /// The file in a host's directory with its SSH address. For a node, it is optional.
    static let addressFile = "address"

    /// An absolute path.
    package let directory: String
    /// Sorted by id.
    package let nodes: [Host]
    package let workers: [Host]
    package let isSecure: Bool
    /// The names of the nodes, in the order of `bootstrap`.
    package let nodesByBootstrap: [String]
    /// The addresses of the SSL listeners.
    package let bootstrap: String
    /// The addresses of the SASL_SSL listeners, which exist only if the cluster is secure.
    package let saslBootstrap: String
    /// The addresses of the private SSL listeners, or else `bootstrap`.
    let workerBootstrap: String

    package init(directory path: String) throws(CommandError) {
        let found = try ClusterSecurity(directory: path)
        directory = found.directory
        bootstrap = found.bootstrap
        saslBootstrap = found.saslBootstrap
        workerBootstrap = found.workerBootstrap
        nodesByBootstrap = found.nodeNames
        isSecure = found.nodes.contains { $0.stage != .open }
        var nodes: [Host] = []
        var workers: [Host] = []
        for node in found.nodes.sorted(by: { $0.settings.nodeID < $1.settings.nodeID }) {
            let folder = "\(found.directory)/\(node.name)"
            let settings = node.settings
            if let other = nodes.last, other.nodeID == settings.nodeID.rawValue {
                throw CommandError(
                    "\(other.name) and \(node.name) have the same node.id: move the copy out of "
                        + "\(path), and add hosts with millrace cluster add")
            }
            nodes.append(
                Host(
                    name: node.name, nodeID: settings.nodeID.rawValue, workerName: nil,
                    address: try Self.address(in: folder, default: node.clientAddress.host),
                    directory: folder, settings: settings,
                    ports: settings.listeners.map(\.port) + (settings.http.map { [$0.port] } ?? []))
            )
        }
        for (name, file) in found.workers {
            let folder = "\(found.directory)/\(name)"
            let listed = Self.listedAddress(of: name, in: found.directory)
            let http = file["millrace.http.listener"]?.split(separator: ":").last ?? "9645"
            let peers = Self.peerAddress(in: file)
            workers.append(
                Host(
                    name: name, nodeID: nil, workerName: file["millrace.worker.name"] ?? name,
                    address: try Self.address(in: folder, default: listed), directory: folder,
                    settings: nil, ports: [UInt16(http), peers?.port].compactMap(\.self),
                    peerAddress: peers))
        }
        self.nodes = nodes
        self.workers = workers
    }

    /// Nil if the worker takes any free port.
    private static func peerAddress(in file: PropertiesFile) -> (host: String?, port: UInt16)? {
        let listener = file["millrace.worker.listener"].flatMap { $0.isEmpty ? nil : $0 } ?? ":9647"
        guard let colon = listener.lastIndex(of: ":"),
            let port = UInt16(listener[colon...].dropFirst()), port > 0
        else { return nil }
        let hosts = [
            file["millrace.worker.advertised.host"] ?? "",
            String(listener[..<colon].filter { !"[]".contains($0) }),
        ]
        return (hosts.first { !$0.isEmpty && IPAddress($0)?.isAny != true }, port)
    }

    package var hosts: [Host] { nodes + workers }

    /// The CAs that the nodes trust. While the CA is replaced, these are more than `ca/ca.crt`.
    package var caFile: String {
        let own = "\(directory)/ca/ca.crt"
        let trusted = "\(nodes[0].directory)/ca.crt"
        return SystemFiles.text(of: own) == SystemFiles.text(of: trusted) ? own : trusted
    }

    /// The certificate and key of the super user, which a secure cluster has.
    package var admin: (certificate: String, key: String)? { identity("admin") }
    /// The certificate and key that sign jobs, which a cluster with workers has.
    package var submitter: (certificate: String, key: String)? { identity("submitter") }

    private func identity(_ name: String) -> (certificate: String, key: String)? {
        let path = "\(directory)/\(name)"
        return access("\(path).crt", F_OK) == 0 ? ("\(path).crt", "\(path).key") : nil
    }

    private static func address(
        in folder: String, default standard: String?
    ) throws(CommandError) -> String {
        let path = "\(folder)/\(addressFile)"
        let fix = "write the host's name or IP address into \(path)"
        guard access(path, F_OK) == 0 else {
            guard let standard, isAddress(standard) else {
                throw CommandError("the address of \(folder) is unknown: \(fix)")
            }
            return standard
        }
        let words = try SettingsLoader.file(at: path).text.replacing("\u{FEFF}", with: "")
            .split(whereSeparator: \.isNewline)
            .flatMap { $0.prefix { $0 != "#" }.split(whereSeparator: \.isWhitespace) }
        guard words.count == 1, isAddress(String(words[0])) else {
            throw CommandError(
                "\(path) is not a valid address: \(fix), and set a port or user in ~/.ssh/config")
        }
        return String(words[0])
    }

    private static func isAddress(_ text: String) -> Bool {
        CertificateAuthority.isHost(text) && !text.hasPrefix("-") && !text.contains("*")
    }

    /// Releases before 0.4.0 recorded a worker's address only in these files.
    private static func listedAddress(of worker: String, in directory: String) -> String? {
        for file in ["gcp-hosts.txt", "README.txt"] {
            let text = SystemFiles.text(of: "\(directory)/\(file)") ?? ""
            for line in text.split(whereSeparator: \.isNewline) {
                let words = line.split(separator: " ").map(String.init)
                guard words.count == 4 else { continue }
                if words[..<2] == ["worker", worker] { return words[2] }
                if words[..<3] == ["scp", "-r", worker], words[3].hasSuffix(":millrace-init") {
                    return String(words[3].dropFirst("root@".count).dropLast(14))
                }
            }
        }
        return nil
    }
}
