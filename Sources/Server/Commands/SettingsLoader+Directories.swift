internal import Broker
internal import MillraceBase
internal import Raft
internal import Settings
internal import Storage

// Checks of the settings that depend on what the data directories contain.
extension SettingsLoader {
    private static let fileKeys = [
        "millrace.ssl.certificate.file", "millrace.ssl.key.file", "millrace.ssl.ca.file",
        "ssl.keystore.location", "ssl.truststore.location",
    ]

    /// Derives a node's settings and checks its paths.
    static func settings(from config: ServerConfig) throws(ConfigError) -> NodeSettings {
        var settings: NodeSettings
        do throws(ConfigError) {
            if let single = formerSingleNode(config) {
                settings = single
            } else {
                settings = try NodeSettings(config)
            }
        } catch {
            // A node that was configured only through KAFKA_ variables fails here.
            throw config.kafkaVariablesWarning.map { ConfigError("\(error); \($0)") } ?? error
        }
        useFormerSpelling(&settings)
        let key = config.explicit["log.dirs"] != nil ? "log.dirs" : "log.dir"
        var paths = settings.logDirectories.map { (key: key, path: $0) }
        if settings.listeners.contains(where: { $0.tls != nil }) {
            for (key, value) in config.given where fileKeys.contains(where: { key.hasSuffix($0) }) {
                paths.append((key, value.text))
            }
        }
        for (key, path) in paths {
            if let warning = try PathSyntax.check(path, key: key) {
                settings.warnings.append(warning)
            }
        }
        try checkIgnoredMetadataDirectory(settings)
        return settings
    }

    private static func exists(_ path: String) -> Bool {
        (try? PosixFileSystem().attributes(path)) != nil
    }

    /// The single-node release ignored `controller.quorum.bootstrap.servers`. Its data directory
    /// records the node as the only voter, and would never find a leader at those addresses.
    private static func formerSingleNode(_ config: ServerConfig) -> NodeSettings? {
        let key = "controller.quorum.bootstrap.servers"
        guard config.explicit[key] != nil, config.explicit["millrace.cluster.id"] == nil,
            (try? NodeSettings(config))?.isSole != true
        else { return nil }
        var single = config
        single.ignore(key, because: "the data directory belongs to a single-node cluster")
        guard let settings = try? NodeSettings(single), settings.isSole else { return nil }
        let path = "\(settings.metadataDirectory)/\(MetadataLogStore.folderName)/quorum-state"
        guard let bytes = try? PosixFileSystem().contents(path),
            let state = try? QuorumState(String(decoding: bytes, as: UTF8.self)),
            state.voters == [settings.nodeID]
        else { return nil }
        return settings
    }

    /// Earlier releases read each non-ASCII byte of an ISO 8859-1 file as U+FFFD, and created the
    /// data directory under that name.
    private static func useFormerSpelling(_ settings: inout NodeSettings) {
        guard settings.logDirectories.count == 1, let path = settings.logDirectories.first else {
            return
        }
        let former = String(decoding: path.utf16.map { UInt8(clamping: $0) }, as: UTF8.self)
        guard !exists(path), exists("\(former)/\(LogDirectory.metaFile)") else { return }
        (settings.logDirectories, settings.metadataDirectory) = ([former], former)
        settings.warnings.append(
            "the data directory \(path) does not exist; using \(former), which an earlier release "
                + "created: stop the node and rename it")
    }

    /// To ignore a real metadata log would start an empty cluster and orphan every partition.
    private static func checkIgnoredMetadataDirectory(
        _ settings: NodeSettings
    ) throws(ConfigError) {
        let log = MetadataLogStore.folderName
        guard let separate = settings.ignoredMetadataDirectory, exists("\(separate)/\(log)"),
            !exists("\(settings.metadataDirectory)/\(log)")
        else { return }
        throw ConfigError(
            "metadata.log.dir=\(separate) contains a metadata log, but this version stores it in "
                + "\(settings.metadataDirectory): move \(log) there; if this node has never run, "
                + "empty both directories and format again")
    }
}
