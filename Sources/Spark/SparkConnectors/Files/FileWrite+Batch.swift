internal import Glibc
internal import MillraceBase
internal import MillraceConnectors
package import SparkRuntime
package import SparkWire
internal import Synchronization

// `DataFrame.write`.
extension FileWrite {

    private static let marker = "_SUCCESS"

    /// Computes all rows and then writes them, so a failed query changes nothing.
    /// - Parameter didList: Gets the old files before a query that overwrites its own input.
    package func run(
        mode: SaveMode, readsTarget: Bool = false, didList: (Set<String>) -> Void = { _ in },
        isCancelled: () -> Bool, rows compute: () throws(SparkError) -> StoredRows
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

            let parts = try parts(of: try compute(), isCancelled: isCancelled)
            if address.bucket == nil, replacesAll || address.localType == nil,
                try replaceDirectory(with: parts, known: known, isNew: !replacesAll, isCancelled)
            {
                return
            }
            let directories = Set(parts.map { Array($0.directory.utf8) })
            let old =
                mode != .overwrite
                ? []
                : try paths(in: store) { path, isDirectory in
                    let directory = path.pathNames.dropLast().map { $0 + "/" }.joined()
                    return isDirectory || replacesAll || directories.contains(Array(directory.utf8))
                }
            try checkArrivals(since: known, among: old, in: store)
            try add(parts, to: store, at: address, isCancelled)
            try old.forEach(store.remove)
            try store.write(Self.marker, contents: [])
        } catch { throw SparkError(running: error) }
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
        _ = try paths(in: store) { _, _ in
            isUsed = true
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
        let contents = try contents()
        let id = Uuid.random().standardText
        let files = parts.map { part in
            let stem = "part-\(part.partition.padded(5))-\(id)"
            return (path: Self.path(of: part, stem: stem, contents), part: part)
        }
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
        with parts: [FilePart], known: Set<String>?, isNew: Bool, _ isCancelled: () -> Bool
    ) throws -> Bool {
        let target = SystemFiles.resolved(address.path) ?? address.path
        guard let staging = StagingDirectory(replacing: target) else { return false }
        var holdsArrivals = false
        defer { if !holdsArrivals { staging.remove() } }

        let location = try FileAddress(staging.path)
        let store = try store(at: location)
        try add(parts, to: store, at: location, isCancelled)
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
