internal import Glibc
internal import MillraceBase
internal import MillraceConnectors
package import SparkRuntime
package import SparkWire
internal import Synchronization

// `DataFrame.write`.
extension FileWrite {
    /// The files of a query.
    private enum Output {
        case unwritten([FilePart])
        /// The processes of the job have written them.
        case hidden(HiddenFiles, [HiddenFiles.File])

        var parts: [FilePart] {
            switch self {
            case .unwritten(let parts): parts
            case .hidden(_, let files): files.map(\.part)
            }
        }
    }

    private static let marker = "_SUCCESS"
    private static let hiddenPrefix = ".millrace-write-"

    /// Computes all rows and then writes them, so a failed query changes nothing.
    /// - Parameter didList: Gets the old files before a query that overwrites its own input.
    package func run(
        mode: SaveMode, readsTarget: Bool = false, didList: (Set<String>) -> Void = { _ in },
        isCancelled: () -> Bool,
        compute: (QueryResult.Planner?) throws(SparkError) -> QueryResult
    ) throws(SparkError) {
        do {
            let store = try store()
            if mode == .errorIfExists || mode == .ignore, try exists(in: store) {
                guard mode == .errorIfExists else { return }
                throw SparkError(
                    .analysis,
                    "[PATH_ALREADY_EXISTS] Path \(address) already exists. Set mode as "
                        + "\"overwrite\" to overwrite the existing path.")
            }
            let isDynamic =
                !partitions.isEmpty && options["partitionoverwritemode"]?.lowercased() == "dynamic"
            let replacesAll = mode == .overwrite && !isDynamic
            if replacesAll { try checkReplaceable() } else { try checkAppendable(store) }

            // No files can arrive in a target that is itself a file.
            let replacesInput = readsTarget && mode == .overwrite && address.localType != S_IFREG
            let known = replacesInput ? try visiblePaths(in: store) : nil
            if let known { didList(known) }

            var attempts: [HiddenFiles] = []
            defer { attempts.forEach(removeRest) }
            let output = try output(of: compute, attempts: &attempts, isCancelled)
            let start = ContinuousClock.now
            defer {
                if !isShared(address) { DriverSteps.note(.sink("FileSink"), since: start) }
            }
            if address.bucket == nil, replacesAll || address.localType == nil,
                try replaceDirectory(with: output, known: known, isNew: !replacesAll, isCancelled)
            {
                return
            }
            let directories = Set(output.parts.map { Array($0.directory.utf8) })
            let old =
                mode != .overwrite
                ? []
                : try paths(in: store) { path, isDirectory in
                    let directory = path.pathNames.dropLast().map { $0 + "/" }.joined()
                    return isDirectory || replacesAll || directories.contains(Array(directory.utf8))
                }
            try checkArrivals(since: known, among: old, in: store)
            switch output {
            case .unwritten(let parts): try add(parts, to: store, at: address, isCancelled)
            case .hidden(let write, let files):
                try publish(files, of: write, in: write.directory, below: address)
            }
            try old.forEach(store.remove)
            try store.write(Self.marker, contents: [])
        } catch { throw SparkError(running: error) }
    }

    private func output(
        of compute: (QueryResult.Planner?) throws(SparkError) -> QueryResult,
        attempts: inout [HiddenFiles], _ isCancelled: () -> Bool
    ) throws -> Output {
        // A new local directory must not exist before it is complete.
        var directory = address
        while directory.bucket == nil, directory.localType != S_IFDIR, !directory.names.isEmpty {
            directory.names.removeLast()
        }

        var planned: [HiddenFiles] = []
        defer { attempts = planned }
        let plan = QueryResult.Planner(route: { route }) { [directory] rows in
            let prefix = Self.hiddenPrefix + Uuid.random().standardText + "-"
            let write = HiddenFiles(self, in: directory, prefix: prefix, rows: rows)
            if let write { planned.append(write) }
            return write
        }

        switch try compute(isShared(directory) ? plan : nil) {
        case .rows(let rows): return .unwritten(try parts(of: rows, isCancelled: isCancelled))
        case .stored(let results):
            let write = planned[planned.count - 1]
            return .hidden(write, try write.files(in: results))
        }
    }

    /// Removes the files of an attempt that are still hidden, as far as the store allows.
    private func removeRest(of attempt: HiddenFiles) {
        guard let store = try? renamingStore(at: attempt.directory) else { return }
        try? store.names(startingWith: attempt.prefix).forEach(store.remove)
    }

    /// Gives hidden files their paths. After a failure, it removes them again.
    /// - Parameter directory: Has the hidden files, and contains `location`.
    private func publish(
        _ files: [HiddenFiles.File], of write: HiddenFiles, in directory: FileAddress,
        below location: FileAddress
    ) throws {
        let start = location.names.dropFirst(directory.names.count).map { $0 + "/" }.joined()
        let batch = StagedBatch(
            directory: directory.description, prefix: write.prefix,
            paths: try newPaths(of: files.map(\.part)).map { start + $0 },
            suffixes: files.map(\.suffix))
        let store = try renamingStore(at: directory)
        do {
            let missing = try batch.publish(batch.files, in: store) {
                try renamingStore(at: directory)
            }
            // A repeated request finds no file if its first attempt has succeeded.
            guard let lost = try missing.first(where: { try !store.exists($0) }) else { return }
            throw SparkError(
                .runtime,
                "[CONCURRENT_WRITE] Another process has removed the rows for \(directory)/\(lost) "
                    + "before they were published. Nothing was written; run it again.")
        } catch {
            for path in batch.paths { try? store.remove(path) }
            throw error
        }
    }

    private func newPaths(of parts: [FilePart]) throws -> [String] {
        let contents = try contents()
        let id = Uuid.random().standardText
        return parts.map {
            Self.path(of: $0, stem: "part-\($0.partition.padded(5))-\(id)", contents)
        }
    }

    /// Prepares a path for a model, which consists of several writes below it.
    package func clear(overwrites: Bool) throws(SparkError) {
        do {
            let store = try store()
            guard try exists(in: store) else { return }
            guard overwrites else {
                throw SparkError(
                    .illegalArgument,
                    "Path \(address) already exists. To overwrite it, use "
                        + "write().overwrite().save(path).")
            }
            try checkReplaceable()
            let target = SystemFiles.resolved(address.path) ?? address.path
            let empty = address.bucket == nil ? StagingDirectory(replacing: target) : nil
            defer { empty?.remove() }
            guard empty?.publish() == true else {
                return try paths(in: store) { _, _ in true }.forEach(store.remove)
            }
            rmdir(address.path)
        } catch { throw SparkError(running: error) }
    }

    private func exists(in store: any ManagedFileStore) throws -> Bool {
        guard address.bucket != nil else { return address.localType != nil }
        var isUsed = false
        _ = try paths(in: store) { path, _ in
            // A killed write can leave hidden files.
            isUsed = isUsed || !path.hasPrefix(Self.hiddenPrefix)
            return false
        }
        return isUsed
    }

    private func checkReplaceable() throws {
        guard address.bucket == nil, let real = SystemFiles.resolved(address.path),
            try FileAddress(real).contains(FileAddress("."))
        else { return }
        throw SparkError(
            .illegalArgument,
            "the mode overwrite would delete the working directory, which is in \(address); write "
                + "to a subdirectory")
    }

    /// Writes files with new names. After a failure, it removes them again.
    private func add(
        _ parts: [FilePart], to store: any ManagedFileStore, at location: FileAddress,
        _ isCancelled: () -> Bool
    ) throws {
        let files = zip(try newPaths(of: parts), parts).map { (path: $0, part: $1) }
        let written = Mutex<[String]>([])
        do {
            try write(files, to: store, at: location, isCancelled: isCancelled) { path in
                written.withLock { $0.append(path) }
            }
        } catch {
            for path in written.withLock({ $0 }) { try? store.remove(path) }
            throw error
        }
    }

    /// Fills a hidden directory beside the local one, and exchanges them in one step.
    /// - Parameter isNew: Whether files that another writer has put there meanwhile must stay.
    /// - Returns: false if that is not possible there, as at a mount point.
    private func replaceDirectory(
        with output: Output, known: Set<String>?, isNew: Bool, _ isCancelled: () -> Bool
    ) throws -> Bool {
        let target = SystemFiles.resolved(address.path) ?? address.path
        guard let staging = StagingDirectory(replacing: target) else { return false }
        var holdsArrivals = false
        defer { if !holdsArrivals { staging.remove() } }

        let location = try FileAddress(staging.path)
        let store = try store(at: location)
        switch output {
        case .unwritten(let parts): try add(parts, to: store, at: location, isCancelled)
        case .hidden(let write, let files):
            // The files keep their first names, in case the exchange turns out to be impossible.
            for name in files.map({ "/" + write.prefix + $0.suffix }) {
                guard link(write.directory.path + name, staging.path + name) == 0 else {
                    return false
                }
            }
            try publish(files, of: write, in: location, below: location)
        }
        try store.write(Self.marker, contents: [])

        let exchange = DirectoryExchange(staging: staging, target: target)
        if isNew { return exchange.create() }

        return try exchange.exclusively {
            try checkArrivals(since: known, in: try self.store())
            guard staging.publish() else { return false }
            guard let known else { return true }

            holdsArrivals = true
            try exchange.removeOldFiles { known.contains($0) || !Self.isVisible($0) }
            return true
        }
    }
}
