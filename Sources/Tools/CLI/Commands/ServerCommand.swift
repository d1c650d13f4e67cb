internal import CommandIO
internal import Glibc
internal import Server
internal import Settings

/// `millrace server`: a node, in this process.
enum ServerCommand {
    /// Flags that say where a node's settings are.
    static let settings = [
        Flag(
            "config", short: "c", .file,
            "Read settings from this server.properties file"),
        Flag(
            "override", .text("KEY=VALUE"), repeated: true,
            "Override a setting from the file or the environment"),
    ]

    static let command = Command(
        path: ["server"], summary: "Run a broker or controller node in the foreground",
        details: """
            Logs to standard error. SIGTERM or SIGINT starts a graceful shutdown. SIGHUP reloads
            the TLS certificates.

            Environment variables override the file, and --override overrides both. A variable's
            name is MILLRACE_ followed by the setting's name in upper case, with underscores for
            dots.

              millrace server --config /etc/millrace/server.properties
            """,
        flags: settings, hasOutput: false, run: run)

    /// The settings that the flags and the environment say.
    static func load(_ invocation: Invocation) throws(CLIError) -> NodeSettings {
        _ = try invocation.pairs("override")
        return try attempt {
            try SettingsLoader.load(
                path: invocation.text("config"), environment: SettingsLoader.environment(),
                overrides: invocation.all("override"))
        }
    }

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        ServiceSignals.surviveHangup()
        let settings = try load(invocation)
        QuickBuild.warnInTerminal()
        umask(0o077)
        for path in settings.logDirectories + [settings.metadataDirectory] {
            PrivateFiles.excludeOthers(from: path)
        }
        let (path, overrides) = (invocation.text("config"), invocation.all("override"))
        let environment = SettingsLoader.environment()
        let status = try attempt {
            try Server.ServerCommand.run(settings, version: Millrace.version) {
                try SettingsLoader.reload(
                    path: path, environment: environment, overrides: overrides)
            }
        }
        return status == 0 ? .done : .failed
    }
}
