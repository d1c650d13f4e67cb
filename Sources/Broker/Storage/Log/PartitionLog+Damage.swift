package import MillraceBase
internal import MillraceRecords

/// The first batch of a scan that is not as it was written.
package struct LogDamage: Hashable, Sendable {
    /// An offset of the batch, or the end of the intact batch before it.
    package let offset: Offset
    /// The next offset from which a read is not affected by this batch.
    package let resumeOffset: Offset
    package let position: Int64
    package let reason: String
    let segment: Offset
}

// Finds damaged batches, and overwrites them with the bytes of another replica.
extension PartitionLog {
    /// Fits in the processor's cache.
    private static let verificationChunk: Int64 = 64 << 10

    /// Verifies the whole batches of a slice that `read` has just returned for `offset`.
    package func firstDamage(in slice: LogSlice, from offset: Offset) throws(StorageError)
        -> LogDamage?
    {
        let segment = segments[segmentIndex(for: slice.segmentBaseOffset)]
        // A damaged header can make a read skip its batch.
        let start =
            slice.baseOffset == offset
            ? OffsetIndexEntry(offset: offset, position: slice.position)
            : try scanStart(for: offset, in: segment)
        return try firstDamage(
            in: segment, from: start, to: slice.position + Int64(slice.byteCount))
    }

    /// Finds the damage that has made a read from `offset` fail.
    package func firstDamage(near offset: Offset) throws(StorageError) -> LogDamage? {
        let segment = segments[segmentIndex(for: offset)]
        return try firstDamage(in: segment, from: try scanStart(for: offset, in: segment))
    }

    /// Whether the log still has a damage, which a truncation or retention can remove.
    package func has(_ damage: LogDamage) throws(StorageError) -> Bool {
        guard damage.resumeOffset > localStartOffset, damage.offset < endOffset else {
            return false
        }
        let segment = segments[segmentIndex(for: damage.offset)]
        guard segment.baseOffset == damage.segment else { return false }

        let start = try scanStart(for: damage.offset + -1, in: segment)
        let end = min(damage.position + Int64(config.batchBytesMax), segment.written)
        return try firstDamage(in: segment, from: start, to: end) != nil
    }

    /// The last index entry up to `offset`, if its batch matches it.
    private func scanStart(for offset: Offset, in segment: Segment) throws(StorageError)
        -> OffsetIndexEntry?
    {
        try folder.guarded { () throws(FileFault) -> OffsetIndexEntry? in
            guard let entry = try segment.indexes.entry(atOrBefore: offset),
                let header = try header(at: entry.position, in: segment),
                header.lastOffset == entry.offset
            else { return nil }
            return OffsetIndexEntry(offset: header.baseOffset, position: entry.position)
        }
    }

    private func header(at position: Int64, in segment: Segment) throws(FileFault)
        -> RecordBatchHeader?
    {
        var scanner = BatchScanner(
            try segment.log.open(), from: position, to: segment.written,
            chunk: RecordBatchHeader.size)
        guard case .batch(let header, _) = try scanner.nextHeader() else { return nil }
        return header
    }

    private func endOffset(of segment: Segment) -> Offset {
        segment === active
            ? endOffset : segments[segmentIndex(for: segment.baseOffset) + 1].baseOffset
    }

    /// Checks the CRC of each batch before `end`. The CRC does not cover the base offset, so that
    /// is compared with both neighbors. Gaps are no damage, because compaction leaves them.
    /// - Parameter start: a batch's base offset and position; nil for the segment's start.
    func firstDamage(in segment: Segment, from start: OffsetIndexEntry? = nil, to end: Int64 = .max)
        throws(StorageError) -> LogDamage?
    {
        let offsets = segment.baseOffset...endOffset(of: segment)
        let first = start ?? OffsetIndexEntry(offset: segment.baseOffset, position: 0)
        let chunk = min(Self.verificationChunk, min(end, segment.written) - first.position + 64)

        return try folder.guarded { () throws(FileFault) -> LogDamage? in
            var scanner = BatchScanner(
                try segment.log.open(), from: first.position, to: segment.written,
                chunk: max(64, Int(chunk)))
            var next = first
            // `suspect` is set if the batch's own offset is not confirmed by its predecessor.
            var previous: (header: RecordBatchHeader, suspect: OffsetIndexEntry?)?
            while true {
                let header: RecordBatchHeader
                switch try scanner.nextBatch(upTo: end) {
                case .end: return nil
                case .bad(_, let reason): return try damage(at: next, in: segment, reason)
                case .batch(let found, _): header = found
                }

                // A batch can be stored twice, as in Kafka.
                if let (last, suspect) = previous, header.baseOffset < last.nextOffset,
                    header.baseOffset != last.baseOffset || header.crc != last.crc
                {
                    return try damage(at: suspect ?? next, in: segment, "batch offsets overlap")
                }
                let batchEnd = next.position + Int64(header.byteCount)
                guard batchEnd <= end else { return nil }
                guard offsets.contains(header.baseOffset), offsets.contains(header.nextOffset)
                else {
                    return try damage(at: next, in: segment, "batch offset is outside its segment")
                }

                let isConfirmed =
                    header.baseOffset == next.offset && (previous != nil || start == nil)
                previous = (header, isConfirmed ? nil : next)
                next = OffsetIndexEntry(offset: header.nextOffset, position: batchEnd)
            }
        }
    }

    private func damage(at place: OffsetIndexEntry, in segment: Segment, _ reason: String)
        throws(FileFault) -> LogDamage
    {
        var resume = try segment.indexes.entry(from: place.position + 1)?.offset
        if let damaged = try header(at: place.position, in: segment),
            let next = try header(at: place.position + Int64(damaged.byteCount), in: segment),
            damaged.baseOffset == place.offset, damaged.nextOffset == next.baseOffset
        {
            resume = next.baseOffset
        }
        return LogDamage(
            offset: place.offset,
            resumeOffset: max(resume ?? endOffset(of: segment), place.offset + 1),
            position: place.position, reason: reason, segment: segment.baseOffset)
    }

    // MARK: Repair

    /// Overwrites damaged batches with their copies.
    /// - Parameter batches: what another replica has from `damage.offset` on.
    /// - Returns: false if they are not provably the same batches, as when compaction has changed
    ///   them on one of the replicas.
    package func repair(_ damage: LogDamage, with batches: UnsafeRawBufferPointer)
        throws(StorageError) -> Bool
    {
        let segment = segments[segmentIndex(for: damage.segment)]
        guard segment.baseOffset == damage.segment else { return false }

        return try folder.guarded { () throws(FileFault) -> Bool in
            guard let range = try replacement(for: damage, in: segment, among: batches) else {
                return false
            }
            let bytes = UnsafeRawBufferPointer(rebasing: batches[range])
            try segment.log.open().write(bytes, at: damage.position)
            return true
        }
    }

    private func replacement(
        for damage: LogDamage, in segment: Segment, among batches: UnsafeRawBufferPointer
    ) throws(FileFault) -> Range<Int>? {
        let file = try segment.log.open()
        let stored = try file.bytes(at: damage.position, count: RecordBatchHeader.checksumStart)
        let storedCRC = stored.suffix(4).reduce(0 as UInt32) { $0 << 8 | UInt32($1) }
        var iterator = BatchIterator(batches)
        // The end of the leading batches, while they have a record at each offset.
        var denseEnd: Offset? = damage.offset

        while let (header, bytes) = try? iterator.next(), (try? header.checkCRC(bytes)) != nil,
            header.leaderEpoch == epoch(of: header.baseOffset) ?? header.leaderEpoch
        {
            let isDense =
                header.baseOffset == denseEnd && header.recordCount == header.lastOffsetDelta + 1
            denseEnd = isDense ? header.nextOffset : nil

            // Complete batches that span the same offsets and bytes are the same batches.
            if isDense, try isBoundary(damage.position + Int64(iterator.position), header, segment)
            {
                return 0..<iterator.position
            }
            if header.crc == storedCRC, header.baseOffset >= damage.offset,
                damage.position + Int64(header.byteCount) <= segment.written
            {
                return iterator.position - header.byteCount..<iterator.position
            }
        }
        return nil
    }

    /// Whether the batch that follows `header` starts at a position, or the segment ends with both.
    private func isBoundary(_ position: Int64, _ header: RecordBatchHeader, _ segment: Segment)
        throws(FileFault) -> Bool
    {
        position == segment.written
            ? header.nextOffset == endOffset(of: segment)
            : try self.header(at: position, in: segment)?.baseOffset == header.nextOffset
    }
}
