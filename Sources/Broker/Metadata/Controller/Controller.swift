internal import BrokerProtocol
package import MillraceBase
internal import MillraceProtocol

/// What the controller is told by the node's settings.
package struct ControllerSettings: Sendable {
    /// How a topic of Kafka's own is made.
    package struct InternalTopic: Sendable {
        package var partitions: Int32
        package var replicationFactor: Int16
        package var configs: [(name: String, value: String)]

        package init(
            partitions: Int32, replicationFactor: Int16, configs: [(name: String, value: String)]
        ) {
            (self.partitions, self.replicationFactor) = (partitions, replicationFactor)
            self.configs = configs
        }
    }

    package var clusterID: String
    /// `kraft.version`: 1 if the log states the voters, 0 if the configuration does.
    package var quorumLevel: Int16 = 0
    /// `num.partitions`.
    package var partitions: Int32 = 1
    /// `default.replication.factor`; nil if it is not set.
    package var replicationFactor: Int16? = 1
    /// How many brokers the settings announce, some of which may not have registered yet.
    package var announcedBrokers = 0
    /// The internal topics whose replication factor follows the number of brokers.
    package var fittedTopics: Set<String> = []
    /// Whether the node's settings leave the minimum ISR to the number of replicas.
    package var hasDefaultMinInSync = false
    /// `min.insync.replicas`, where neither topic nor cluster says.
    package var minInSync = 1
    /// `delete.topic.enable`.
    package var deletesTopics = true
    /// By name: `__consumer_offsets`, `__transaction_state`.
    package var internalTopics: [String: InternalTopic] = [:]
    /// `unclean.leader.election.enable`, where neither topic nor cluster says.
    package var allowsUnclean = false
    /// `broker.session.timeout.ms`.
    package var sessionTimeout = Duration.seconds(9)
    /// `inter.broker.listener.name`: where a broker is looked for whose connection has closed.
    package var interBrokerListener = "PLAINTEXT"
    /// How long after a refused connection the next is tried.
    package var dialAgainAfter = Duration.milliseconds(20)
    /// `auto.leader.rebalance.enable`.
    package var restoresPreferred = true
    /// `leader.imbalance.check.interval.seconds`.
    package var reviewInterval = Duration.seconds(300)
    /// How long after a broker came back partitions are given back to it.
    package var reviewDelay = Duration.seconds(5)
    /// How long others are waited for whose logs may be longer than that of who led last.
    package var returnTime: Duration { restartTimeout * 3 }
    /// The lower bound of `restartTimeout`.
    package var restartTimeoutMin = Duration.zero
    /// The unit of the waits for brokers that restart. They protect records, so they do not
    /// shrink with a short session.
    var restartTimeout: Duration { max(sessionTimeout, restartTimeoutMin) }
    /// `metadata.max.idle.interval.ms`; nil: nothing is appended while nothing happens.
    package var idleInterval: Duration?
    /// Whether `authorizer.class.name` is set.
    package var hasAuthorizer = false
    /// `millrace.test.kafka.release`: the controller knows nothing of a takeover, and detects the
    /// end of a broker's process only by its session.
    package var imitatesKafka = false
    package var tokens = TokenSettings()
    package var mutations = ControllerMutations()
    /// How many records of the controller's own decisions one batch has at most: few in a
    /// simulation, where as few partitions are to show what befalls between two batches.
    package var batchMax = ActiveController.batchMax

    package init(clusterID: String) { self.clusterID = clusterID }
}

/// What the control loop knows at the moment of a decision.
package struct DecisionContext: Sendable {
    /// The staged image: all that was decided before, committed or not.
    package var image: ClusterImage
    /// The offset that the first record of this decision will get.
    package var nextOffset: Offset
    package var now: Moment
    /// Whether all who serve know that the broker that asks to shut down leads nothing any more.
    package var isShutdownKnown = true
    /// Where replicas' logs end, of partitions whose logs were compared for this decision.
    var logEnds: [TopicPartition: [NodeID: LogEnd]] = [:]
    /// The voters of the controller quorum, if known.
    var voters: [NodeID]?
    var tokenIndex = TokenIndex()

    package init(image: ClusterImage, nextOffset: Offset, now: Moment) {
        (self.image, self.nextOffset, self.now) = (image, nextOffset, now)
    }
}

/// Records to append, and what to answer when they are committed. Without records the answer may
/// leave when all that was decided before is committed.
package struct Decision: Equatable, Sendable {
    package var records: [MetadataRecord]
    package var reply: ControlReply
    /// Partitions whose new leader may lack something that was committed.
    package var unclean: [String]
    /// Partitions that get a leader once their logs are compared.
    package var contested: [TopicPartition]

    package init(records: [MetadataRecord] = [], reply: ControlReply) {
        (self.records, self.reply, unclean, contested) = (records, reply, [], [])
    }

    /// What an election found, with `first` before it.
    init(
        _ election: LeaderElection, after first: [MetadataRecord] = [], reply: ControlReply = .none
    ) {
        (records, self.reply) = (first + election.records, reply)
        (unclean, contested) = (election.unclean, election.contested)
    }
}

/// A request, or a part of one, that is not granted: Kafka's code and text.
struct Refusal: Error, Equatable {
    var code: ErrorCode
    var text: String?

    init(_ code: ErrorCode, _ text: String?) { (self.code, self.text) = (code, text) }
}

/// Decides changes of the cluster: it reads the staged image and says which records would make the
/// change. It changes nothing itself: what it decided counts once it is replayed.
package struct Controller: Sendable {
    package var settings: ControllerSettings
    package var rules: any ConfigJudging

    package init(settings: ControllerSettings, rules: any ConfigJudging) {
        (self.settings, self.rules) = (settings, rules)
    }

    /// - Parameter random: gives topic ids and where placement begins.
    package func decide(
        _ request: ControlRequest, in context: DecisionContext,
        using random: inout some RandomNumberGenerator
    ) -> Decision {
        precondition(
            !context.image.isInTransaction, "cannot handle a request during a metadata transaction")
        switch request {
        case .createTopics(let request):
            return createTopics(request, context, &random)
        case .deleteTopics(let request, let version):
            return deleteTopics(request, version, context)
        case .createPartitions(let request):
            return createPartitions(request, context, &random)
        case .alterConfigs(let request): return alterConfigs(request, context)
        case .incrementalAlterConfigs(let request):
            return incrementalAlterConfigs(request, context)
        case .allocateProducerIDs(let request): return allocateProducerIDs(request, context)
        case .registerBroker(let request): return registerBroker(request, context)
        case .heartbeat(let request): return heartbeat(request, context)
        case .alterPartition(let request): return alterPartition(request, context)
        case .electLeaders(let request): return electLeaders(request, context)
        case .reassign(let request): return reassign(request, context)
        case .unregisterBroker(let request): return unregisterBroker(request, context)
        case .updateFeatures(let request): return updateFeatures(request, context)
        case .registerController(let request): return registerController(request, context)
        case .admin(let call):
            let context = AdminContext(
                caller: call.caller, settings: settings, image: context.image, now: context.now,
                voters: context.voters, tokenIndex: context.tokenIndex)
            return call.request.decision(in: context, using: &random)
        }
    }

    /// Gives a broker the next thousand producer ids.
    private func allocateProducerIDs(
        _ request: AllocateProducerIdsRequest, _ context: DecisionContext
    ) -> Decision {
        var response = AllocateProducerIdsResponse()
        guard let broker = context.image.brokers[NodeID(request.brokerId)],
            broker.epoch == request.brokerEpoch
        else {
            response.errorCode = ErrorCode.staleBrokerEpoch.rawValue
            return Decision(reply: .allocateProducerIDs(response))
        }
        let start = context.image.nextProducerID
        let (next, overflow) = start.addingReportingOverflow(Int64(Self.producerIDBlock))
        guard !overflow else {
            response.errorCode = ErrorCode.unknownServerError.rawValue
            return Decision(reply: .allocateProducerIDs(response))
        }
        response.producerIdStart = start
        response.producerIdLen = Self.producerIDBlock
        var record = ProducerIdsRecord()
        (record.brokerId, record.brokerEpoch) = (request.brokerId, request.brokerEpoch)
        record.nextProducerId = next
        return Decision(
            records: [.producerIDs(record)], reply: .allocateProducerIDs(response))
    }

    /// How many producer ids a broker gets at a time, as with Kafka.
    static let producerIDBlock: Int32 = 1000
}
