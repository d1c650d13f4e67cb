package import MillraceBase
internal import Synchronization

/// A copy of the recent appends to all logs of a directory, so that one sync makes them durable.
///
/// An append goes to its segment and then to the journal's queue. `commit` writes the queue as one
/// frame. When a file is full, a `JournalRetirement` syncs its segments, and the file is reused.
/// The journal starts no thread, and is safe on any.
package final class Journal: Sendable {
    package struct Options: Sendable {
        /// The size after which a file is full.
        var fileBytes: Int64
        /// Draws the salts of the files.
        var random: SeededGenerator
        var mutation: JournalMutation?

        package init(fileBytes: Int64, random: SeededGenerator, mutation: JournalMutation? = nil) {
            self.fileBytes = fileBytes
            self.random = random
            self.mutation = mutation
        }
    }

    /// Beyond these backlogs, all appends sync their own segments.
    private static let queuedBytesMax = 32 << 20
    private static let unretiredFilesMax = 6

    let mutation: JournalMutation?
    /// An append of this size syncs its own segment, so that bulk data is written once.
    private let largeAppendBytes: Int
    private let reserve: DiskReserve
    private let queue: Mutex<JournalQueue>
    /// Locked for the whole of a commit.
    private let writer: Mutex<JournalWriter>
    private let failure = Mutex<FileFault?>(nil)
    private let retirements = Mutex<[JournalRetirement]>([])
    private let synced: Atomic<UInt64>
    private let firstNeeded: Atomic<UInt64>
    private let queuedBytes = Atomic<Int>(0)
    private let unretiredFiles = Atomic<Int>(0)

    /// Begins a journal that needs none of the frames that `replay` has read.
    init(
        _ files: JournalFiles, after replay: JournalReplay?, reserve: DiskReserve, options: Options
    ) {
        let last = replay?.lastFrame ?? 0
        mutation = options.mutation
        self.reserve = reserve
        largeAppendBytes = Int(min(256 << 10, options.fileBytes / 4))
        queue = Mutex(JournalQueue(frame: last + 1, logs: replay?.logs ?? [:]))
        writer = Mutex(JournalWriter(files: files, reserve: reserve, options: options))
        synced = Atomic(last)
        firstNeeded = Atomic(last + 1)
    }

    /// The number of the last frame that is on the disk.
    package var syncedFrame: UInt64 { synced.load(ordering: .acquiring) }

    /// The frame that the queued entries belong to; nil if there are none.
    package var pendingFrame: UInt64? { queue.withLock { $0.hasEntries ? $0.frame : nil } }

    /// Whether an append of this size is to be copied to the journal.
    func admits(_ bytes: Int) -> Bool {
        // The copies must not use up a small reserve, or what is left of any.
        let threshold = reserve.minFreeBytes
        let queuedMax = threshold > 0 ? Int(threshold / 32) : .max
        return bytes < largeAppendBytes && (threshold == 0 || reserve.freeBytes >= threshold)
            && queuedBytes.load(ordering: .relaxed) < min(queuedMax, Self.queuedBytesMax)
            && unretiredFiles.load(ordering: .relaxed) < Self.unretiredFilesMax
    }

    /// The directories of the logs that have an entry.
    package var logNames: [String] { queue.withLock { $0.logNames } }

    /// The state of a log after all queued entries.
    func state(of name: String) -> JournaledLog? { queue.withLock { $0[name] } }

    /// Queues the entry that `make` derives from a log's state, if it returns one.
    /// - Returns: the frame after which the entry is durable.
    @discardableResult
    func add(for name: String, _ make: (JournaledLog?) -> JournalEntry?) -> UInt64 {
        queue.withLock { queue in
            guard let entry = make(queue[name]) else { return 0 }
            queue.add(entry)
            queuedBytes.store(queue.byteCount, ordering: .relaxed)
            return queue.frame
        }
    }

    /// Makes all queued entries durable. Blocks. After a fault, every call repeats that fault.
    func commit() throws(FileFault) {
        try writer.withLock { writer throws(FileFault) in
            try guarded { () throws(FileFault) in try commit(with: &writer) }
        }
    }

    private func commit(with writer: inout JournalWriter) throws(FileFault) {
        var ended: [JournaledSegment]?
        let number = queue.withLock { queue -> UInt64? in
            guard queue.hasEntries else { return nil }
            let number = queue.take(into: &writer.buffer)
            if writer.fillsFile { ended = queue.endFile() }
            queuedBytes.store(0, ordering: .relaxed)
            return number
        }
        guard let number else { return }
        try writer.write(
            number: number, firstNeeded: firstNeeded.load(ordering: .acquiring),
            isLast: ended != nil)
        synced.store(number, ordering: .releasing)

        guard let ended else { return }
        unretiredFiles.add(1, ordering: .relaxed)
        retirements.withLock { $0.append(JournalRetirement(segments: ended, lastFrame: number)) }
    }

    /// The jobs of the files that have become full. One thread must perform them in this order.
    package func takeRetirements() -> [JournalRetirement] {
        retirements.withLock { jobs in
            defer { jobs = [] }
            return jobs
        }
    }

    /// Frees the frames up to `lastFrame`, after `sync` has made their appends durable.
    func retire(through lastFrame: UInt64, sync: () throws(FileFault) -> Void) throws(FileFault) {
        if mutation != .reuseUnsynced { try guarded(sync) }
        firstNeeded.store(lastFrame + 1, ordering: .releasing)
        unretiredFiles.subtract(1, ordering: .relaxed)
    }

    /// A second sync would report success for the pages that a failed one has lost.
    private func guarded(_ body: () throws(FileFault) -> Void) throws(FileFault) {
        if let fault = failure.withLock({ $0 }) { throw fault }
        do throws(FileFault) { try body() } catch {
            failure.withLock { $0 = error }
            throw error
        }
    }
}

/// A rule of the journal that a simulation breaks, to prove that it notices.
package enum JournalMutation: String, CaseIterable, Sendable {
    /// A file is reused although its segments were not synced.
    case reuseUnsynced
    /// Truncations are not journaled, so recovery writes the removed records again.
    case omitCuts
    /// Recovery reads the journal, but does not write its appends to the segments.
    case skipReplay
    /// A replica of an unsynced topic counts as complete after a power cut.
    case trustUnsynced
}
