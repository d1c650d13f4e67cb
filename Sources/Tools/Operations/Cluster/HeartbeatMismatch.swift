/// Brokers whose heartbeat interval does not fit the session timeout of a controller.
struct HeartbeatMismatch {
    private static let interval = "broker.heartbeat.interval.ms"
    private static let timeout = "broker.session.timeout.ms"

    let nodes: [Int32]
    let what: String
    let remedy: String

    /// Returns nil if all settings fit. Dedicated controllers report no settings.
    /// - Parameter settings: By broker.
    init?(_ settings: [Int32: [String: String]]) {
        let sessions = settings.compactMap { id, values -> (timeout: Int, node: Int32)? in
            guard values["process.roles"]?.contains("controller") == true else { return nil }
            return values[Self.timeout].flatMap { Int($0) }.map { ($0, id) }
        }
        guard let shortest = sessions.min(by: { $0 < $1 }) else { return nil }
        let intervals = settings.compactMapValues { $0[Self.interval].flatMap { Int($0) } }
            .filter { $0.value >= shortest.timeout }
        guard let longest = intervals.values.max() else { return nil }
        nodes = intervals.keys.sorted()
        what =
            "\(Self.interval)=\(longest) on \(nodeList(nodes)) is not below "
            + "\(Self.timeout)=\(shortest.timeout) on controller \(shortest.node), so brokers can "
            + "be fenced repeatedly"
        remedy =
            "give all nodes the same values of these two settings, and restart the changed ones"
    }
}
