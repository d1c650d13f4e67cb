internal import Broker
internal import MillraceBase
internal import Raft
internal import Settings
internal import Storage

// Data directories that a node would miss, or wait on forever, with the settings that wrote them.
extension SettingsLoader {
    /// The single-node release ignored `controller.quorum.bootstrap.servers`. Its data directory
    /// records the node as the only voter, and would never find a leader at those addresses.
    static func refuseQuorumForSingleNodeData(_ config: ServerConfig) throws(ConfigError) {
        let key = "controller.quorum.bootstrap.servers"
        guard config.explicit[key] != nil, config.explicit["millrace.cluster.id"] == nil,
            (try? NodeSettings(config))?.isSole != true,
            let settings = try? NodeSettings(config.removing(key)), settings.isSole
        else { return }

        let path = "\(settings.metadataDirectory)/\(MetadataLogStore.folderName)/quorum-state"
        guard let bytes = try? PosixFileSystem().contents(path),
            let state = try? QuorumState(String(decoding: bytes, as: UTF8.self)),
            state.voters == [settings.nodeID]
        else { return }
        throw ConfigError(
            "\(key) is set, but \(settings.metadataDirectory) belongs to a single-node cluster: "
                + "remove the setting")
    }

    /// Early releases read each non-ASCII byte of an ISO 8859-1 file as U+FFFD, and created the
    /// data directory under that name.
    static func refuseMisreadDirectory(_ settings: NodeSettings) throws(ConfigError) {
        for path in settings.logDirectories where !exists(path) {
            let misread = String(decoding: path.utf16.map { UInt8(clamping: $0) }, as: UTF8.self)
            guard exists("\(misread)/\(LogDirectory.metaFile)") else { continue }
            throw ConfigError(
                "the data directory \(path) does not exist, but an earlier release has created "
                    + "\(misread) for it: rename that directory to \(path)")
        }
    }
}
