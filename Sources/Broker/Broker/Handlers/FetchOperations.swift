package import MillraceBase
internal import MillraceProtocol
package import Replication
package import Storage

/// One partition of a fetch, as the shard that has it reads it.
package struct FetchItem: Sendable {
    /// Place among the fetch's partitions.
    package var index: Int
    package var partition: TopicPartition
    package var offset: Offset
    package var bytesMax: Int
    /// −1: not checked.
    package var currentLeaderEpoch: Int32
    /// −1: not checked.
    package var lastFetchedEpoch: Int32
    /// Where a follower's log begins.
    package var logStart: Offset
    /// The end of a follower's synced records, if that is before `offset`.
    package var synced: Offset?
    /// Set if the sender takes part in fetching from followers.
    package var client: FetchClient?
    /// Whether the fetch has version 4, whose clients may not know transaction markers.
    package var isOldVersion = false
}

/// Partitions to read for a fetch of another shard's connection.
package struct FetchPart: Sendable {
    package var shard: Int
    package var operation: UInt64
    package var bytesMax: Int
    /// Whether the fetch waits as long as there are fewer than `bytesMin`: its partitions tell it
    /// when they have something new.
    package var watches: Bool
    package var bytesMin: Int
    /// read_committed
    package var isCommittedOnly: Bool
    /// The follower that asks, in its present life; nil: a consumer.
    package var replica: ISRMember?
    /// Its session, which the partitions tell of what comes after what it has.
    package var session: SessionWatch?
    package var items: [FetchItem]
}

/// What a shard read for another's fetch.
package struct FetchPartAnswer: Sendable {
    package var shard: Int
    /// Whether its partitions tell the fetch of what is new, until `ShardMessage.fetchEnded`.
    package var isWatched: Bool
    package var results: [FetchPartResult]
}

/// What was read of one partition.
package struct FetchPartResult: Sendable {
    package var index: Int
    package var outcome: FetchOutcome
}

/// The answer for one partition of a fetch.
package struct FetchOutcome: Sendable {
    package var errorCode: Int16 = 0
    package var highWatermark: Int64 = -1
    package var lastStableOffset: Int64 = -1
    package var logStartOffset: Int64 = -1
    package var divergingEpoch: Int32 = -1
    package var divergingEnd: Int64 = -1
    /// The follower that a consumer should read from; −1 for none.
    package var preferredReplica: Int32 = -1
    /// For a follower, `Partition.deletionsKept`; −1 for none.
    package var deletionsKeptFrom: Int64 = -1
    package var slice: LogSlice?
    /// Transactions whose records in the slice a reader of committed ones passes over.
    package var aborted: [AbortedTransaction] = []
    /// Whether a follower has all that there is, and its session is told when there is more.
    package var isWatched = false
    /// Whether the partition has records for a consumer that a disk thread is still loading.
    var isLoading = false
    /// Whether a consumer's position is beyond this leader's log, which may be a replaced leader's.
    var needsConfirmation = false
    /// The number of offsets in `slice`. It is set only for consumers of a topic with metrics.
    var meteredRecords: Int32?

    var byteCount: Int { slice?.byteCount ?? 0 }
    /// Whether it is answered at once, however little was read: a read ends with its segment or at
    /// its size limit, and to wait would bring no more.
    var isUrgent: Bool {
        errorCode != 0 || divergingEpoch >= 0 || divergingEnd >= 0 || slice?.endsSegment == true
            || slice?.isTrimmed == true || preferredReplica >= 0
    }
}

/// A partition as a fetch or a fetch session names it.
struct FetchTarget {
    var topicName: String
    var topicID: TopicID
    var partition: Int32
    var offset: Int64
    var bytesMax: Int32
    var currentLeaderEpoch: Int32
    var lastFetchedEpoch: Int32
    /// Where a follower's log begins.
    var logStart: Int64
    /// The end of a follower's synced records; −1 if that is `offset`.
    var synced: Int64 = -1
    /// Whether the session found its topic before: an id that is gone then is no unknown id.
    var wasFound = false
    /// The session's state of this partition; nil without a session.
    var entry: FetchSession.Entry?

    var key: FetchTargetKey {
        FetchTargetKey(topicName: topicName, topicID: topicID, partition: partition)
    }
}

/// Names a partition within a session: by id, or by name before version 13.
struct FetchTargetKey: Hashable {
    var topicName: String
    var topicID: TopicID
    var partition: Int32

    func hash(into hasher: inout Hasher) {
        if topicName.isEmpty { hasher.combine(topicID) } else { hasher.combine(topicName) }
        hasher.combine(partition)
    }
}

/// A Fetch request that is being carried out, on the shard of its connection.
final class FetchOperation {
    var token: ReplyToken
    let connection: ConnectionInfo
    let bytesMin: Int
    let bytesMax: Int
    var deadline: Instant
    /// The session whose partitions these are; 0 without one.
    let sessionID: Int32
    /// read_committed
    let isCommittedOnly: Bool
    /// Whether only what changed is told.
    let isIncremental: Bool
    /// The follower that asks, in its present life; nil: a consumer.
    let replica: ISRMember?
    /// Whether the session is a follower's: then `targets` are those of its partitions that may
    /// have something new.
    let isFollowing: Bool
    var targets: [FetchTarget]
    /// Set if the sender takes part in fetching from followers.
    var client: FetchClient?
    var outcomes: [FetchOutcome?] = []
    /// Answers of other shards that are not here yet.
    var awaited = 0
    /// Other shards whose partitions tell of what is new, until they are told to stop.
    var watching: Set<Int> = []
    /// Something new came while answers were awaited.
    var wasWoken = false
    var timer: TimerID?
    /// When its partitions were last read.
    var readAt = Instant.zero
    /// Where watches are set, to take them away.
    var watched: [PartitionSlot] = []

    init(
        token: ReplyToken, connection: ConnectionInfo, bytesMin: Int, bytesMax: Int,
        deadline: Instant, sessionID: Int32, isCommittedOnly: Bool, isIncremental: Bool,
        replica: ISRMember?, isFollowing: Bool, targets: [FetchTarget], client: FetchClient?
    ) {
        (self.token, self.connection) = (token, connection)
        (self.bytesMin, self.bytesMax, self.deadline) = (bytesMin, bytesMax, deadline)
        (self.sessionID, self.isIncremental) = (sessionID, isIncremental)
        (self.isCommittedOnly, self.replica) = (isCommittedOnly, replica)
        (self.isFollowing, self.targets, self.client) = (isFollowing, targets, client)
    }

    /// What tells the partitions of a follower's session whom they are to tell.
    /// - Parameter shard: that of the connection.
    func session(of shard: Int) -> SessionWatch? {
        guard isFollowing, let replica else { return nil }
        return SessionWatch(of: replica.node, shard: shard, session: sessionID)
    }
}
