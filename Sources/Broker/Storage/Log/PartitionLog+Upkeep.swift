package import MillraceBase
internal import MillraceRecords

extension PartitionLog {
    /// Renames the segments' files to `.deleted` in deferred steps. They are removed after
    /// `file.delete.delay.ms`.
    ///
    /// - Parameters:
    ///   - replaced: where another segment takes the place; the producers' snapshot stays.
    ///   - suffix: of the new names. It must be another where files of a segment of the same name
    ///     may still wait to be removed: a name that is taken over frees their blocks at once,
    ///     which takes long.
    ///   - delayMax: how long the files stay at most.
    func remove(
        segments range: Range<Int>, now: Instant, keepsSnapshotOf replaced: Offset? = nil,
        suffix: String = ".deleted", delayMax: Duration = .milliseconds(Int64.max)
    ) throws(StorageError) {
        let paths = segments[range].flatMap { segment in
            segment.fileNames(withSnapshot: segment.baseOffset != replaced).map(folder.path)
        }
        try folder.checkOnline()
        if range.upperBound < segments.count {
            releaseFromJournal(segmentsBefore: range.upperBound)
        }
        for segment in segments[range] { segment.close() }
        folder.deferSteps(paths.map { .rename($0, to: $0 + suffix, mayBeMissing: true) })
        segments.removeSubrange(range)
        unsyncedNames += 1
        let delay = min(delayMax, .milliseconds(max(0, config.fileDeleteDelayMs)))
        let place = removals.firstIndex { $0.due > now + delay } ?? removals.count
        removals.insert(Removal(due: now + delay, paths: paths.map { $0 + suffix }), at: place)
    }

    /// When `dueRemovals` next has something.
    package var nextRemoval: Instant? { folder.hasUnscheduledSteps ? .zero : removals.first?.due }

    /// Deferred steps, and files whose delay has passed: for a disk thread. Each is given once.
    package func dueRemovals(now: Instant) -> RemovalJob? {
        guard let nextRemoval, nextRemoval <= now else { return nil }
        let (due, steps) = (removals.prefix { $0.due <= now }, folder.takeUnscheduled())
        guard !due.isEmpty || steps != nil else { return nil }
        defer { removals.removeFirst(due.count) }
        return RemovalJob(
            paths: due.flatMap(\.paths), steps: steps, fileSystem: directory.fileSystem)
    }

    /// Performs the file operations that the log has left to other threads. Blocks on the disk.
    package func finishDeferredSteps() throws(StorageError) {
        try folder.guarded { () throws(FileFault) in try folder.finishSteps() }
    }

    // Flush

    /// Whether the topic's flush settings ask for a flush now, or a segment was finished since the
    /// last. A flush waits for the append that creates a segment's files.
    package func needsFlush(now: Instant) -> Bool {
        guard endOffset > flushedOffset, !isFlushing, folder.gate == nil || pending.isEmpty
        else { return false }
        if keepsHole { return true }
        if hasRecordsThatNeedFlush { return true }
        if segments.count > 1, active.baseOffset > flushedOffset { return true }
        return flushDeadline.map { $0 <= now } ?? false
    }

    private var hasRecordsThatNeedFlush: Bool {
        syncsEachRecord ? hasUnjournaledRecords : endOffset - flushedOffset >= config.flushMessages
    }

    /// When `needsFlush` turns true by time alone; nil if never.
    package var flushDeadline: Instant? {
        guard config.flushMs < .max, let unflushedSince, endOffset > flushedOffset else {
            return nil
        }
        return unflushedSince + .milliseconds(config.flushMs)
    }

    /// Whether only a finished segment is a reason for `needsFlush`.
    package var flushesOnlyFinishedSegments: Bool {
        (syncsEachRecord ? !hasUnjournaledRecords : config.flushMessages == .max)
            && config.flushMs == .max && !keepsHole
    }

    /// A job that makes all that is written durable; nil if all is, or one is under way. One job
    /// covers all that came before it.
    /// - Parameter sparesActive: leaves out the active segment if an earlier one is unsynced. On
    ///   ext4, appends to a file can wait for hundreds of milliseconds while it is being synced.
    package func beginFlush(sparesActive: Bool = false) throws(StorageError) -> FlushJob? {
        guard endOffset > flushedOffset, !isFlushing else { return nil }
        let job = try flushJob(sparesActive: sparesActive && active.baseOffset > flushedOffset)
        (isFlushing, cutDuringFlush) = (true, nil)
        return job
    }

    private func flushJob(sparesActive: Bool = false) throws(StorageError) -> FlushJob {
        let job = try folder.guarded { () throws(FileFault) in
            deferEpochsToFlush()
            var files: [any OpenFile] = []
            var paths = unsyncedFiles
            func add(_ slot: FileSlot) throws(FileFault) {
                guard allowsHoldingFiles, !slot.isDeferred else { return paths.append(slot.path) }
                files.append(try slot.open())
            }
            for segment in segments[segmentIndex(for: recoveryPoint)...] {
                if sparesActive, segment === active { break }
                try add(segment.log)
                // The last segment's indexes are made again after a crash; those of a finished one
                // are not, if it lies before the recovery point.
                guard segment !== active else { continue }
                try add(segment.indexes.offsets.slot)
                try add(segment.indexes.times.slot)
                if let aborted = segment.indexes.aborted { try add(aborted.slot) }
            }
            var directories: [String] = []
            if unsyncedNames > 0 { directories.append(folder.path) }
            if isFolderUnsynced { directories.append(folder.directory.path) }
            return FlushJob(
                end: sparesActive ? min(endOffset, active.baseOffset) : endOffset,
                isLarge: unflushedBytes > FlushJob.smallBytesMax,
                segment: active.baseOffset, files: files, paths: paths, directories: directories,
                steps: folder.deferred, epochs: flushingEpochs, fileSystem: directory.fileSystem)
        }
        unflushedBytes = 0
        unsyncedFiles = []
        unsyncedNames = 0
        isFolderUnsynced = false
        return job
    }

    /// The job of `beginFlush` was done: the recovery point moves.
    package func flushed(_ job: FlushJob, now: Instant) {
        (isFlushing, flushingEpochs) = (false, nil)
        guard folder.directory.offlineCause == nil else { return }
        // What stands in the place of what was cut meanwhile is not what was synced.
        let end = min(job.end, cutDuringFlush ?? endOffset)
        keepsHole = false
        if end >= flushedOffset { flushedSegment = job.segment }
        flushedOffset = max(flushedOffset, min(end, endOffset))
        unflushedSince = endOffset > flushedOffset ? now : nil
        noteSyncs()
    }

    // End

    /// Clean stop: indexes are final, the producers are in a snapshot, and everything is durable.
    /// Blocks on the disk. No append may be in flight.
    ///
    /// - Parameter syncs: false where many logs are closed: `LogDirectory.sync` makes them durable
    ///   together, before any checkpoint or mark speaks of it.
    package func close(syncs: Bool = true) throws(StorageError) {
        guard !isClosed else { return }
        precondition(pending.isEmpty, "appends are written before a log is closed")
        cancelFlushingEpochs()
        _ = localStartJob.take()?.file.cancel()
        try folder.guarded { () throws(FileFault) in
            try active.finish()
            try saveAbortedChecksums(changed: active.baseOffset)
            // Else it would say what is found without it: nothing.
            if endOffset > segments[0].baseOffset || !producerStates.isEmpty {
                saveSnapshot(at: endOffset)
            }
            try folder.finishSteps()
            if !syncs, areEpochsUnsaved { try writeEpochs(durably: false) }
        }
        if syncs {
            let job = try flushJob()
            try folder.guarded { () throws(FileFault) in try job.perform() }
        }
        (flushedOffset, flushedSegment) = (endOffset, active.baseOffset)
        unflushedSince = nil
        sync.end = endOffset
        isClosed = true
        for segment in segments { segment.close() }
    }

    /// Renames the folder to `<name>.<uuid>-delete`: the partition was deleted. The log is not used
    /// afterwards.
    /// - Returns: the folder's path, to be removed by `FileSystem.removeTree` on a disk thread.
    package func markForDeletion(_ id: Uuid) throws(StorageError) -> String {
        try putAside(as: .delete, id)
    }

    /// Renames the directory to `<name>.<uuid>-stray` and returns that name. The log is not used
    /// afterwards.
    package func markAsStray(_ id: Uuid) throws(StorageError) -> String {
        _ = try putAside(as: .stray, id)
        return folder.name
    }

    private func putAside(as mark: FolderMark, _ id: Uuid) throws(StorageError) -> String {
        folder.cancelSteps()
        cancelFlushingEpochs()
        _ = localStartJob.take()?.file.cancel()
        for segment in segments { segment.close() }
        if let entry = endEntry.take() { directory.logEnds?.release(entry) }
        sync.stream?.close()
        folder.name = try folder.directory.putAside(folder.name, as: mark, id)
        isClosed = true
        return folder.path
    }
}

extension Uuid {
    /// 32 hexadecimal digits.
    var hex: String {
        let text = [high, low].map { half in
            let digits = String(half, radix: 16)
            return String(repeating: "0", count: 16 - digits.count) + digits
        }
        return text.joined()
    }
}
