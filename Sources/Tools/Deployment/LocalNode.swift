internal import Glibc
internal import MillraceBase
internal import Server
internal import Settings
internal import Storage
internal import Synchronization

/// One node of a local cluster: its files and its process.
struct LocalNode {
    /// Absolute.
    let directory: String
    /// From 1.
    let position: Int

    var folder: String { "\(directory)/node-\(position)" }
    var configFile: String { "\(folder)/server.properties" }
    var pidFile: String { "\(folder)/node.pid" }
    var logFile: String { "\(folder)/node.log" }

    /// The settings by the path and text of their file. One command needs them many times.
    private static let loaded = Mutex<[[String]: NodeSettings]>([:])

    func settings() throws(CommandError) -> NodeSettings {
        let key = [configFile, try SettingsLoader.file(at: configFile).text]
        if let known = Self.loaded.withLock({ $0[key] }) { return known }
        let settings = try SettingsLoader.load(
            path: configFile, environment: SettingsLoader.providerEnvironment(), overrides: [])
        Self.loaded.withLock { $0[key] = settings }
        return settings
    }

    /// As the settings have it. A node whose settings were spoilt can still be ended, by the number
    /// of its folder.
    var id: Int32 { (try? settings())?.nodeID.rawValue ?? Int32(position) }

    private var process: NotedProcess { NotedProcess(file: pidFile, argument: configFile) }
    var processID: Int32? { process.id }
    var hasPidFile: Bool { process.isNoted }
    var isStarting: Bool { process.isStarting }

    var isDecommissioned: Bool { (try? settings()).map { DecommissionMark($0).exists } ?? false }

    var isPaused: Bool { processID.map { DetachedProcess.isStopped($0) } ?? false }

    /// Whether the node's last stop was clean, as it noted itself.
    func wasStoppedCleanly() throws(CommandError) -> Bool {
        try settings().logDirectories.allSatisfy {
            access("\($0)/\(LogDirectory.cleanMark)", F_OK) == 0
        }
    }

    /// Whether clients may use the node; one without a plaintext listener is not asked.
    func isServing(_ settings: NodeSettings) -> Bool {
        guard let port = settings.port(.plaintext) else { return true }
        return NodeProbe.isServing(port: port, id: settings.nodeID)
    }
}

extension NodeSettings {
    /// The listener for clients of that kind: the first in the list.
    func port(_ kind: SecurityProtocol) -> UInt16? {
        listeners.first { $0.securityProtocol == kind && !$0.isController }?.port
    }
}
