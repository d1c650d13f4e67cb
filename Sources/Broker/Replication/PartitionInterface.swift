package import MillraceBase
package import Storage

/// Who waits for an append to be acknowledged, for the owner of the partition to tell.
package enum AppendWaiter: Hashable, Sendable {
    /// Nobody: acks=0.
    case none
    /// An item of a Produce request, on a connection of a shard.
    case produce(shard: Int, operation: UInt64, item: Int)
    /// A coordinator's change.
    case coordinator(UInt64)
    /// The end of a transaction.
    case marker(UInt64)
}

/// What became of an append that was acknowledged.
package struct AppendResult: Hashable, Sendable {
    package var baseOffset: Offset
    package var logAppendTime: Timestamp
    package var logStartOffset: Offset
}

/// Why an append gets no acknowledgement.
package enum AbandonCause: Hashable, Sendable {
    /// The write failed: KAFKA_STORAGE_ERROR.
    case storageFault
    /// The term in which it was taken is over, or the partition is gone: NOT_LEADER_OR_FOLLOWER.
    case notLeader
}

/// What a partition wants told.
package enum PartitionEffect: Equatable, Sendable {
    case acknowledge(AppendWaiter, AppendResult)
    /// The append may be lost.
    case abandon(AppendWaiter, AbandonCause)
    case wake(FetchWatch)
    /// The partition has something new for a follower: records that it lacks, or only that more is
    /// committed, which can wait.
    case news(SessionWatch, isWritten: Bool)
    /// Everything below is committed now, as far as this replica knows.
    case advanced(Offset)
    /// Ask the controller for another ISR. Its answer changes nothing here: the metadata log does.
    case proposeISR(LeaderEpoch, ISRProposal)
    /// The log ends there now. Where some of what was cut had been flushed, or the log's start went
    /// back, the checkpoints on disk speak of what is gone: they must be written before the log
    /// grows by a segment.
    /// `committedEnd` is what this replica knew of the committed end, where that was cut as well.
    case truncated(to: Offset, wasFlushed: Bool, committedEnd: Offset?)
}

/// What a partition says to a batch at once.
package enum PartitionAppend: Sendable {
    /// To be written; the waiter is told later.
    case staged(StagedAppend)
    /// In the log already; the waiter is told when that is committed, maybe at once.
    case duplicate
    case refused(AppendRefusal)
    /// acks=all and fewer replicas in sync than `min.insync.replicas`.
    case notEnoughReplicas
    /// This node does not lead the partition now.
    case notLeader
}

/// What a replica is to its partition.
package enum ReplicaRole: Hashable, Sendable {
    case leader
    case follower(of: NodeID)
    /// There is no leader, or this node has no replica any more.
    case idle
}

/// A partition as the metadata log has it.
package struct ReplicaAssignment: Hashable, Sendable {
    /// `.none` while there is none.
    package var leader: NodeID
    package var leaderEpoch: LeaderEpoch
    /// Counts the changes of the partition.
    package var partitionEpoch: Int32
    package var replicas: [NodeID]
    package var isr: [NodeID]
    /// `min.insync.replicas` of the topic, as it is set.
    package var inSyncMin: Int
    /// The replicas that a running reassignment adds.
    package var adding: [NodeID]

    package init(
        leader: NodeID, leaderEpoch: LeaderEpoch, partitionEpoch: Int32, replicas: [NodeID],
        isr: [NodeID], inSyncMin: Int, adding: [NodeID] = []
    ) {
        (self.leader, self.leaderEpoch, self.partitionEpoch) = (leader, leaderEpoch, partitionEpoch)
        (self.replicas, self.isr, self.inSyncMin) = (replicas, isr, inSyncMin)
        self.adding = adding
    }

    /// Never more than there are replicas. An adding replica counts only while it is in the ISR,
    /// as in the controller's `PartitionImage.countedReplicas`.
    var minimum: Int { max(1, min(inSyncMin, replicas.count - adding.count { !isr.contains($0) })) }
}

/// What a follower asks its leader for. An answer counts only while this is still what would be
/// asked: else it speaks of another term, or of a log that was cut or has grown since.
package struct FetchPosition: Hashable, Sendable {
    package var offset: Offset
    /// The latest epoch of the log, for the leader to compare; `.none` if there is none.
    package var lastEpoch: LeaderEpoch
    package var leaderEpoch: LeaderEpoch

    package init(offset: Offset, lastEpoch: LeaderEpoch, leaderEpoch: LeaderEpoch) {
        self.offset = offset
        self.lastEpoch = lastEpoch
        self.leaderEpoch = leaderEpoch
    }
}

/// What a follower made of its leader's records.
package enum ReplicaAppend {
    /// To be written: these of the answer's bytes. `written` is told as for a leader's append.
    case staged(StagedAppend, UnsafeRawBufferPointer)
    /// Nothing that the log lacks.
    case nothing
    /// The answer to a question that is out of date.
    case stale
    /// Not appended: to be asked again, after a while.
    case damaged(String)
}

/// Who reads a partition, which decides how far.
package enum LogReader: Sendable {
    /// Sees all that is written.
    case replica
    /// Sees what is committed (read_uncommitted speaks of transactions).
    case consumer
    /// Sees no transaction that may still be aborted (read_committed).
    case committedOnly
}
