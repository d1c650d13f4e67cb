package import MillraceBase
package import Storage

/// Names a partition of a shard: an index into its slots. Used again once nothing is under way for
/// a partition that was deleted.
package struct PartitionSlot: Hashable, Sendable {
    package var index: Int
    package init(index: Int) { self.index = index }
}

/// A file system to do something in, for another thread.
package struct FileSystemReference: Sendable {
    package let fileSystem: any FileSystem
    package init(_ fileSystem: any FileSystem) { self.fileSystem = fileSystem }
}

/// What the partitions of a shard want done, in this order. A staged batch is no effect: whoever
/// brought its bytes has it written.
package enum ReplicasEffect: Sendable {
    /// Somebody is to be told what became of a partition's records.
    case tell(PartitionSlot, PartitionEffect)
    /// Make durable on a disk thread, then tell `Replicas.flushed`.
    indirect case flush(PartitionSlot, FlushJob)
    /// Make the journal durable up to this frame, then call `Replicas.journalCommitted`.
    case commitJournal(frame: UInt64)
    /// Call `Replicas.flushTimerFired` at this time.
    case scheduleFlush(PartitionSlot, at: Instant)
    /// Write checkpoints on a disk thread, then call `Replicas.startOffsetsSaved`.
    indirect case saveStartOffsets(LogDirectory, DirectoryCheckpoints)
    /// Clean on the cleaner's thread, then tell `Replicas.cleaned`.
    indirect case clean(PartitionSlot, CleaningJob)
    /// Remove files on a disk thread.
    indirect case remove(RemovalJob)
    /// Remove a deleted partition's folder on a disk thread, after a delay.
    indirect case removeTree(path: String, FileSystemReference, after: Duration)
    /// Write checkpoints on a disk thread.
    /// If it is urgent, at once: the next event must find it on disk.
    indirect case checkpoint(LogDirectory, DirectoryCheckpoints, isUrgent: Bool)
    /// The log directory of this id failed; said once, by whoever saw it first.
    case directoryFailed(Uuid)
}
