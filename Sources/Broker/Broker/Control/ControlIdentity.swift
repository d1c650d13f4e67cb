package import Metadata
internal import MillraceAuth
package import MillraceBase
package import Raft
package import Settings

/// Where a listener of this node is reached, as the broker registers it.
package struct RegisteredListener: Sendable, Equatable {
    package var name: String
    package var host: String
    package var port: UInt16
    package var securityProtocol: SecurityProtocol

    package init(
        name: String, host: String, port: UInt16, securityProtocol: SecurityProtocol
    ) {
        (self.name, self.host, self.port) = (name, host, port)
        self.securityProtocol = securityProtocol
    }
}

/// What the control loop is, for as long as the node runs.
package struct ControlIdentity: Sendable {
    package var settings: NodeSettings
    package var clusterID: String
    /// Of every data directory.
    package var directoryIDs: [Uuid]
    /// The kernel's, drawn at each boot.
    package var bootID: String
    /// Where clients and other brokers reach this node.
    package var listeners: [RegisteredListener]
    /// Where other controllers, and brokers that ask the controller, reach it.
    package var controllerListeners: [RegisteredListener]
    package var shardCount: Int
    /// What `bootstrap.checkpoint` holds.
    package var bootstrap: [MetadataRecord]
    /// What the quorum's node is told to be.
    package var quorum: QuorumConfig
    /// `controller.quorum.bootstrap.servers`, by the numbers that stand for their unknown ids.
    package var bootstrapAddresses: [NodeID: PeerAddress] = [:]
    /// In a simulation.
    package var brokenRules = BrokenRules()
    /// Of the controller's own decisions, in a simulation; nil: as usual.
    package var metadataBatchMax: Int?

    /// - Parameters:
    ///   - directoryID: of the directory that holds the metadata log.
    ///   - controllerListeners: where other controllers reach this node.
    ///   - mayVote: the directory was formatted to vote, or has voted. One that was found empty has
    ///     forgotten its votes: it reads along, whatever the settings say.
    package init(
        settings: NodeSettings, clusterID: String, directoryID: Uuid, bootID: String,
        listeners: [RegisteredListener], controllerListeners: [RegisteredListener],
        shardCount: Int, bootstrap: [MetadataRecord], mayVote: Bool
    ) {
        (self.settings, self.clusterID) = (settings, clusterID)
        (directoryIDs, self.bootID) = ([directoryID], bootID)
        (self.listeners, self.shardCount) = (listeners, shardCount)
        self.controllerListeners = controllerListeners
        self.bootstrap = bootstrap
        let me = Voter(
            key: ReplicaKey(id: settings.nodeID, directory: directoryID),
            endpoints: controllerListeners.map {
                Raft.Endpoint(name: $0.name, host: $0.host, port: $0.port)
            })
        quorum = QuorumConfig(me: me)
        quorum.isController = settings.roles.contains(.controller)
        quorum.staticVoters = settings.quorum.voters.map { voter in
            Voter(
                key: ReplicaKey(id: voter.id, directory: .zero),
                endpoints: [
                    Raft.Endpoint(
                        name: settings.controller?.listener ?? "", host: voter.address.host,
                        port: voter.address.port)
                ])
        }
        if settings.isSole, quorum.staticVoters.isEmpty {
            quorum.staticVoters = [
                Voter(key: ReplicaKey(id: settings.nodeID, directory: .zero), endpoints: [])
            ]
        }
        var known = settings.quorum.bootstrap
        if !mayVote, !settings.isSole {
            if quorum.isController, settings.formatsEmptyDirectory {
                quorum.foundingVoters = quorum.staticVoters
            }
            quorum.staticVoters = []
            known += settings.quorum.voters.map(\.address)
        }
        for (index, address) in known.enumerated()
        where !controllerListeners.contains(where: {
            $0.host == address.host && $0.port == address.port
        }) {
            // Below −1, which is nobody.
            let id = NodeID(Int32(clamping: -2 - index))
            quorum.bootstrap.append(id)
            bootstrapAddresses[id] = PeerAddress(
                .controllers, host: address.host, port: address.port)
        }
        quorum.timing.fetchTimeout = settings.quorum.fetchTimeout
        // An idle leader must answer before its followers lose patience.
        quorum.timing.fetchWait = min(
            quorum.timing.fetchWait, settings.quorum.fetchTimeout / 4)
        quorum.timing.electionTimeout = settings.quorum.electionTimeout
        quorum.timing.requestTimeout = settings.quorum.requestTimeout
        quorum.snapshotBytes = Int(clamping: settings.quorum.snapshotAfterBytes)
        quorum.snapshotInterval = settings.quorum.snapshotAfter ?? .zero
    }

    /// The features that this node lists when it registers.
    var registeredFeatures: [(name: String, levels: ClosedRange<Int16>)] {
        if let release = settings.imitatedRelease { return release.features }
        let tiering = (name: TieringFeature.name, levels: Int16(0)...1)
        return Bootstrap.registeredFeatures + (settings.remote == nil ? [] : [tiering])
    }

    /// Lets the size of the cluster decide the replication settings that are not set. Internal
    /// topics are created once, so they follow it only if the settings announce all brokers.
    private func chooseUnsetReplication(_ controller: inout ControllerSettings) {
        let config = settings.config
        controller.hasDefaultMinInSync =
            config.explicit["min.insync.replicas"] == nil
            && config.boolean("millrace.default.min.isr")
        guard settings.roles == [.broker, .controller] else { return }

        controller.announcedBrokers = settings.isSole ? 1 : settings.quorum.voters.count
        guard controller.announcedBrokers > 0 else { return }

        let offsets = "offsets.topic.replication.factor"
        let keys = [
            InternalTopic.consumerOffsets: [offsets],
            InternalTopic.transactionState: ["transaction.state.log.replication.factor"],
            InternalTopic.shareGroupState: [
                offsets, "share.coordinator.state.topic.replication.factor",
            ],
        ]
        let unset = keys.filter { $0.value.allSatisfy { config.explicit[$0] == nil } }
        controller.fittedTopics = Set(unset.keys)
    }

    /// What the controller is told by these settings.
    var controllerSettings: ControllerSettings {
        var controller = ControllerSettings(clusterID: clusterID)
        controller.mutations = brokenRules.controller
        controller.imitatesKafka = settings.imitatedRelease != nil
        if controller.imitatesKafka { controller.mutations = .init([.declineIsFinal]) }
        if let metadataBatchMax { controller.batchMax = metadataBatchMax }
        controller.partitions = settings.partitionsDefault
        controller.replicationFactor = settings.replicationFactorDefault
        controller.minInSync = settings.config.int("min.insync.replicas")
        if !controller.imitatesKafka { chooseUnsetReplication(&controller) }
        controller.deletesTopics = settings.deletesTopics
        controller.allowsUnclean = settings.elections.allowsUnclean
        controller.sessionTimeout = settings.quorum.sessionTimeout
        controller.restartTimeoutMin = min(quorum.timing.majorityTimeout, .seconds(3))
        controller.interBrokerListener = settings.interBrokerListener
        controller.restoresPreferred = settings.elections.returnsLeadership
        controller.reviewInterval = settings.elections.imbalanceCheckInterval
        controller.hasAuthorizer = settings.security.authorization.isEnabled
        let tokens = settings.security.tokens
        controller.tokens.secretKey = tokens.secretKey
        controller.tokens.superUsers = settings.security.authorization.superUsers
        controller.tokens.lifetimeMax = tokens.lifetimeMax
        controller.tokens.renewalPeriod = tokens.renewalPeriod
        controller.tokens.expiryCheckInterval = tokens.expiryCheckInterval
        controller.addShareStateTopic(settings)
        let groups = settings.groups
        controller.internalTopics[InternalTopic.consumerOffsets] =
            ControllerSettings.InternalTopic(
                partitions: groups.offsetsTopicPartitions,
                replicationFactor: groups.offsetsTopicReplicationFactor,
                configs: [
                    ("cleanup.policy", "compact"), ("compression.type", "producer"),
                    ("segment.bytes", String(groups.offsetsTopicSegmentBytes)),
                ])
        controller.internalTopics[InternalTopic.transactionState] =
            ControllerSettings.InternalTopic(
                partitions: Int32(
                    clamping: settings.config.int("transaction.state.log.num.partitions")),
                replicationFactor: Int16(
                    clamping: settings.config.int("transaction.state.log.replication.factor")),
                configs: [
                    ("cleanup.policy", "compact"), ("compression.type", "uncompressed"),
                    (
                        "segment.bytes",
                        String(settings.config.int("transaction.state.log.segment.bytes"))
                    ),
                    (
                        "min.insync.replicas",
                        String(settings.config.int("transaction.state.log.min.isr"))
                    ),
                    ("unclean.leader.election.enable", "false"),
                ])
        return controller
    }
}
