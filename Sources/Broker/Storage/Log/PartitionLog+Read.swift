package import MillraceBase
internal import MillraceRecords

extension PartitionLog {
    /// A batch and where it is.
    private struct Located {
        var baseOffset: Offset
        var position: Int64
        var byteCount: Int
    }

    /// Batches from the one that holds `offset`, at most `maxBytes`.
    ///
    /// At the log's end it asks no file; elsewhere the offset index and a few headers.
    /// - Parameters:
    ///   - limit: batches at and after it are not returned (high watermark, last stable offset).
    ///   - minOneBatch: give the first batch whole though it is larger than `maxBytes`.
    ///   - trims: omit a last batch that `maxBytes` would cut, if the index has its position.
    /// - Returns: nil if there is nothing to return. The caller has checked that `offset` is within
    ///   `localStartOffset...endOffset`.
    package func read(
        from offset: Offset, maxBytes: Int, upTo limit: Offset, minOneBatch: Bool,
        trims: Bool = false
    ) throws(StorageError) -> LogSlice? {
        let limit = min(limit, endOffset)
        guard offset >= localStartOffset, offset < limit else { return nil }
        var index = segmentIndex(for: offset)
        while index < segments.count, segments[index].baseOffset < limit {
            let segment = segments[index]
            if let first = try locate(max(offset, segment.baseOffset), in: segment),
                first.baseOffset < limit
            {
                let end = try position(of: limit, segmentAt: index)
                var count = Int(min(end - first.position, Int64(max(maxBytes, 0))))
                if count < first.byteCount {
                    guard minOneBatch else { return nil }
                    count = first.byteCount
                }
                let isTrimmed = trims && first.position + Int64(count) < end
                if isTrimmed { count = try trim(count, from: first, in: segment) }
                let file = try folder.guarded { () throws(FileFault) in try segment.log.open() }
                let hasMore = index + 1 < segments.count && segments[index + 1].baseOffset < limit
                return LogSlice(
                    file: file, position: first.position, byteCount: count,
                    baseOffset: first.baseOffset, segmentBaseOffset: segment.baseOffset,
                    endsSegment: hasMore && first.position + Int64(count) >= end,
                    isTrimmed: isTrimmed)
            }
            // The rest of the segment was compacted away, or a segment is missing.
            index += 1
        }
        return nil
    }

    /// Whether a slice or a load may keep a file open. See `OpenFileCache`.
    package var allowsHoldingFiles: Bool { folder.files.allowsHolding }

    /// Whether a slice should be `detached` to save a descriptor: the shard has no spare ones, the
    /// slice is too small to gain from `sendfile`, and the shard's copies are within their limit.
    package func prefersDetaching(_ slice: LogSlice) -> Bool {
        slice.byteCount < Self.smallSliceBytes && folder.files.isFull
            && folder.files.excerptMemory.byteCount < Self.detachedBytesMax
    }

    private static let smallSliceBytes = 32 << 10
    private static let detachedBytesMax = 32 << 20

    /// Returns the slice with a copy of its bytes, so that it does not keep its file open.
    package func detached(_ slice: LogSlice) throws(StorageError) -> LogSlice {
        var copy = slice
        copy.file = try folder.guarded { () throws(FileFault) in
            try FileExcerpt(
                of: slice.file, at: slice.position, count: slice.byteCount,
                in: folder.files.excerptMemory)
        }
        return copy
    }

    /// Shortens a read of `count` bytes to the last indexed batch boundary within it. The first
    /// batch is kept even if the index is wrong.
    private func trim(
        _ count: Int, from first: Located, in segment: Segment
    ) throws(StorageError) -> Int {
        let end = first.position + Int64(count)
        let entry = try folder.guarded { () throws(FileFault) in
            try segment.indexes.entry(atOrBeforePosition: end)
        }
        guard let entry, entry.position > first.position, entry.position <= end else {
            return count
        }
        return max(first.byteCount, Int(entry.position - first.position))
    }

    /// Returns what must be loaded so that `read` and the transfer of its slice do not wait for the
    /// disk: first the offset index, then the batches. Returns nil if both are cached.
    package func uncachedRange(from offset: Offset, maxBytes: Int) -> UncachedRange? {
        guard offset >= localStartOffset, offset < endOffset else { return nil }
        let segment = segments[segmentIndex(for: offset)]
        // Faults are left to `read`, which reports them.
        guard let file = try? segment.log.open(), file.descriptor != nil else { return nil }
        let index = segment.indexes.offsets
        if index.storedCount > 0, let indexFile = try? index.slot.open(),
            let range = UncachedRange(
                indexFile, needed: 0..<Int64(index.storedCount * index.entrySize), readAhead: 0,
                isIndex: true)
        {
            return range
        }
        let entry = try? segment.indexes.entry(atOrBefore: offset)
        let start = min(max(0, entry?.position ?? 0), segment.written)
        // The entry can point to the batch before the first one that is read.
        let count = Int64(max(maxBytes, 0)) + Self.precedingBatchBytes
        return UncachedRange(
            file, needed: start..<min(start + count, segment.written), readAhead: count,
            isIndex: false)
    }

    private static let precedingBatchBytes: Int64 = 1 << 20

    /// Aborted transactions of which a slice that was read from `offset` on may hold records, in
    /// the order of their markers.
    package func abortedTransactions(
        in slice: LogSlice, from offset: Offset
    ) throws(StorageError) -> [AbortedTransaction] {
        let first = segmentIndex(for: slice.segmentBaseOffset)
        guard segments[first...].contains(where: { $0.indexes.aborted != nil }) else { return [] }
        return try folder.guarded { () throws(FileFault) in
            let isLast = first + 1 == segments.count
            let end =
                try segments[first].indexes.entry(from: slice.position + Int64(slice.byteCount))?
                .offset ?? (isLast ? endOffset : segments[first + 1].baseOffset)
            var found: [AbortedTransaction] = []
            for segment in segments[first...] {
                let goesOn = try segment.indexes.forEachAborted(endingFrom: offset) { transaction in
                    if transaction.firstOffset < end { found.append(transaction) }
                    // All that was begun before was ended by then.
                    return transaction.lastStableOffset < end
                }
                guard goesOn else { break }
            }
            return found
        }
    }

    /// Where the batches before `limit` end in a segment.
    private func position(of limit: Offset, segmentAt index: Int) throws(StorageError) -> Int64 {
        let segment = segments[index]
        let isLast = index + 1 == segments.count
        if limit >= endOffset || !isLast && segments[index + 1].baseOffset <= limit {
            return segment.written
        }
        return try locate(limit, in: segment)?.position ?? segment.written
    }

    /// The first batch of a segment that ends at or after `offset`.
    private func locate(
        _ offset: Offset, in segment: Segment
    ) throws(StorageError) -> Located? {
        if segment === active, let entry = tail.batch(with: offset) {
            return Located(
                baseOffset: entry.baseOffset, position: entry.position,
                byteCount: entry.byteCount)
        }
        let entry = try folder.guarded { () throws(FileFault) in
            try segment.indexes.entry(atOrBefore: offset)
        }
        if let entry {
            if entry.position > 0, entry.position < segment.written,
                case .found(let located) = try scan(
                    segment, from: entry.position, for: offset, expecting: entry.offset)
            {
                return located
            }
            // The index lies. It is made again, and meanwhile the segment tells by itself.
            try rebuildIndexes(of: segment)
        }
        switch try scan(segment, from: 0, for: offset, expecting: nil) {
        case .found(let located): return located
        case .damaged(let position, let reason):
            throw .malformed(
                path: segment.log.path, reason: "at byte \(position): \(reason)")
        }
    }

    private enum ScanResult {
        case found(Located?)
        case damaged(position: Int64, reason: String)
    }

    /// - Parameter expecting: the last offset of the batch at `start`, as the index says.
    private func scan(
        _ segment: Segment, from start: Int64, for offset: Offset, expecting: Offset?
    ) throws(StorageError) -> ScanResult {
        try folder.guarded { () throws(FileFault) in
            var scanner = BatchScanner(try segment.log.open(), from: start, to: segment.written)
            var expecting = expecting
            while true {
                switch try scanner.nextHeader() {
                case .batch(let header, let position):
                    if let expected = expecting, header.lastOffset != expected {
                        return .damaged(position: position, reason: "batch and index do not match")
                    }
                    expecting = nil
                    if header.lastOffset >= offset {
                        return .found(
                            Located(
                                baseOffset: header.baseOffset, position: position,
                                byteCount: header.byteCount))
                    }
                case .end: return .found(nil)
                case .bad(let position, let reason):
                    return .damaged(position: position, reason: reason)
                }
            }
        }
    }

    /// Rebuilds a closed segment's indexes, unless its batches are what is damaged. Appends
    /// continue in the last segment's indexes, so those are left.
    private func rebuildIndexes(of segment: Segment) throws(StorageError) {
        guard segment !== active, try firstDamage(in: segment) == nil else { return }
        try folder.guarded { () throws(FileFault) in
            let found = try SegmentRecovery.run(segment, config: config) { _, _ in }
            segment.reset(size: max(found.validBytes, segment.written))
        }
    }

    // Times

    /// The first record at or after `timestamp` and before `limit`; nil if there is none.
    package func offset(
        forTimestamp timestamp: Timestamp, upTo limit: Offset
    ) throws(StorageError) -> TimestampedOffset? {
        let limit = min(limit, endOffset)
        for segment in segments where segment.baseOffset < limit {
            let largest = try folder.guarded { () throws(FileFault) in try segment.largest() }
            guard largest.timestamp >= timestamp else { continue }
            if let found = try firstRecord(notBefore: timestamp, in: segment, limit: limit) {
                return found
            }
        }
        return nil
    }

    private func firstRecord(
        notBefore timestamp: Timestamp, in segment: Segment, limit: Offset
    ) throws(StorageError) -> TimestampedOffset? {
        // All batches up to the entry's are older than `timestamp`, or hold the first that is not.
        let entry = try folder.guarded { () throws(FileFault) in
            try segment.indexes.entry(atOrBefore: timestamp)
        }
        var start = startOffset
        if let entry, entry.offset > start { start = entry.offset }
        let first = try locate(start, in: segment)
        return try search(segment, from: first?.position ?? 0) { header in
            header.maxTimestamp >= timestamp && header.lastOffset >= startOffset
                && header.baseOffset < limit
        } record: { time, offset in
            time >= timestamp && offset >= startOffset && offset < limit
        }
    }

    /// The first record with the largest timestamp of the log (ListOffsets −3); nil if no record
    /// has a timestamp.
    package func offsetOfMaxTimestamp() throws(StorageError) -> TimestampedOffset? {
        var best: (segment: Segment, time: TimeIndexEntry)?
        for segment in segments {
            let largest = try folder.guarded { () throws(FileFault) in try segment.largest() }
            if largest.timestamp > best?.time.timestamp ?? .none { best = (segment, largest) }
        }
        guard let best else { return nil }
        let first = try locate(best.time.offset, in: best.segment)
        return try search(best.segment, from: first?.position ?? 0) { header in
            header.maxTimestamp == best.time.timestamp
        } record: { time, _ in
            time == best.time.timestamp
        }
    }

    /// The first record that suits, in a batch that suits.
    private func search(
        _ segment: Segment, from start: Int64, batch suits: (RecordBatchHeader) -> Bool,
        record isFound: (Timestamp, Offset) -> Bool
    ) throws(StorageError) -> TimestampedOffset? {
        var position = start
        while position < segment.written {
            let step = try folder.guarded { () throws(FileFault) in
                var scanner = BatchScanner(
                    try segment.log.open(), from: position, to: segment.written)
                return try scanner.next(where: suits)
            }
            guard case .batch(let header, let place) = step else { return nil }
            if let found = try record(of: header, at: place, in: segment, where: isFound) {
                return found
            }
            position = place + Int64(header.byteCount)
        }
        return nil
    }

    private func record(
        of header: RecordBatchHeader, at position: Int64, in segment: Segment,
        where isFound: (Timestamp, Offset) -> Bool
    ) throws(StorageError) -> TimestampedOffset? {
        let bytes = try folder.guarded { () throws(FileFault) in
            try segment.log.open().bytes(at: position, count: header.byteCount)
        }
        do throws(RecordsError) {
            let found = bytes.withUnsafeBytes { batch in
                Result { () throws(RecordsError) -> TimestampedOffset? in
                    guard batch.count == header.byteCount else {
                        throw .corrupt("incomplete batch at the end of the file")
                    }
                    return try RecordPayload.withRecords(
                        of: header, in: batch, contexts: contexts,
                        limit: decompressedBytesMax
                    ) { payload throws(RecordsError) -> TimestampedOffset? in
                        var records = RecordIterator(payload: payload, count: header.recordCount)
                        while let record = try records.next() {
                            let time = header.timestamp(of: record)
                            let offset = header.baseOffset + Int64(record.offsetDelta)
                            guard isFound(time, offset) else { continue }
                            return TimestampedOffset(
                                timestamp: time, offset: offset, leaderEpoch: header.leaderEpoch)
                        }
                        return nil
                    }
                }
            }
            return try found.get()
        } catch {
            throw .malformed(
                path: segment.log.path, reason: "invalid batch at byte \(position): \(error)")
        }
    }

    /// How much one batch may hold decompressed when it is searched.
    private var decompressedBytesMax: Int { 256 << 20 }
}
