internal import Glibc
internal import MillraceBase
public import MillraceStreams
internal import Synchronization

/// Lists a location and reads its new files, one at a time.
@usableFromInline
package final class FileReader: SourceReader {
    private static let missingFilesMax = 100_000

    private let source: FileSource
    private let context: ConnectorContext
    private let store: any FileStore
    private let makeCursor: FileSyntax.MakeCursor
    /// By checkpoint key.
    private var known: [String: FileProgress] = [:]
    /// Unread files of the last listing. They are read if the next listing shows them unchanged.
    private var candidates: Set<FileEntry> = []
    /// The files to read, the next one last.
    private var queue: [FileEntry] = []
    private var current: (any RecordCursor)?
    /// The files that end in an incomplete record or cannot be read yet, with the time from which
    /// they count as complete.
    private var held: [FileEntry: ContinuousClock.Instant] = [:]
    private var nextListing = ContinuousClock.now
    private var hasUnsettledFiles = false
    private var listings = 0
    /// An error to throw as soon as that discards no records.
    private var failure: (any Error)?
    /// Faults to report when the queue is empty.
    private var postponed: (first: String, count: Int)?

    init(_ source: FileSource, _ context: ConnectorContext, checkpoint: [String: [UInt8]]) throws {
        self.source = source
        self.context = context
        store = try source.location.open(context)
        makeCursor = source.syntax.prepare(store, source, context)
        candidates = source.badFiles.faults.withLock { Set($0.keys) }
        for (key, value) in checkpoint {
            guard let progress = FileProgress(bytes: value) else {
                throw ConnectorError(
                    "the checkpoint entry '\(key)' was not written by this version of the file "
                        + "source; rename the source to read all files again",
                    needsAction: true)
            }
            known[key] = progress
        }
    }

    @usableFromInline
    package func poll(into batch: inout SourceBatch, timeout: Duration) throws -> SourceStatus {
        if failure == nil {
            do { return try read(into: &batch, until: .now + timeout) } catch { failure = error }
        }
        // Throwing discards the batch, and each retry would lose the files before the fault.
        if let failure, batch.isEmpty { throw failure }
        return .more
    }

    @usableFromInline package func close() { current = nil }

    private var unit: String { source.syntax.unit }

    private func read(
        into batch: inout SourceBatch, until deadline: ContinuousClock.Instant
    ) throws -> SourceStatus {
        if current == nil, queue.isEmpty {
            if batch.isEmpty { pause(until: min(nextListing, deadline)) }
            if nextListing <= .now { try list(&batch) }
        }
        var budget = source.recordsPerPoll
        while let file = current?.file ?? queue.popLast() {
            do { try advance(file, &batch, &budget) } catch let fault as BadFile {
                current = nil
                let key = FileProgress.key(of: file.path)
                if let old = known[key], old.isFinished, old.missingSince != 0 {
                    // It only has the name and size of a removed file.
                    save(nil, as: key, &batch)
                    queue.append(file)
                    continue
                }
                if let end = endOfGrowth(file) {
                    hold(file, until: end)
                    break
                }
                if !fault.mayEnd { source.badFiles.faults.withLock { $0[file] = fault } }
                // The records of a finished file are delivered, so no order is left to protect.
                let isFinished = known[key]?.isFinished == true
                try report(fault, in: file.path, canWait: isFinished)
            }
            let isDue = batch.isFull || budget == 0 || .now >= deadline || context.isCancelled
            if isDue, current != nil || !queue.isEmpty { return .more }
        }
        // The second listing releases the files that were there when the reader was opened.
        if let (first, count) = postponed, !hasUnsettledFiles || listings > 1 {
            let others = count > 1 ? " (\(count) files have faults)" : ""
            throw ConnectorError(first + others, needsAction: true)
        }
        return hasUnsettledFiles ? .more : .caughtUp
    }

    /// The deadline for further writes to a file, or nil if the file is considered complete.
    private func endOfGrowth(_ file: FileEntry) -> ContinuousClock.Instant? {
        guard context.runner.isContinuous, let modified = file.modified else { return nil }
        let age = SystemClock.milliseconds() &- modified
        let left = max(source.lastLineDelay - .milliseconds(max(age, 0)), .zero)
        let end = held[file] ?? .now + left
        return end > .now ? end : nil
    }

    /// Waits for a file to grow or to become complete. Later files wait too, to keep the order.
    private func hold(_ file: FileEntry, until end: ContinuousClock.Instant) {
        held[file] = end
        current = nil
        queue = []
        hasUnsettledFiles = true
        nextListing = min(nextListing, end, .now + .seconds(1))
    }

    private func pause(until end: ContinuousClock.Instant) {
        while !context.isCancelled, case let left = end - .now, left > .zero {
            usleep(UInt32(min(left, .milliseconds(100)) / .microseconds(1)) + 1)
        }
    }

    private func report(_ fault: BadFile, in path: String, canWait: Bool) throws {
        let text =
            path + (fault.line.map { ":\($0)" } ?? "") + " in \(source.location): \(fault.text)"
        guard canWait || source.continuesPastBadFiles else {
            throw ConnectorError(text, needsAction: true)
        }
        postponed = (postponed?.first ?? text, (postponed?.count ?? 0) + 1)
    }

    private func save(_ progress: FileProgress?, as key: String, _ batch: inout SourceBatch) {
        guard known[key] != progress else { return }
        known[key] = progress
        batch.setCheckpoint(key, to: progress?.bytes)
    }

    // MARK: Reading

    /// Does a bounded amount of work on a file.
    private func advance(_ file: FileEntry, _ batch: inout SourceBatch, _ budget: inout Int) throws
    {
        let key = FileProgress.key(of: file.path)
        if current == nil {
            if let fault = source.badFiles.faults.withLock({ $0[file] }) { throw fault }
            if let old = known[key], !old.isFinished, file.size == 0 {
                context.warn("\(file.path) was emptied; skipped its \(unit) after \(old.lastLine)")
                var empty = FileProgress(file)
                empty.isFinished = true
                return save(empty, as: key, &batch)
            }
            let end = endOfGrowth(file)
            if let end, held[file] != nil { return hold(file, until: end) }
            current = makeCursor(file, known[key], end != nil)
        }
        guard let cursor = current else { return }
        defer { if let progress = cursor.checkpoint { save(progress, as: key, &batch) } }
        do { try cursor.advance(into: &batch, budget: &budget) } catch
            where error is FileBytes.Vanished || error is FileChanged
        {
            current = nil
            queue = []
            // The next listing decides about a file that was partly read.
            hasUnsettledFiles = true
            nextListing = .now + source.settleTime
            if error is FileBytes.Vanished, (cursor.checkpoint ?? known[key]) == nil {
                context.warn("\(file.path) was removed before it could be read")
            }
        }
        if cursor.isHeld { return hold(file, until: endOfGrowth(file) ?? .now) }
        guard cursor.checkpoint?.isFinished == true else { return }
        current = nil
        context.count("files")
    }

    // MARK: Listing

    private func list(_ batch: inout SourceBatch) throws {
        let start = ContinuousClock.now
        postponed = nil
        listings = listings + 1
        var listed = Set<String>()
        var unread = Set<FileEntry>()
        var isEmpty = true
        var ready = [FileEntry]()
        var excluded = String?.none
        var hasSkipped = false
        try store.list { file in
            isEmpty = false
            let key = FileProgress.key(of: file.path)
            if var progress = known[key] {
                listed.insert(key)
                let isSame = progress.isSameVersion(as: file)
                // A different file with the name of a removed one is new. If only its version
                // differs, the cursor compares the content.
                let needsComparison = !isSame && progress.isFinished && progress.size == file.size
                if progress.missingSince != 0, !needsComparison {
                    progress.missingSince = 0
                    save(isSame || !progress.isFinished ? progress : nil, as: key, &batch)
                }
                if isSame, progress.isFinished { return }
            }
            guard source.selects(file.path) else { return excluded = excluded ?? file.path }
            guard source.isNeeded(file.path) else { return hasSkipped = true }
            if candidates.contains(file) { ready.append(file) }
            unread.insert(file)
        }
        hasUnsettledFiles = !unread.isSubset(of: candidates)
        candidates = unread
        held = held.filter { unread.contains($0.key) }
        reportAbsence(if: unread.isEmpty && known.isEmpty && !hasSkipped, excluded: excluded)
        source.badFiles.faults.withLock { $0 = $0.filter { unread.contains($0.key) } }
        let wait = hasUnsettledFiles ? source.settleTime : source.pollInterval
        nextListing = .now + (wait == .zero ? .zero : max(wait, (.now - start) * 4))
        // A file that is partly read comes first.
        let started = Set(
            ready.filter { known[FileProgress.key(of: $0.path)]?.isFinished == false })
        let inOrder = ready.sorted { $1.path.utf8.lexicographicallyPrecedes($0.path.utf8) }
        queue = inOrder.filter { !started.contains($0) } + inOrder.filter(started.contains)
        try handleMissingFiles(listed: listed, mayForget: !isEmpty, &batch)
    }

    /// - Parameter excluded: a file that the source does not select.
    private func reportAbsence(if isAbsent: Bool, excluded: String?) {
        let subject = "no file"
        guard isAbsent else { return context.resolve(subject) }
        let pattern = source.pattern.map { " matching \($0.text)" } ?? ""
        let advice =
            excluded.map { "other files, such as \($0), do not match or have a temporary name" }
            ?? "check the path; names that start with '.' or '_' are skipped"
        context.report("found no file in \(source.location)\(pattern); \(advice)", about: subject)
    }

    /// - Parameter mayForget: false for an empty listing, which may be an unmounted directory.
    private func handleMissingFiles(
        listed: Set<String>, mayForget: Bool, _ batch: inout SourceBatch
    ) throws {
        guard listed.count < known.count else { return }
        let now = time(nil)
        var missing = known.filter { !listed.contains($0.key) }.map { ($0.key, $0.value) }
        let excess = missing.count { $0.1.missingSince != 0 } - Self.missingFilesMax
        if excess > 0 { missing.sort { $0.1.missingSince < $1.1.missingSince } }
        var forgotten = 0
        for (key, var progress) in missing {
            if progress.missingSince != 0 {
                let isOld = now - progress.missingSince >= source.secondsRemembered
                guard mayForget, isOld || forgotten < excess else { continue }
                forgotten += 1
                save(nil, as: key, &batch)
            } else if progress.isFinished || context.lostRecords == .skip {
                if !progress.isFinished {
                    let path = FileProgress.path(of: key)
                    context.warn(
                        "\(path) disappeared; skipped its \(unit) after \(progress.lastLine)")
                }
                progress.missingSince = now
                save(progress, as: key, &batch)
            } else {
                let text =
                    "the file disappeared after \(progress.lastLine) of its \(unit) were read; "
                    + "put it back to continue, or create an empty file with its name to skip the "
                    + "rest"
                try report(BadFile(text), in: FileProgress.path(of: key), canWait: false)
            }
        }
    }
}
