package import MillraceBase

/// An entry of an offset index: where in the segment the batch begins whose last offset it is.
package struct OffsetIndexEntry: Hashable, Sendable {
    package static let size = 8
    package var offset: Offset
    package var position: Int64

    package init(offset: Offset, position: Int64) {
        self.offset = offset
        self.position = position
    }

    init(_ bytes: UnsafeRawBufferPointer, base: Offset) {
        let relative = Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: 0, as: Int32.self))
        let place = UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: 4, as: UInt32.self))
        offset = base + Int64(relative)
        // Without a sign: a damaged entry points behind the segment, never before it.
        position = Int64(place)
    }

    func store(_ bytes: UnsafeMutableRawBufferPointer, base: Offset) {
        bytes.storeBytes(
            of: Int32(truncatingIfNeeded: offset - base).bigEndian, toByteOffset: 0, as: Int32.self)
        bytes.storeBytes(
            of: Int32(truncatingIfNeeded: position).bigEndian, toByteOffset: 4, as: Int32.self)
    }
}

/// An entry of a time index: the largest timestamp up to a batch's last offset.
package struct TimeIndexEntry: Hashable, Sendable {
    package static let size = 12
    package var timestamp: Timestamp
    package var offset: Offset

    package init(timestamp: Timestamp, offset: Offset) {
        self.timestamp = timestamp
        self.offset = offset
    }

    init(_ bytes: UnsafeRawBufferPointer, base: Offset) {
        timestamp = Timestamp(
            Int64(bigEndian: bytes.loadUnaligned(fromByteOffset: 0, as: Int64.self)))
        let relative = Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: 8, as: Int32.self))
        offset = base + Int64(relative)
    }

    func store(_ bytes: UnsafeMutableRawBufferPointer, base: Offset) {
        bytes.storeBytes(of: timestamp.rawValue.bigEndian, toByteOffset: 0, as: Int64.self)
        bytes.storeBytes(
            of: Int32(truncatingIfNeeded: offset - base).bigEndian, toByteOffset: 8, as: Int32.self)
    }
}

/// Both indexes of a segment, and when an entry is due. The rules are those of Kafka's LogSegment,
/// so that either program writes the same entries for the same batches.
final class SegmentIndexes {
    let base: Offset
    let offsets: IndexFile
    let times: IndexFile
    /// Aborted transactions whose markers are in the segment; nil without one, as nearly
    /// everywhere.
    private(set) var aborted: IndexFile?
    private let suffix: String
    /// The last time entry, which the next must exceed; read when first needed.
    private var lastTime: TimeIndexEntry?
    /// The offset of the last offset entry.
    private var lastIndexed: Offset
    private var bytesSinceEntry: Int64 = 0
    /// The largest timestamp and the last offset of its batch, so far.
    private(set) var maxTime: TimeIndexEntry

    init(
        folder: LogFolder, base: Offset, offsetCount: Int = 0, timeCount: Int = 0,
        abortedCount: Int = 0, suffix: String = ""
    ) {
        (self.base, self.suffix) = (base, suffix)
        offsets = IndexFile(
            slot: FileSlot(folder: folder, baseOffset: base.rawValue, kind: .index, suffix: suffix),
            entrySize: OffsetIndexEntry.size, storedCount: offsetCount)
        times = IndexFile(
            slot: FileSlot(
                folder: folder, baseOffset: base.rawValue, kind: .timeindex, suffix: suffix),
            entrySize: TimeIndexEntry.size, storedCount: timeCount)
        maxTime = TimeIndexEntry(timestamp: .none, offset: base)
        lastIndexed = base
        if abortedCount > 0 { aborted = abortedIndex(storedCount: abortedCount) }
    }

    private func abortedIndex(storedCount: Int) -> IndexFile {
        IndexFile(
            slot: FileSlot(
                folder: offsets.slot.folder, baseOffset: base.rawValue, kind: .txnindex,
                suffix: suffix),
            entrySize: AbortedTransaction.size, storedCount: storedCount)
    }

    /// Notes an aborted transaction whose marker comes next. It is in the file before the marker is
    /// written, because cleaners read it there.
    /// - Parameter log: the segment's file, if its next append can create the index.
    func add(
        _ transaction: AbortedTransaction, beforeAppendsTo log: FileSlot? = nil
    ) throws(FileFault) {
        let index = aborted ?? abortedIndex(storedCount: 0)
        let exists = aborted != nil && !index.awaitsCreation
        aborted = index
        index.append { $0.copyBytes(from: transaction.bytes) }
        guard let log, !exists else { return try index.store() }
        index.deferStore(beforeAppendsTo: log)
    }

    /// Removes the index of aborted transactions before it is rebuilt. An empty file would count as
    /// damaged at the next start.
    func resetAborted() throws(FileFault) {
        let slot = (aborted ?? abortedIndex(storedCount: 0)).slot
        slot.close()
        aborted = nil
        guard try slot.folder.fileSystem.attributes(slot.path) != nil else { return }
        try slot.folder.fileSystem.remove(slot.path)
    }

    /// Calls `body` with the aborted transactions whose markers stand at `offset` or later, in the
    /// order of the markers, until it returns false.
    /// - Returns: whether it did not.
    func forEachAborted(
        endingFrom offset: Offset, _ body: (AbortedTransaction) -> Bool
    ) throws(FileFault) -> Bool {
        guard let aborted else { return true }
        let before = try aborted.lastEntry { AbortedTransaction($0).lastOffset < offset }
        for index in (before.map { $0 + 1 } ?? 0)..<aborted.count {
            guard body(try aborted.withEntry(index) { AbortedTransaction($0) }) else {
                return false
            }
        }
        return true
    }

    /// Whether a new entry may not fit into `bytesMax` any more: the segment is rolled.
    func isFull(bytesMax: Int) -> Bool {
        offsets.count >= bytesMax / OffsetIndexEntry.size
            || times.count >= bytesMax / TimeIndexEntry.size - 1
    }

    /// Notes a batch that goes to `position`.
    func append(
        lastOffset: Offset, maxTimestamp: Timestamp, position: Int64, byteCount: Int, interval: Int
    ) throws(FileFault) {
        if maxTimestamp > maxTime.timestamp {
            maxTime = TimeIndexEntry(timestamp: maxTimestamp, offset: lastOffset)
        }
        // A damaged log may have offsets that go back; an index that did would find nothing.
        if bytesSinceEntry > Int64(interval), lastOffset > lastIndexed {
            let entry = OffsetIndexEntry(offset: lastOffset, position: position)
            offsets.append { entry.store($0, base: base) }
            lastIndexed = lastOffset
            try appendMaxTime()
            bytesSinceEntry = 0
        }
        bytesSinceEntry += Int64(byteCount)
    }

    /// Notes the largest timestamp so far, if it is larger than the last that was noted.
    func appendMaxTime() throws(FileFault) {
        let last = try lastTimeEntry()
        guard maxTime.timestamp > last?.timestamp ?? .none else { return }
        let entry = maxTime
        times.append { entry.store($0, base: base) }
        lastTime = entry
    }

    /// The last entry of the time index.
    func lastTimeEntry() throws(FileFault) -> TimeIndexEntry? {
        if lastTime == nil, times.count > 0 {
            lastTime = try times.withEntry(times.count - 1) { TimeIndexEntry($0, base: base) }
        }
        return lastTime
    }

    func lastOffsetEntry() throws(FileFault) -> OffsetIndexEntry? {
        guard offsets.count > 0 else { return nil }
        return try offsets.withEntry(offsets.count - 1) { OffsetIndexEntry($0, base: base) }
    }

    /// The last entry at or before `offset`.
    func entry(atOrBefore offset: Offset) throws(FileFault) -> OffsetIndexEntry? {
        let found = try offsets.lastEntry { OffsetIndexEntry($0, base: base).offset <= offset }
        guard let found else { return nil }
        return try offsets.withEntry(found) { OffsetIndexEntry($0, base: base) }
    }

    /// The last entry of a batch that starts at or before a file position.
    func entry(atOrBeforePosition position: Int64) throws(FileFault) -> OffsetIndexEntry? {
        let found = try offsets.lastEntry { OffsetIndexEntry($0, base: base).position <= position }
        guard let found else { return nil }
        return try offsets.withEntry(found) { OffsetIndexEntry($0, base: base) }
    }

    /// The first entry of a batch at this position or later.
    func entry(from position: Int64) throws(FileFault) -> OffsetIndexEntry? {
        let before = try offsets.lastEntry {
            OffsetIndexEntry($0, base: base).position < position
        }
        let index = before.map { $0 + 1 } ?? 0
        guard index < offsets.count else { return nil }
        return try offsets.withEntry(index) { OffsetIndexEntry($0, base: base) }
    }

    /// The last entry at or before `timestamp`.
    func entry(atOrBefore timestamp: Timestamp) throws(FileFault) -> TimeIndexEntry? {
        let found = try times.lastEntry { TimeIndexEntry($0, base: base).timestamp <= timestamp }
        guard let found else { return nil }
        return try times.withEntry(found) { TimeIndexEntry($0, base: base) }
    }

    /// Takes up a segment that is appended to again: what was noted, and how long ago.
    func resume(maxTime: TimeIndexEntry, lastIndexed: Offset, bytesSinceEntry: Int64) {
        self.lastIndexed = lastIndexed
        self.maxTime = maxTime
        self.bytesSinceEntry = bytesSinceEntry
    }

    /// Forgets everything: the segment is scanned again. Files are written by `finishRebuild`.
    func beginRebuild() {
        offsets.beginRebuild()
        times.beginRebuild()
        lastTime = nil
        lastIndexed = base
        bytesSinceEntry = 0
        maxTime = TimeIndexEntry(timestamp: .none, offset: base)
    }

    /// Completes the rebuilt indexes and writes them.
    func finishRebuild() throws(FileFault) {
        try appendMaxTime()
        try offsets.storeRebuilt()
        try times.storeRebuilt()
    }

    /// Drops the entries at and after `offset`.
    func truncate(to offset: Offset) throws(FileFault) {
        let keep = try offsets.lastEntry { OffsetIndexEntry($0, base: base).offset < offset }
        try offsets.truncate(to: keep.map { $0 + 1 } ?? 0)
        let keepTimes = try times.lastEntry { TimeIndexEntry($0, base: base).offset < offset }
        try times.truncate(to: keepTimes.map { $0 + 1 } ?? 0)
        lastTime = nil
        guard let aborted else { return }
        let keepAborted = try aborted.lastEntry { AbortedTransaction($0).lastOffset < offset }
        try aborted.truncate(to: keepAborted.map { $0 + 1 } ?? 0)
    }

    /// Writes what waits in memory.
    func store() throws(FileFault) {
        for index in [offsets, times] {
            if index.awaitsCreation { index.deferStore() } else { try index.store() }
        }
    }

    func close() {
        offsets.slot.close()
        times.slot.close()
        aborted?.slot.close()
    }
}
