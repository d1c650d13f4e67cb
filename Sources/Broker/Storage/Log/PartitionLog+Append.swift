package import MillraceBase
package import MillraceRecords

extension PartitionLog {
    /// Gives a client's batch, which the validator found good, its offsets and its place.
    ///
    /// Offset and leader epoch are stamped in place; the CRC does not cover them.
    /// - Parameter bytes: exactly the batch; not used where it was encoded again.
    package func stage(
        _ batch: ValidatedBatch, in bytes: UnsafeMutableRawBufferPointer, leaderEpoch: LeaderEpoch,
        now: Moment
    ) throws(StorageError) -> AppendOutcome {
        try folder.checkOnline()
        if let duplicate = producerStates.duplicate(of: batch.header) {
            return .duplicate(duplicate)
        }
        if let refusal = producerStates.check(batch.header) { return .refused(refusal) }
        var header = batch.header
        if let refusal = stamp(&header, leaderEpoch: leaderEpoch) { return .refused(refusal) }
        var replacement = batch.replacement
        if replacement != nil {
            replacement?.withUnsafeMutableBytes {
                RecordBatchHeader.stamp(
                    $0, baseOffset: header.baseOffset, leaderEpoch: leaderEpoch)
            }
        } else {
            RecordBatchHeader.stamp(
                bytes, baseOffset: header.baseOffset, leaderEpoch: leaderEpoch)
        }
        let append = try place(header, marker: nil, replacement: replacement, now: now) {
            file, position throws(FileFault) in
            try file.write(UnsafeRawBufferPointer(bytes), at: position)
        }
        return .staged(append)
    }

    /// The same for a batch that this node built itself (coordinators), without producer checks.
    package func stage(
        built batch: inout [UInt8], leaderEpoch: LeaderEpoch, now: Moment
    ) throws(StorageError) -> AppendOutcome {
        try folder.checkOnline()
        var header = try ownHeader(of: batch)
        if let refusal = stamp(&header, leaderEpoch: leaderEpoch) { return .refused(refusal) }
        batch.withUnsafeMutableBytes {
            RecordBatchHeader.stamp($0, baseOffset: header.baseOffset, leaderEpoch: leaderEpoch)
        }
        let marker = batch.withUnsafeBytes { ControlMarker(header, $0) }
        let append = try place(header, marker: marker, replacement: nil, now: now) {
            file, position throws(FileFault) in try file.write(batch, at: position)
        }
        return .staged(append)
    }

    /// The end of a transaction.
    /// - Parameter batch: is given the marker's batch, to be written.
    package func stage(
        _ marker: TransactionMarker, as batch: inout [UInt8], leaderEpoch: LeaderEpoch, now: Moment
    ) throws(StorageError) -> AppendOutcome {
        if let refusal = producerStates.check(marker) { return .refused(refusal) }
        batch = marker.batch(at: now.timestamp)
        return try stage(built: &batch, leaderEpoch: leaderEpoch, now: now)
    }

    /// Batches of another replica's or the metadata quorum's log, which have their offsets and
    /// epochs. All go into one segment.
    ///
    /// The caller has checked their CRCs.
    /// - Returns: `.refused(.unexpectedOffset)` if they do not follow the log's end.
    package func stage(
        replica batches: UnsafeRawBufferPointer, now: Moment
    ) throws(StorageError) -> AppendOutcome {
        try folder.checkOnline()
        var headers: [(header: RecordBatchHeader, marker: ControlMarker?)] = []
        var expected = stagedEndOffset
        var iterator = BatchIterator(batches)
        do throws(RecordsError) {
            while let (header, bytes) = try iterator.next() {
                guard header.baseOffset >= expected, header.lastOffsetDelta >= 0 else {
                    return .refused(.unexpectedOffset(end: stagedEndOffset))
                }
                expected = header.nextOffset
                headers.append((header, ControlMarker(header, bytes)))
            }
        } catch {
            throw .malformed(path: folder.path, reason: "invalid replicated batch: \(error)")
        }
        guard let first = headers.first?.header, let last = headers.last?.header else {
            return .refused(.unexpectedOffset(end: stagedEndOffset))
        }
        // One batch is taken at any size: the leader took it, under other settings maybe.
        guard headers.count == 1 || Int64(batches.count) <= config.segmentBytes else {
            return .refused(.largerThanSegment(limit: config.segmentBytes))
        }
        let maxTimestamp = headers.reduce(Timestamp.none) { max($0, $1.header.maxTimestamp) }
        try folder.guarded { () throws(FileFault) in
            try rollIfDue(
                byteCount: batches.count, first: first.baseOffset, last: last.lastOffset,
                maxTimestamp: maxTimestamp, now: now)
        }
        let segment = active
        let position = segment.size
        for (header, marker) in headers {
            try note(header, marker: marker, in: segment, now: now)
        }
        let append = try finishStaging(
            segment, from: position, first: first.baseOffset, last: last.lastOffset,
            maxTimestamp: maxTimestamp, replacement: nil, now: now
        ) { file, position throws(FileFault) in try file.write(batches, at: position) }
        return .staged(append)
    }

    private func ownHeader(of batch: [UInt8]) throws(StorageError) -> RecordBatchHeader {
        let header = batch.withUnsafeBytes { bytes in
            Result { () throws(RecordsError) in try RecordBatchHeader(reading: bytes) }
        }
        do throws(RecordsError) {
            return try header.get()
        } catch {
            throw .malformed(path: folder.path, reason: "invalid internal batch: \(error)")
        }
    }

    private func stamp(
        _ header: inout RecordBatchHeader, leaderEpoch: LeaderEpoch
    ) -> AppendRefusal? {
        guard Int64(header.byteCount) <= config.segmentBytes else {
            return .largerThanSegment(limit: config.segmentBytes)
        }
        header.baseOffset = stagedEndOffset
        header.leaderEpoch = leaderEpoch
        return nil
    }

    /// Writes the caller's bytes to a file, at a position.
    private typealias Writer = (any OpenFile, Int64) throws(FileFault) -> Void

    private func place(
        _ header: RecordBatchHeader, marker: ControlMarker?, replacement: [UInt8]?, now: Moment,
        write: Writer
    ) throws(StorageError) -> StagedAppend {
        try folder.guarded { () throws(FileFault) in
            try rollIfDue(
                byteCount: header.byteCount, first: header.baseOffset, last: header.lastOffset,
                maxTimestamp: header.maxTimestamp, now: now)
        }
        let segment = active
        let position = segment.size
        try note(header, marker: marker, in: segment, now: now)
        return try finishStaging(
            segment, from: position, first: header.baseOffset, last: header.lastOffset,
            maxTimestamp: header.maxTimestamp, replacement: replacement, now: now, write: write)
    }

    /// Notes one batch in indexes, epochs and producers.
    private func note(
        _ header: RecordBatchHeader, marker: ControlMarker?, in segment: Segment, now: Moment
    ) throws(StorageError) {
        let position = try folder.guarded { () throws(FileFault) in
            try segment.stage(header, interval: config.indexIntervalBytes)
        }
        tail.add(
            TailPositions.Entry(
                baseOffset: header.baseOffset, nextOffset: header.nextOffset, position: position,
                byteCount: header.byteCount))
        epochs.assign(header.leaderEpoch, at: header.baseOffset)
        if epochs.entries.last?.start == header.baseOffset { areEpochsUnsaved = true }
        let aborted = producerStates.update(header, marker: marker, now: now.instant)
        guard let aborted else { return }
        try folder.guarded { () throws(FileFault) in
            try segment.indexes.add(aborted, beforeAppendsTo: segment.log)
        }
    }

    /// A staged append keeps its files open. If the shard holds too many, the bytes are written now
    /// instead, so that no append is refused for lack of descriptors.
    private func finishStaging(
        _ segment: Segment, from position: Int64, first: Offset, last: Offset,
        maxTimestamp: Timestamp, replacement: [UInt8]?, now: Moment, write: Writer
    ) throws(StorageError) -> StagedAppend {
        try folder.guarded { () throws(FileFault) in
            let gate = folder.gate
            var file = gate == nil ? try segment.log.open() : nil
            let mayHold = gate == nil && folder.files.allowsHolding
            // A write must not overtake an earlier one, which holds this file anyway.
            let writesNow = gate == nil && !mayHold && pending.last?.isWritten != false
            if writesNow, let file = file.take() {
                if let replacement {
                    try file.write(replacement, at: position)
                } else {
                    try write(file, position)
                }
                try segment.indexes.offsets.storeIfDue()
                try segment.indexes.times.storeIfDue()
            }
            let offsetWrite = mayHold ? try segment.indexes.offsets.takeWrite() : nil
            let timeWrite = mayHold ? try segment.indexes.times.takeWrite() : nil
            var extras: StagedAppend.Extras?
            if replacement != nil || offsetWrite != nil || timeWrite != nil || gate != nil {
                extras = StagedAppend.Extras(
                    replacement: replacement, offsetWrite: offsetWrite, timeWrite: timeWrite,
                    gate: gate)
            }
            stagedEndOffset = last + 1
            pending.append(
                Pending(
                    number: nextNumber, segment: segment, position: segment.size,
                    end: stagedEndOffset,
                    maxTime: TimeIndexEntry(timestamp: maxTimestamp, offset: last),
                    extras: extras, stagedAt: now.instant, isWritten: writesNow))
            nextNumber += 1
            let byteCount = Int(segment.size - position)
            return StagedAppend(
                number: nextNumber - 1, file: file, position: position, byteCount: byteCount,
                baseOffset: first, lastOffset: last, maxTimestamp: maxTimestamp,
                logAppendTime: config.isLogAppendTime ? maxTimestamp : .none, extras: extras,
                journal: journalTarget(in: segment, byteCount: byteCount, end: stagedEndOffset))
        }
    }

    /// The bytes of this append are written: they can be read from now on.
    /// Told in the order of staging, and not after `failed`.
    package func written(_ append: StagedAppend) {
        guard let done = pending.popFirst(), done.number == append.number else {
            preconditionFailure("appends are written in the order of staging")
        }
        done.segment.wrote(upTo: done.position, maxTime: done.maxTime)
        if let extras = done.extras {
            if let write = extras.offsetWrite { done.segment.indexes.offsets.confirm(write) }
            if let write = extras.timeWrite { done.segment.indexes.times.confirm(write) }
            if extras.gate === folder.gate { folder.gate = nil }
        }
        unflushedBytes &+= append.byteCount
        endOffset = done.end
        endEntry?.end = done.end
        if unflushedSince == nil { unflushedSince = done.stagedAt }
        awaitSync(of: append, stagedAt: done.stagedAt)
    }

    /// A write or sync failed: the whole directory is offline from now on.
    /// - Returns: true for the directory's first fault.
    @discardableResult
    package func failed(_ fault: FileFault) -> Bool {
        isFlushing = false
        folder.cancelSteps()
        pending.removeAll()
        return folder.directory.takeOffline(fault)
    }
}

/// The end of a transaction, as a control batch tells it.
struct ControlMarker {
    var isCommit: Bool
    var coordinatorEpoch: Int32

    /// - Returns: nil if the batch is another one.
    init?(_ header: RecordBatchHeader, _ batch: UnsafeRawBufferPointer) {
        guard header.attributes.isControl, header.attributes.codecNumber == 0,
            batch.count >= header.byteCount
        else { return nil }
        let payload = UnsafeRawBufferPointer(
            rebasing: batch[RecordBatchHeader.size..<header.byteCount])
        var records = RecordIterator(payload: payload, count: header.recordCount)
        // A control batch that cannot be read ends no transaction.
        guard let record = try? records.next(), let key = record.key, key.count >= 4,
            let value = record.value, value.count >= 6
        else { return nil }
        let kind = Int16(bigEndian: key.loadUnaligned(fromByteOffset: 2, as: Int16.self))
        guard kind == 0 || kind == 1 else { return nil }
        isCommit = kind == 1
        coordinatorEpoch = Int32(bigEndian: value.loadUnaligned(fromByteOffset: 2, as: Int32.self))
    }
}
