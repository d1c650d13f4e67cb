internal import MillraceBase

/// The effective broker settings for groups that use the consumer protocol (KIP-848).
package struct ConsumerGroupConfig: Sendable, Equatable {
    /// Whether `group.coordinator.rebalance.protocols` lists `consumer`.
    package var isEnabled: Bool
    package var sessionTimeoutMs: Int
    package var heartbeatIntervalMs: Int
    package var assignmentIntervalMs: Int
    /// The ranges that apply to a group's own settings.
    package var sessionTimeoutBounds: ClosedRange<Int>
    package var heartbeatIntervalBounds: ClosedRange<Int>
    package var assignmentIntervalBounds: ClosedRange<Int>
    package var regexRefreshIntervalMs: Int
    package var membersMax: Int
    /// The names of the enabled assignors, the default first. Never empty.
    package var assignors: [String]
    /// `group.consumer.migration.policy`, in lower case.
    package var migrationPolicy: String

    static let assignorsKey = "group.consumer.assignors"
    private static let builtInAssignors = ["uniform", "range"]

    package init(_ view: BrokerConfigView) {
        func integer(_ suffix: String) -> Int {
            guard case .integer(let value)? = view.value("group.consumer.\(suffix)") else {
                return 0
            }
            return Int(clamping: value)
        }
        func bounds(_ suffix: String) -> ClosedRange<Int> {
            let low = integer("min.\(suffix)")
            return low...max(low, integer("max.\(suffix)"))
        }
        isEnabled = view.fixed.list("group.coordinator.rebalance.protocols").contains {
            $0.lowercased() == "consumer"
        }
        sessionTimeoutMs = integer("session.timeout.ms")
        heartbeatIntervalMs = integer("heartbeat.interval.ms")
        assignmentIntervalMs = integer("assignment.interval.ms")
        sessionTimeoutBounds = bounds("session.timeout.ms")
        heartbeatIntervalBounds = bounds("heartbeat.interval.ms")
        assignmentIntervalBounds = bounds("assignment.interval.ms")
        regexRefreshIntervalMs = integer("regex.refresh.interval.ms")
        membersMax = integer("max.size")
        var seen: Set<String> = []
        assignors = view.fixed.list(Self.assignorsKey).compactMap(Self.assignor)
            .filter { seen.insert($0).inserted }
        if assignors.isEmpty { assignors = Self.builtInAssignors }
        migrationPolicy = view.fixed.text("group.consumer.migration.policy")?.lowercased() ?? ""
    }

    /// The built-in assignor with this name or Kafka class name.
    static func assignor(_ entry: String) -> String? {
        switch entry {
        case "uniform", "org.apache.kafka.coordinator.group.assignor.UniformAssignor": "uniform"
        case "range", "org.apache.kafka.coordinator.group.assignor.RangeAssignor": "range"
        default: nil
        }
    }
}
