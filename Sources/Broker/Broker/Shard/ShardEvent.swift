package import MillraceBase
internal import MillraceProtocol
package import Replication
package import Settings
package import Storage

/// What a shard is told.
package enum ShardEvent {
    /// A connection is ready.
    case opened(ConnectionKey, ConnectionInfo)
    /// A whole frame without its size. The bytes are valid until the effects of this step, `.write`
    /// among them, have been carried out; they may be changed in place.
    case frame(ConnectionKey, UnsafeMutableRawBufferPointer)
    /// The peer has closed its sending direction.
    case inputEnded(ConnectionKey)
    case closed(ConnectionKey)
    indirect case session(ConnectionKey, SessionEvent)
    /// From another shard or the control loop.
    case message(ShardMessage)
    /// An append was written, or the write failed.
    case written(PartitionSlot, StagedAppend, FileFault?)
    /// Consecutive appends were written together (`AppendRun`), or their write failed.
    case writtenRun(PartitionSlot, [StagedAppend], FileFault?)
    indirect case flushed(PartitionSlot, FlushJob, FileFault?)
    /// The journal has synced more frames, or the directory has failed.
    case journalCommitted
    /// The checkpoints of `.saveStartOffsets` are on disk, or could not be written.
    case startOffsetsSaved(isWritten: Bool)
    /// A disk thread has completed a `.load`.
    case loaded(PageLoad.Key)
    indirect case cleaned(PartitionSlot, CleaningJob.Report)
    /// Another node answered a call. The frame is valid as a client's is.
    case answered(PeerTicket, UnsafeRawBufferPointer, version: Int16)
    /// There will be no answer.
    case lost(PeerTicket)
    /// Time has passed; at least when `.wake` asked for it.
    case tick
    /// The runner has no more events at hand. It is due while `Shard.awaitsLull`.
    case lull
}

/// What a shard wants done. The runner does it in this order.
package enum ShardEffect {
    case send(ConnectionKey, Reply)
    /// Close a connection once what was sent has left; a few words say why.
    case close(ConnectionKey, String)
    /// Hand over no more frames of a connection, until `.resume`.
    case pause(ConnectionKey)
    case resume(ConnectionKey)
    indirect case session(ConnectionKey, SessionEffect)
    case post(shard: Int, ShardMessage)
    indirect case control(ControlMessage)
    /// Ask another node, then tell `.answered` or `.lost`.
    indirect case call(PeerCall)
    /// End the connections to another node: what is asked there is told as `.lost`.
    case disconnect(PeerAddress)
    /// Write these bytes, then tell `.written`. They are valid during this step's effects only.
    case write(PartitionSlot, StagedAppend, UnsafeRawBufferPointer)
    /// Make durable on a disk thread, then tell `.flushed`.
    indirect case flush(PartitionSlot, FlushJob)
    /// Make the journal durable up to this frame on its thread, then tell `.journalCommitted`.
    case commitJournal(frame: UInt64)
    /// Clean on the cleaner's thread, then tell `.cleaned`.
    indirect case clean(PartitionSlot, CleaningJob)
    /// Read into the page cache on a disk thread, then report `.loaded`.
    indirect case load(PageLoad)
    /// Run on a thread of tiered storage, then post `ShardMessage.remoteDone`.
    indirect case remote(RemoteJob)
    /// Remove files on a disk thread.
    indirect case remove(RemovalJob)
    /// Remove a deleted partition's folder on a disk thread, after a delay.
    indirect case removeTree(path: String, FileSystemReference, after: Duration)
    /// Write checkpoints on a disk thread.
    /// If it is urgent, at once: the next event must find it on disk.
    indirect case checkpoint(LogDirectory, DirectoryCheckpoints, isUrgent: Bool)
    /// Write checkpoints on a disk thread, then report `.startOffsetsSaved`.
    indirect case saveStartOffsets(LogDirectory, DirectoryCheckpoints)
    /// Other limits and certificates hold for connections that come from now on.
    indirect case configureNetwork(DynamicNetwork)
    indirect case configureCleaner(CleanerSettings)
    /// Tell `.tick` at this time at the latest.
    case wake(Instant)
}
