internal import MillraceBase

// Starting a new segment.
extension PartitionLog {
    /// Begins a new segment if an append requires one. That append then creates its files.
    func rollIfDue(
        byteCount: Int, first: Offset, last: Offset, maxTimestamp: Timestamp, now: Moment
    ) throws(FileFault) {
        let segment = active
        guard
            try segment.mustRoll(
                for: byteCount, lastOffset: last, maxTimestamp: maxTimestamp, config: config,
                jitterMs: rollJitterMs(of: segment), now: now.timestamp)
        else { return }
        // A replica may copy gaps that a cleaning left. They stay within segments: between two they
        // would be taken for a hole after a kill.
        let isNear = last - stagedEndOffset <= Int64(Int32.max)
        try roll(at: isNear ? stagedEndOffset : first, now: now.timestamp)
    }

    /// Begins a new segment at the staged end or beyond it. Deferred steps create its files.
    func roll(at offset: Offset, now: Timestamp) throws(FileFault) {
        precondition(offset >= stagedEndOffset, "a segment begins at the log's end")
        let former = active
        if former.size == 0 {
            // Nothing was appended: the new one takes its place, under another name.
            if former.baseOffset == offset { return }
            former.close()
            folder.deferSteps(former.fileNames().map { .remove(folder.path($0)) })
            segments.removeLast()
        } else {
            try former.finish()
            try saveAbortedChecksums(changed: former.baseOffset)
        }
        saveSnapshot(at: offset)
        let segment = Segment(folder: folder, baseOffset: offset, now: now)
        folder.deferSteps(
            [
                .create(segment.indexes.offsets.slot.path, .replace),
                .create(segment.indexes.times.slot.path, .replace),
                .create(segment.log.path, .readWrite),
            ], beforeAppendsTo: segment.log)
        unsyncedNames += 1
        segments.append(segment)
        tail.removeAll()
    }

    /// Writes the producers as of the staged end in a deferred step. The next flush syncs the file.
    func saveSnapshot(at offset: Offset) {
        let path = folder.path(SegmentFileKind.snapshot.name(of: offset.rawValue))
        unsyncedFiles.append(path)
        folder.deferSteps([.replace(path, with: ProducerSnapshotFile.encode(producerStates))])
    }

    /// How much earlier than `segment.ms` a segment is rolled: not at random, but differently for
    /// each segment of each log, so that a node's logs do not roll in one moment.
    private func rollJitterMs(of segment: Segment) -> Int64 {
        let most = min(config.segmentJitterMs, config.rollMs)
        guard most > 0 else { return 0 }
        var hash: UInt64 = 0xcbf2_9ce4_8422_2325
        for byte in name.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3 }
        hash = (hash ^ UInt64(bitPattern: segment.baseOffset.rawValue)) &* 0x100_0000_01b3
        return Int64(hash >> 1) % most
    }
}
