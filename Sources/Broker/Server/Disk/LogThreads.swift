internal import MillraceBase
internal import MillraceNet
internal import Storage

/// The disk threads of a node's partitions. Each kind of work has its own, so that an append or an
/// acknowledgement never queues behind work that can take seconds.
final class LogThreads: Sendable {
    let journal: JournalThread
    /// Small syncs, and reads for fetches.
    let syncs: DiskThreads
    /// Syncs of full segments.
    let largeSyncs: DiskThreads
    /// Appends that roll a segment, and all appends while the disk is slow.
    let writes: DiskThreads
    /// Checkpoints and deletions, on one thread.
    let upkeep: DiskThreads

    /// - Parameter count: the threads for each of `syncs`, `largeSyncs` and `writes`.
    init(count: Int, for directory: LogDirectory, syncTime: Histogram) throws(NetError) {
        journal = try JournalThread(directory, syncTime: syncTime)
        syncs = try DiskThreads(count: count)
        largeSyncs = try DiskThreads(count: count, name: "disk-roll")
        writes = try DiskThreads(count: count, name: "disk-write")
        upkeep = try DiskThreads(count: 1, name: "disk-upkeep")
    }

    /// Runs what was submitted, then ends the threads.
    func stop() {
        for threads in [writes, syncs, largeSyncs, upkeep] { threads.stop() }
        journal.stop()
    }
}
