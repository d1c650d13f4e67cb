import MillraceBase
import Settings
import Testing

/// A static setting takes effect, is named in a warning, or stops the start.
struct SettingEffectTests {
    private static let tls = """
        listeners=PLAINTEXT://:1,SSL://:2
        millrace.ssl.certificate.file=/c/node.crt
        millrace.ssl.key.file=/c/node.key
        millrace.ssl.ca.file=/c/ca.crt

        """

    private func settings(
        _ text: String, _ environment: [String: String] = [:]
    ) throws(ConfigError) -> NodeSettings {
        try NodeSettings(
            ServerConfig(file: ("f", "node.id=1\nlog.dirs=/d\n\(text)"), environment: environment))
    }

    private func refusal(_ text: String, _ environment: [String: String] = [:]) -> String {
        do throws(ConfigError) { _ = try settings(text, environment) } catch {
            return error.description
        }
        return "accepted"
    }

    private static let unenforceable: [(String, String)] = [
        ("", "authorizer.class.name=com.example.Authorizer"),
        ("", "sasl.enabled.mechanisms=PLAIN"),
        ("", "listener.name.plaintext.sasl.enabled.mechanisms=PLAIN"),
        ("", "principal.builder.class=com.example.Builder"),
        ("", "ssl.client.auth=required"),
        ("", "security.inter.broker.protocol=SSL"),
        ("", "listener.name.plaintext.ssl.keystore.location=/c/node.pem"),
        (tls, "security.inter.broker.protocol=SASL_SSL"),
        (tls + "inter.broker.listener.name=PLAINTEXT\n", "security.inter.broker.protocol=SSL"),
        (tls, "listener.name.external.ssl.client.auth=required"),
        (tls, "listener.name.plaintext.ssl.client.auth=required"),
        (tls, "listener.name.sl.ssl.enabled.protocols=TLSv1.3"),
        (tls, "listener.name.ssl.ssl.truststore.location=/c/other.crt"),
        (tls, "ssl.enabled.protocols=TLS1.3"),
        (tls, "ssl.enabled.protocols=TLSv1.2,TLSv13"),
        (tls, "ssl.enabled.protocols=TLSv1.1"),
    ]

    @Test(arguments: unenforceable)
    func securityThatCannotBeEnforcedStopsTheStart(base: String, line: String) {
        let key = String(line.prefix { $0 != "=" })
        #expect(refusal(base) == "accepted")
        #expect(refusal(base + line).hasPrefix(key), "\(refusal(base + line))")
    }

    @Test func securityThatTakesEffectIsAccepted() throws {
        let node = try settings(
            Self.tls + """
                security.inter.broker.protocol=ssl
                listener.name.SSL.ssl.client.auth=required
                ssl.enabled.protocols=tlsv1.2,TLSv1.1,TLSv1
                """)
        #expect(node.interBrokerListener == "SSL")
        #expect(node.listeners.last?.tls?.clientAuthentication == .required)
        #expect(node.listeners.last?.tls?.protocols == ["TLSv1.2"])
        #expect(node.warnings.count == 1 && node.warnings[0].hasSuffix("TLSv1.1, TLSv1"))
        #expect(refusal("authorizer.class.name=\nsasl.enabled.mechanisms=GSSAPI") == "accepted")
    }

    @Test func brokersAndControllersCanShareTheirSecuritySettings() throws {
        let shared =
            Self.tls + """
                controller.listener.names=CONTROLLER
                controller.quorum.bootstrap.servers=a:1
                listener.security.protocol.map=INTERNAL:SSL,CONTROLLER:SSL
                listener.name.internal.ssl.client.auth=required
                listener.name.controller.ssl.client.auth=required

                """
        let broker = try settings(shared + "process.roles=broker\nlisteners=INTERNAL://:1")
        #expect(!broker.warnings.contains { $0.contains("ssl.client.auth") })
        let controller = try settings(
            shared + "process.roles=controller\nlisteners=CONTROLLER://:1")
        #expect(controller.warnings.contains { $0.hasPrefix("listener.name.internal.") })
    }

    private static let ineffective: [(String, String)] = [
        ("", "listener.name.plaintext.max.connections=5"),
        ("", "listener.name.other.ssl.client.auth=none"),
        ("", "millrace.ssl.ca.file=/c/ca.crt"),
        ("", "log.dir=/other"),
        ("", "cordoned.log.dirs=*"),
        ("log.retention.ms=5\n", "log.retention.hours=3"),
        ("", "controller.quorum.fetch.max.bytes=5"),
        ("", "log.cleaner.threads=0"),
        ("", "millrace.metrics.topics=orders-*"),
        ("", "broker.rack=a # first floor"),
        (tls, "ssl.keystore.location=/c/other.pem"),
        (tls + "inter.broker.listener.name=SSL\n", "security.inter.broker.protocol=PLAINTEXT"),
        ("", "metadata.log.dir=/m"),
        ("", "broker.session.timeout.ms=2000"), ("", "replica.lag.time.max.ms=400"),
    ]

    @Test(arguments: ineffective)
    func aSettingWithoutEffectIsNamedInAWarning(base: String, line: String) throws {
        let key = String(line.prefix { $0 != "=" })
        #expect(try settings(base).warnings == [])
        let warnings = try settings(base + line).warnings
        #expect(warnings.count == 1 && warnings.allSatisfy { $0.contains(key) }, "\(warnings)")
    }

    @Test(arguments: [
        "max.connections.per.ip.overrides=[::1]:5,a.example:6", "log.roll.ms=0",
        "log.roll.jitter.ms=-1", "log.retention.ms=0", "log.retention.minutes=0",
        "log.retention.hours=0", "broker.heartbeat.interval.ms=0",
        "broker.heartbeat.interval.ms=2000\nbroker.session.timeout.ms=2000",
        "replica.fetch.wait.max.ms=500\nreplica.lag.time.max.ms=400",
        "process.roles=broker,controller,broker", "controller.quorum.voters=1@localhost",
        "controller.quorum.election.timeout.ms=0", "group.consumer.assignors=a.Custom,range",
    ])
    func anInvalidValueStopsTheStart(line: String) {
        let error = #expect(throws: ConfigError.self) { try settings(line) }
        #expect(error?.description.contains(line.prefix { $0 != "=" }) == true)
    }

    @Test func defaultIntervalsFollowShorterTimeouts() throws {
        let node = try settings(
            """
            broker.session.timeout.ms=2000
            replica.lag.time.max.ms=400
            metadata.log.dir=/m
            """)
        #expect(node.quorum.heartbeatInterval == .milliseconds(500))
        #expect(node.replication.fetchWaitMax == .milliseconds(200))
        #expect(node.metadataDirectory == "/d")
    }

    @Test func kafkaVariablesAreReportedWithTheirReplacement() throws {
        let environment = [
            "KAFKA_NUM_PARTITIONS": "3", "KAFKA_HEAP_OPTS": "-Xmx1G", "KAFKA_NODE_ID": "1",
            "MILLRACE_SSL_SERVICE_HOST": "10.0.0.1",
        ]
        let node = try settings("", environment)
        #expect(node.partitionsDefault == 1 && node.warnings.count == 2)
        #expect(
            node.warnings.last?.hasSuffix("rename KAFKA_NUM_PARTITIONS to MILLRACE_NUM_PARTITIONS")
                == true)
        let same = ["KAFKA_SSL_CLIENT_AUTH": "required"]
        #expect(try settings(Self.tls + "ssl.client.auth=required", same).warnings == [])
    }

    @Test(arguments: [
        ("KAFKA_SSL_CLIENT_AUTH", "required"), ("KAFKA_CFG_AUTHORIZER_CLASS_NAME", "x.Y"),
        ("KAFKA_LISTENER_NAME_SSL_SSL_CLIENT_AUTH", "required"), ("KAFKA_LISTENERS", "SSL://:3"),
        ("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "PLAINTEXT:SSL"),
        ("KAFKA_LISTENER_NAME_SSL_PLAIN_SASL_JAAS_CONFIG", "x"),
        ("MILLRACE_SSL_CLIENT_AUT", "required"), ("MILLRACE_SSL_CA_FILE", "/c/ca.crt"),
    ])
    func aSecurityVariableThatDoesNotApplyStopsTheStart(variable: String, value: String) {
        #expect(refusal(Self.tls, [variable: value]).hasPrefix("environment variable \(variable)"))
    }

    @Test(arguments: [
        ("sasl.enabled.mechanisms", "PLAIN"), ("listener.name.ssl.plain.sasl.jaas.config", "x"),
        ("listener.name.ssl.ssl.enabled.protocols", "TLSv13"), ("ssl.client.aut", "required"),
        ("listener.name.external.ssl.client.auth", "required"),
        ("listener.name.SSL.ssl.client.auth", "required"),
        ("listener.name.plaintext.ssl.client.auth", "required"),
    ])
    func securityThatCannotBeEnforcedIsRejectedAtRunTime(key: String, value: String) throws {
        let node = try settings(Self.tls)
        let view = BrokerConfigView(fixed: node.config)
        func refusal(_ key: String, _ value: String) -> String? {
            CertificateCheck(view: view, listeners: node.listeners) { _ in nil }
                .refusal { $0[key] = value }
                ?? ConfigRules(view: view).refusal(ofBroker: [key: value], forAll: false)
        }
        #expect(refusal(key, value) != nil)
        #expect(refusal("listener.name.ssl.ssl.client.auth", "required") == nil)
    }
}
