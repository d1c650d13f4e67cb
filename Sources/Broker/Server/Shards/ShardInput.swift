internal import Broker
internal import MillraceNet
internal import Replication
internal import Storage

/// A socket to accept from, and how its connections behave.
package struct Listening: Sendable {
    let socket: ListeningSocket
    let settings: ConnectionSettings
}

/// What other threads give to a shard's loop.
enum ShardInput: Sendable {
    /// An append that a disk thread has written, or could not.
    struct Written: Sendable {
        let slot: PartitionSlot
        let append: StagedAppend
        let byteCount: Int
        /// Whether the disk made it wait, as `WritePace` understands it.
        let wasSlow: Bool
        let fault: FileFault?
    }

    /// Accept connections: the metadata has been taken up.
    case serve([Listening])
    case message(ShardMessage)
    case written(Written)
    case flushed(PartitionSlot, FlushJob, FileFault?)
    case journalCommitted
    case startOffsetsSaved(isWritten: Bool)
    case loaded(PageLoad.Key)
    case cleaned(PartitionSlot, CleaningJob.Report)
    /// Give the sampler a new sample of the shard.
    case sample(ShardSampler)
    /// Accept no more connections, and close those that are open.
    case stopServing
    /// Close the logs and end.
    case stop
}
