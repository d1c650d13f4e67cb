internal import MillraceBase

/// The entries that wait for the next commit, and the state of all logs after them.
struct JournalQueue: ~Copyable, Sendable {
    private struct Tracked {
        var log: JournaledLog
        /// The segment of the last append; nil before the first.
        var segment: Offset?
        /// The `fileNumber` of the last append.
        var fileNumber = -1
    }

    // A `ByteWriter` owns its memory alone, so it can move between the queue and the writer.
    nonisolated(unsafe) private var buffer = ByteWriter()
    private var logs: [String: Tracked]
    /// Counts the files that were filled.
    private var fileNumber = 0
    /// The segments that the current file has appends of.
    private var segments: [JournaledSegment] = []
    /// The number of the frame that is being filled.
    private(set) var frame: UInt64
    private(set) var hasEntries = true

    /// The first frame restates all logs.
    init(frame: UInt64, logs: [String: JournaledLog]) {
        self.frame = frame
        self.logs = logs.mapValues { Tracked(log: $0) }
        JournalFrame.begin(in: &buffer)
        restateLogs()
    }

    var byteCount: Int { buffer.count }
    var logNames: [String] { logs.keys.sorted() }

    subscript(name: String) -> JournaledLog? { logs[name]?.log }

    mutating func add(_ entry: JournalEntry) {
        entry.write(to: &buffer)
        hasEntries = true
        guard entry.kind != .remove else { return logs[entry.name] = nil }
        Self.track(entry, in: &logs[entry.name, default: Tracked(log: entry.log)], fileNumber) {
            segments.append($0)
        }
    }

    private static func track(
        _ entry: JournalEntry, in tracked: inout Tracked, _ fileNumber: Int,
        note: (JournaledSegment) -> Void
    ) {
        tracked.log = entry.log
        // After a truncation, a new file can have the name of the last segment.
        if entry.kind == .cut { tracked.segment = nil }
        let isNew = tracked.segment != entry.place.segment
        guard entry.kind == .append, isNew || tracked.fileNumber != fileNumber else { return }
        note(JournaledSegment(name: entry.name, base: entry.place.segment, isNew: isNew))
        tracked.segment = entry.place.segment
        tracked.fileNumber = fileNumber
    }

    /// Moves the frame into `taken`, and returns its number.
    mutating func take(into taken: inout ByteWriter) -> UInt64 {
        swap(&buffer, &taken)
        JournalFrame.begin(in: &buffer)
        hasEntries = false
        frame += 1
        return frame - 1
    }

    /// Ends a file after `take`. The next one restates all logs, so that recovery can begin there.
    /// - Returns: the segments that the ended file has appends of.
    mutating func endFile() -> [JournaledSegment] {
        defer { segments = [] }
        fileNumber += 1
        restateLogs()
        return segments
    }

    private mutating func restateLogs() {
        for (name, tracked) in logs.sorted(by: { $0.key < $1.key }) {
            JournalEntry(kind: .state, name: name, log: tracked.log).write(to: &buffer)
        }
    }
}
