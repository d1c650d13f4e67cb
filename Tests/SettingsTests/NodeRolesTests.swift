import MillraceBase
import Settings
import Testing

/// What nodes of a cluster must name, by their roles.
struct NodeRolesTests {
    private func settings(_ text: String) throws -> NodeSettings {
        try NodeSettings(
            try ServerConfig(file: ("server.properties", "node.id=1\nlog.dirs=/d\n\(text)")))
    }

    private func refusal(_ text: String) -> String {
        do {
            _ = try settings(text)
            return "taken"
        } catch {
            return "\(error)"
        }
    }

    private static let controllers = """
        controller.quorum.bootstrap.servers=a:9093,[::1]:9093
        controller.listener.names=CONTROLLER

        """
    private static let certificate = """
        millrace.ssl.certificate.file=/c/node.crt
        millrace.ssl.key.file=/c/node.key
        millrace.ssl.ca.file=/c/ca.crt

        """

    @Test(arguments: [
        "", "process.roles=controller,broker", "controller.quorum.voters=1@localhost:9093",
        "controller.listener.names=CONTROLLER\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT",
    ])
    func aSoleNodeNeedsNoListenerForControllers(text: String) throws {
        let settings = try settings(text)
        #expect(settings.isSole && settings.controller == nil)
        #expect(settings.roles == [.broker, .controller])
        #expect(settings.warnings == [])
        #expect(settings.clusterID == nil)
    }

    @Test func aSoleNodesControllerListenerIsUsedWhereItIsListed() throws {
        let settings = try settings(
            """
            listeners=PLAINTEXT://:9092,CONTROLLER://:9093
            controller.listener.names=CONTROLLER
            """)
        #expect(settings.isSole && settings.warnings == [])
        #expect(settings.listeners.last?.isController == true)
        #expect(settings.controller?.listener == "CONTROLLER")
        #expect(settings.controller?.securityProtocol == .plaintext)
    }

    @Test func theFileThatKafkaComesWithIsOfASoleNode() throws {
        let file = """
            process.roles=broker,controller
            controller.quorum.bootstrap.servers=localhost:9093
            listeners=PLAINTEXT://:9092,CONTROLLER://:9093
            inter.broker.listener.name=PLAINTEXT
            advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
            controller.listener.names=CONTROLLER

            """
        #expect(try settings(file).isSole)
        #expect(try !settings(file + "millrace.cluster.id=c").isSole)
        let other = "controller.quorum.bootstrap.servers=localhost:9093,b:9093"
        #expect(try !settings(file + other).isSole)
    }

    @Test func aBrokerKnowsWhereControllersAre() throws {
        let settings = try settings("process.roles=broker\n\(Self.controllers)")
        #expect(settings.roles == .broker && !settings.isSole)
        #expect(
            settings.quorum.bootstrap == [
                .init(host: "a", port: 9093), .init(host: "::1", port: 9093),
            ])
        #expect(settings.quorum.bootstrap.map(\.description) == ["a:9093", "[::1]:9093"])
        #expect(settings.controller?.listener == "CONTROLLER")
        #expect(settings.interBroker?.listener == "PLAINTEXT")
    }

    @Test func aControllerAloneHasNoListenerForClients() throws {
        let settings = try settings(
            """
            process.roles=controller
            listeners=CONTROLLER://:9093
            controller.quorum.voters=1@a:9093,2@b:9094
            controller.listener.names=CONTROLLER
            """)
        #expect(settings.roles == .controller && !settings.isSole)
        #expect(settings.listeners.map(\.isController) == [true])
        #expect(settings.interBroker == nil && settings.interBrokerListener == "")
        #expect(settings.quorum.voters.map(\.id) == [NodeID(1), NodeID(2)])
        #expect(settings.quorum.voters.last?.address == .init(host: "b", port: 9094))
    }

    @Test(arguments: [
        ("process.roles=broker", "either controller.quorum.bootstrap.servers must contain"),
        ("process.roles=broker,broker", "Duplicate role names"),
        ("process.roles=", "process.roles is empty"),
        ("process.roles=broker\ncontroller.quorum.voters=2@a:1", "at least one value when running"),
        ("process.roles=broker\ncontroller.quorum.voters=1@a:1", "must not be included"),
        ("controller.quorum.voters=2@a:1,3@b:1", "must be included in the set of voters"),
        ("controller.quorum.voters=1@a:1,2@b:1", "at least one value appearing in the"),
        ("controller.quorum.bootstrap.servers=a:1", "at least one value appearing in the"),
        (
            "process.roles=broker\nlisteners=PLAINTEXT://:1,CONTROLLER://:2\n\(controllers)",
            "must not contain a value appearing in the 'listeners'"
        ),
        (
            "process.roles=controller\nlisteners=PLAINTEXT://:1,CONTROLLER://:2\n\(controllers)",
            "must only contain KRaft controller listeners"
        ),
        ("listeners=CONTROLLER://:2\n\(controllers)", "at least one broker advertised listener"),
        ("controller.quorum.voters=a:1", "{id}@{host}:{port}"),
        ("controller.quorum.voters=1@:1,2@b:1", "has no host"),
        ("controller.quorum.voters=1@a:1,1@b:1", "is listed more than once"),
        ("controller.quorum.bootstrap.servers=a", "does not end in a port"),
    ])
    func rolesWithoutWhatTheyNeedAreRefused(text: String, reason: String) {
        #expect(refusal(text).contains(reason), "\(text): \(refusal(text))")
    }

    @Test func controllersArePlainTextByDefaultOnlyInAClusterWithoutTLS() throws {
        let listeners = "listeners=PLAINTEXT://:1,SSL://:2,CONTROLLER://:3\n"
        let text = listeners + Self.controllers + Self.certificate
        #expect(refusal(text).contains("no security protocol defined for listener CONTROLLER"))
        let broker = "process.roles=broker\nlisteners=SSL://:2\n"
        #expect(
            refusal(broker + Self.controllers + Self.certificate)
                .hasPrefix("Controller listener with name CONTROLLER"))
    }

    @Test func linksToOthersUseTheCertificateOfTheListener() throws {
        let settings = try settings(
            Self.controllers + Self.certificate
                + """
                listeners=PLAINTEXT://:1,INTERNAL://:2,CONTROLLER://:3
                listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:SSL,CONTROLLER:SSL
                inter.broker.listener.name=internal
                listener.name.controller.ssl.client.auth=required
                listener.name.controller.millrace.ssl.ca.file=/c/controllers.crt
                """)
        let (broker, controller) = (settings.interBroker, settings.controller)
        #expect(broker?.listener == "INTERNAL" && settings.interBrokerListener == "INTERNAL")
        #expect(broker?.tls?.authorities == .file("/c/ca.crt"))
        #expect(broker?.tls?.certificateChain == .file("/c/node.crt"))
        #expect(broker?.tls?.clientAuthentication == TLSSettings.ClientAuthentication.none)
        #expect(controller?.tls?.authorities == .file("/c/controllers.crt"))
        #expect(controller?.tls == settings.listeners.last?.tls)
        #expect(controller?.tls?.clientAuthentication == .required)
    }

    @Test func timesAndSizesOfTheClusterAreRead() throws {
        let defaults = try settings("")
        #expect(defaults.quorum.fetchTimeout == .seconds(2))
        #expect(defaults.quorum.electionTimeout == .seconds(1))
        #expect(defaults.quorum.sessionTimeout == .seconds(9))
        #expect(defaults.quorum.shutsDownControlled && defaults.elections.returnsLeadership)
        #expect(defaults.replication.lagMax == .seconds(30))
        let given = try settings(
            """
            controller.quorum.fetch.timeout.ms=1
            controller.quorum.election.timeout.ms=2
            controller.quorum.request.timeout.ms=3
            controlled.shutdown.enable=false
            replica.fetch.wait.max.ms=4
            replica.fetch.min.bytes=7
            replica.fetch.max.bytes=8
            replica.fetch.response.max.bytes=9
            replica.fetch.backoff.ms=10
            auto.leader.rebalance.enable=false
            leader.imbalance.check.interval.seconds=9223372036854775807
            unclean.leader.election.enable=true
            millrace.cluster.id=abc
            """)
        #expect(given.warnings == [])
        let quorum = given.quorum
        #expect(
            [
                quorum.fetchTimeout, quorum.electionTimeout, quorum.requestTimeout,
                given.replication.fetchWaitMax,
            ] == (1...4).map { .milliseconds($0) })
        #expect(given.replication.fetchBytesMin == 7 && given.replication.fetchBytesMax == 8)
        #expect(given.replication.fetchResponseBytesMax == 9)
        #expect(given.replication.fetchBackoff == .milliseconds(10))
        #expect(!quorum.shutsDownControlled && !given.elections.returnsLeadership)
        #expect(given.elections.allowsUnclean && given.clusterID == "abc")
        #expect(given.elections.imbalanceCheckInterval == .seconds(1 << 31))
    }
}
