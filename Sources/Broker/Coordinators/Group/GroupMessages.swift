package import BrokerProtocol
package import MillraceBase
package import MillraceProtocol
package import MillraceRecords

/// What group coordinators are asked. Requests about several groups come once for each group.
package enum GroupRequest: Sendable {
    case join(JoinGroupRequest, version: Int16)
    case sync(SyncGroupRequest)
    case heartbeat(HeartbeatRequest)
    case leave(LeaveGroupRequest, version: Int16)
    /// Topics and partitions exist, and a topic has both its name and its id where that is known.
    case commit(OffsetCommitRequest, version: Int16 = 9)
    /// The same as part of a transaction that is open: the offsets count once that is committed.
    case commitInTransaction(OffsetCommitRequest, TransactionCommit)
    /// Committed offsets of one group; nil topics are all.
    /// If they are to be stable, those that an open transaction may change are refused.
    case fetchOffsets(
        group: String, topics: [OffsetTopic]?, requiresStable: Bool = false,
        member: FetchingMember? = nil)
    /// Topics and partitions exist.
    case deleteOffsets(OffsetDeleteRequest)
    case list(ListGroupsRequest)
    case describe(group: String, version: Int16)
    case delete(group: String)
    /// The connection on which a member joined is closed.
    case disconnected(group: String, member: String)
    /// A regex subscription matches only the topics that `mayDescribe` accepts.
    case consumerHeartbeat(
        ConsumerGroupHeartbeatRequest, version: Int16, mayDescribe: TopicPermission)
    case describeConsumerGroup(group: String)
    case share(group: String, ShareGroupRequest)

    /// Whether its group must have a name. Offsets alone are kept under an empty one too.
    package var needsGroupName: Bool {
        switch self {
        case .join, .sync, .heartbeat, .leave, .deleteOffsets, .commitInTransaction: true
        case .consumerHeartbeat, .describeConsumerGroup, .share: true
        case .commit, .fetchOffsets, .list, .describe, .delete, .disconnected: false
        }
    }

    /// Whether the coordinator may append records for it.
    package var mayWrite: Bool {
        switch self {
        case .heartbeat, .fetchOffsets, .list, .describe, .disconnected: false
        case .join, .sync, .leave, .commit, .commitInTransaction, .deleteOffsets, .delete: true
        case .consumerHeartbeat: true
        case .describeConsumerGroup: false
        case .share(_, let request): request.mayWrite
        }
    }
}

/// The member that an OffsetFetch request names (version 9 and later).
package struct FetchingMember: Hashable, Sendable {
    package var id: String?
    package var epoch: Int32

    package init(id: String?, epoch: Int32) { (self.id, self.epoch) = (id, epoch) }
}

/// The transaction in which offsets are committed.
package struct TransactionCommit: Hashable, Sendable {
    /// The transactional id.
    package var id: String
    /// Whether the group joins the transaction by this (transaction.version 2); else it must have
    /// been added before.
    package var joins: Bool
    package var producer: BatchProducer

    package init(id: String, joins: Bool, producer: BatchProducer) {
        (self.id, self.joins, self.producer) = (id, joins, producer)
    }
}

/// Partitions of a topic that committed offsets are asked for.
package struct OffsetTopic: Hashable, Sendable {
    package var name: String
    package var partitions: [Int32]

    package init(name: String, partitions: [Int32]) {
        self.name = name
        self.partitions = partitions
    }
}

/// Committed offsets of a topic, as OffsetFetch tells them; offset −1 if there is none.
package struct FetchedTopic: Hashable, Sendable {
    /// One partition's.
    package struct Partition: Hashable, Sendable {
        package var index: Int32
        package var offset: Int64
        package var leaderEpoch: Int32
        package var metadata: String
        package var errorCode: ErrorCode

        package init(
            index: Int32, offset: Int64, leaderEpoch: Int32, metadata: String,
            errorCode: ErrorCode = .none
        ) {
            (self.index, self.offset) = (index, offset)
            (self.leaderEpoch, self.metadata) = (leaderEpoch, metadata)
            self.errorCode = errorCode
        }
    }

    package var name: String
    package var partitions: [Partition]

    package init(name: String, partitions: [Partition]) {
        self.name = name
        self.partitions = partitions
    }
}

/// What group coordinators answer.
package enum GroupResponse: Equatable, Sendable {
    case join(JoinGroupResponse)
    case sync(SyncGroupResponse)
    case heartbeat(ErrorCode)
    case leave(LeaveGroupResponse)
    /// In the order of the request's partitions.
    case commit([ErrorCode])
    case offsets([FetchedTopic])
    /// In the order of the request's partitions.
    case deletedOffsets([ErrorCode])
    case list([ListGroupsResponse.Group])
    case described(DescribeGroupsResponse.Group)
    case deleted(ErrorCode)
    case consumerHeartbeat(ConsumerGroupHeartbeatResponse)
    case consumerGroup(ConsumerGroupDescribeResponse.Group)
    case share(ShareGroupResponse)
    /// The whole request is refused: the group is not what it says, the coordinator does not serve
    /// now, or it lost its state while the request waited.
    case failed(ErrorCode)
}

/// Who asks.
package struct GroupClient: Hashable, Sendable {
    package var id: String
    /// As Kafka shows it, `/127.0.0.1`.
    package var host: String

    package init(id: String, host: String) {
        self.id = id
        self.host = host
    }
}

/// A request with who asks.
package struct GroupCall: CoordinatorRequest {
    package var request: GroupRequest
    package var client: GroupClient
    package var mayWrite: Bool { request.mayWrite }
    package var needsProof: Bool {
        if case .fetchOffsets(_, _, let isStable, _) = request { isStable } else { false }
    }

    package var promisesChange: Bool {
        switch request {
        case .delete, .deleteOffsets, .share(_, .alterOffsets), .share(_, .deleteOffsets): true
        default: false
        }
    }

    package init(_ request: GroupRequest, by client: GroupClient) {
        (self.request, self.client) = (request, client)
    }
}

extension GroupResponse: CoordinatorResponse {
    package var errorCode: ErrorCode {
        switch self {
        case .heartbeat(let code), .deleted(let code), .failed(let code): code
        case .commit(let codes), .deletedOffsets(let codes): codes.firstFinal
        case .offsets, .list: .none
        case .join(let body): ErrorCode(rawValue: body.errorCode)
        case .sync(let body): ErrorCode(rawValue: body.errorCode)
        case .leave(let body) where body.errorCode != 0: ErrorCode(rawValue: body.errorCode)
        case .leave(let body): body.members.map { ErrorCode(rawValue: $0.errorCode) }.firstFinal
        case .described(let group): ErrorCode(rawValue: group.errorCode)
        case .consumerHeartbeat(let body): ErrorCode(rawValue: body.errorCode)
        case .consumerGroup(let group): ErrorCode(rawValue: group.errorCode)
        case .share(let response): response.errorCode
        }
    }

    /// Of lists.
    package static func merged(_ answers: [GroupResponse]) -> GroupResponse {
        var groups: [ListGroupsResponse.Group] = []
        for answer in answers {
            switch answer {
            case .list(let some): groups += some
            // A log that is still being loaded may have more: the whole list says so.
            case .failed(.coordinatorLoadInProgress): return answer
            default: break
            }
        }
        return .list(groups)
    }
}

/// What happens to a group coordinator.
package enum GroupEvent: CoordinatorEvent {
    package static func asked(_ call: GroupCall, _ token: RequestToken) -> GroupEvent {
        .request(call.request, call.client, token)
    }

    case request(GroupRequest, GroupClient, RequestToken)
    /// A record of the log, before `loaded`, in order; with the producer whose transaction it is
    /// part of.
    case replay(CoordinatorRecord, transaction: Int64?)
    /// The end of a producer's transaction: before `loaded`, in order; afterwards, once it is
    /// committed.
    case replayEnd(transaction: Int64, isCommit: Bool)
    /// The log has been read whole: requests are served.
    case loaded
    /// A change that was appended is committed.
    case committed(ChangeToken)
    /// A change could not be appended or committed: leadership or the disk is lost. The coordinator
    /// drops its state.
    case lost(ErrorCode)
    /// Topics are gone, and the offsets committed for them.
    case topicsDeleted([String])
    /// A topic has this id now: offsets that were committed for another of its name are gone.
    case topicReplaced(String, by: Uuid)
    /// The cluster metadata has changed. Accepted in any state; has no effects.
    case environment(any GroupEnvironment)
    /// The result of each call of `GroupOrder.changeShareState`.
    case shareStateChanged(group: String, [ErrorCode])
    /// The result of `GroupOrder.findLogStarts`, without the partitions that did not respond.
    case logStarts([NamedPartition: Int64])
    case tick
}

/// What a group coordinator wants done.
package typealias GroupEffect = CoordinatorEffect<GroupResponse, GroupOrder>

/// What only group coordinators want.
package enum GroupOrder: Equatable, Sendable {
    /// Append these as one batch of a producer's transaction, and tell `committed`.
    case append([CoordinatorRecord], ChangeToken, in: BatchProducer)
    /// Log that a group's state exceeds `max.message.bytes` of `__consumer_offsets`.
    case warnTooLarge(group: String, bytes: Int, limit: Int)
    /// Log that a member's regex has become too expensive to match against the topics.
    case warnRegexSkipped(group: String, member: String)
    /// Log that a member was removed from a consumer group.
    case logRemoval(group: String, member: String, client: String, MemberRemoval)
    /// Send these to the share coordinators, and report `shareStateChanged`.
    case changeShareState(group: String, [ShareStateCall])
    /// Request the log start offsets of partitions that have expired offsets.
    case findLogStarts([NamedPartition])
}

/// The reason why a member was removed from a consumer group.
package enum MemberRemoval: String, Sendable {
    case left = "it left the group"
    case sessionTimeout = "its session timed out"
    case rebalanceTimeout = "it did not complete a rebalance in time"
}

/// Who says of itself that it is a process of a job (`protocolType`) is awaited by no delay, and is
/// gone when its connection is: it sends heartbeats all the time.
package let jobProtocolType = "millrace"

/// The settings of the groups, Kafka's names and units.
package struct GroupSettings: Sendable {
    package var sessionTimeoutMin = Duration.milliseconds(6_000)
    /// Replaces `sessionTimeoutMin` for groups of `jobProtocolType`.
    package var jobSessionTimeoutMin = Duration.milliseconds(1_000)
    package var sessionTimeoutMax = Duration.milliseconds(1_800_000)
    package var initialRebalanceDelay = Duration.milliseconds(3_000)
    /// How long a process of a job may be without a connection.
    package var reconnectTimeout = Duration.milliseconds(500)
    package var membersMax = Int(Int32.max)
    package var offsetMetadataBytesMax = 4_096
    package var offsetsRetention = Duration.seconds(7 * 86_400)
    /// Whether an expired offset stays, for up to a year, while it is within its log.
    package var keepsOffsetsInLog = false
    package var offsetsRetentionCheckInterval = Duration.seconds(600)
    /// How many bytes of records one append may have, until a `GroupEnvironment` sets the limit.
    package var appendBytesMax = 1_000_000
    /// Ids of one group that were given out and have not joined: Kafka has no limit.
    package var pendingMax = 10_000
    package var consumer = ConsumerGroupSettings()
    /// In a simulation.
    package var mutations = CoordinatorMutations()

    package init() {}
}
