package import MillraceBase
package import MillraceRecords

/// One partition's log on disk, in Kafka's files. Owned by one shard, touched by its thread alone.
///
/// An append has two steps, so that a slow disk never stops the loop: `stage` gives a batch its
/// offsets and its place, the runner writes the bytes, `written` makes them readable. Appends may
/// be in flight one behind the other; they are told written in the order of staging.
package final class PartitionLog {
    /// An append that is not known to be written.
    struct Pending {
        let number: UInt64
        let segment: Segment
        /// Where the bytes end in the segment.
        let position: Int64
        /// Exclusive.
        let end: Offset
        let maxTime: TimeIndexEntry
        let extras: StagedAppend.Extras?
        let stagedAt: Instant
        /// Whether the log wrote the bytes while staging them.
        let isWritten: Bool
    }

    /// Files of a removed segment that wait for their delay.
    struct Removal {
        let due: Instant
        let paths: [String]
    }

    let folder: LogFolder
    let contexts: CodecContexts
    /// Ascending by base offset; never empty.
    var segments: [Segment]
    var epochs: LeaderEpochs
    var producerStates: ProducerStates
    var pending = Deque<Pending>()
    var nextNumber: UInt64 = 0
    var tail = TailPositions()
    var removals: [Removal] = []
    var clock: WallClockGuard
    var unflushedSince: Instant?
    /// The bytes that were written since the last flush began.
    var unflushedBytes = 0
    var isFlushing = false
    var sync: SyncProgress
    /// The lowest end that the log was cut to since the flush that is under way began.
    var cutDuringFlush: Offset?
    /// The file of epochs is older than `epochs`; the next flush writes it.
    ///
    /// Until then nothing is lost with it: all epochs that it lacks, or has too many, wrote beyond
    /// the recovery point, and what lies there is read again after an unclean stop. So an epoch can
    /// begin in thousands of logs at once without a write. One without records is not worth one: it
    /// is dropped when the log is opened again.
    var areEpochsUnsaved = false
    /// The epochs that the flush in progress writes.
    var flushingEpochs: DeferredReplacement?
    /// Names in the folder that no sync is known to have covered. What is found at opening may be
    /// new as well.
    var unsyncedNames = 1
    /// The folder itself is new.
    var isFolderUnsynced: Bool
    /// Small files that the next flush makes durable: snapshots, metadata.
    var unsyncedFiles: [String] = []
    /// The offset of the log's `LocalStart`, which is the base of its first segment.
    var boundary: Offset?
    var localStartJob: LocalStartJob?
    var isClosed = false
    var isCleaning = false
    /// Mirrors `endOffset` outside the volume; see `trackEnd`.
    var endEntry: LogEndTable.Entry?
    var abortedChecksums: AbortedIndexChecksums
    /// The number of damaged transaction indexes that were rebuilt at opening.
    package let rebuiltIndexCount: Int
    /// The log was cut since the cleaning began that is under way.
    package internal(set) var isCleaningVoid = false

    package let topicID: TopicID?
    /// Settings; may be set at any time and hold from the next append on.
    package var config: LogConfig {
        didSet { if (oldValue.flushMessages == 1) != syncsEachRecord { adoptSyncSetting() } }
    }
    /// Records before it are gone.
    package internal(set) var startOffset: Offset
    /// The end of what is written; exclusive. Readers see nothing beyond it.
    package internal(set) var endOffset: Offset
    /// The offset that the next append gets; beyond `endOffset` while appends are in flight.
    package internal(set) var stagedEndOffset: Offset
    /// The end of what is durable; exclusive.
    package internal(set) var flushedOffset: Offset
    /// Which segment was the last one then: its indexes were not final.
    var flushedSegment: Offset
    /// After a crash the log is read again from the segment that has this offset.
    package var recoveryPoint: Offset {
        // None are left where a disk failed as the log was emptied.
        guard !segments.isEmpty else { return flushedOffset }
        // A hole that is still there is to be found again.
        let flushed = min(flushedOffset, holeAtOpening ?? flushedOffset)
        let base = segments[segmentIndex(for: flushed)].baseOffset

        // A segment that starts at the recovery point would hide the unsynced indexes of the one
        // before it. Such a segment can also be created after the checkpoint is written.
        let areIndexesSynced = base == flushed ? base == flushedSegment : isClosed
        return areIndexesSynced ? flushed : Offset(max(0, flushed.rawValue - 1))
    }
    /// What was there at opening may all be on disk, though nobody knows.
    private let foundEnd: Offset
    /// Whether records from an offset on may outlive a power cut, by a flush that is under way too.
    func mayBeOnDisk(from offset: Offset) -> Bool {
        max(flushedOffset, foundEnd) > offset || isFlushing || isJournaled
    }
    /// Before it no key has an earlier record any more, but for what `min.compaction.lag.ms` keeps.
    package internal(set) var cleanedOffset: Offset
    /// `cleanedOffset` before the last cleaning, whose segments may not have their names yet.
    var earlierCleanedOffset: Offset
    /// Before it this replica has set the horizons of deletions: it has cleaned so far once.
    var horizonsEnd: Offset
    /// Bytes of torn or corrupt batches that were cut at opening.
    package let bytesCutAtOpening: Int64
    /// Where records are missing that a power cut took though it left later ones; nil if none are
    /// known to be, or if what lies before them is gone as well. See `cutAtHole`.
    package var holeAtOpening: Offset? {
        guard let foundHole, let first = segments.first, first.baseOffset <= foundHole else {
            return nil
        }
        return foundHole
    }
    var foundHole: Offset?
    /// A hole stays that would be found again after a kill: the recovery point is to move.
    package internal(set) var keepsHole = false
    /// Whether what was found at opening may be another topic's of this name: a power cut took the
    /// id, before anything was flushed.
    package let mayBeForeign: Bool

    init(
        loaded: LoadedLog, folder: LogFolder, contexts: CodecContexts, config: LogConfig,
        now: Moment
    ) {
        self.folder = folder
        self.contexts = contexts
        self.config = config
        segments = loaded.segments
        epochs = loaded.epochs
        areEpochsUnsaved = loaded.areEpochsUnsaved
        producerStates = loaded.producers
        topicID = loaded.topicID
        startOffset = loaded.start
        boundary = loaded.localStart?.offset
        endOffset = loaded.end
        stagedEndOffset = loaded.end
        (flushedOffset, foundEnd) = (loaded.flushed, loaded.end)
        flushedSegment =
            loaded.segments.last { $0.baseOffset <= loaded.flushed }?.baseOffset ?? .zero
        // A power cut may have brought back what a cleaning had removed.
        horizonsEnd = min(loaded.end, folder.directory.found.cleanedOffsets[folder.name] ?? .zero)
        cleanedOffset = folder.directory.wasStoppedCleanly ? horizonsEnd : .zero
        earlierCleanedOffset = cleanedOffset
        bytesCutAtOpening = loaded.bytesCut
        (abortedChecksums, rebuiltIndexCount) = (loaded.abortedChecksums, loaded.rebuiltIndexCount)
        foundHole = loaded.hole
        mayBeForeign = loaded.isNameless && loaded.end > loaded.start
        isFolderUnsynced = loaded.isNew
        unsyncedFiles = loaded.unsyncedFiles
        clock = WallClockGuard(now: now)
        sync = SyncProgress(end: loaded.flushed)
        if endOffset > flushedOffset { unflushedSince = now.instant }
        joinJournal()
    }

    deinit {
        folder.cancelSteps()
        _ = localStartJob?.file.cancel()
        cancelFlushingEpochs()
        for segment in segments { segment.close() }
    }

    /// Opens the log in the folder `name` of `directory`, made if it does not exist.
    ///
    /// After an unclean stop everything from the recovery point is read again, a torn tail is cut,
    /// and indexes and producer state are made anew; after a clean one nothing is scanned.
    /// - Parameters:
    ///   - name: `topic-0`.
    ///   - topicID: written to `partition.metadata` if there is none; compared if there is.
    ///   - files: the shard's open descriptors.
    ///   - contexts: the shard's codecs.
    /// - Throws: `.foreign` if the folder belongs to another topic, `.malformed`, `.offline`.
    package static func open(
        name: String, topicID: TopicID?, in directory: LogDirectory, config: LogConfig,
        files: OpenFileCache, contexts: CodecContexts, now: Moment
    ) throws(StorageError) -> PartitionLog {
        let folder = LogFolder(directory: directory, name: name, files: files)
        var loader = LogLoader(folder: folder, config: config, now: now)
        let loaded = try loader.load(topicID: topicID)
        return PartitionLog(
            loaded: loaded, folder: folder, contexts: contexts, config: config, now: now)
    }

    /// The folder's name: `topic-0`.
    package var name: String { folder.name }
    package var directory: LogDirectory { folder.directory }
    /// Bytes of all segments' batches.
    package var byteCount: Int64 { segments.reduce(0) { $0 + $1.size } }
    /// The base offset of the segment that takes appends.
    package var activeBaseOffset: Offset { active.baseOffset }
    package var segmentCount: Int { segments.count }

    /// Whether something was staged that is not known to be written.
    package var hasAppendsInFlight: Bool { !pending.isEmpty }
    /// Whether another thread writes or syncs for it.
    package var isBusy: Bool { isFlushing || hasAppendsInFlight }
    /// Whether a job is under way of which it will be told: also one that need not be waited for.
    package var awaitsJobs: Bool { isBusy || isCleaning }

    var active: Segment { segments[segments.count - 1] }

    /// The last segment that begins at or before `offset`; the first one if none does.
    func segmentIndex(for offset: Offset) -> Int {
        var (low, high) = (0, segments.count)
        while low < high {
            let middle = (low + high) / 2
            if segments[middle].baseOffset <= offset { low = middle + 1 } else { high = middle }
        }
        return max(0, low - 1)
    }

    /// What is known of the producers, in order of id.
    package func producers() -> [ProducerDescription] { producerStates.describe() }

    /// Everything before this is committed, and its transactions are decided. It may lie before the
    /// log's start.
    /// - Parameter committed: the high watermark.
    package func lastStable(committed: Offset) -> Offset {
        producerStates.transactions.lastStable(committed: committed)
    }

    // Leader epochs

    /// The latest epoch in the log or begun by `beginEpoch`; nil if there is none.
    package var latestEpoch: LeaderEpoch? { epochs.latest }

    /// All epochs and where they begin.
    package var epochStarts: [EpochStart] { epochs.entries }

    /// A leader begins an epoch at the log's end.
    package func beginEpoch(_ epoch: LeaderEpoch) throws(StorageError) {
        try folder.checkOnline()
        epochs.assign(epoch, at: stagedEndOffset)
    }

    /// OffsetForLeaderEpoch: the largest epoch not after `epoch`, and its end offset.
    /// Both none if `epoch` is after all that are known.
    package func endOffset(for epoch: LeaderEpoch) -> (epoch: LeaderEpoch, end: Offset) {
        epochs.end(of: epoch, logEnd: endOffset)
    }

    /// The epoch in which `offset` was written.
    package func epoch(of offset: Offset) -> LeaderEpoch? { epochs.epoch(of: offset) }

    /// Whether a transaction of the producer is open, in this epoch of it if one is given.
    package func hasOpenTransaction(producer id: Int64, epoch: Int16?) -> Bool {
        guard let state = producerStates.states[id] else { return false }
        return state.transactionStart >= 0 && state.epoch == epoch ?? state.epoch
    }

    /// The first offset of the oldest open transaction; nil if none is open.
    package var oldestOpenTransaction: Offset? { producerStates.transactions.firstOpen }

    /// Whether a producer's sequence is known here.
    package func knows(producer id: Int64) -> Bool { producerStates.knows(id) }

    /// Whether a producer has written a batch of this epoch that ends with a sequence, or one
    /// behind it.
    package func has(_ sequence: Int32, of producer: Int64, epoch: Int16) -> Bool {
        guard let state = producerStates.states[producer], state.epoch == epoch else {
            return false
        }
        // Sequences begin anew after the last.
        return state.lastSequence &- sequence >= 0
    }

    /// Hands unsaved epochs to the flush that is about to start.
    func deferEpochsToFlush() {
        guard areEpochsUnsaved else { return }
        let path = folder.path(LeaderEpochs.fileName)
        flushingEpochs = DeferredReplacement(of: path, with: Checkpoint.encode(epochs.entries))
        areEpochsUnsaved = false
        unsyncedNames += 1
        unsyncedFiles.append(path)
    }

    /// Prevents a flush from overwriting newer epochs, or those of another log of the same name.
    func cancelFlushingEpochs() {
        if flushingEpochs.take()?.cancel() == true { areEpochsUnsaved = true }
    }

    func writeEpochs(durably: Bool) throws(FileFault) {
        cancelFlushingEpochs()
        let path = folder.path(LeaderEpochs.fileName)
        try folder.fileSystem.replaceContents(
            path, with: Checkpoint.encode(epochs.entries), durably: durably)
        areEpochsUnsaved = false
        guard !durably else { return }
        unsyncedNames += 1
        unsyncedFiles.append(path)
    }
}
