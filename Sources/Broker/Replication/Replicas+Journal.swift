internal import MillraceBase
internal import Storage

/// What the partitions of a shard wait for on the disk.
struct DiskWaits {
    /// The partitions that wait for a commit of the journal.
    var slots: [PartitionSlot] = []
    /// The last frame whose commit was requested.
    var requestedFrame: UInt64 = 0
    /// Whether the current pass of `tendLogs` has found an append that waits too long.
    var isLate = false
    /// Whether the followers had not synced such an append either.
    var arePeersLate = false
    /// Whether the previous pass found only this disk late.
    var wasLate = false

    /// An append that waits longer is late.
    static let patience = Duration.seconds(1)
    /// A disk counts as slow until no append was late for this long.
    static let slowTime = Duration.seconds(10)
}

// Commits of the journal, and the detection of a slow disk.
extension Replicas {
    /// Requests the commit that a partition's records wait for, if there is one.
    func awaitJournal(_ partition: Partition, _ slot: PartitionSlot) {
        guard let frame = partition.log.awaitedFrame else { return }
        if !partition.awaitsJournal { diskWaits.slots.append(slot) }
        partition.awaitsJournal = true
        requestCommit(of: frame)
    }

    /// Requests a commit of the entries that no partition waits for.
    func commitQueuedEntries() {
        if let frame = directory.journal?.pendingFrame { requestCommit(of: frame) }
    }

    private func requestCommit(of frame: UInt64) {
        guard frame > diskWaits.requestedFrame else { return }
        diskWaits.requestedFrame = frame
        effects.append(.commitJournal(frame: frame))
    }

    /// Handles the result of `ReplicasEffect.commitJournal`.
    /// - Returns: the partitions that were waiting.
    package func journalCommitted() -> [PartitionSlot] {
        let slots = diskWaits.slots
        diskWaits.slots.removeAll(keepingCapacity: true)
        for slot in slots {
            guard let partition = self[slot] else { continue }
            partition.awaitsJournal = false
            partition.log.noteSyncs()
            if let fault = directory.offlineCause {
                fail(fault, of: partition)
            } else {
                awaitJournal(partition, slot)
                partition.releaseSynced(into: &told)
            }
            tell(slot)
        }
        return slots
    }

    func checkWait(of partition: Partition, now: Instant) {
        guard let since = partition.log.waitingSince, now - since > DiskWaits.patience else {
            return
        }
        diskWaits.isLate = true

        let log = partition.log
        guard partition.inSyncCount > 1, log.unsyncedBytes > 0 else { return }
        var leastLag = Int64.max
        partition.forEachFollower { _, lag in leastLag = min(leastLag, lag) }
        if leastLag >= log.endOffset - log.acknowledgeableEnd { diskWaits.arePeersLate = true }
    }

    /// Ends a pass of `tendLogs`. One late pass proves nothing, because the process may have been
    /// paused. If all disks are saturated, a handover would only make producers repeat records.
    func checkDiskSpeed(now: Instant) {
        let isLate = diskWaits.isLate && !diskWaits.arePeersLate
        let isSlow = isLate && diskWaits.wasLate
        diskWaits.wasLate = isLate
        diskWaits.isLate = false
        diskWaits.arePeersLate = false
        guard isSlow, directory.noteSlowDisk(at: now, for: DiskWaits.slowTime) else { return }
        log.warn(
            "syncs take more than a second, so this node hands over its partitions where other "
                + "replicas are healthy: check the disk and its load", code: "storage.slow",
            ["directory": .text(directory.path)])
    }
}
