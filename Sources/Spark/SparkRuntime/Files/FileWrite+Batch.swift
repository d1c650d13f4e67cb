internal import Glibc
internal import MillraceBase
internal import MillraceConnectors
package import SparkWire
internal import Synchronization

// `DataFrame.write`.
extension FileWrite {

    private static let marker = "_SUCCESS"

    /// Computes all rows and then writes them, so a failed query changes nothing.
    package func run(
        mode: SaveMode, isCancelled: () -> Bool, rows compute: () throws(SparkError) -> StoredRows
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
            let parts = try parts(of: try compute(), isCancelled: isCancelled)
            if address.bucket == nil, replacesAll || address.localType == nil,
                try replaceDirectory(with: parts, isCancelled)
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
            try add(parts, to: store, at: address, isCancelled)
            try old.forEach(store.remove)
            try store.write(Self.marker, contents: [])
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
        guard address.bucket == nil, let real = FileAddress.resolved(address.path),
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
        let (contents, id) = (try contents(), Uuid.random().standardText)
        let files = parts.map { part in
            let stem = "part-\(Self.padded(Int64(part.partition), 5))-\(id)"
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
    /// - Returns: false if that is not possible there, as at a mount point.
    private func replaceDirectory(with parts: [FilePart], _ isCancelled: () -> Bool) throws -> Bool
    {
        let target = try FileAddress(FileAddress.resolved(address.path) ?? address.path)
        guard let name = target.names.last else { return false }
        let parent = target.replacing(names: target.names.dropLast())
        let prefix = ".\(name).millrace-"
        let staging = parent.replacing(
            names: parent.names + [prefix + UInt64.random(in: 0 ... .max).paddedHexText])
        let store = try store(at: staging)
        guard (try? store.create()) != nil else { return false }
        defer { Self.removeTree(staging.path) }
        // A killed writer leaves its directory behind.
        for other in Self.names(in: parent.path)
        where other.hasPrefix(prefix) && other != staging.names.last {
            let path = "\(parent.path)/\(other)"
            var status = stat()
            if lstat(path, &status) == 0, time(nil) - status.st_mtim.tv_sec > 86_400 {
                Self.removeTree(path)
            }
        }
        try add(parts, to: store, at: staging, isCancelled)
        try store.write(Self.marker, contents: [])
        let isMoved =
            target.localType == nil
            ? rename(staging.path, target.path) == 0 : Self.exchange(staging.path, target.path)
        let directory = open(parent.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        if directory >= 0 {
            fsync(directory)
            close(directory)
        }
        return isMoved
    }

    /// `renameat2` with `RENAME_EXCHANGE`, which the Glibc module does not declare.
    private static func exchange(_ first: String, _ second: String) -> Bool {
        typealias Rename =
            @convention(c) (
                Int32, UnsafePointer<CChar>, Int32, UnsafePointer<CChar>, UInt32
            ) -> Int32
        guard let symbol = dlsym(nil, "renameat2") else { return false }
        return unsafeBitCast(symbol, to: Rename.self)(AT_FDCWD, first, AT_FDCWD, second, 2) == 0
    }

    private static func names(in path: String) -> [String] {
        guard let directory = opendir(path) else { return [] }
        defer { closedir(directory) }
        var names: [String] = []
        while let entry = readdir(directory) {
            withUnsafeMutablePointer(to: &entry.pointee.d_name) {
                names.append(
                    String(cString: UnsafeRawPointer($0).assumingMemoryBound(to: CChar.self)))
            }
        }
        return names.filter { $0 != "." && $0 != ".." }
    }

    /// Removes what it can, and does not follow symbolic links.
    private static func removeTree(_ path: String) {
        var status = stat()
        guard lstat(path, &status) == 0 else { return }
        guard status.st_mode & S_IFMT == S_IFDIR else { return _ = unlink(path) }
        for name in names(in: path) { removeTree("\(path)/\(name)") }
        rmdir(path)
    }
}
