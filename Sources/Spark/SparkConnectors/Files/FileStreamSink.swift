internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreamCore
package import SparkRuntime
package import SparkWire
internal import Synchronization

/// Appends the rows of each trigger to a directory.
///
/// `write` creates only hidden files, and the trigger's commit lists them. They are published after
/// the commit, or else by the next run. A run that was replaced cannot commit, so its rows never
/// become visible.
package final class FileStreamSink: BatchSink {
    private struct Run {
        /// Identifies the checkpoint in the names of files.
        let id: String
        var firstBatchID: Int64
        let isStopping: @Sendable () -> Bool
        /// The last result of `plan`.
        var planned: HiddenFiles?
        /// The batch that waits for its commit.
        var staged: StagedBatch?
        /// The last committed batch.
        var committed: StagedBatch?
        var history: OutputHistory?
        var sweptAt: ContinuousClock.Instant?
        /// As in `SinkContext`.
        var lastBatchOfSpark: Int64?
        /// The last batch in Spark's `SinkLog` at the start; nil unless the run continues that log.
        var lastLoggedID: Int64?
        /// The visible files of the first batch, if that is a repeat.
        var repeatedPaths: [String] = []

        /// A hidden name continues with the batch, the attempt and the file's number. It has no
        /// extension, so a pattern such as `*.parquet` does not match it.
        var hiddenPrefix: String { ".millrace-staged-\(id)-" }

        /// Starts the hidden names of another attempt.
        func newPrefix(of batchID: Int64) -> String {
            "\(hiddenPrefix)\(batchID)-\(Uuid.random().low.padded(16, radix: 16))-"
        }

        /// Starts the visible names of a batch.
        func stem(of batchID: Int64) -> String { "part-\(batchID.padded(5))-\(id)" }
    }

    private static let sweepInterval = Duration.seconds(60)

    private let configured: FileWrite
    private let run = Mutex<Run?>(nil)

    package init(_ target: FileWrite) throws(SparkError) {
        configured = target
        try target.address.checkOutput(isStream: true)
    }

    private var target: FileWrite {
        var target = configured
        if let isStopping = run.withLock({ $0?.isStopping }) { target.isStopping = isStopping }
        return target
    }

    package var requiresCheckpoint: Bool { true }
    package var needsRepeatedBatches: Bool { false }
    package var repeatsBatchOfSpark: Bool { true }
    package var interval: Duration? { SinkInterval.files }
    package var description: String { "FileSink[\(target.address)]" }

    package func open(_ context: SinkContext) throws -> Int64 {
        guard context.hasCheckpoint else {
            throw SparkError(
                .analysis,
                "checkpointLocation must be specified for a file sink; set it with "
                    + "option(\"checkpointLocation\", DIRECTORY)")
        }
        let store = try store(at: target.address)
        var run = Run(
            id: context.checkpointID ?? context.queryID, firstBatchID: context.numbering.next,
            isStopping: context.isCancelled)
        run.committed = try context.commitNote.map { try StagedBatch.read($0) }
        if target.session.isJob {
            run.history = OutputHistory(at: target.address, checkpointID: run.id)
        }

        try store.create()
        run.lastBatchOfSpark = context.lastBatchOfSpark
        if run.lastBatchOfSpark == nil { try target.checkAppendable(store) }
        if let batch = run.committed { try finish(batch, of: run) }

        if let last = run.lastBatchOfSpark, try target.hasSinkLog(store) {
            let log = try SinkLogWriter(at: target.address, of: target, lastBatchOfSpark: last)
            try log.check(nextBatchID: run.firstBatchID)
            run.lastLoggedID = log.lastID
        }
        let ahead = try paths(of: run, in: store)
        // Readers of a directory with Spark's log see only the files in that log.
        let last = run.lastLoggedID ?? ahead.keys.max() ?? -1
        run.firstBatchID = try context.numbering.resume(
            after: last + 1, in: "the directory \(target.address)")
        run.repeatedPaths = ahead[run.firstBatchID] ?? []

        _ = try confirmHistory(of: run, in: store, addsFiles: false)
        if run.firstBatchID > 0 { sweep(before: run.firstBatchID, of: run, in: store) }
        self.run.withLock { [run] in $0 = run }
        return run.firstBatchID
    }

    /// The checkpoint's visible files from the run's first batch on, by batch.
    private func paths(of run: Run, in store: any RenamingFileStore) throws -> [Int64: [String]] {
        func batchID(of path: String) -> Int64? {
            let name = path.pathNames.last ?? ""
            guard name.hasPrefix("part-"),
                let id = Int64(name.dropFirst(5).prefix(while: \.isNumber)),
                id >= run.firstBatchID, name.hasPrefix(run.stem(of: id))
            else { return nil }
            return id
        }
        let found = try target.paths(in: store) { path, isDirectory in
            isDirectory ? path.pathNames.last?.contains("=") == true : batchID(of: path) != nil
        }
        return Dictionary(grouping: found) { batchID(of: $0) ?? -1 }
    }

    package func write(_ rows: StoredRows, batchID: Int64, isCancelled: () -> Bool) throws {
        guard let run = run.withLock({ $0 }) else { return }
        guard rows.count > 0 || batchID == run.firstBatchID || run.lastLoggedID != nil else {
            return
        }
        // Spark has published this batch, and stopped before its commit.
        guard batchID > run.lastLoggedID ?? -1 else { return }

        let store = try store(at: target.address)
        let parts = rows.count > 0 ? try target.parts(of: rows, isCancelled: isCancelled) : []
        let batch = try stage(parts, as: batchID, under: run.newPrefix(of: batchID), run, store)
        let files = zip(batch.files, parts).map { (path: $0.name, part: $1) }
        do {
            try target.write(files, to: store, at: target.address, isCancelled: isCancelled)
        } catch {
            // The next run removes what remains.
            try? store.names(startingWith: batch.prefix).forEach(store.remove)
            throw error
        }
        self.run.withLock { $0?.staged = batch }
    }

    package var isShared: Bool { configured.isShared(configured.address) }

    package func route() -> WriteRoute? { configured.route }

    package func plan(batchID: Int64, rows: [Int]) -> (any Write)? {
        let target = target
        return run.withLock { run in
            guard let current = run, batchID > current.lastLoggedID ?? -1 else { return nil }
            run?.planned = HiddenFiles(
                target, in: target.address, prefix: current.newPrefix(of: batchID), rows: rows)
            return run?.planned
        }
    }

    package func commit(_ results: [[UInt8]], batchID: Int64) throws -> Bool {
        guard let run = run.withLock({ $0 }), let planned = run.planned else { return false }

        let files = try planned.files(in: results)
        var batch = try stage(
            files.map(\.part), as: batchID, under: planned.prefix, run, store(at: target.address))
        batch.suffixes = files.map(\.suffix)
        self.run.withLock { [batch] in $0?.staged = batch }
        return true
    }

    /// Chooses the paths of a batch's files, and checks that they can be published.
    private func stage(
        _ parts: [FilePart], as batchID: Int64, under prefix: String, _ run: Run,
        _ store: any RenamingFileStore
    ) throws -> StagedBatch {
        let contents = try target.contents()
        let stem = run.stem(of: batchID)
        var batch = StagedBatch(
            directory: target.address.description, prefix: prefix,
            paths: parts.map { part in
                let own = part.partition == 0 ? "" : "-" + part.partition.padded(5)
                return FileWrite.path(of: part, stem: stem + own, contents)
            })
        if run.lastLoggedID != nil { batch.loggedID = batchID }
        // After the commit, an impossible path would stop every later run too.
        try batch.paths.forEach(store.checkPath)
        batch.historyID = try confirmHistory(of: run, in: store, addsFiles: !parts.isEmpty)
        if batchID == run.firstBatchID {
            let replaced = Set(batch.paths.map { Array($0.utf8) })
            batch.obsolete = run.repeatedPaths.filter { !replaced.contains(Array($0.utf8)) }
        }
        return batch
    }

    package func commitNote() throws -> [UInt8]? { try run.withLock { $0?.staged }?.json }

    package func didCommit(batchID: Int64) throws {
        guard var run = run.withLock({ $0 }), let batch = run.staged.take() else { return }
        defer { self.run.withLock { [run] in $0 = run } }
        run.committed = batch
        let store: any RenamingFileStore
        let missing: [String]
        do {
            store = try self.store(at: target.address)
            missing = try batch.publish(batch.files, in: store) {
                try self.store(at: target.address)
            }
        } catch {
            // A query that is stopping does not report a failure.
            if run.isStopping() { target.session.warn(unpublished(error).message) }
            throw unpublished(error)
        }
        // A newer run may have published them.
        if let lost = try missing.first(where: { try !store.exists($0) }) {
            throw SparkError(
                .runtime,
                "\(target.address)/\(lost) of the committed batch \(batchID) is missing, because "
                    + "another process deleted it or its hidden file; do not delete files named "
                    + "\(run.hiddenPrefix)*")
        }
        do { try log(batch, of: run, at: target.address) } catch { throw unpublished(error) }

        if let last = run.sweptAt, .now < last + Self.sweepInterval { return }
        run.sweptAt = .now
        sweep(before: batchID + 1, of: run, in: store)
    }

    /// Requires the ID file or a file of the last batch, and creates a missing ID file.
    /// - Returns: the next commit's `historyID`.
    private func confirmHistory(of run: Run, in store: any RenamingFileStore, addsFiles: Bool)
        throws -> String?
    {
        guard let history = run.history else { return nil }
        guard !history.hasIDFile else { return history.id }

        let hasLastBatch = try run.committed?.paths.contains(where: store.exists) ?? false
        if let batch = run.committed, history.isRequired(by: batch), !hasLastBatch {
            throw history.failure
        }
        guard hasLastBatch || addsFiles else { return nil }

        try store.write(history.id, contents: [])
        return history.id
    }

    /// Publishes what an earlier run has committed and left hidden.
    private func finish(_ batch: StagedBatch, of run: Run) throws {
        guard !batch.paths.isEmpty || !batch.obsolete.isEmpty || batch.loggedID != nil else {
            return
        }
        let address = try FileAddress(batch.directory)
        do {
            let store = try store(at: address)
            let hidden = Set(try store.names(startingWith: batch.prefix))
            let files = batch.files.filter { hidden.contains($0.name) }
            _ = try batch.publish(files, in: store) { try self.store(at: address) }
            try log(batch, of: run, at: address)
        } catch {
            guard address != target.address else { throw unpublished(error) }
            // The query's path was edited, and it may have no access to the old one.
            target.session.warn(
                "cannot finish the last batch in the query's earlier directory \(address), which "
                    + "lacks rows if it has files named \(batch.prefix)*: "
                    + SparkError(running: error).message)
        }
    }

    private func log(_ batch: StagedBatch, of run: Run, at address: FileAddress) throws {
        guard let id = batch.loggedID, let last = run.lastBatchOfSpark else { return }
        try SinkLogWriter(at: address, of: target, lastBatchOfSpark: last).append(
            batch.paths, batchID: id)
    }

    /// Removes the hidden files of attempts that have not committed.
    /// - Parameter end: All batches before it are published. A later one may belong to a newer run.
    private func sweep(before end: Int64, of run: Run, in store: any RenamingFileStore) {
        do {
            for name in try store.names(startingWith: run.hiddenPrefix) {
                let batchID = Int64(name.dropFirst(run.hiddenPrefix.count).prefix { $0 != "-" })
                if let batchID, batchID < end { try store.remove(name) }
            }
        } catch {
            target.session.warn(
                "cannot remove unused hidden files from \(target.address): "
                    + SparkError(running: error).message)
        }
    }

    private func unpublished(_ error: any Error) -> SparkError {
        SparkError(
            .runtime,
            "cannot publish the files of a committed batch: \(SparkError(running: error).message); "
                + "the query publishes them when it starts again")
    }

    private func store(at address: FileAddress) throws -> any RenamingFileStore {
        try target.renamingStore(at: address)
    }
}
