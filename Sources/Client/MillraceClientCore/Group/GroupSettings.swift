public import MillraceBase

/// How a consumer is a member of a group. Names and defaults are Kafka's.
public struct GroupSettings: Equatable, Sendable {
    /// The group's name.
    public var groupID: String
    /// Set for a static member, which keeps its partitions over a restart (KIP-345).
    public var instanceID: String?
    /// A member that keeps silent so long has left.
    public var sessionTimeoutMs: Int32 = 45_000
    /// How long the others wait for a member to join again.
    public var rebalanceTimeoutMs: Int32 = 300_000
    /// How often it tells that it is there.
    public var heartbeatInterval: Duration = .seconds(3)
    /// How often the group's leader looks whether a topic has other partitions
    /// (`metadata.max.age.ms`).
    public var metadataAgeMax: Duration = .seconds(300)
    /// Whether what was processed is committed before a rebalance takes partitions back.
    public var commitsOnRevoke = false
    /// What the members are. For `millrace`, processes of a job, our coordinator takes the end of a
    /// member's connection for the member's end.
    package var protocolType = "consumer"
    /// The session timeout to request if the coordinator refuses `sessionTimeoutMs`. With nil, that
    /// refusal stops the member.
    package var fallbackSessionTimeoutMs: Int32?
    /// Whether an assignment comes with the group's committed offsets. Fetching them can wait for
    /// replicas, and heartbeat responses wait behind it.
    package var fetchesOffsets = true
    package var backoff = Backoff()

    /// Kafka's defaults, for that group.
    public init(groupID: String) { self.groupID = groupID }
}

/// What a group has committed of a partition.
public struct CommittedOffset: Hashable, Sendable {
    /// The next record to be read.
    public var offset: Offset
    /// A text that is kept with it.
    public var metadata: String
    /// The leader epoch of the record before `offset`, for truncation detection (KIP-320).
    package var leaderEpoch = LeaderEpoch.none

    /// An offset to be committed.
    public init(offset: Offset, metadata: String = "") {
        self.offset = offset
        self.metadata = metadata
    }
}
