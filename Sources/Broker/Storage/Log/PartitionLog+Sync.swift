package import MillraceBase

/// How far a log with `flush.messages=1` is on the disk, by the journal or by its own flushes.
struct SyncProgress {
    /// Written records that are not on the disk yet.
    struct Wait {
        var end: Offset
        /// The journal frame that has them; nil if only a flush makes them durable.
        let frame: UInt64?
        /// Nil for records that were acknowledged without a sync.
        let since: Instant?
        var byteCount = 0
    }

    /// Nil if the directory has no journal.
    var stream: JournalStream?
    /// All records before it are on the disk.
    var end: Offset
    /// In the order of their records.
    var waits = Deque<Wait>()
    var waitingBytes = 0
    /// The journal's last synced frame, when the waits were last checked.
    var checkedFrame: UInt64 = 0
    /// The end of the last staged append that bypasses the journal.
    var unjournaledEnd = Offset.zero
    /// No earlier segment has appends in the journal. Nil if none has.
    var firstJournaled: Offset?
    /// The frame that declares the log unsynced, until that frame is durable.
    var exemption: UInt64?
    /// The journal regards the log as unsynced until `end` reaches this offset.
    var exemptUntil: Offset?
}

// Making appends durable before they are acknowledged.
extension PartitionLog {
    package var syncsEachRecord: Bool { config.flushMessages == 1 }

    /// The end of the records that may be acknowledged. Once `flush.messages` records are unsynced,
    /// all of them wait for the disk.
    package var acknowledgeableEnd: Offset {
        if syncsEachRecord || sync.exemption != nil { return sync.end }
        return endOffset - flushedOffset < config.flushMessages ? endOffset : flushedOffset
    }

    /// The journal frame whose commit `noteSyncs` waits for; nil if there is none.
    package var awaitedFrame: UInt64? {
        guard let stream = sync.stream, !sync.waits.isEmpty || sync.exemption != nil else {
            return nil
        }
        let frame = max(stream.lastFrame, sync.exemption ?? 0)
        return frame > sync.checkedFrame ? frame : nil
    }

    /// The size of the written records that wait for a sync.
    package var unsyncedBytes: Int { sync.waitingBytes }

    /// When the oldest append was staged that waits for the disk.
    package var waitingSince: Instant? {
        guard syncsEachRecord else { return nil }
        return sync.waits.first?.since ?? pending.first?.stagedAt
    }

    /// Whether written records bypass the journal, and so wait for a flush.
    var hasUnjournaledRecords: Bool { min(sync.unjournaledEnd, endOffset) > sync.end }

    /// Connects a log that was just opened to the journal.
    func joinJournal() {
        if let journal = directory.journal, let topicID, name != LogDirectory.metadataFolder {
            let stream = JournalStream(journal, name: name, topic: topicID)
            sync.stream = stream
            // The start of the directory has synced all that it found.
            sync.end = endOffset
            if stream.state?.isUnsynced == true { sync.exemptUntil = endOffset }
        }
        adoptSyncSetting()
    }

    /// Follows a change between `flush.messages=1` and a larger value.
    func adoptSyncSetting() {
        guard syncsEachRecord else {
            // After a power cut, this entry tells that acknowledged records may be missing.
            sync.exemption = sync.stream?.add(.state) {
                $0.isUnsynced = true
                $0.syncedEnd = .zero
            }
            sync.exemptUntil = endOffset
            return
        }
        sync.exemption = nil
        if sync.exemptUntil != nil { sync.exemptUntil = endOffset }
        if endOffset > sync.end {
            sync.waits.append(SyncProgress.Wait(end: endOffset, frame: nil, since: nil))
            sync.unjournaledEnd = max(sync.unjournaledEnd, endOffset)
        }
        noteSyncs()
    }

    /// Decides whether an append that is being staged is copied to the journal.
    func journalTarget(in segment: Segment, byteCount: Int, end: Offset) -> JournalStream.Target? {
        guard syncsEachRecord, let stream = sync.stream, stream.journal.admits(byteCount) else {
            sync.unjournaledEnd = end
            return nil
        }
        if sync.firstJournaled == nil { sync.firstJournaled = segment.baseOffset }
        let syncedEnd = sync.unjournaledEnd <= sync.end ? end : sync.end
        return JournalStream.Target(
            stream: stream, segment: segment.baseOffset, syncedEnd: syncedEnd)
    }

    /// Lets a written append wait for its sync.
    func awaitSync(of append: StagedAppend, stagedAt: Instant) {
        guard syncsEachRecord else { return }
        let frame = append.journal?.stream.lastFrame
        let last = sync.waits.count - 1
        if last < 0 || frame == nil || sync.waits[last].frame != frame {
            sync.waits.append(SyncProgress.Wait(end: endOffset, frame: frame, since: stagedAt))
        }
        sync.waits[sync.waits.count - 1].end = endOffset
        sync.waits[sync.waits.count - 1].byteCount += append.byteCount
        sync.waitingBytes += append.byteCount
        noteSyncs()
    }

    /// Advances `acknowledgeableEnd` over the records that the journal or a flush has synced.
    package func noteSyncs() {
        guard directory.offlineCause == nil else { return }
        let synced = sync.stream?.journal.syncedFrame ?? 0
        sync.checkedFrame = synced
        var usedFlush = false
        while let wait = sync.waits.first, wait.frame ?? .max <= synced || wait.end <= flushedOffset
        {
            _ = sync.waits.popFirst()
            sync.end = max(sync.end, wait.end)
            sync.waitingBytes -= wait.byteCount
            usedFlush = usedFlush || wait.frame == nil
        }
        if sync.exemption ?? .max <= synced { sync.exemption = nil }

        guard syncsEachRecord, sync.exemptUntil.map({ $0 <= sync.end }) ?? usedFlush else { return }
        sync.exemptUntil = nil
        restateSyncedEnd()
    }

    /// Tells the journal how far the log is synced. The entry waits for the next commit.
    func restateSyncedEnd() {
        guard sync.exemptUntil == nil else { return }
        sync.stream?.add(.state) { [end = sync.end] in
            $0.isUnsynced = false
            $0.syncedEnd = end
        }
    }

    // MARK: Truncation and deletion

    /// Whether recovery may write to this log, or expect records in it.
    var isJournaled: Bool {
        sync.stream != nil && (syncsEachRecord || sync.firstJournaled != nil)
    }

    /// Durably voids the journal's appends from a place on, before the log is truncated there.
    /// Otherwise recovery could mix the removed records with those that replace them.
    func journalCut(segment: Offset, position: Int64) throws(StorageError) {
        guard isJournaled, let stream = sync.stream, stream.journal.mutation != .omitCuts else {
            return
        }
        stream.add(.cut, at: JournalEntry.Place(segment: segment, position: position)) {
            $0.syncedEnd = min($0.syncedEnd, segment)
        }
        try directory.commitJournal()
    }

    /// Forgets the waits of records that a truncation has removed.
    func limitSyncs(to end: Offset) {
        for index in sync.waits.indices { sync.waits[index].end = min(sync.waits[index].end, end) }
        sync.end = min(sync.end, end)
        sync.unjournaledEnd = min(sync.unjournaledEnd, end)
        sync.exemptUntil = sync.exemptUntil.map { min($0, end) }
        sync.firstJournaled = sync.firstJournaled.map { min($0, active.baseOffset) }
        // An emptied log can continue beyond its former end.
        if flushedOffset == end { sync.end = end }
        noteSyncs()
        restateSyncedEnd()
    }

    /// Takes the segments before `index` out of the journal, before they are deleted or replaced.
    /// They are synced first: a power cut can undo their deletion, and damage in them would cost
    /// all later records.
    func releaseFromJournal(segmentsBefore index: Int) {
        let base = segments[index].baseOffset
        guard isJournaled, let stream = sync.stream else { return }
        var steps: [DeferredSteps.Step] = []
        if flushedOffset <= base {
            steps = segments[..<index].dropFirst(segmentIndex(for: flushedOffset))
                .map { .sync($0.log.path) }
            steps += [.sync(folder.path(PartitionMetadataFile.name)), .syncDirectory(folder.path)]
            if isFolderUnsynced { steps.append(.syncDirectory(directory.path)) }
        }
        if let first = sync.firstJournaled, first < base {
            steps.append(.release(stream, before: base))
            sync.firstJournaled = base
        }
        folder.deferSteps(steps)
    }
}
