internal import CommandIO
internal import Console
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceSchemaClient
internal import Operations
internal import Server

/// `millrace console`: serves the web console until it is interrupted.
enum ConsoleCommand {
    static let command = Command(
        path: ["console"], summary: "Serve the web console",
        details: """
            Prints the console's URL and serves it until SIGINT or SIGTERM. The console starts even
            if the cluster is unreachable, and --timeout defaults to 5s. SIGHUP reloads the TLS
            certificates.

            By default, the console is read-only and has no login, so every local user can read the
            cluster. A non-loopback --listen, or --public-url, requires HTTPS and a login.

              millrace console -b localhost:9092
              millrace console --listen :9646 --public-url https://console.example.com:9646 \\
                --http-cert console.crt --http-key console.key --password-file console.password
            """,
        flags: [
            Flag(
                "listen", .text("HOST:PORT"),
                "Listen on this address; port 0 picks a free port (default: 127.0.0.1:9646)"),
            Flag("allow-writes", "Allow changes to topics, settings, offsets and jobs"),
            Flag(
                "http-cert", .file, "Serve HTTPS with this certificate chain or PKCS#12 key store"),
            Flag("http-key", .file, "Use this private key for --http-cert"),
            Flag(
                "http-key-password-file", .file,
                "Decrypt the HTTPS key with the password in this file"),
            Flag("public-url", .text("URL"), "Accept requests for this https:// address"),
            Flag("password-file", .file, "Require a login with the password in this file"),
            Flag("sasl-login", "Require a login with a cluster user, and connect as that user"),
            SharedFlags.schemaRegistry,
            Flag("sql-timeout", .duration, "Stop a SQL query after this time (default: 10m)"),
            Flag(
                "sql-memory-mb", .integer(256...1_048_576),
                "Limit each SQL query to N MiB of memory (default: 1024)"),
            Flag(
                "sql-rows", .integer(1...1_000_000),
                "Stop a SQL query whose result exceeds N rows (default: 10000)"),
        ], isClient: true, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        ServiceSignals.surviveHangup()
        let keyPassword = try invocation.password(in: "http-key-password-file")
        let password = try invocation.password(in: "password-file")
        var options = try checked { () throws(OperationError) in
            try Self.options(invocation, password: password, keyPassword: keyPassword)
        }
        let signals = ServiceSignals()
        let log = LogSink().logger("console")
        let cluster = try Self.cluster(invocation)
        options.registryURLs = try invocation.registryIfConfigured()?.urls ?? []
        options.registryCA = invocation.text("ca") ?? RegistryClient.variable("MILLRACE_CA")
        options.sql = try sqlOptions(invocation)
        let console = try checked { () throws(OperationError) in
            try ConsoleServer(options, cluster: cluster, log: log)
        }
        if options.publicHost == nil {
            Terminal.warning("only loopback host names are accepted; add --public-url")
        }
        let json = JSONValue.object([("url", .text(console.url))]).text(indented: false)
        Terminal.write((invocation.output == .json ? json : console.url) + "\n")
        while signals.poll(timeout: .seconds(1), log: log) == nil { console.reloadCertificate() }
        console.stop()
        return .done
    }

    private static func options(_ invocation: Invocation, password: String?, keyPassword: String?)
        throws(OperationError) -> ConsoleOptions
    {
        var options = try ConsoleOptions(
            listen: invocation.text("listen"), certificate: invocation.text("http-cert"),
            key: invocation.text("http-key"), keyPassword: keyPassword,
            publicURL: invocation.text("public-url"),
            password: password.map { text throws(OperationError) in try Password(text) },
            usesSASLLogin: invocation.has("sasl-login"))
        options.allowsWrites = invocation.has("allow-writes")
        options.version = Millrace.version
        let directory = SettingsLoader.environment()["MILLRACE_CONSOLE_ASSETS"]
        options.assetDirectory = directory?.isEmpty == false ? directory : nil
        return options
    }

    private static func sqlOptions(_ invocation: Invocation) throws(CLIError) -> SQLOptions {
        var sql = SQLOptions()
        sql.connection = try invocation.sqlConnectionArguments(
            isLoginDeferred: invocation.has("sasl-login"))
        sql.environment = SettingsLoader.environment()
        sql.timeout = invocation.duration("sql-timeout") ?? sql.timeout
        sql.memoryMiB = invocation.integer("sql-memory-mb") ?? sql.memoryMiB
        sql.rows = invocation.integer("sql-rows") ?? sql.rows
        return sql
    }

    /// Checks the connection flags. The client connects on its first request.
    private static func cluster(_ invocation: Invocation) throws(CLIError) -> ClusterOperations {
        let isPerUser = invocation.has("sasl-login")
        if isPerUser, let flag = Invocation.loginFlags.first(where: invocation.has) {
            throw .usage("--sasl-login connects as each user; remove --\(flag)")
        }
        var settings = try invocation.clientSettings(isLoginDeferred: isPerUser)
        settings.clientID = "millrace-console"
        settings.requestTimeout = invocation.duration("timeout") ?? .seconds(5)
        settings.connectTimeout = min(.seconds(3), settings.requestTimeout)
        let admin = try blocking { [settings] () async throws(ClientError) in
            try await Admin.open(settings)
        }
        return ClusterOperations(admin: admin, settings: settings)
    }

    private static func checked<Value>(
        _ body: () throws(OperationError) -> Value
    ) throws(CLIError) -> Value {
        do throws(OperationError) {
            return try body()
        } catch {
            throw CLIError(error.message, error.kind == .invalid ? .usage : .failed)
        }
    }
}
