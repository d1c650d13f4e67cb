internal import Coordinators
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

/// Requests to group coordinators.
typealias GroupRequests = CoordinatorRequests<GroupCoordinator>

extension CoordinatorRequests<GroupCoordinator> {
    /// Asks the coordinators of groups.
    func ask(
        _ requests: [(group: String, GroupRequest)], _ context: RequestContext, _ shard: Shard,
        finish: @escaping (Shard, [GroupResponse]) -> Void
    ) {
        let client = context.groupClient
        let calls = requests.map { (key: $0.group, GroupCall($0.1, by: client)) }
        ask(calls, shard) { shard, answers in
            // Nobody coordinates a group without a name, which is the better word.
            let named = zip(requests, answers).map { asked, answer in
                asked.group.isEmpty && asked.1.needsGroupName && answer == .failed(.notCoordinator)
                    ? .failed(.invalidGroupId) : answer
            }
            finish(shard, named)
        }
    }

    /// Tells the coordinators of members whose connection is closed.
    func disconnected(_ members: Set<JobMember>, _ shard: Shard) {
        let client = GroupClient(id: "", host: "")
        let calls = members.sorted { $0.member < $1.member }.map {
            let request = GroupRequest.disconnected(group: $0.group, member: $0.member)
            return (key: $0.group, GroupCall(request, by: client))
        }
        ask(calls, shard) { _, _ in }
    }

    /// Asks all coordinators of this node.
    func askAll(
        _ request: GroupRequest, _ context: RequestContext, _ shard: Shard,
        finish: @escaping (Shard, [GroupResponse]) -> Void
    ) {
        askAll(GroupCall(request, by: context.groupClient), shard, finish: finish)
    }
}

extension RequestContext {
    fileprivate var groupClient: GroupClient {
        GroupClient(id: clientID ?? "", host: connection.clientHost)
    }
}

extension GroupCoordinator: ShardCoordinator {
    static var topic: String { InternalTopic.consumerOffsets }

    static func maker(for shard: Shard) -> () -> GroupCoordinator {
        var settings = GroupSettings(shard.identity.settings.groups)
        settings.mutations = shard.identity.brokenRules.transactions
        if let environment = shard.groupEnvironment {
            settings.consumer = ConsumerGroupSettings(environment.consumer)
            settings.consumer.mutation = shard.identity.brokenRules.groups
        }
        let makeRandom = shard.makeRandom
        return { [settings] in
            GroupCoordinator(settings: settings, generator: makeRandom())
        }
    }

    static func timer(partition: Int32) -> ShardTimer { .groups(partition: partition) }
    static func message(_ call: CoordinatorCall<Self>) -> ShardMessage { .group(call) }
    static func message(_ answer: CoordinatorAnswer<Self>) -> ShardMessage { .grouped(answer) }

    static func environment(of shard: Shard) -> GroupEvent? {
        shard.groupEnvironment.map { .environment($0) }
    }

    static func events(deleted topic: String) -> [GroupEvent] { [.topicsDeleted([topic])] }

    /// Topics that were deleted meanwhile leave offsets that a topic of the same name must not
    /// inherit.
    func missedEvents(_ view: MetadataView) -> [GroupEvent] {
        topicsWithOffsets.map { topic in
            view.image.topicIDs[topic].map { .topicReplaced(topic, by: $0.uuid) }
                ?? .topicsDeleted([topic])
        }
    }

    private static func findLogStarts(
        of partitions: [NamedPartition], for term: CoordinatorTerm, _ shard: Shard
    ) {
        let known = partitions.compactMap { name in
            shard.topics.id(of: name.topic, name.index).map {
                (name: name, id: TopicPartition(topic: $0, index: name.index))
            }
        }
        LeaderOffsets.find(.earliest, of: known.map(\.id), shard) { shard, found in
            let starts = known.reduce(into: [NamedPartition: Int64]()) {
                $0[$1.name] = found[$1.id]
            }
            // The coordinator may still be in the step that has asked.
            shard.shares.enqueue { $0.groupCoordinators.tell(.logStarts(starts), to: term, $0) }
        }
    }

    static func carryOut(_ order: GroupOrder, for term: CoordinatorTerm, _ shard: Shard) {
        switch order {
        case .append(let records, let change, let producer):
            shard.groupCoordinators.append(records, change, in: producer, to: term.partition, shard)
        case .changeShareState(let group, let calls):
            shard.shares.changeShareState(of: group, calls, for: term, shard)
        case .findLogStarts(let partitions): findLogStarts(of: partitions, for: term, shard)
        case .warnTooLarge(let group, let bytes, let limit):
            shard.log.warn(
                "a group's state is too large to be stored, so its rebalance or request fails: "
                    + (shard.groupEnvironment?.sizeAdvice ?? ""),
                code: "group.size",
                ["group": .text(group), "bytes": LogValue(bytes), "limit": LogValue(limit)])
        case .warnRegexSkipped(let group, let member):
            shard.log.warn(
                "a regex subscription is too expensive to match against the cluster's topics, so "
                    + "it keeps its previous topics: simplify the expression",
                code: "group.regex", ["group": .text(group), "member": .text(member)])
        case .logRemoval(let group, let member, let client, let reason):
            shard.log.info(
                "removed a member from a consumer group",
                [
                    "group": .text(group), "member": .text(member), "client": .text(client),
                    "reason": .text(reason.rawValue),
                ])
        }
    }
}

extension GroupSettings {
    /// As the node's settings say.
    fileprivate init(_ groups: NodeSettings.Groups) {
        self.init()
        sessionTimeoutMin = groups.sessionTimeoutMin
        jobSessionTimeoutMin = groups.jobSessionTimeoutMin
        sessionTimeoutMax = groups.sessionTimeoutMax
        initialRebalanceDelay = groups.initialRebalanceDelay
        membersMax = groups.membersMax
        offsetMetadataBytesMax = groups.offsetMetadataBytesMax
        offsetsRetention = groups.offsetsRetention
        keepsOffsetsInLog = groups.keepsOffsetsInLog
        offsetsRetentionCheckInterval = groups.offsetsRetentionCheckInterval
    }
}
