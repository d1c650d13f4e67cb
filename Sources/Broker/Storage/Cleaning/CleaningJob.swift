package import MillraceBase
package import MillraceRecords

/// The cleaning of one log (`cleanup.policy=compact`): of each key only the last record stays.
///
/// `PartitionLog.beginCleaning` makes it, `perform` runs on the cleaner's thread and writes new
/// segments beside the old, and `PartitionLog.replace` puts each in its place.
package struct CleaningJob: Sendable {
    /// A segment as it was when the job was made. Nothing is appended to it any more.
    struct Source: Hashable, Sendable {
        var baseOffset: Offset
        var size: Int64
        var offsetIndexBytes: Int
        var timeIndexBytes: Int
    }

    /// Segments that become one, and what that is.
    package struct Group: Sendable {
        var sources: [Source]
        /// Behind the names of its files.
        var suffix: String
        var size: Int64 = 0
        var offsetCount = 0
        var timeCount = 0
        var abortedCount = 0
        var abortedChecksum: UInt32 = 0
    }

    /// What came of it.
    package struct Outcome: Sendable {
        /// Up to here, exclusive, no key has an earlier record any more.
        package let end: Offset
        package var bytesBefore: Int64 = 0
        package var bytesAfter: Int64 = 0
    }

    /// How a cleaning ended: without an outcome it gave up.
    package typealias Result = Swift.Result<Outcome?, StorageError>

    /// What the log's owner is told, in this order.
    package enum Report: Sendable {
        /// For `PartitionLog.replace`, while the cleaning goes on: a large log needs no room for a
        /// second one.
        case group(Group)
        case ended(Result)
    }

    private static let chunk = 512 << 10
    /// So many keys' places are asked for before the first is needed.
    private static let namedMax = 1024

    let directory: LogDirectory
    /// They give the segments of the previous cleaning their names.
    let steps: DeferredSteps?
    /// Of the partition: `topic-0`.
    package let name: String
    let config: LogConfig
    /// Ascending; all but the last may have been cleaned before.
    let sources: [Source]
    /// All segments of the log: their indexes of aborted transactions are read.
    let bases: [Offset]
    /// Where the first segment begins that stays as it is.
    let limit: Offset
    /// From here on keys are read.
    let firstDirty: Offset
    let horizonsEnd: Offset
    let producers: [Int64: BatchCleaner.LastOfProducer]
    /// Of this job's files. No other job of the process has it: one that works on for a topic that
    /// was deleted writes into the folder of its name, which may be a new topic's.
    let suffix: String
    /// How long ago all replicas had all that was committed.
    package let inSyncAgo: Duration?
    let now: Timestamp

    /// Writes the cleaned segments, durably, under names that a crash makes void.
    ///
    /// - Parameters:
    ///   - keyBytesMax: of the table of keys; where it is full, the rest is left for the next time.
    ///   - pace: is told of bytes as they are read; it may take its time, or say false to give up.
    ///   - deliver: is given each segment that is ready.
    /// - Returns: nil if it gave up.
    /// - Throws: `.malformed` if a batch is damaged, or alone has more keys than fit: the log stays
    ///   as it is.
    package func perform(
        keyBytesMax: Int, contexts: CodecContexts, pace: (Int) -> Bool, deliver: (Group) -> Void
    ) throws(StorageError) -> Outcome? {
        do throws(StorageError) {
            return try clean(keyBytesMax, contexts, pace, deliver)
        } catch {
            guard case .file(let fault) = error else { throw error }
            // The partition was deleted, or its segments were, for their age.
            if fault.isMissing { return nil }
            // Neither a full disk nor too few descriptors harm what is there.
            let isHarmless = fault.isDiskFull || systemTooManyOpenFiles.contains(fault.code)
            if !isHarmless { directory.takeOffline(fault) }
            throw error
        }
    }

    /// An append that finds the disk full takes all logs offline: a cleaning must not be what fills
    /// it.
    private func leaveRoom(beside group: Group) throws(FileFault) {
        let size = group.sources.reduce(0) { $0 + $1.size }
        guard try directory.fileSystem.space(directory.path).usable < size / 4 else { return }
        throw FileFault(
            operation: "write", path: group.paths(in: "\(directory.path)/\(name)")[0],
            code: systemNoSpace)
    }

    /// Half of a segment is of no use, and on a full disk it is in the way.
    private func remove(_ group: Group) {
        for path in group.paths(in: "\(directory.path)/\(name)") {
            // What stays is gone at the next start.
            _ = try? directory.fileSystem.removeIfPresent(path)
        }
    }

    private static func files<T>(_ body: () throws(FileFault) -> T) throws(StorageError) -> T {
        do throws(FileFault) { return try body() } catch { throw .file(error) }
    }

    private func clean(
        _ keyBytesMax: Int, _ contexts: CodecContexts, _ pace: (Int) -> Bool,
        _ deliver: (Group) -> Void
    ) throws(StorageError) -> Outcome? {
        let folder = LogFolder(
            directory: directory, name: name, files: OpenFileCache(capacity: 8))
        // The files know their folder, and it them.
        defer { folder.files.closeAll() }
        let aborted = try Self.files { () throws(FileFault) in
            try steps?.perform()
            return try abortedTransactions(folder)
        }
        let keys = KeyOffsets(
            bytesMax: keyBytesMax, offsets: firstDirty..<max(firstDirty, limit))
        // Who aborted something long before does not matter to what is read now.
        let first = sources.last { $0.baseOffset <= firstDirty }?.baseOffset ?? .zero
        let recent = TransactionFilter(aborted.filter { $0.lastOffset >= first })
        guard let end = try readKeys(keys, folder, recent, contexts, pace), end > firstDirty
        else { return nil }
        var cleaner = BatchCleaner(
            horizonsEnd: horizonsEnd, knownEnd: end, now: now,
            deleteRetentionMs: config.deleteRetentionMs, forgetsUntil: forgetsUntil,
            inflatedBytesMax: config.inflatedBytesMax, producers: producers, contexts: contexts,
            transactions: TransactionFilter(aborted))
        cleaner.commitMarkerRetentionMs = config.commitMarkerRetentionMs
        try Self.files { () throws(FileFault) in try CleanedRange.extend(to: limit, in: folder) }
        var outcome = Outcome(end: end)
        for var group in groups(upTo: end) {
            do throws(StorageError) {
                guard try write(&group, &cleaner, keys, folder, pace) else {
                    remove(group)
                    return nil
                }
            } catch {
                remove(group)
                throw error
            }
            outcome.bytesBefore += group.sources.reduce(0) { $0 + $1.size }
            outcome.bytesAfter += group.size
            deliver(group)
        }
        return outcome
    }

    private var forgetsUntil: Timestamp? {
        inSyncAgo.map { Timestamp(now.rawValue - $0.nanosecondsClamped / 1_000_000) }
    }

    private func abortedTransactions(
        _ folder: LogFolder
    ) throws(FileFault) -> [AbortedTransaction] {
        var found: [AbortedTransaction] = []
        for base in bases {
            let path = folder.path(SegmentFileKind.txnindex.name(of: base.rawValue))
            guard let bytes = try folder.fileSystem.contents(path, max: .max) else { continue }
            found += AbortedTransaction.all(in: bytes)
        }
        return found
    }

    // MARK: Reading

    /// Notes the last offset of each key, until the table is full.
    /// - Returns: the end of what was read; nil to give up.
    private func readKeys(
        _ keys: KeyOffsets, _ folder: LogFolder, _ transactions: TransactionFilter,
        _ contexts: CodecContexts, _ pace: (Int) -> Bool
    ) throws(StorageError) -> Offset? {
        var transactions = transactions
        var end = firstDirty
        for source in sources where endOffset(of: source) > firstDirty {
            let isWhole = try forEachBatch(of: source, folder, pace) {
                header, bytes throws(RecordsError) in
                if header.attributes.isControl {
                    _ = try transactions.isIdle(
                        marker: header, isCommit: ControlMarker(header, bytes)?.isCommit)
                } else if !transactions.isAborted(header), header.nextOffset > firstDirty {
                    guard try note(header, bytes, keys, contexts) else {
                        // Else the next time would end here as well, and nobody would know why.
                        guard end > firstDirty else { throw .refused(Self.tooManyKeys) }
                        return false
                    }
                }
                end = max(end, header.nextOffset)
                return true
            }
            switch isWhole {
            case nil: return nil
            case false: return end
            default: break
            }
            // What was removed at a segment's end is known as well.
            end = max(end, endOffset(of: source))
        }
        return end
    }

    private static let tooManyKeys =
        "the batch has more keys than fit in one cleaner thread's share of "
        + "log.cleaner.dedupe.buffer.size; increase the setting and restart the node"

    /// - Returns: whether the table had room for all keys of the batch.
    private func note(
        _ header: RecordBatchHeader, _ bytes: UnsafeRawBufferPointer, _ keys: KeyOffsets,
        _ contexts: CodecContexts
    ) throws(RecordsError) -> Bool {
        try RecordPayload.withRecords(
            of: header, in: bytes, contexts: contexts, limit: config.inflatedBytesMax
        ) { payload throws(RecordsError) in
            var records = RecordIterator(payload: payload, count: header.recordCount)
            var noted: [(name: KeyOffsets.Name, offset: Offset)] = []
            noted.reserveCapacity(min(Int(header.recordCount), Self.namedMax))
            while let record = try records.next() {
                let offset = header.baseOffset + Int64(record.offsetDelta)
                guard let key = record.key, offset >= firstDirty else { continue }
                noted.append((keys.name(of: key), offset))
                guard noted.count == Self.namedMax else { continue }
                guard put(noted, into: keys) else { return false }
                noted.removeAll(keepingCapacity: true)
            }
            return put(noted, into: keys)
        }
    }

    private func put(
        _ noted: [(name: KeyOffsets.Name, offset: Offset)], into keys: KeyOffsets
    ) -> Bool {
        for (name, offset) in noted {
            guard keys.hasRoom(for: offset) else { return false }
            keys.put(name, offset)
        }
        return true
    }

    /// The CRC does not cover a batch's offset: one that does not fit its place is damaged, and
    /// would be taken for older or newer than it is. A batch may stand there twice, as for
    /// `SegmentRecovery`.
    /// - Parameter body: returns false to end.
    /// - Returns: nil if `pace` said to give up, false if `body` did.
    private func forEachBatch(
        of source: Source, _ folder: LogFolder, _ pace: (Int) -> Bool,
        _ body: (RecordBatchHeader, UnsafeRawBufferPointer) throws(RecordsError) -> Bool
    ) throws(StorageError) -> Bool? {
        let path = folder.path(SegmentFileKind.log.name(of: source.baseOffset.rawValue))
        let file = try Self.files { () throws(FileFault) in
            try folder.fileSystem.open(path, .read)
        }
        var scanner = BatchScanner(file, from: 0, to: source.size, chunk: Self.chunk)
        let end = endOffset(of: source)
        var last: RecordBatchHeader?
        while true {
            let step: BatchScanner.Step
            do throws(FileFault) { step = try scanner.nextBatch() } catch { throw .file(error) }
            switch step {
            case .end: return true
            case .bad(let position, let reason):
                throw .malformed(path: path, reason: "at byte \(position): \(reason)")
            case .batch(let header, let position):
                let isDouble = header.baseOffset == last?.baseOffset && header.crc == last?.crc
                guard isDouble || header.baseOffset >= last?.nextOffset ?? source.baseOffset,
                    header.nextOffset <= end
                else {
                    throw .malformed(
                        path: path, reason: "at byte \(position): batch offset is out of sequence")
                }
                last = header
                guard pace(header.byteCount) else { return nil }
                let goesOn = scanner.withBytes(of: header, at: position) { bytes in
                    Swift.Result { () throws(RecordsError) in try body(header, bytes) }
                }
                do throws(RecordsError) {
                    guard try goesOn.get() else { return false }
                } catch {
                    throw .malformed(
                        path: path, reason: "at byte \(position): \(BatchScanner.reason(error))")
                }
            }
        }
    }

    // MARK: Writing

    /// Neighbours that fit into one segment together, by their sizes before they are cleaned.
    private func groups(upTo end: Offset) -> [Group] {
        var groups: [Group] = []
        var sums = (size: 0 as Int64, offsets: 0, times: 0)
        for source in sources where source.baseOffset < end {
            let next = (
                size: sums.size + source.size, offsets: sums.offsets + source.offsetIndexBytes,
                times: sums.times + source.timeIndexBytes
            )
            if let first = groups.last?.sources.first, next.size <= config.segmentBytes,
                max(next.offsets, next.times) <= config.indexBytesMax,
                endOffset(of: source) - first.baseOffset <= Int64(Int32.max)
            {
                groups[groups.count - 1].sources.append(source)
                sums = next
            } else {
                groups.append(Group(sources: [source], suffix: suffix))
                sums = (source.size, source.offsetIndexBytes, source.timeIndexBytes)
            }
        }
        return groups
    }

    private func endOffset(of source: Source) -> Offset {
        bases.first { $0 > source.baseOffset } ?? limit
    }

    private func write(
        _ group: inout Group, _ cleaner: inout BatchCleaner, _ keys: KeyOffsets,
        _ folder: LogFolder, _ pace: (Int) -> Bool
    ) throws(StorageError) -> Bool {
        let base = group.sources[0].baseOffset
        var fault: FileFault?
        let sources = group
        func mayGoOn(_ bytes: Int) -> Bool {
            do throws(FileFault) { try leaveRoom(beside: sources) } catch { fault = error }
            return fault == nil && pace(bytes)
        }
        let writer = try Self.files { () throws(FileFault) in
            try CleanedSegment(
                folder, base: base, suffix: suffix, interval: config.indexIntervalBytes)
        }
        for source in group.sources {
            let isWhole = try forEachBatch(of: source, folder, mayGoOn) {
                header, bytes throws(RecordsError) in
                switch try cleaner.clean(header, bytes, keys: keys) {
                case .gone: break
                case .same: writer.append(header, bytes)
                case .changed(let changed):
                    try changed.withUnsafeBytes { bytes in
                        Swift.Result { () throws(RecordsError) in
                            try RecordBatchHeader(reading: bytes)
                        }
                        .map { writer.append($0, bytes) }
                    }.get()
                }
                return true
            }
            if let fault { throw .file(fault) }
            guard isWhole == true else { return false }
            try Self.files { () throws(FileFault) in
                try writer.flush()
                try leaveRoom(beside: sources)
            }
        }
        let aborted = cleaner.transactions.takeKept()
        group.abortedCount = aborted.count
        group.abortedChecksum = AbortedIndexChecksums.checksum(aborted.flatMap(\.bytes))
        (group.size, group.offsetCount, group.timeCount) = try Self.files {
            () throws(FileFault) in try writer.finish(aborted)
        }
        return true
    }
}

extension CleaningJob.Group {
    /// Where its files are until they take their place.
    func paths(in folder: String) -> [String] {
        SegmentFileKind.allCases.map {
            folder + "/" + $0.name(of: sources[0].baseOffset.rawValue) + suffix
        }
    }
}
