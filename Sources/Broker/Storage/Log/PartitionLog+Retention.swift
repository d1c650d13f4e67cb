package import MillraceBase
internal import MillraceRecords

/// What retention did, or could not do, for the node's log.
package enum RetentionNotice: Equatable, Sendable {
    package enum Rule: String, Sendable {
        case startOffset = "log start offset"
        case time = "retention.ms"
        case size = "retention.bytes"
    }

    /// - Parameter wasExpired: whether the records were older than the limit when they arrived.
    case deleted(Range<Offset>, Rule, newest: Timestamp, wasExpired: Bool)
    /// A timestamp in the future keeps a segment that was written before the limit.
    case blocked(at: Offset, by: Timestamp)
}

// Deletion of the oldest records.
extension PartitionLog {
    /// Raises the start offset (DeleteRecords). Segments wholly before it go at the next
    /// `enforceRetention`.
    /// - Parameter offset: at most the high watermark; the caller has checked it.
    package func deleteRecords(before offset: Offset) throws(StorageError) {
        guard offset > startOffset else { return }
        precondition(offset <= endOffset, "only records that are there are deleted")
        startOffset = offset
        if epochs.truncateStart(to: offset) { areEpochsUnsaved = true }
    }

    /// Removes old segments by time, size and start offset, and forgets expired producers.
    ///
    /// Ages are counted against a clock that does not jump (`WallClockGuard`).
    /// - Parameters:
    ///   - committed: the high watermark: what lies above it stays.
    ///   - unread: the first offset that a reader may still need.
    /// - Returns: how many segments were removed.
    @discardableResult
    package func enforceRetention(
        now: Moment, committed: Offset, unread: Offset = Offset(.max),
        report: (RetentionNotice) -> Void = { _ in }
    ) throws(StorageError) -> Int {
        try folder.checkOnline()
        producerStates.expire(after: config.producerExpirationMs, now: now.instant)
        // Its segments are being read, and would be waited for in vain.
        guard !isCleaning, !isTiered, localStartJob == nil else { return 0 }
        let time = clock.trusted(now)
        var count = try removeOldest(by: .startOffset, now, committed, report) { segment, end in
            segment !== self.active && end <= self.startOffset
        }
        guard config.deletes else { return count }

        if config.retentionMs >= 0 {
            count += try removeOldest(by: .time, now, committed, report) {
                segment, end throws(FileFault) in
                // Where all that it had was cleaned away it goes with what follows: who reads there
                // goes on at the next record, and would else be told that it is gone.
                let oldest = self.segments.first {
                    $0.baseOffset >= segment.baseOffset && $0.size > 0
                }
                guard let oldest else { return false }
                let written = try self.time(of: oldest, notAfter: Timestamp(.max))
                let age = time.rawValue &- written.rawValue
                return self.config.isExpired(ageMs: age, isUnread: end > unread)
            }
            if let notice = try blockage(at: time) { report(notice) }
        }
        if config.retentionBytes >= 0 {
            var excess = byteCount - config.retentionBytes
            count += try removeOldest(by: .size, now, committed, report) { segment, _ in
                guard excess - segment.size >= 0 else { return false }
                excess -= segment.size
                return true
            }
        }
        return count
    }

    /// The time from which retention counts for the local record at an offset.
    package func retentionStart(at offset: Offset) throws(StorageError) -> Timestamp? {
        guard offset >= localStartOffset, offset < endOffset,
            let segment = segments[segmentIndex(for: offset)...].first(where: { $0.size > 0 })
        else { return nil }
        return try folder.guarded { () throws(FileFault) in
            try time(of: segment, notAfter: Timestamp(.max))
        }
    }

    /// Finds a future timestamp that keeps the oldest segment.
    package func blockage(at now: Timestamp) throws(StorageError) -> RetentionNotice? {
        guard config.retentionMs >= 0, !config.retainsFromWrite,
            let segment = segments.first(where: { $0.size > 0 })
        else { return nil }

        return try folder.guarded { () throws(FileFault) -> RetentionNotice? in
            let largest = try segment.largest()
            guard largest.timestamp > now, let written = try lastWrite(of: segment),
                now.rawValue &- written.rawValue > config.retentionMs
            else { return nil }
            return .blocked(at: largest.offset, by: largest.timestamp)
        }
    }

    /// Removes segments from the oldest on, as long as `isOld` holds.
    /// - Parameter isOld: is given the segment and its end offset.
    private func removeOldest(
        by rule: RetentionNotice.Rule, _ now: Moment, _ committed: Offset,
        _ report: (RetentionNotice) -> Void,
        where isOld: (Segment, Offset) throws(FileFault) -> Bool
    ) throws(StorageError) -> Int {
        var count = 0
        var newest = Timestamp.none
        var wasExpired = false
        try folder.guarded { () throws(FileFault) in
            while count < segments.count {
                let segment = segments[count]
                let end = segment === active ? stagedEndOffset : segments[count + 1].baseOffset
                let isEmptyLast = segment === active && segment.size == 0
                guard committed >= end, !isEmptyLast, try isOld(segment, end) else { break }
                count += 1
                newest = max(newest, try segment.largest().timestamp)
                if rule == .time, try arrivedExpired(segment) { wasExpired = true }
            }
            guard count > 0 else { return }
            if count == segments.count { try roll(at: stagedEndOffset, now: now.timestamp) }
        }
        guard count > 0 else { return 0 }

        let offsets = segments[0].baseOffset..<segments[count].baseOffset
        try remove(segments: 0..<count, now: now.instant)
        try deleteRecords(before: min(offsets.upperBound, endOffset))
        report(.deleted(offsets, rule, newest: newest, wasExpired: wasExpired))
        return count
    }

    private func arrivedExpired(_ segment: Segment) throws(FileFault) -> Bool {
        let largest = try segment.largest().timestamp
        guard !config.retainsFromWrite, largest > .none, let written = try lastWrite(of: segment)
        else { return false }
        return written.rawValue &- largest.rawValue > config.retentionMs
    }
}
