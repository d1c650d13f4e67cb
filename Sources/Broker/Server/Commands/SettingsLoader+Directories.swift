internal import Broker
internal import MillraceBase
package import Settings
internal import Storage

// Checks of the settings that depend on what the data directories contain.
extension SettingsLoader {
    private static let fileKeys = [
        "millrace.ssl.certificate.file", "millrace.ssl.key.file", "millrace.ssl.ca.file",
        "ssl.keystore.location", "ssl.truststore.location",
    ]

    /// Derives a node's settings and checks its paths.
    /// - Throws: all problems of the settings.
    package static func settings(from config: ServerConfig) throws(ConfigError) -> NodeSettings {
        try refuseQuorumForSingleNodeData(config)
        let derived = try? NodeSettings(config)
        guard var settings = derived, config.problems.isEmpty else {
            var warnings: [String] = []
            let paths = pathProblems(config, derived, warnings: &warnings)
            let problems = NodeSettings.problems(of: derived?.config ?? config, others: paths)
            let error = ConfigError(problems: problems)
            // A node that was configured only through KAFKA_ variables fails here.
            throw config.kafkaVariablesWarning.map { ConfigError("\(error); \($0)") } ?? error
        }
        try refuseMisreadDirectory(settings)
        var warnings = settings.warnings
        let problems = pathProblems(config, settings, warnings: &warnings)
        guard problems.isEmpty else {
            throw ConfigError(problems: problems.map(config.redaction.applied))
        }
        settings.warnings = warnings.map(config.redaction.applied)
        try checkIgnoredMetadataDirectory(settings)
        return settings
    }

    private static func pathProblems(
        _ config: ServerConfig, _ settings: NodeSettings?, warnings: inout [String]
    ) -> [String] {
        let key = config.explicit["log.dirs"] != nil ? "log.dirs" : "log.dir"
        var paths = (settings?.logDirectories ?? config.list(key)).map { (key: key, path: $0) }
        if settings?.listeners.contains(where: { $0.tls != nil }) == true {
            for (key, value) in config.given where fileKeys.contains(where: { key.hasSuffix($0) }) {
                paths.append((key, value.text))
            }
        }
        var problems: [String] = []
        if config.explicit[key] == nil {
            problems.append(
                "log.dirs is missing: set it to a directory that survives a reboot, and move any "
                    + "data in \(paths.first?.path ?? "the temporary directory") there")
        }
        for (key, path) in paths {
            do throws(ConfigError) {
                if let warning = try PathSyntax.check(path, key: key) { warnings.append(warning) }
            } catch {
                problems.append(error.description)
            }
        }
        return problems
    }

    static func exists(_ path: String) -> Bool {
        (try? PosixFileSystem().attributes(path)) != nil
    }

    /// To ignore a real metadata log would start an empty cluster and orphan every partition.
    private static func checkIgnoredMetadataDirectory(
        _ settings: NodeSettings
    ) throws(ConfigError) {
        let log = MetadataLogStore.folderName
        guard let separate = settings.ignoredMetadataDirectory, exists("\(separate)/\(log)"),
            !exists("\(settings.metadataDirectory)/\(log)")
        else { return }
        guard settings.roles.contains(.broker) else {
            throw ConfigError(
                "metadata.log.dir=\(separate) contains a metadata log, but this version stores it "
                    + "in log.dirs: set log.dirs=\(separate)")
        }
        throw ConfigError(
            "metadata.log.dir=\(separate) contains a metadata log, but this version stores it in "
                + "\(settings.metadataDirectory): move \(log) there; if this node has never run, "
                + "empty both directories and format again")
    }
}
