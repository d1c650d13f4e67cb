package import MillraceBase
internal import MillraceRecords
package import Storage

// What a follower makes of its leader's answers.
extension Partition {
    /// What to ask the leader for; nil unless this replica follows one and all that it was given is
    /// written.
    package var fetchPosition: FetchPosition? {
        guard case .follower = role, !log.hasAppendsInFlight else { return nil }
        guard log.holeAtOpening == nil else {
            let (epoch, end) = wholeEnd
            return FetchPosition(offset: end, lastEpoch: epoch, leaderEpoch: leaderEpoch)
        }
        return FetchPosition(
            offset: log.endOffset, lastEpoch: log.latestEpoch ?? .none, leaderEpoch: leaderEpoch)
    }

    /// The end of the records that the leader may count, and the epoch of the last.
    package var syncedPosition: FetchPosition {
        let end = min(acknowledgeableEnd, wholeEnd.end)
        let epoch = end > .zero ? log.epoch(of: end + -1) : nil
        return FetchPosition(offset: end, lastEpoch: epoch ?? .none, leaderEpoch: leaderEpoch)
    }

    /// Whether more records may be fetched now.
    /// - Parameter reportsSyncs: whether the leader counts synced offsets. Any other leader takes
    ///   the fetch offset for the end of what this log has stored.
    package func mayFetch(reportsSyncs: Bool) -> Bool {
        acknowledgeableEnd == log.endOffset
            || reportsSyncs && log.unsyncedBytes < Self.unsyncedBytesMax
    }

    /// How far a follower's writes may be ahead of its disk.
    private static let unsyncedBytesMax = 8 << 20

    /// The high watermark that the leader last reported. The local log may end before it.
    package var leaderHighWatermark: Offset { leaderMark }

    /// Takes the leader's records, whose CRCs are checked here. What the log has already is passed
    /// over; a batch that is cut at the end is left for the next fetch, as is what exceeds a
    /// segment.
    ///
    /// - Parameters:
    ///   - records: may be empty: the answer tells the high watermark all the same.
    ///   - position: the `fetchPosition` that was asked for.
    ///   - deletionsKeptFrom: the leader's `deletionsKept`.
    package func append(
        replica records: UnsafeRawBufferPointer, answering position: FetchPosition,
        leaderHighWatermark: Offset, leaderLogStart: Offset, deletionsKeptFrom: Offset = .none,
        now: Moment, into effects: inout [PartitionEffect]
    ) throws(StorageError) -> ReplicaAppend {
        guard isCurrent(position) else { return .stale }
        // Not before the leader has answered: until then maybe nobody else has what lies behind.
        try cutAtHole(now: now, into: &effects)
        if try startOver(ifMissingDeletionsBefore: deletionsKeptFrom, now: now, into: &effects) {
            return .stale
        }
        leaderMark = max(leaderMark, leaderHighWatermark)
        learn(into: &effects)
        let start = min(leaderLogStart, highWatermark)
        if start > log.startOffset { try log.deleteRecords(before: start) }
        let chosen: Selection?
        do throws(RecordsError) {
            chosen = try select(records)
        } catch {
            return .damaged("\(error)")
        }
        guard let chosen else { return .nothing }
        if chosen.baseOffset < log.endOffset {
            // The leader's log begins within a batch, and ours, which is empty, with it.
            guard log.startOffset == log.endOffset else {
                return .damaged("a fetched batch overlaps the local log end offset")
            }
            try log.restart(at: chosen.baseOffset, now: now)
            highWatermark = min(highWatermark, log.endOffset)
            savedStartOffset = min(savedStartOffset, log.startOffset)
        }
        let bytes = UnsafeRawBufferPointer(rebasing: records[chosen.range])
        switch try log.stage(replica: bytes, now: now) {
        case .staged(let append):
            queue.staged(append, waiter: .none, waitsForAll: false)
            return .staged(append, bytes)
        case .duplicate: return .nothing
        case .refused(let refusal): return .damaged("\(refusal)")
        }
    }

    private func isCurrent(_ position: FetchPosition) -> Bool {
        guard let current = fetchPosition else { return false }
        return position == current || limits.mutations.contains(.appendStaleAnswers)
    }

    /// What is committed is what the leader says, as far as this log has it.
    func learn(into effects: inout [PartitionEffect]) {
        let known = min(leaderMark, log.endOffset)
        if known > highWatermark { advance(to: known, into: &effects) }
    }

    /// Batches of an answer that this log lacks.
    private struct Selection {
        var range: Range<Int>
        var baseOffset: Offset
    }

    private func select(_ records: UnsafeRawBufferPointer) throws(RecordsError) -> Selection? {
        var iterator = BatchIterator(records)
        var found: Selection?
        var end = log.endOffset
        do throws(RecordsError) {
            while true {
                let place = iterator.position
                guard let (header, bytes) = try iterator.next() else { break }
                guard header.baseOffset >= .zero, header.lastOffsetDelta >= 0,
                    header.leaderEpoch <= leaderEpoch
                else { throw .corrupt("negative offset, or an epoch newer than the leader's") }
                guard header.nextOffset > end else { continue }
                try header.checkCRC(bytes)
                if let first = found?.range.lowerBound {
                    guard header.baseOffset >= end,
                        Int64(iterator.position - first) <= log.config.segmentBytes
                    else { break }
                    found?.range = first..<iterator.position
                } else {
                    found = Selection(
                        range: place..<iterator.position, baseOffset: header.baseOffset)
                }
                end = header.nextOffset
            }
        } catch {
            // What is sound before it is taken; what follows is asked for again.
            guard found != nil else { throw error }
        }
        return found
    }

    /// The leader's log parts from this one: cuts it to where the latest common epoch ends, in
    /// whichever of the logs that is earlier, never to the high watermark (KIP-101, KIP-279).
    ///
    /// - Parameters:
    ///   - epoch: the latest epoch of the leader that is not after the one asked with.
    ///   - end: where it ends in the leader's log.
    /// - Returns: whether the answer was still current. In either case `fetchPosition` is to be
    ///   asked for next.
    package func diverged(
        epoch: LeaderEpoch, end: Offset, answering position: FetchPosition, now: Moment,
        into effects: inout [PartitionEffect]
    ) throws(StorageError) -> Bool {
        guard isCurrent(position), end >= .zero else { return false }
        try cutAtHole(now: now, into: &effects)
        let ours = log.endOffset(for: epoch).end
        try cut(to: ours == .none ? end : min(ours, end), now: now, into: &effects)
        return true
    }

    /// The leader's log begins beyond this one's end: nothing here is of use.
    /// - Returns: as `diverged`.
    package func restart(
        at start: Offset, answering position: FetchPosition, now: Moment,
        into effects: inout [PartitionEffect]
    ) throws(StorageError) -> Bool {
        guard isCurrent(position), start > wholeEnd.end else { return false }
        try cutAtHole(now: now, into: &effects)
        try log.restart(at: start, now: now)
        // What the leader has deleted was committed.
        highWatermark = start
        savedStartOffset = start  // the truncation below is checkpointed at once
        effects.append(.truncated(to: start, wasFlushed: true, committedEnd: nil))
        return true
    }

    /// The leader has the next records only in the remote store.
    func restart(
        at start: LocalStart, answering position: FetchPosition, now: Moment,
        into effects: inout [PartitionEffect]
    ) throws(StorageError) {
        guard isCurrent(position), start.offset > wholeEnd.end else { return }
        try cutAtHole(now: now, into: &effects)
        try log.restart(at: start, now: now)
        (highWatermark, savedStartOffset) = (start.offset, log.startOffset)
        effects.append(.truncated(to: start.offset, wasFlushed: true, committedEnd: nil))
    }

    /// Empties the log, so that all of it is copied again. The replica must not be in sync.
    func startOver(now: Moment, into effects: inout [PartitionEffect]) throws(StorageError) {
        let start = log.startOffset
        try log.restart(at: start, now: now)
        highWatermark = start
        needsRebuild = false
        copySource = nil
        effects.append(.truncated(to: start, wasFlushed: true, committedEnd: nil))
    }

    /// Drops what lies behind a hole that a power cut left: the leader sends it again, with what is
    /// missing. A gap that a cleaning left costs no more than that.
    private func cutAtHole(
        now: Moment, into effects: inout [PartitionEffect]
    ) throws(StorageError) {
        guard log.holeAtOpening != nil else { return }
        let flushed = log.flushedOffset
        try log.cutAtHole(now: now)
        highWatermark = min(highWatermark, log.endOffset)
        effects.append(
            .truncated(
                to: log.endOffset, wasFlushed: flushed > log.endOffset, committedEnd: nil))
    }

    /// Also an epoch that this replica led without a record goes: else the logs part for ever.
    func cut(
        to target: Offset, now: Moment, into effects: inout [PartitionEffect]
    ) throws(StorageError) {
        let (start, end, flushed) = (log.startOffset, log.endOffset, log.flushedOffset)
        try log.truncate(
            to: target, now: now,
            keepsProducers: limits.mutations.contains(.keepProducersOfCut))
        savedStartOffset = min(savedStartOffset, log.startOffset)
        guard log.endOffset < end else { return }
        let committedEnd = highWatermark > log.endOffset ? highWatermark : nil
        highWatermark = min(highWatermark, log.endOffset)
        // The old start, too, would be back after a kill, and what lies before it be gone again.
        let wasFlushed = flushed > log.endOffset || start > log.startOffset
        effects.append(
            .truncated(to: log.endOffset, wasFlushed: wasFlushed, committedEnd: committedEnd))
    }
}
