internal import CommandIO
internal import Console
internal import MillraceAuth
internal import MillraceClient

/// `millrace registry`: replaces this process with `millrace-registry`, so that brokers do not
/// link libprotobuf.
enum RegistryCommand {
    private static let https = ["http-cert", "http-key", "http-key-password-file"]

    static let command = Command(
        path: ["registry"], summary: "Serve a schema registry",
        details: """
            Serves Confluent's REST API for Avro, Protobuf and JSON Schema, and stores the schemas
            in the topic _schemas. Several instances can run at once. The command waits for the
            cluster, prints its URL, and runs until SIGINT or SIGTERM.

            A non-loopback --listen requires --sasl-login with HTTPS, or --allow-anonymous.

              millrace registry -b localhost:9092
              millrace registry --listen :8081 --http-cert registry.crt --http-key registry.key \\
                --sasl-login --command-config registry.properties
            """,
        flags: [
            Flag(
                "listen", .text("HOST:PORT"),
                "Listen on this address; port 0 picks a free port (default: 127.0.0.1:8081)"),
            Flag(
                "sasl-login", "Require Basic authentication as a cluster user, and apply its ACLs"),
            Flag("allow-anonymous", "Let anyone who can reach --listen read and change schemas"),
        ] + ConsoleCommand.command.flags.filter { https.contains($0.name) },
        isClient: true, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let listen = invocation.text("listen") ?? "127.0.0.1:8081"
        guard let address = Authority(listen), address.port != nil else {
            throw .usage("--listen \(listen) is not valid; use HOST:PORT, such as 127.0.0.1:8081")
        }
        _ = try attempt {
            try ConsoleOptions(
                certificate: invocation.text("http-cert"), key: invocation.text("http-key"))
        }
        let hasLogin = invocation.has("sasl-login")
        let isOpen = invocation.has("allow-anonymous")
        guard !hasLogin || !isOpen else {
            throw .usage("give either --sasl-login or --allow-anonymous, not both")
        }
        guard address.isLoopback || isOpen || hasLogin && invocation.has("http-cert") else {
            throw .usage(
                "--listen \(listen) is not a loopback address; use --sasl-login with --http-cert "
                    + "and --http-key, or --allow-anonymous")
        }
        if hasLogin, try invocation.clientSettings().sasl?.mechanism ?? .oauthBearer == .oauthBearer
        {
            throw .usage(
                "--sasl-login requires a SASL listener and the registry's own password login; add "
                    + "--sasl-user and --sasl-password-file")
        }
        // `millrace local` recognizes the process by this form of --listen.
        var words = ["--listen=\(address)"] + (try invocation.sqlConnectionArguments())
        words += ["--build-version", Millrace.version, "--build-commit", buildCommit]
        for name in https + ["output"] {
            if let value = invocation.text(name) { words += ["--\(name)", value] }
        }
        try SQLCommand.execute(words + (hasLogin ? ["--sasl-login"] : []), in: "millrace-registry")
    }
}
