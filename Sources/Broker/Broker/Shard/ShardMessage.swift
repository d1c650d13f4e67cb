package import BrokerProtocol
package import Coordinators
package import MillraceAuth
package import MillraceBase
package import MillraceProtocol
internal import Storage

/// What shards and the control loop say to a shard. Each carries a command or a batch, never a
/// single record. What is large or not frequent is `indirect`: events are moved at this size.
package enum ShardMessage: Sendable {
    /// The answer to a request of a connection of this shard.
    case reply(ReplyToken, Reply)
    /// The cluster's metadata has changed. Sent to every shard, in order.
    indirect case metadata(MetadataUpdate)
    /// All that had been committed by then was sent. Told again and again.
    case metadataKnown(until: Instant)
    /// A block of producer ids for this shard; empty if there is none to be had now.
    case producerIDs(Range<Int64>)
    /// The controller refused to create these missing topics. Sent to every shard.
    case creationFailed([CreationFailure])
    /// A Kafka controller refused these ISR changes. Sent to every shard.
    case isrDeclined([DeclinedISR])
    /// A connection to another broker has ended. Sent to every shard.
    case peerLost
    /// A `RemoteJob` has ended.
    case remoteDone(ticket: UInt64)

    /// Append to partitions of this shard, for a request on another's connection.
    case produce(ProducePart)
    case produced(operation: UInt64, [ProducePartResult])
    /// Read partitions of this shard, for a request on another's connection.
    indirect case fetch(FetchPart)
    case fetched(operation: UInt64, FetchPartAnswer)
    /// A fetch waits no more for partitions of this shard.
    case fetchEnded(shard: Int, operation: UInt64)
    /// A partition that a fetch of this shard's waits for has something new.
    case fetchWake(operation: UInt64)
    /// A partition has something new for a follower's session of this shard: records, or only that
    /// more is committed.
    case fetchNews(session: Int32, TopicPartition, isWritten: Bool)
    /// A follower has synced more of partitions that this shard leads.
    case followersSynced([FollowerSync])
    /// Ask partitions of this shard.
    case query(PartitionQuery, from: Int, operation: UInt64)
    case answer(operation: UInt64, PartitionAnswer)
    /// A request to this shard's group coordinators.
    indirect case group(CoordinatorCall<GroupCoordinator>)
    indirect case grouped(CoordinatorAnswer<GroupCoordinator>)
    /// A request to this shard's transaction coordinators.
    indirect case transaction(CoordinatorCall<TransactionCoordinator>)
    indirect case transacted(CoordinatorAnswer<TransactionCoordinator>)
    indirect case share(ShareMessage)

    /// Bytes of a received request that it carries or answers: memory of requests, until it has
    /// been told.
    package var requestBytes: Int {
        switch self {
        case .produce(let part): part.items.reduce(0) { $0 + $1.batch.count }
        case .reply(let token, _): token.bytes
        default: 0
        }
    }
}

/// What shards say to the control loop.
package enum ControlMessage: Sendable {
    /// A request that the active controller decides, answered with `ShardMessage.reply`.
    case request(any Message, ReplyToken, ConnectionInfo, clientID: String? = nil)
    /// Topics that a client asked for and that do not exist; nobody waits for an answer.
    /// `caller` is that client, or `.node` for the coordinators' internal topics.
    case createTopics(names: [String], caller: Caller)
    /// Answered with `ShardMessage.producerIDs`.
    case allocateProducerIDs(shard: Int)
    /// Other replicas are in sync with partitions that this node leads. What comes of it the
    /// metadata tells.
    case alterPartition(AlterPartitionRequest)
    /// The shard has taken up the metadata up to this offset of the log.
    case metadataApplied(shard: Int, through: Offset)
    /// A log directory failed.
    case directoryFailed(Uuid)

    /// Bytes of a received request, kept until it is answered.
    package var requestBytes: Int {
        if case .request(_, let token, _, _) = self { token.bytes } else { 0 }
    }
}

/// Who asks a coordinator: a shard, one of its operations, and the part of that which this is.
package struct CoordinatorAsker: Sendable {
    package var shard: Int
    package var operation: UInt64
    package var part: Int
}

/// A request to a coordinator, on its way to the shard that has the partition.
package struct CoordinatorCall<Machine: CoordinatorMachine>: Sendable {
    /// Of the topic that keeps the coordinators' state; nil asks all coordinators of the shard.
    package var partition: Int32?
    package var asker: CoordinatorAsker
    package var request: Machine.Event.Request
}

/// A coordinator's answer, on its way back.
package struct CoordinatorAnswer<Machine: CoordinatorMachine>: Sendable {
    package var asker: CoordinatorAsker
    package var response: Machine.Response
}
