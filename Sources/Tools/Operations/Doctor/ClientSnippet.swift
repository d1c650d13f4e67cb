internal import MillraceAuth
package import MillraceClient

/// Code that configures another Kafka client. It reads secrets from environment variables.
package struct ClientSnippet: Sendable {
    /// The JSON key.
    package let key: String
    package let code: String

    /// Python statements that define `config` for kafka-python.
    package static func kafkaPython(for client: ClientSettings) -> String {
        PythonSnippet.kafkaPython(SnippetSettings(client))
    }

    static func all(for client: ClientSettings) -> [ClientSnippet] {
        let settings = SnippetSettings(client)
        return [
            ClientSnippet(key: "kafka_python", code: PythonSnippet.kafkaPython(settings)),
            ClientSnippet(key: "librdkafka", code: PythonSnippet.librdkafka(settings)),
            ClientSnippet(key: "java", code: JavaSnippet.code(settings)),
        ]
    }
}

/// Settings with which a client leaves a powered-off host within 10 s, even if two timeouts add up.
/// docs/reference/performance.md has the measurements.
private enum Failover {
    static let note =
        "Leave a failed host within 10 s. Raise the timeouts for slow links or quotas."
    /// A whole response must arrive within the timeout, or it is fetched again without end.
    static let fetchBytes = 4 << 20

    /// A request timeout fails here: 2.x rejects one below the session timeout, and 3.0 does not
    /// apply it to connection attempts. 2.x also gives up after its first bootstrap attempt, unless
    /// it gets a setting that 3.0 rejects.
    ///
    /// 3.0 asks the node with the fewest open requests for metadata, which is often the failed one.
    /// The reconnect backoff must outlast the retry backoff of 100 ms, or it asks that node again.
    static let kafkaPython = """
        config["reconnect_backoff_ms"] = 500  # After a failed connection, ask another node.
        if hasattr(socket, "TCP_USER_TIMEOUT"):  # On Linux, leave a failed host within 10 s.
            config["socket_options"] = [
                (socket.IPPROTO_TCP, socket.TCP_NODELAY, 1),
                (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
                (socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1),
                (socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 1),
                (socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 3000),
            ]
        if kafka.__version__.startswith("2."):
            config["api_version_auto_timeout_ms"] = 30000
        """

    /// librdkafka tries other brokers while a connection is pending, so it needs no setup timeout.
    /// Idempotence keeps the retry after a timeout from writing a duplicate.
    static let librdkafka: KeyValuePairs = [
        "socket.timeout.ms": "4000", "enable.idempotence": "True",
        "fetch.max.bytes": "\(fetchBytes)",
    ]

    /// The setup timeout keeps its default maximum, so that it grows until a slow login completes.
    static let java: KeyValuePairs = [
        "request.timeout.ms": "3000", "socket.connection.setup.timeout.ms": "2000",
        "fetch.max.bytes": "\(fetchBytes)",
    ]
}

/// A Python dictionary named `config`.
private struct PythonSnippet {
    private var notes: [String]
    private var imports: Set<String> = []
    private var statements: [String] = []
    private var entries: [String] = []

    private init(_ title: String) { notes = [title] }

    private var code: String {
        let lines =
            notes.map { "# \($0)" } + imports.sorted().map { "import \($0)" } + statements
            + ["config = {"] + entries + ["}"]
        return lines.joined(separator: "\n") + "\n"
    }

    private mutating func set(_ key: String, expression: String) {
        entries.append("    \"\(key)\": \(expression),")
    }

    private mutating func set(_ key: String, _ text: String) {
        set(key, expression: SourceLiteral.python(text))
    }

    private mutating func secret(_ variable: String) -> String {
        imports.insert("os")
        return "os.environ[\"\(variable)\"]"
    }

    /// Returns the PEM files of the client certificate, or placeholders with a note.
    private mutating func pemFiles(_ identity: SnippetSettings.Identity) -> (String, String) {
        if case .pem(let certificate, let key, _) = identity { return (certificate, key) }
        notes.append("First export the client certificate and key as PEM: client.crt, client.key.")
        return ("client.crt", "client.key")
    }

    /// Sets the user and the password, or notes what a token requires.
    private mutating func logIn(
        _ settings: SnippetSettings, keys: (mechanism: String, user: String, password: String),
        tokenCallback: String
    ) {
        guard let mechanism = settings.mechanism else { return }
        set(keys.mechanism, mechanism.rawValue)
        guard mechanism != .oauthBearer else {
            return notes.append("Also set \(tokenCallback), which supplies the token.")
        }
        if settings.isDelegationToken {
            notes.append("This client has no setting for delegation tokens: log in as a user.")
        }
        set(keys.user, expression: settings.user.map(SourceLiteral.python) ?? secret("KAFKA_USER"))
        set(keys.password, expression: secret("KAFKA_PASSWORD"))
    }

    static func kafkaPython(_ settings: SnippetSettings) -> String {
        var snippet = Self("kafka-python: KafkaProducer(**config) or KafkaConsumer(**config)")
        snippet.notes.append(
            "Use kafka-python==3.0.13. Give a consumer without a group metadata_max_age_ms=5000.")

        let servers = settings.servers.map(SourceLiteral.python).joined(separator: ", ")
        snippet.set("bootstrap_servers", expression: "[\(servers)]")
        snippet.set("security_protocol", settings.securityProtocol)
        let files = settings.identity.map { snippet.pemFiles($0) }
        let password = settings.hasKeyPassword ? snippet.secret("KAFKA_KEY_PASSWORD") : nil
        if case .text(let pem) = settings.trust {
            // kafka-python ignores its other TLS settings if it is given a context.
            snippet.imports.insert("ssl")
            snippet.statements = [
                "context = ssl.create_default_context(cadata=\(SourceLiteral.python(pem)))"
            ]
            if let (certificate, key) = files {
                let arguments = [certificate, key].map(SourceLiteral.python) + [password ?? "None"]
                snippet.statements.append(
                    "context.load_cert_chain(\(arguments.joined(separator: ", ")))")
            }
            if !settings.verifiesHostname {
                snippet.statements.append("context.check_hostname = False")
            }
            snippet.set("ssl_context", expression: "context")
        } else {
            if case .file(let path) = settings.trust { snippet.set("ssl_cafile", path) }
            if let (certificate, key) = files {
                snippet.set("ssl_certfile", certificate)
                snippet.set("ssl_keyfile", key)
            }
            if let password { snippet.set("ssl_password", expression: password) }
            if !settings.verifiesHostname { snippet.set("ssl_check_hostname", expression: "False") }
        }
        snippet.logIn(
            settings, keys: ("sasl_mechanism", "sasl_plain_username", "sasl_plain_password"),
            tokenCallback: "sasl_oauth_token_provider")
        snippet.imports.formUnion(["kafka", "socket"])
        return snippet.code + Failover.kafkaPython + "\n"
    }

    static func librdkafka(_ settings: SnippetSettings) -> String {
        var snippet = Self(
            "librdkafka: confluent_kafka.Producer(config); all bindings use these keys")
        snippet.set("bootstrap.servers", settings.servers.joined(separator: ","))
        snippet.set("security.protocol", settings.securityProtocol)
        switch settings.trust {
        case .file(let path): snippet.set("ssl.ca.location", path)
        case .text(let pem): snippet.set("ssl.ca.pem", pem)
        case .system, nil: break
        }
        let password = settings.hasKeyPassword ? snippet.secret("KAFKA_KEY_PASSWORD") : nil
        if case .pkcs12(let store) = settings.identity {
            snippet.set("ssl.keystore.location", store)
            snippet.set("ssl.keystore.password", expression: password ?? "\"\"")
        } else if let identity = settings.identity {
            let (certificate, key) = snippet.pemFiles(identity)
            snippet.set("ssl.certificate.location", certificate)
            snippet.set("ssl.key.location", key)
            if let password { snippet.set("ssl.key.password", expression: password) }
        }
        if !settings.verifiesHostname {
            snippet.set("ssl.endpoint.identification.algorithm", "none")
        }
        snippet.logIn(
            settings, keys: ("sasl.mechanism", "sasl.username", "sasl.password"),
            tokenCallback: "oauth_cb")
        snippet.entries.append("    # \(Failover.note)")
        for (key, value) in Failover.librdkafka { snippet.set(key, expression: value) }
        return snippet.code
    }
}

/// Java statements that fill a `Properties` named `config`.
private struct JavaSnippet {
    private var lines = [
        "// Java: new KafkaProducer<>(config, ...) or new KafkaConsumer<>(config, ...)",
        "var config = new java.util.Properties();",
    ]

    private mutating func set(_ key: String, expression: String) {
        lines.append("config.put(\"\(key)\", \(expression));")
    }

    private mutating func set(_ key: String, _ text: String) {
        set(key, expression: SourceLiteral.java(text))
    }

    static func code(_ settings: SnippetSettings) -> String {
        var snippet = Self()
        snippet.set("bootstrap.servers", settings.servers.joined(separator: ","))
        snippet.set("security.protocol", settings.securityProtocol)
        switch settings.trust {
        case .file(let path):
            snippet.set("ssl.truststore.type", "PEM")
            snippet.set("ssl.truststore.location", path)
        case .text(let pem):
            snippet.set("ssl.truststore.type", "PEM")
            snippet.set("ssl.truststore.certificates", pem)
        case .system, nil: break
        }
        if let identity = settings.identity { snippet.present(identity, settings.hasKeyPassword) }
        if !settings.verifiesHostname { snippet.set("ssl.endpoint.identification.algorithm", "") }
        if let mechanism = settings.mechanism { snippet.logIn(mechanism, user: settings.user) }
        snippet.lines.append("// \(Failover.note)")
        for (key, value) in Failover.java { snippet.set(key, value) }
        return snippet.lines.joined(separator: "\n") + "\n"
    }

    private mutating func present(_ identity: SnippetSettings.Identity, _ hasPassword: Bool) {
        let password = "System.getenv(\"KAFKA_KEY_PASSWORD\")"
        switch identity {
        case .pkcs12(let store):
            set("ssl.keystore.type", "PKCS12")
            set("ssl.keystore.location", store)
            set("ssl.keystore.password", expression: hasPassword ? password : "\"\"")
        case .pem(let certificate, let key, isPlainPKCS8: true):
            set("ssl.keystore.type", "PEM")
            for (name, path) in [("certificate.chain", certificate), ("key", key)] {
                let file = "java.nio.file.Path.of(\(SourceLiteral.java(path)))"
                set("ssl.keystore.\(name)", expression: "java.nio.file.Files.readString(\(file))")
            }
        case .pem, .other:
            lines.append("// First export the client certificate and key as PKCS#12: client.p12.")
            lines.append("// openssl pkcs12 -export -in CERTIFICATE -inkey KEY -out client.p12")
            present(.pkcs12("client.p12"), true)
        }
    }

    private mutating func logIn(_ mechanism: SASLMechanism, user: String?) {
        set("sasl.mechanism", mechanism.rawValue)
        let package = "org.apache.kafka.common.security"
        guard mechanism != .oauthBearer else {
            lines.append("// Also set sasl.login.callback.handler.class, which supplies the token.")
            return set(
                "sasl.jaas.config", "\(package).oauthbearer.OAuthBearerLoginModule required;")
        }
        let module = mechanism == .plain ? "plain.PlainLoginModule" : "scram.ScramLoginModule"
        let start = "\(package).\(module) required"
        let parts =
            user.map {
                [SourceLiteral.java("\(start) username=\(SourceLiteral.jaas($0)) password=\"")]
            }
            ?? [
                SourceLiteral.java("\(start) tokenauth=true username=\""),
                #"System.getenv("KAFKA_USER") + "\" password=\"""#,
            ]
        let password =
            #"System.getenv("KAFKA_PASSWORD").replace("\\", "\\\\").replace("\"", "\\\"") + "\";""#
        set("sasl.jaas.config", expression: (parts + [password]).joined(separator: "\n    + "))
    }
}
