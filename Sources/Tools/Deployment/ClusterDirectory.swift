internal import Glibc
internal import MillraceBase
internal import Server
internal import Settings

/// The hosts in a directory from `cluster init`, and the settings of a new host.
struct ClusterDirectory {
    /// Records the highest node id, so that the id of a removed host is not used again.
    static let lastNodeIDFile = "last-node-id"
    private static let controllersKey = "controller.quorum.bootstrap.servers"
    private static let controller = "CONTROLLER"
    private static let internalListeners = [
        "INTERNAL", controller, PrivateListeners.ssl, PrivateListeners.sasl,
    ]

    let path: String
    let nodes: [NodeSecurityEdit]
    /// The node with the highest id.
    let template: NodeSecurityEdit
    /// The settings of a worker that has no credentials of its own.
    let workerTemplate: PropertiesFile?
    let lastNodeID: Int32
    private let controllerPort: UInt16

    init(path given: String) throws(CommandError) {
        let found = try ClusterSecurity(directory: given)
        path = found.directory
        nodes = found.nodes.sorted { $0.settings.nodeID < $1.settings.nodeID }
        guard let last = nodes.last,
            let port = last.settings.listeners.first(where: \.isController)?.port
                ?? last.settings.quorum.bootstrap.first?.port, last.brokerPort > 1
        else {
            throw CommandError(
                "the nodes in \(given) lack \(Self.controllersKey): restore the setting from "
                    + "millrace cluster init")
        }
        template = last
        controllerPort = port
        workerTemplate = found.workers.map(\.file).last { file in
            let certificate = file["millrace.ssl.certificate.file"]
            return file["ssl.keystore.location"] == nil && file["security.protocol"] == "SSL"
                && [nil, "\(ClusterFolders.installed)/worker.crt"].contains(certificate)
        }
        lastNodeID = max(last.settings.nodeID.rawValue, try Self.recordedNodeID(in: path))
    }

    /// `cluster init` numbers its nodes from 1, and states their count at the start of README.txt.
    private static func recordedNodeID(in path: String) throws(CommandError) -> Int32 {
        if let text = SystemFiles.text(of: "\(path)/\(lastNodeIDFile)") {
            guard let id = Int32(text.filter { !$0.isWhitespace && $0 != "\u{FEFF}" }) else {
                throw CommandError(
                    "\(path)/\(lastNodeIDFile) is damaged: write the highest node id that the "
                        + "cluster has ever used into it")
            }
            return id
        }
        let title = (SystemFiles.text(of: "\(path)/README.txt") ?? "").prefix { !$0.isNewline }
        return title.split { " ,".contains($0) }.compactMap { Int32($0) }.first ?? 0
    }

    var isSecure: Bool { template.stage != .open }
    var workerBootstrap: String { nodes.map { "\($0.workerAddress)" }.joined(separator: ",") }
    var jobBootstrap: String { nodes.map { "\($0.jobAddress)" }.joined(separator: ",") }

    func has(_ name: String) -> Bool { access("\(path)/\(name)", F_OK) == 0 }

    func checkUnused(
        hosts: [ClusterFolders.Host], workers: [ClusterFolders.Worker]
    ) throws(CommandError) {
        if let name = (hosts.map(\.name) + workers.map(\.name)).first(where: has) {
            throw CommandError(
                "\(path)/\(name) already exists: choose another name, or install that directory "
                    + "to replace the host")
        }
        var owners = nodes.flatMap { node in
            node.settings.listeners.compactMap(\.advertisedHost).map { ($0, node.name) }
        }
        for host in hosts {
            if let (address, owner) = owners.first(where: {
                [host.inside, host.outside].contains($0.0)
            }) {
                throw CommandError(
                    "\(address) is the address of \(owner): choose another, or remove "
                        + "\(path)/\(owner) if that host is decommissioned")
            }
            owners += [(host.inside, host.name), (host.outside, host.name)]
        }
    }

    /// Lists the controllers of the directory and the new ones, which drops retired hosts.
    func setControllers(in file: inout PropertiesFile, adding hosts: [String]) {
        let known = nodes.compactMap {
            $0.settings.listeners.first(where: \.isController)?.advertisedAddress
        }
        let all =
            (known.isEmpty ? template.settings.quorum.bootstrap : known)
            + hosts.map { NodeSettings.Address(host: $0, port: controllerPort) }
        file.set(Self.controllersKey, all.map(\.description).joined(separator: ","))
    }

    /// The template's settings with the identity and addresses of a new node.
    func settings(
        for host: ClusterFolders.Host, id: Int32, isController: Bool, newControllers: [String]
    ) throws(CommandError) -> PropertiesFile {
        var listeners: [String] = []
        var advertised: [String] = []
        func add(_ name: String, bound: NodeSettings.Address, port: UInt16) {
            let isInternal = Self.internalListeners.contains(name)
            let address = NodeSettings.Address(
                host: isInternal ? host.inside : host.outside, port: port)
            listeners.append("\(name)://\(bound)")
            let isLocal = Self.loopback.contains(bound.host)
            advertised.append("\(name)://\(isLocal ? bound : address)")
        }
        for listener in template.settings.listeners where !listener.isController {
            let isShared = (["", "0.0.0.0", "::"] + Self.loopback).contains(listener.host)
            add(
                listener.name,
                bound: .init(host: isShared ? listener.host : host.inside, port: listener.port),
                port: listener.advertisedPort ?? listener.port)
        }
        if isController {
            add(Self.controller, bound: .init(host: "", port: controllerPort), port: controllerPort)
        }
        var file = template.file
        file.set("process.roles", isController ? "broker,controller" : "broker")
        file.set("node.id", "\(id)")
        if file["broker.id"] != nil { file.set("broker.id", "\(id)") }
        file.set("broker.rack", host.rack)
        file.set("listeners", listeners.joined(separator: ","))
        file.set("advertised.listeners", advertised.joined(separator: ","))
        setControllers(in: &file, adding: newControllers)
        _ = try NodeSecurityEdit.settings(of: file)
        return file
    }

    private static let loopback = ["localhost", "127.0.0.1", "::1"]
}
