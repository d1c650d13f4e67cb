import Settings
import Testing

/// The `group.consumer.*` settings of a broker.
@Suite struct ConsumerGroupConfigTests {
    @Test func kafkaClassNamesSelectAssignors() throws {
        let range = "org.apache.kafka.coordinator.group.assignor.RangeAssignor"
        let config = try ServerConfig(overrides: ["group.consumer.assignors=\(range)"])
        #expect(ConsumerGroupConfig(BrokerConfigView(fixed: config)).assignors == ["range"])
    }

    @Test func theHeartbeatIntervalStaysBelowTheSessionTimeout() throws {
        let config = try ServerConfig(overrides: ["group.consumer.session.timeout.ms=3000"])
        #expect(ConsumerGroupConfig(BrokerConfigView(fixed: config)).heartbeatIntervalMs == 1_000)
        #expect(config.warnings.count { $0.contains("group.consumer.heartbeat.interval.ms") } == 1)
    }

    @Test func anExplicitMinimumSessionAlsoAppliesToJobs() throws {
        func minimum(_ overrides: [String]) throws -> Duration {
            try NodeSettings(ServerConfig(overrides: ["node.id=1"] + overrides))
                .groups.jobSessionTimeoutMin
        }
        #expect(try minimum([]) == .seconds(1))
        #expect(try minimum(["group.min.session.timeout.ms=6000"]) == .seconds(6))
    }

    @Test func theAssignmentIntervalIsDynamic() throws {
        let view = BrokerConfigView(
            fixed: try ServerConfig(), ofAllBrokers: ["group.consumer.assignment.interval.ms": "5"])
        #expect(ConsumerGroupConfig(view).assignmentIntervalMs == 5)
    }
}
