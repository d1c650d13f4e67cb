package import MillraceBase

// Compaction: `cleanup.policy=compact`.
extension PartitionLog {
    /// How much of the log was never cleaned.
    package struct Dirt: Hashable, Sendable {
        /// Of what may be cleaned now, as a share of that and of what is clean.
        package var ratio: Double
        /// Whether a record is older than `max.compaction.lag.ms`.
        package var isOverdue: Bool
        /// Where the first segment begins that must stay as it is.
        var limit: Offset

        /// Whether it is more urgent.
        package static func > (dirt: Dirt, other: Dirt?) -> Bool {
            guard let other else { return true }
            return dirt.isOverdue == other.isOverdue ? dirt.ratio > other.ratio : dirt.isOverdue
        }
    }

    /// For a record that is not durable an earlier one would go, and then both be lost.
    /// - Parameter settled: up to where nothing is undone any more.
    /// - Returns: nil if there is nothing to clean.
    package func dirt(now: Moment, settled: Offset) throws(StorageError) -> Dirt? {
        // Cleaning across a hole would hide it before it is refilled.
        guard config.compacts, holeAtOpening == nil else { return nil }
        let time = clock.trusted(now)
        let first = max(cleanedOffset, segments[0].baseOffset)
        let settled = min(flushedOffset, settled)
        return try folder.guarded { () throws(FileFault) in
            var (clean, dirty) = (0 as Int64, 0 as Int64)
            var dirt = Dirt(ratio: 0, isOverdue: false, limit: segments[0].baseOffset)
            for (segment, next) in zip(segments, segments.dropFirst()) {
                guard next.baseOffset <= settled else { break }
                if next.baseOffset > first {
                    let newest = time.rawValue &- (try segment.largest().timestamp.rawValue)
                    if config.minCompactionLagMs > 0, newest < config.minCompactionLagMs { break }
                    let oldest = time.rawValue &- (try segment.firstTime().rawValue)
                    dirt.isOverdue = dirt.isOverdue || oldest > config.maxCompactionLagMs
                    dirty += segment.size
                } else {
                    clean += segment.size
                }
                dirt.limit = next.baseOffset
            }
            guard dirty > 0 else { return nil }
            dirt.ratio = Double(dirty) / Double(clean + dirty)
            return dirt
        }
    }

    /// Whether `dirt` is worth a cleaning.
    package func needsCleaning(_ dirt: Dirt) -> Bool {
        !isCleaning && (dirt.isOverdue || dirt.ratio > config.minCleanableRatio)
    }

    /// A job that cleans the log. `replace` is told of each segment that is ready, and
    /// `cleaningEnded` of the end. One is under way at a time.
    /// - Parameter inSyncAgo: so long ago all replicas had all that was committed: they know the
    ///   tombstones and markers whose horizon had passed. Nil: all of them stay.
    package func beginCleaning(
        _ dirt: Dirt, inSyncAgo: Duration?, now: Moment
    ) -> CleaningJob {
        precondition(!isCleaning, "a log is cleaned once at a time")
        (isCleaning, isCleaningVoid) = (true, false)
        return CleaningJob(
            directory: folder.directory, steps: folder.deferred, name: folder.name, config: config,
            sources: segments.prefix { $0.baseOffset < dirt.limit }.map(\.source),
            bases: segments.map(\.baseOffset), limit: dirt.limit,
            firstDirty: max(cleanedOffset, startOffset), horizonsEnd: horizonsEnd,
            producers: producerStates.lastBatches,
            suffix: ".\(folder.directory.nextCleaning()).cleaned",
            inSyncAgo: inSyncAgo, now: clock.trusted(now))
    }

    /// Puts a cleaned segment in the place of the old ones, unless the log was cut meanwhile.
    package func replace(with group: CleaningJob.Group, now: Moment) throws(StorageError) {
        let sources = group.sources
        let first = segments.firstIndex { $0.baseOffset == sources[0].baseOffset }
        guard !isCleaningVoid, let first, segments.count > first + sources.count,
            zip(sources, segments[first...]).allSatisfy({ $0 == $1.source })
        else {
            isCleaningVoid = true
            let paths = group.paths(in: folder.path)
            return removals.insert(Removal(due: now.instant, paths: paths), at: 0)
        }
        try replace(first..<first + sources.count, by: group, now: now)
    }

    /// - Parameter outcome: nil if the job failed or gave up.
    /// - Returns: whether the log is clean up to the outcome's end.
    package func cleaningEnded(_ outcome: CleaningJob.Outcome?) -> Bool {
        isCleaning = false
        guard let outcome, !isCleaningVoid else { return false }
        earlierCleanedOffset = cleanedOffset
        (cleanedOffset, horizonsEnd) = (outcome.end, max(horizonsEnd, outcome.end))
        return true
    }

    /// The value of `cleanedOffset` for a checkpoint, which must not run ahead of the files.
    package var storedCleanedOffset: Offset {
        folder.deferred == nil ? cleanedOffset : min(cleanedOffset, earlierCleanedOffset)
    }

    /// Discards what the cleaning in progress has yet to deliver.
    package func voidCleaning() { isCleaningVoid = true }

    /// All of the log counts as dirty again.
    package func forgetCleaning() { cleanedOffset = .zero }

    /// After a crash at any point `SwapCompletion` ends it, or it never began: the file of batches
    /// gets its new suffix first, and its place last.
    private func replace(
        _ range: Range<Int>, by group: CleaningJob.Group, now: Moment
    ) throws(StorageError) {
        let base = segments[range.lowerBound].baseOffset
        let segment = Segment(
            folder: folder, baseOffset: base, size: group.size, offsetCount: group.offsetCount,
            timeCount: group.timeCount, abortedCount: group.abortedCount, now: now.timestamp)
        let indexes = [segment.indexes.offsets, segment.indexes.times, segment.indexes.aborted]
        let slots = [segment.log] + indexes.compactMap { $0?.slot }
        // With the files open, readers do not wait for the renames.
        try folder.guarded { () throws(FileFault) in
            for slot in slots { try slot.openBeforeRename(from: group.suffix) }
        }
        func renames(from old: String, to new: String) -> [DeferredSteps.Step] {
            slots.map { .rename($0.path + old, to: $0.path + new, mayBeMissing: false) }
        }
        folder.deferSteps(renames(from: group.suffix, to: ".swap"))
        // Whoever is sending from them has them open. For longer a fast cleaning would fill the
        // disk.
        try remove(
            segments: range, now: now.instant, keepsSnapshotOf: base,
            suffix: group.suffix + ".deleted", delayMax: .seconds(1))
        folder.deferSteps(renames(from: ".swap", to: "").reversed())
        segments.insert(segment, at: range.lowerBound)
        if group.abortedCount > 0 { abortedChecksums.set(group.abortedChecksum, of: base) }
        try folder.guarded { () throws(FileFault) in try saveAbortedChecksums(changed: nil) }
    }
}

extension Segment {
    var source: CleaningJob.Source {
        CleaningJob.Source(
            baseOffset: baseOffset, size: size,
            offsetIndexBytes: indexes.offsets.count * OffsetIndexEntry.size,
            timeIndexBytes: indexes.times.count * TimeIndexEntry.size)
    }
}
