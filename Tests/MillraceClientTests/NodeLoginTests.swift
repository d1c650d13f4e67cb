import Foundation
import MillraceAuth
import MillraceClient
import MillraceClientCore
import TestSupport
import Testing

/// Nodes that log in to each other with SASL, in sessions that last 1.5 seconds.
@Suite struct NodeLoginTests {
    private static let jaas =
        "org.apache.kafka.common.security.plain.PlainLoginModule required "
        + #"username="node" password="pw" user_node="pw";"#
    private static let config = [
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,MTLS:SSL,SASL:SASL_PLAINTEXT,"
            + "SASL_SSL:SASL_SSL,INTERNAL:SASL_SSL,CONTROLLER:SASL_SSL",
        "sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
        "listener.name.controller.sasl.enabled.mechanisms=PLAIN",
        "listener.name.internal.plain.sasl.jaas.config=\(jaas)",
        "listener.name.controller.plain.sasl.jaas.config=\(jaas)",
        "super.users=User:admin;User:node", "connections.max.reauth.ms=1500",
    ]

    @Test func replicationContinuesAcrossReauthentication() async throws {
        let cluster = try await LocalNode.start(secure: true, nodes: 3, config: Self.config)
        await #expect(throws: Never.self) { try await replicate(on: cluster.description) }
        await cluster.remove()
    }

    private func replicate(on cluster: LocalNode.Description) async throws {
        var settings = try ClientSettings(bootstrap: try #require(cluster.bootstrap.saslPlaintext))
        let password = try #require(cluster.users?["admin"]?.passwordFile)
        settings.useSASL(.password(user: "admin", password: .file(password)))
        let admin = try await Admin.open(settings)
        try await admin.createTopic(NewTopic("replicated", partitions: 3, replicationFactor: 3))
        await admin.close()
        let producer = try await Producer.open(settings)
        let end = ContinuousClock.now + .seconds(2.5)
        var sent: Int32 = 0
        while ContinuousClock.now < end || sent < 3 {
            _ = try await producer.send(
                ProducerRecord(topic: "replicated", partition: sent % 3, value: [1]))
            sent += 1
        }
        await producer.close()
        let log = try cluster.nodes.map { try String(contentsOfFile: $0.logFile, encoding: .utf8) }
            .joined()
        #expect(log.contains(#""listener":"INTERNAL","mechanism":"PLAIN","result":"success""#))
        #expect(!log.contains(#""result":"failure""#))
    }
}
