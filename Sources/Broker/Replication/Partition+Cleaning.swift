package import MillraceBase
package import Storage

// What replication leaves to compaction.
extension Partition {
    /// How much of the log may be cleaned, and never was; nil if nothing.
    package func dirt(now: Moment) throws(StorageError) -> PartitionLog.Dirt? {
        // What is not committed, or of an open transaction, may yet be undone.
        let settled =
            limits.mutations.contains(.cleanUndecided)
            ? log.endOffset : log.lastStable(committed: highWatermark)
        return try log.dirt(now: now, settled: settled)
    }

    /// A job that cleans the log.
    /// - Parameter known: until when all changes of the assignment are known; nil if they never
    ///   were. Who hears its leader, but no controller, would take a replica for in sync that is
    ///   gone.
    package func beginCleaning(
        _ dirt: PartitionLog.Dirt, known: Instant?, now: Moment
    ) -> CleaningJob {
        let inSyncAgo = inSyncAgo(known: known, now: now.instant)
        isForgettingDeletions = inSyncAgo != nil
        if isForgettingDeletions { deletionsKeptFrom = max(deletionsKeptFrom, highWatermark) }
        return log.beginCleaning(dirt, inSyncAgo: inSyncAgo, now: now)
    }

    /// What a follower at `offset` must know: this log may lack tombstones and markers between
    /// there and the result. Nil if it has all of them.
    package func deletionsKept(after offset: Offset) -> Offset? {
        guard !limits.mutations.contains(.dropDeletionsAlone) else { return nil }
        let keptFrom = min(deletionsKeptFrom, highWatermark)
        return log.config.compacts && offset < keptFrom ? keptFrom : nil
    }

    /// Empties a follower's log unless all of it is from the leader's log as that is now. Otherwise
    /// it could keep a record whose tombstone it never gets.
    /// - Parameter keptFrom: the leader's `deletionsKept`.
    /// - Returns: whether it did.
    func startOver(
        ifMissingDeletionsBefore keptFrom: Offset, now: Moment,
        into effects: inout [PartitionEffect]
    ) throws(StorageError) -> Bool {
        deletionsKeptFrom = max(deletionsKeptFrom, keptFrom)
        guard log.endOffset < keptFrom, !inSync.contains(nodeID),
            copySource?.role != role || copySource?.keptFrom != keptFrom
        else { return false }

        let hasRecords = log.endOffset > log.startOffset
        if hasRecords { try startOver(now: now, into: &effects) }
        copySource = (role, keptFrom)
        return hasRecords
    }

    /// What a replica has fetched a moment ago a power cut may take: kernels write it to disk
    /// within half a minute.
    private static let writingTime = Duration.seconds(60)

    /// A replica that never saw a key's end would bring the key back once it leads, and take an
    /// aborted transaction for open, or for a part of the next: however old they are, tombstones
    /// and markers stay until all replicas have them for good.
    /// - Returns: the age of the last moment at which all surely had all that was committed; nil if
    ///   one is out of sync, or came back too recently.
    private func inSyncAgo(known: Instant?, now: Instant) -> Duration? {
        if limits.mutations.contains(.dropDeletionsAlone) { return .zero }
        guard let known, let since = completeSince else { return nil }
        // Who wants deletions to go sooner waits less.
        let retention = Duration.milliseconds(log.config.deleteRetentionMs)
        guard known - since >= min(retention, Self.writingTime) else { return nil }
        return max(.zero, now - known)
    }
}
