internal import Glibc
internal import MillraceBase
internal import MillraceConfig
package import Settings

/// Reads the settings of a node from where a command line says.
package enum SettingsLoader {
    /// Settings from a file, the environment and flags.
    /// - Parameters:
    ///   - path: of server.properties; nil for none.
    ///   - overrides: `key=value`, over all else.
    /// - Throws: the one line to print.
    package static func load(
        path: String?, environment: [String: String], overrides: [String]
    ) throws(CommandError) -> NodeSettings {
        var file: (name: String, text: String)?
        if let path { file = try self.file(at: path) }
        return try CommandError.wrapping {
            try settings(
                from: ServerConfig(
                    collectingProblemsOf: file, environment: environment, overrides: overrides))
        }
    }

    /// Reads the same sources as `load` again, for a running node. Invalid settings are left out.
    package static func reload(
        path: String?, environment: [String: String], overrides: [String]
    ) throws -> ServerConfig {
        var status = stat()
        if let path, stat(path, &status) == 0, status.st_mode & S_IFMT != S_IFREG {
            throw CommandError("\(path) is not a regular file, so it can be read only once")
        }
        return try ServerConfig(
            collectingProblemsOf: path.map { try file(at: $0) }, environment: environment,
            overrides: overrides)
    }

    /// Reads and decodes any settings file: of a server, of a worker, or the profiles.
    /// - Parameter kind: names the expected content in errors.
    package static func file(
        at path: String, kind: String = "settings file", mebibytesMax: Int = 1
    ) throws(CommandError) -> (name: String, text: String) {
        let fileBytesMax = mebibytesMax << 20
        guard let bytes = SystemFiles.read(path, limit: fileBytesMax + 1) else {
            throw CommandError(
                errno == ENOENT
                    ? "\(path) does not exist" : "cannot read \(path): \(errorText(errno))")
        }
        guard bytes.count <= fileBytesMax else {
            throw CommandError("\(path) is not a \(kind): it is larger than \(mebibytesMax) MiB")
        }
        do { return (path, try String(textFile: bytes)) } catch {
            throw CommandError("\(path) \(error)")
        }
    }

    /// The variables for the config providers of a node that another process runs. They exclude
    /// those that spell a setting.
    package static func providerEnvironment() -> [String: String] {
        environment().filter {
            !$0.key.hasPrefix("MILLRACE_") && !$0.key.hasPrefix("KAFKA_") && $0.key != "CLUSTER_ID"
        }
    }

    /// The process's environment.
    package static func environment() -> [String: String] { ProcessEnvironment.variables() }
}
