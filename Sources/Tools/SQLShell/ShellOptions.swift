internal import MillraceAuth
internal import MillraceClient
internal import QueryHost
internal import SQLRuntime

/// The arguments of `millrace-sql`. `millrace sql` has checked them, and has applied the profile
/// and the environment to the connection flags.
struct ShellOptions {
    private static let names =
        ConnectionFlags.names + [
            "bootstrap-server", "timeout-ms", "file", "script", "lanes", "output", "secrets-dir",
            "default-cluster", "memory-mb",
        ]

    private var values: [String: String] = [:]
    private var requiresTLS = false
    private(set) var isBounded = false
    /// Replaces the SASL login of the flags and files.
    var login: (user: String, password: String)?

    var file: String? { values["file"] }
    var script: String? { values["script"] }
    private var secretsDirectory: String? {
        values["secrets-dir"] ?? environmentVariable("MILLRACE_SECRETS_DIR")
    }
    var bootstrapServers: String { values["bootstrap-server"] ?? "" }
    /// Whether no flag, variable or profile has named the bootstrap servers.
    var isDefaultCluster: Bool { values["default-cluster"] == "true" }
    var writesJSON: Bool { values["output"] == "json" }
    var query: LocalQuery.Options {
        LocalQuery.Options(
            lanes: values["lanes"].flatMap { Int($0) },
            memoryBytes: values["memory-mb"].flatMap { Int($0) }.map { $0 << 20 },
            writesJSON: writesJSON, secretsDirectory: secretsDirectory)
    }

    init(_ words: [String]) throws(HostError) {
        let misuse = HostError.usage("millrace-sql is started by `millrace sql`; run that instead")
        var rest = words[...]
        while let word = rest.popFirst() {
            let name = String(word.dropFirst(2))
            if word == "--tls" {
                requiresTLS = true
            } else if word == "--bounded" {
                isBounded = true
            } else if word.hasPrefix("--"), Self.names.contains(name), let value = rest.popFirst() {
                values[name] = value
            } else {
                throw misuse
            }
        }
        guard let count = Int(values["lanes"] ?? "1"), (1...256).contains(count),
            let memory = Int(values["memory-mb"] ?? "1"), (1...16_000_000).contains(memory),
            !bootstrapServers.isEmpty
        else { throw misuse }
    }

    func clientSettings() throws(HostError) -> ClientSettings {
        try settings(servers: bootstrapServers, security: [:])
    }

    /// - Parameter security: Applies unless `--command-config` has security settings. Flags
    ///   override it.
    func settings(
        servers: String, security: [String: String]
    ) throws(HostError) -> ClientSettings {
        let flags = ConnectionFlags(
            values.filter { ConnectionFlags.names.contains($0.key) }, requiresTLS: requiresTLS)
        let timeout = Duration.milliseconds(values["timeout-ms"].flatMap { Int64($0) } ?? 30_000)
        do throws(ClientError) {
            var properties = try flags.properties()
            if !properties.keys.contains(where: ClientProperties.concernsSecurity) {
                properties.merge(security) { $1 }
            }
            if login != nil { ConnectionFlags.deferLogin(in: &properties) }
            var settings = try ClientSettings(
                servers: servers, properties: properties, flags: flags)
            if let (user, password) = login {
                let mechanism = settings.sasl?.mechanism ?? .scramSHA512
                settings.useSASL(user: user, password: password, mechanism: mechanism)
            }
            settings.requestTimeout = timeout
            settings.connectTimeout = min(.seconds(5), timeout)
            return settings
        } catch { throw .usage("\(error)") }
    }
}
