/// The transfer limits of a broker, in bytes per second. `Int64.max` disables a throttle.
package struct ReplicationRates: Sendable, Equatable {
    /// Applies to the replicas that a reassignment adds, separately for sending and receiving.
    package var reassignment = Int64.max
    /// Applies to the replicas in a topic's `leader.replication.throttled.replicas`.
    package var leader = Int64.max
    /// Applies to the replicas in a topic's `follower.replication.throttled.replicas`.
    package var follower = Int64.max
    /// Applies to uploads to the remote store.
    package var upload = Int64.max
    /// Applies to downloads from the remote store.
    package var download = Int64.max

    package init() {}

    package init(_ view: BrokerConfigView) {
        func throttle(_ name: String) -> Int64 {
            guard let text = view.ofBroker[name] ?? view.ofAllBrokers[name],
                case .integer(let rate)? = try? ConfigTable.throttles[name]?.parseDynamic(text)
            else { return .max }
            return rate
        }
        if case .integer(let rate)? = view.value("millrace.reassignment.rate") {
            reassignment = rate
        }
        if case .integer(let rate)? = view.value("remote.log.manager.copy.max.bytes.per.second") {
            upload = rate
        }
        if case .integer(let rate)? = view.value("remote.log.manager.fetch.max.bytes.per.second") {
            download = rate
        }
        leader = throttle("leader.replication.throttled.rate")
        follower = throttle("follower.replication.throttled.rate")
    }
}
