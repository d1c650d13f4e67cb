import MillraceBase
import MillraceRecords

/// A segment that a cleaner writes beside those that it is to replace.
final class CleanedSegment {
    private static let chunk = 512 << 10

    private let folder: LogFolder
    private let base: Offset
    private let interval: Int
    private let suffix: String
    private let log: any OpenFile
    private let indexes: SegmentIndexes
    private var buffer = ByteWriter(capacity: chunk)
    private var position: Int64 = 0
    /// The first write that failed; told by the next call that can.
    private var fault: FileFault?

    init(
        _ folder: LogFolder, base: Offset, suffix: String, interval: Int
    ) throws(FileFault) {
        (self.folder, self.base, self.interval) = (folder, base, interval)
        self.suffix = suffix
        let slots = [SegmentFileKind.log, .index, .timeindex].map {
            FileSlot(
                folder: folder, baseOffset: base.rawValue, kind: $0, suffix: suffix)
        }
        for slot in slots { _ = try folder.fileSystem.open(slot.path, .replace) }
        log = try folder.fileSystem.open(slots[0].path, .readWrite)
        indexes = SegmentIndexes(folder: folder, base: base, suffix: suffix)
    }

    func append(_ header: RecordBatchHeader, _ bytes: UnsafeRawBufferPointer) {
        guard fault == nil else { return }
        do throws(FileFault) {
            try indexes.append(
                lastOffset: header.lastOffset, maxTimestamp: header.maxTimestamp,
                position: position + Int64(buffer.count), byteCount: header.byteCount,
                interval: interval)
            buffer.writeBytes(bytes)
            if buffer.count >= Self.chunk { try flush() }
        } catch {
            fault = error
        }
    }

    func flush() throws(FileFault) {
        if let fault { throw fault }
        let (log, position) = (self.log, self.position)
        try buffer.withBytes { bytes throws(FileFault) in try log.write(bytes, at: position) }
        self.position += Int64(buffer.count)
        buffer.reset()
    }

    /// Makes the segment durable.
    /// - Returns: its size, and how many entries its indexes have.
    func finish(
        _ aborted: [AbortedTransaction]
    ) throws(FileFault) -> (size: Int64, offsetCount: Int, timeCount: Int) {
        try flush()
        try indexes.appendMaxTime()
        try indexes.store()
        if !aborted.isEmpty {
            let path = folder.path(SegmentFileKind.txnindex.name(of: base.rawValue))
            let file = try folder.fileSystem.open(path + suffix, .replace)
            try file.write(aborted.flatMap(\.bytes), at: 0)
            try file.sync()
        }
        for file in [log, try indexes.offsets.slot.open(), try indexes.times.slot.open()] {
            try file.sync()
        }
        return (position, indexes.offsets.count, indexes.times.count)
    }
}
