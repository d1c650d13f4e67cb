internal import MillraceBase

extension NodeSettings {
    /// The metadata quorum, and the life of brokers in it.
    package struct Quorum: Sendable {
        /// `controller.quorum.voters`; empty where the voters stand in the log.
        package var voters: [StaticVoter]
        /// `controller.quorum.bootstrap.servers`: where the leader is asked for.
        package var bootstrap: [Address]
        package var fetchTimeout: Duration
        package var electionTimeout: Duration
        package var requestTimeout: Duration
        package var snapshotAfterBytes: Int64
        package var snapshotAfter: Duration?
        package var heartbeatInterval: Duration
        package var sessionTimeout: Duration
        /// Whether a broker that stops hands its partitions over first.
        package var shutsDownControlled: Bool
    }

    /// How followers fetch, and when they count as in sync.
    package struct Replication: Sendable {
        package var lagMax: Duration
        package var fetchWaitMax: Duration
        package var fetchBytesMin: Int
        /// Of one partition.
        package var fetchBytesMax: Int
        package var fetchResponseBytesMax: Int
        package var fetchBackoff: Duration
        /// Whether `replica.selector.class` lets consumers fetch from followers in their rack.
        package var selectsByRack = false

        static let rackSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
        static let leaderSelector = "org.apache.kafka.common.replica.LeaderSelector"
    }

    /// Who leads partitions, as far as the controller chooses.
    package struct Elections: Sendable {
        package var returnsLeadership: Bool
        package var imbalanceCheckInterval: Duration
        /// As the file has it: the cluster's and a topic's own settings may say otherwise.
        package var allowsUnclean: Bool
    }
}

extension NodeSettings.Quorum {
    init(_ config: ServerConfig) throws(ConfigError) {
        (voters, bootstrap) = ([], [])
        for text in config.list("controller.quorum.voters") {
            let voter = try NodeSettings.StaticVoter(text)
            if voters.contains(where: { $0.id == voter.id }) {
                throw ConfigError(
                    "controller.quorum.voters: node \(voter.id.rawValue) is listed more than once")
            }
            voters.append(voter)
        }
        let servers = "controller.quorum.bootstrap.servers"
        for text in config.list(servers) {
            bootstrap.append(try NodeSettings.Address(text, key: servers))
        }
        fetchTimeout = config.milliseconds("controller.quorum.fetch.timeout.ms")
        electionTimeout = config.milliseconds("controller.quorum.election.timeout.ms")
        requestTimeout = config.milliseconds("controller.quorum.request.timeout.ms")
        snapshotAfterBytes =
            config.integer("metadata.log.max.record.bytes.between.snapshots") ?? 20 << 20
        let interval = config.int("metadata.log.max.snapshot.interval.ms")
        snapshotAfter = interval == 0 ? nil : .milliseconds(interval)
        heartbeatInterval = config.milliseconds("broker.heartbeat.interval.ms")
        sessionTimeout = config.milliseconds("broker.session.timeout.ms")
        shutsDownControlled = config.boolean("controlled.shutdown.enable")
    }
}

extension NodeSettings.Replication {
    init(_ config: ServerConfig) {
        lagMax = config.milliseconds("replica.lag.time.max.ms")
        fetchWaitMax = config.milliseconds("replica.fetch.wait.max.ms")
        fetchBytesMin = config.int("replica.fetch.min.bytes")
        fetchBytesMax = config.int("replica.fetch.max.bytes")
        fetchResponseBytesMax = config.int("replica.fetch.response.max.bytes")
        selectsByRack = config.text("replica.selector.class") == Self.rackSelector
        fetchBackoff = config.milliseconds("replica.fetch.backoff.ms")
    }
}

extension NodeSettings.Elections {
    init(_ config: ServerConfig) {
        returnsLeadership = config.boolean("auto.leader.rebalance.enable")
        let seconds = config.int("leader.imbalance.check.interval.seconds")
        // A Duration holds no more seconds than this without a trap where it is added to a time.
        imbalanceCheckInterval = .seconds(min(seconds, 1 << 31))
        allowsUnclean = config.boolean("unclean.leader.election.enable")
    }
}
