internal import CommandIO
internal import MillraceClient
internal import MillraceClientCore
internal import Operations
internal import Server
internal import Settings

/// The clients that a command has opened.
final class ConnectedClients {
    var clients: [Admin] = []
}

extension Invocation {
    /// A client by the flags, the environment and the profile. It lives until `disconnect`, or as
    /// long as the process.
    func connect() throws(CLIError) -> Admin { try connect(try clientSettings()) }

    private func connect(_ settings: ClientSettings) throws(CLIError) -> Admin {
        let client = try blocking { () async throws(ClientError) in
            try await Admin.open(settings)
        }
        connected.clients.append(client)
        return client
    }

    /// Connects like `connect` and returns the operations on that cluster.
    func operations() throws(CLIError) -> ClusterOperations {
        let settings = try clientSettings()
        return ClusterOperations(admin: try connect(settings), settings: settings)
    }

    /// Closes what `connect` has opened: a command that is repeated opens new ones each time.
    func disconnect() {
        let clients = connected.clients
        connected.clients = []
        // Nothing is left to be told: what is not closed ends with the process.
        try? blocking { for client in clients { await client.close() } }
    }

    static let loginFlags = ["sasl-user", "sasl-password-file", "sasl-token-file"]

    /// Where the cluster is and how it is spoken to.
    /// - Parameter isLoginDeferred: selects SASL with placeholder credentials, which the caller
    ///   replaces. Only the mechanism is taken from the flags and files.
    func clientSettings(isLoginDeferred: Bool = false) throws(CLIError) -> ClientSettings {
        try resolveConnection(isLoginDeferred: isLoginDeferred).settings
    }

    /// The connection flags for `millrace-sql`, with the profile and the environment applied.
    /// - Parameter marksDefault: Whether to add `--default-cluster` if no setting names a cluster.
    func sqlConnectionArguments(
        isLoginDeferred: Bool = false, marksDefault: Bool = false
    ) throws(CLIError) -> [String] {
        let (_, servers, flags, isNamed) = try resolveConnection(isLoginDeferred: isLoginDeferred)
        var words = ["--bootstrap-server", servers, "--timeout-ms", "\(timeout.milliseconds)"]
        if marksDefault, !isNamed { words += ["--default-cluster", "true"] }
        return words + (flags.requiresTLS ? ["--tls"] : [])
            + flags.values.sorted(by: <).flatMap { ["--\($0.key)", $0.value] }
    }

    private func resolveConnection(
        isLoginDeferred: Bool
    ) throws(CLIError) -> (
        settings: ClientSettings, servers: String, flags: ConnectionFlags, isNamed: Bool
    ) {
        let environment = SettingsLoader.environment()
        let profile = try Profile.load(
            named: text("profile") ?? environment["MILLRACE_PROFILE"], environment)
        let variable = environment["MILLRACE_BOOTSTRAP_SERVER"]
        // A profile that a flag names is over the environment, one of the environment is not.
        let second = has("profile") ? profile["bootstrap.server"] ?? variable : variable
        var flags = ConnectionFlags(requiresTLS: has("tls") || profile["tls"] == "true")
        var variables: [String: String] = [:]
        var stored: [String: String] = [:]
        for name in ConnectionFlags.names {
            flags.values[name] = text(name)
            variables[name] = environment[ConnectionFlags.variable(for: name)]
            stored[name] = profile[String(name.map { $0 == "-" ? "." : $0 })]
        }
        do throws(ClientError) {
            // A file that a flag names replaces the environment's cluster, as a profile does.
            var properties = try flags.properties(
                needsServers: text("bootstrap-server") == nil, warn: Terminal.warning)
            let named = text("bootstrap-server") ?? properties["bootstrap.servers"]
            // The variables belong together: another cluster must not get their credentials.
            let isByVariable = named == nil && second != nil && second == variable
            if isByVariable, !has("command-config") { flags.fill(from: variables) }
            if !has("command-config") || has("profile") { flags.fill(from: stored) }
            let chosen = named ?? second ?? profile["bootstrap.server"]
            if !has("command-config") {
                properties = try flags.properties(
                    needsServers: chosen == nil, warn: Terminal.warning)
            }
            try Self.refuseKeyMaterial(in: flags)
            if isLoginDeferred {
                for name in Self.loginFlags { flags.values[name] = nil }
                ConnectionFlags.deferLogin(in: &properties)
            }
            let servers = chosen ?? properties["bootstrap.servers"] ?? "localhost:9092"
            var settings = try ClientSettings(
                servers: servers, properties: properties, flags: flags)
            settings.requestTimeout = timeout
            // A person waits, and a node that hangs is one of several.
            settings.connectTimeout = min(.seconds(5), timeout)
            let isNamed = chosen != nil || properties["bootstrap.servers"] != nil
            return (settings, servers, flags, isNamed)
        } catch {
            throw CLIError(error)
        }
    }

    private static func refuseKeyMaterial(in flags: ConnectionFlags) throws(ClientError) {
        for name in ConnectionFlags.names
        where flags.values[name].map(SecretText.isKeyMaterial) == true {
            throw .settings(
                "--\(name) or \(ConnectionFlags.variable(for: name)) contains a key or "
                    + "certificate (not shown): save it in a file and give the file's path")
        }
    }
}

/// Settings of a connection by name: `NAME.bootstrap.server=…` in profiles.properties.
enum Profile {
    /// The profile's settings; none if no profile is asked for.
    static func load(
        named name: String?, _ environment: [String: String]
    ) throws(CLIError) -> [String: String] {
        guard let name else { return [:] }
        let home = environment["HOME"] ?? ""
        let folder = environment["XDG_CONFIG_HOME"] ?? "\(home)/.config"
        let path = "\(folder)/millrace/profiles.properties"
        let file: (name: String, text: String)
        do throws(CommandError) {
            file = try SettingsLoader.file(at: path)
        } catch {
            throw CLIError("profile \(name): \(error.description)", .usage)
        }
        let profiles: Profiles
        do throws(ConfigError) {
            profiles = try Profiles(file: file)
            if let error = profiles.errors[name] { throw error }
        } catch {
            throw CLIError(error.description, .usage)
        }
        for warning in profiles.warnings { Terminal.note("millrace: warning: \(warning)") }
        guard let found = profiles.values[name], !found.isEmpty else {
            let hint = NearestName.hint(name, in: profiles.values.keys.sorted())
            throw CLIError("\(path) has no profile \(name)\(hint)", .usage)
        }
        return found
    }
}
