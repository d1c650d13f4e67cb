package import MillraceBase
package import MillraceClient
package import MillraceNet
package import Settings

/// What worker.properties says, checked key by key.
package struct WorkerSettings: Sendable {
    /// Certificates in PEM files.
    package struct Files: Sendable, Equatable {
        package var authority: String?
        package var certificate: String?
        package var key: String?
    }

    package var name: String
    package var bootstrap: String
    /// Where executables and the folders of running processes lie.
    package var directory: String
    /// Contains a directory of secrets for each job.
    package var secretsDirectory: String
    /// The file with the key that all workers share.
    package var poolKeyFile: String?
    /// Whether jobs access `gs://` locations with the service account of the VM.
    package var usesServiceAccount: Bool
    /// How this worker connects to the brokers.
    package var security: ClientSecurity
    /// The CAs that verify brokers and job signatures.
    package var trustStore: TrustStore?
    /// What jobs are given to speak to the brokers.
    package var ofJobs: Files
    /// SASL listeners on which jobs log in with delegation tokens.
    package var jobBootstrap: String?
    package var hasTLS: Bool { security.tls != nil }
    package var allowsUnsigned: Bool
    /// The user whose group jobs share; nil for the default.
    package var user: String?
    /// Of a process, in bytes; 0: no limit.
    package var memoryMax: Int
    /// Of a process; 0: all.
    package var processors: Int
    /// Between two looks for what no job needs any more.
    package var cleaningInterval: Duration
    /// nil: nowhere.
    package var http: NodeSettings.Address?
    /// For the processes of other workers; nil for the default.
    package var listener: NodeSettings.Address?
    /// Where other workers connect, if that is not the host of `listener`.
    package var advertisedHost: String?
    package var metricsTokenFile: String
    /// The value of `MILLRACE_UNVERIFIED_DATABASES` for all jobs.
    package var unverifiedDatabases: String?
    package var logLevel: LogLevel
    package var logFormat: LogFormat?
    /// The worker's directories and the files with its credentials, which jobs must not read.
    var privatePaths: [String] = []
    /// Lines to log at the start.
    package var warnings: [String] = []

    /// - Parameters:
    ///   - file: the file's name, for messages, and its text.
    ///   - overrides: `key=value` of the flags, over the file.
    ///   - environment: for the environment provider. Variables that spell a setting do not apply.
    package init(
        file: (name: String, text: String)?, overrides: [String],
        environment: [String: String] = [:]
    ) throws(ConfigError) {
        let given = try WorkerFile(file, overrides: overrides, environment: environment)
        do throws(ConfigError) {
            try self.init(given, environment: environment)
        } catch {
            throw ConfigError(given.redaction.applied(to: error.description))
        }
        let files = given.values.mapValues(\.text).merging(given.security) { $1 }.filter {
            $0.key.hasSuffix(".file") || $0.key.hasSuffix(".location")
        }
        privatePaths = [directory, secretsDirectory, metricsTokenFile, file?.name ?? ""]
        privatePaths = (privatePaths + files.values.sorted()).filter { !$0.isEmpty }
        warnings = warnings.map(given.redaction.applied)
    }

    private init(_ given: WorkerFile, environment: [String: String]) throws(ConfigError) {
        let (values, properties) = (given.values, given.security)
        func text(_ key: String) -> String? {
            let text = values[key]?.text ?? WorkerKeys.table[key]?.defaultValue
            return text == "" ? nil : text
        }
        func number(_ key: String) -> Int { text(key).flatMap { Int($0) } ?? 0 }
        name = text("millrace.worker.name") ?? hostName()
        try Self.check(name: name)
        let servers: BootstrapServers
        do throws(BootstrapServers.UnknownScheme) {
            servers = try BootstrapServers(text("bootstrap.servers") ?? "")
        } catch { throw ConfigError("bootstrap.servers: \(error)") }
        bootstrap = servers.addresses
        directory = text("millrace.worker.dir") ?? ""
        secretsDirectory = text("millrace.worker.secrets.dir") ?? ""
        poolKeyFile = text(PoolKey.setting)
        usesServiceAccount = text("millrace.gcp.service.account") == "true"
        (security, trustStore) = try Self.security(properties, servers)
        ofJobs = Files(
            authority: text("millrace.worker.job.ca.file") ?? text("millrace.ssl.ca.file"),
            certificate: text("millrace.worker.job.certificate.file"),
            key: text("millrace.worker.job.key.file"))
        allowsUnsigned = text("millrace.worker.allow.unsigned") == "true"
        user = text("millrace.worker.user")
        memoryMax = number("millrace.worker.memory.max.bytes")
        processors = number("millrace.worker.processors")
        cleaningInterval = .milliseconds(number("millrace.worker.cleaning.interval.ms"))
        http = try Self.address(text("millrace.http.listener"), of: "millrace.http.listener")
        listener = try Self.address(text(WorkerPort.setting), of: WorkerPort.setting)
        advertisedHost = text("millrace.worker.advertised.host")
        metricsTokenFile = text("millrace.http.token.file") ?? ""
        unverifiedDatabases = text("millrace.worker.unverified.databases")
        logLevel = text("millrace.log.level").flatMap(LogLevel.init) ?? .info
        logFormat = ["text": .text, "json": .json][text("millrace.log.format") ?? ""]
        warnings = given.warnings
        jobBootstrap = try Self.jobBootstrap(
            text("millrace.worker.job.bootstrap.servers"), security)
        try checkSecurity(hasJobAuthority: ofJobs.authority != text("millrace.ssl.ca.file"))
        if ofJobs.authority == nil, text("ssl.truststore.password") == nil {
            ofJobs.authority = text("ssl.truststore.location") ?? properties["ssl.ca.location"]
        }
        if hasTLS, ofJobs.authority == nil, trustStore != nil {
            self.warnings.append(
                "jobs cannot read the worker's trust store and trust the system's CAs instead: "
                    + "set millrace.worker.job.ca.file")
        }
        for key in values.keys.sorted() where key.hasSuffix(".file") || key.hasSuffix(".dir") {
            if let warning = try PathSyntax.check(text(key) ?? "", key: key) {
                self.warnings.append(warning)
            }
        }
        try check(environment, against: text)
    }

    static func check(name: String) throws(ConfigError) {
        guard JobRecord.problem(ofName: name) != nil else { return }
        throw ConfigError(
            "millrace.worker.name: '\(name)' is not valid: a worker's name has 1 to 200 "
                + "letters, digits, '.', '_' or '-', and does not start with '.', '-' or '__'")
    }

    /// Applies the rules of `client.properties`, except that the protocol is never inferred: a
    /// worker without TLS still needs its CAs for job signatures.
    private static func security(
        _ values: [String: String], _ servers: BootstrapServers
    ) throws(ConfigError) -> (ClientSecurity, TrustStore?) {
        var properties = ClientProperties(values)
        let scheme =
            (servers.requiresSASL ? "SASL_" : "") + (servers.requiresTLS ? "SSL" : "PLAINTEXT")
        let name = properties["security.protocol"]?.uppercased() ?? scheme
        if servers.requiresTLS && !name.hasSuffix("SSL")
            || servers.requiresSASL && !name.hasPrefix("SASL")
        {
            throw ConfigError(
                "bootstrap.servers has an address with \(scheme)://, but security.protocol is "
                    + "\(name): set security.protocol=\(scheme)")
        }
        properties.values["security.protocol"] = name
        do throws(ClientError) {
            let trustStore = try properties.trustStore().map {
                TrustStore($0, password: properties["ssl.truststore.password"])
            }
            if !name.hasSuffix("SSL") { properties.remove(ClientProperties.trustKeys) }
            let security = try ClientSecurity(properties: properties.values)
            return (security, security.tls?.trustStore ?? trustStore)
        } catch { throw ConfigError(error.description) }
    }

    private static func jobBootstrap(_ text: String?, _ security: ClientSecurity)
        throws(ConfigError) -> String?
    {
        guard let text else { return nil }
        let key = "millrace.worker.job.bootstrap.servers"
        guard let servers = try? BootstrapServers(text),
            (try? ClientSettings(bootstrap: servers.addresses)) != nil
        else { throw ConfigError("\(key): '\(text)' is not a list of host:port") }
        if servers.requiresTLS, security.tls == nil {
            throw ConfigError(
                "\(key) asks for TLS, but jobs use it only if the worker does: set "
                    + "security.protocol to SSL or SASL_SSL")
        }
        return servers.addresses
    }

    /// Rejects settings for jobs that are incomplete or would have no effect.
    private func checkSecurity(hasJobAuthority: Bool) throws(ConfigError) {
        let prefix = "millrace.worker.job"
        if (ofJobs.certificate == nil) != (ofJobs.key == nil) {
            throw ConfigError(
                "\(prefix).certificate.file and \(prefix).key.file must be set together")
        }
        if !hasTLS, ofJobs.certificate != nil || hasJobAuthority {
            let kind = ofJobs.certificate != nil ? "certificate" : "ca"
            throw ConfigError(
                "\(prefix).\(kind).file cannot be enforced without TLS: set "
                    + "security.protocol=SSL, or remove the setting")
        }
        if !allowsUnsigned, trustStore == nil {
            throw ConfigError(
                "millrace.ssl.ca.file is required to verify job signatures: set it, or set "
                    + "millrace.worker.allow.unsigned=true to run jobs from any submitter")
        }
    }

    /// Reports variables that spell a setting with another value than the one in force.
    private mutating func check(
        _ environment: [String: String], against text: (String) -> String?
    ) throws(ConfigError) {
        for key in WorkerKeys.table.keys {
            let spelling = ServerConfig.spelling(of: key.name)
            let own = key.name.hasPrefix("millrace.") ? [spelling] : []
            for variable in ["MILLRACE_\(spelling)", "KAFKA_\(spelling)"] + own {
                guard let given = environment[variable] else { continue }
                let value = (try? key.parse(given))?.text ?? given
                let isProtocol = key.name == "security.protocol"
                let inForce = isProtocol ? security.protocolName : text(key.name) ?? ""
                if value == inForce { continue }
                let message =
                    "environment variable \(variable) is not applied, because a worker does not "
                    + "read settings from the environment: set \(key.name) in worker.properties"
                let asksForSecurity =
                    isProtocol && value != "PLAINTEXT" || key.name.hasSuffix(".file")
                    || !isProtocol && ClientProperties.concernsSecurity(key.name)
                    || key.name == "millrace.worker.user"
                    || key.name == "millrace.worker.allow.unsigned" && value == "false"
                if asksForSecurity, !value.isEmpty { throw ConfigError(message) }
                warnings.append(message)
            }
        }
    }

    /// How this worker speaks to the brokers.
    package func client() throws(ClientError) -> ClientSettings {
        var client = try ClientSettings(bootstrap: bootstrap)
        client.apply(security)
        return client
    }

    static func address(
        _ text: String?, of key: String
    ) throws(ConfigError) -> NodeSettings.Address? {
        guard let text else { return nil }
        guard let colon = text.lastIndex(of: ":"),
            let port = UInt16(text[text.index(after: colon)...])
        else { throw ConfigError("\(key): '\(text)' is not a valid host:port") }
        let host = text[..<colon].filter { $0 != "[" && $0 != "]" }
        return NodeSettings.Address(host: host, port: port)
    }
}

/// The settings of a worker. The form of a row stands at `ConfigTable`.
package enum WorkerKeys {
    package static let table = ConfigTable(rows)

    private static let rows = #"""
        bootstrap.servers|string|localhost:9092|read-only|non-empty string|high
          Brokers for the initial connection, as a comma-separated list of `host:port`. The prefix
          `SSL://`, `SASL_SSL://` or `SASL_PLAINTEXT://` sets the protocol.
        security.protocol|string|PLAINTEXT|read-only|[PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL]|high
          Protocol that the worker and its jobs use to connect to brokers.
        millrace.ssl.ca.file|string||read-only|-|high
          File with the CA certificates that verify brokers and job signatures.
        millrace.ssl.certificate.file|string||read-only|-|high
          File with the worker's certificate chain, for brokers that require a client certificate.
        millrace.ssl.key.file|string||read-only|-|high
          File with the private key for `millrace.ssl.certificate.file`.
        millrace.ssl.key.password.file|string||read-only|-|medium
          File with the password of an encrypted private key or key store.
        ssl.key.password|password||read-only|-|medium
          Password of an encrypted private key.
        ssl.keystore.location|string||read-only|-|medium
          PKCS#12 or PEM file with the worker's key and certificate chain. Use it instead of
          `millrace.ssl.certificate.file` and `millrace.ssl.key.file`.
        ssl.keystore.password|password||read-only|-|medium
          Password of a PKCS#12 key store.
        ssl.truststore.location|string||read-only|-|medium
          Kafka's name for `millrace.ssl.ca.file`.
        ssl.truststore.password|password||read-only|-|medium
          Password of a PKCS#12 trust store.
        sasl.mechanism|string||read-only|-|medium
          `SCRAM-SHA-512` (the default), `SCRAM-SHA-256`, `PLAIN` or `OAUTHBEARER`.
        sasl.username|string||read-only|-|medium
          User name for the SASL login.
        millrace.sasl.password.file|string||read-only|-|medium
          File with the password of `sasl.username`. It is read for each login.
        millrace.sasl.token.file|string||read-only|-|medium
          File with an OAUTHBEARER token. It is read for each login.
        sasl.jaas.config|password||read-only|-|medium
          User name and password in Kafka's syntax, for `PlainLoginModule` or `ScramLoginModule`.
        config.providers|list||read-only|-|low
          Names of the config providers that resolve `${NAME:[PATH:]KEY}` placeholders.
        millrace.worker.name|string||read-only|-|medium
          Name of the worker. The default is the host name.
        millrace.worker.dir|string|/var/lib/millrace-worker|read-only|non-empty string|medium
          Directory for job executables and the working directories of job processes.
        millrace.worker.secrets.dir|string|/etc/millrace/secrets|read-only|non-empty string|medium
          Directory with a subdirectory for each job, which holds one file per secret of that job.
        millrace.worker.pool.key.file|string||read-only|-|medium
          File with a random key of at least 32 characters that all workers share and that jobs
          cannot read. Without it, the worker runs no executor of a PySpark job.
        millrace.worker.listener|string||read-only|-|medium
          Address at which the processes of PySpark jobs connect to each other, as `host:port`.
          Without a host, it is the address from which the worker reaches the brokers. The default
          port is 9647, or a free one if that is in use.
        millrace.worker.advertised.host|string||read-only|-|low
          Host name or IP address at which other workers reach that port, if NAT changes it.
        millrace.gcp.service.account|boolean|false|read-only|-|medium
          Whether jobs without an HMAC key access `gs://` locations with the service account of
          this Google Cloud VM.
        millrace.worker.allow.unsigned|boolean|false|read-only|-|high
          Whether unsigned jobs run. With `true`, anyone who can write to the cluster can run
          programs on this host.
        millrace.worker.user|string||read-only|-|high
          User whose group all jobs share, if the worker runs as root. Each job has its own user id.
          The default is `millrace-job`, or `nobody` if that user does not exist.
        millrace.worker.unverified.databases|string||read-only|-|medium
          Database hosts, between commas, that get the passwords of all jobs without verification.
          `*` means all. They add to the worker's variable `MILLRACE_UNVERIFIED_DATABASES`.
        millrace.worker.memory.max.bytes|long|2147483648|read-only|[0,...]|medium
          Maximum private memory that one job process has in use. Reserved address space and mapped
          files do not count. 0 means no limit.
        millrace.worker.processors|int|0|read-only|[0,...]|medium
          Number of processors that one job process can use. 0 means all.
        millrace.worker.cleaning.interval.ms|long|600000|read-only|[100,...]|low
          Interval between checks for stored executables that no job uses. An executable is deleted
          when two consecutive checks find it unused.
        millrace.worker.job.bootstrap.servers|string||read-only|-|medium
          SASL listeners on which jobs log in with their delegation tokens, as a comma-separated
          list of `host:port`. If the worker itself uses SASL, the default is `bootstrap.servers`.
        millrace.worker.job.ca.file|string||read-only|-|medium
          PEM file with the CA certificates that jobs use to verify brokers. The default is
          `millrace.ssl.ca.file`.
        millrace.worker.job.certificate.file|string||read-only|-|medium
          PEM file with the client certificate of jobs. Every job can read it and its key.
        millrace.worker.job.key.file|string||read-only|-|medium
          PEM file with the private key for `millrace.worker.job.certificate.file`.
        millrace.http.listener|string|:9645|read-only|-|medium
          Address of the HTTP metrics endpoint, as `host:port`. An empty value disables it.
        millrace.http.token.file|string|/etc/millrace/metrics.token|read-only|-|medium
          File with the bearer token that `/metrics` requires outside loopback. It is read for each
          request.
        millrace.log.level|string|info|read-only|(case insensitive) [trace, debug, info, warn,\#
         error, fatal]|low
          Minimum level of log messages.
        millrace.log.format|string|auto|read-only|[auto, text, json]|low
          Log format. `auto` selects text on a terminal and JSON otherwise.
        """#
}
