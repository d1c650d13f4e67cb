internal import Glibc
internal import MillraceBase
internal import MillraceConnectors
internal import SparkRuntime
internal import SparkWire

/// A file that a source reads.
struct ListedFile {
    /// Identifies the file.
    let url: String
    let entry: FileEntry
    private(set) var store: any ManagedFileStore
    fileprivate let pool: StorePool
    /// The names and values of the partition directories above it; nil is NULL.
    let partition: [(name: String, value: String?)]

    /// What the path of `entry` is relative to.
    var directory: FileAddress { pool.directory }
    var isMissing: Bool { (try? store.exists(entry.path)) == false }

    /// An estimate of the size without compression.
    func estimatedBytes(as format: FileFormat) -> Int {
        let isCompressed = format.isBinary || FileCompression(path: entry.path) != nil
        return Int(min(entry.size, 1 << 44)) * (isCompressed ? 4 : 1)
    }

    /// The time to open the file, as the bytes that can be decoded in that time.
    var openingBytes: Int { pool.isRemote ? 256 << 10 : 4 << 10 }

    /// The same file, with a store that `user` can call from another thread while it exists.
    func lent(to user: AnyObject) throws -> ListedFile {
        var file = self
        file.store = try pool.store(for: user)
        return file
    }

    /// Applies `ignoreCorruptFiles`. It does not cover failed requests, or intact files that exceed
    /// a limit or use a feature that only Spark reads.
    func skipIfDamaged(
        _ error: any Error, options: FileOptions, warn: (String) -> Void
    ) throws(SparkError) {
        let signs =
            [
                "the Parquet file is damaged", "the Parquet file ends", "the file is not Parquet",
                "the name ends in .", "the Avro file is damaged", "the file is not Avro",
            ] + FileCompression.allCases.map { "the \($0.name) file is" }
        guard options.flag("ignorecorruptfiles"), let cause = (error as? BadFile)?.text,
            signs.contains(where: cause.hasPrefix)
        else { throw failure(error) }
        warn("skipping the rest of \(url): \(cause.prefix { $0 != ";" })")
    }

    /// Adds the file's name to an error.
    func failure(_ error: any Error) -> SparkError {
        if let error = error as? SparkError { return error }
        // The readers name the parameters of Swift jobs and SQL.
        let cause = ((error as? BadFile)?.text ?? "\(error)")
            .replacing("matching:", with: "pathGlobFilter")
            .replacing("SQL reads with 'format' = 'parquet'", with: "format(\"parquet\") reads")
        return SparkError(.runtime, "[FAILED_READ_FILE.NO_HINT] cannot read \(url): \(cause)")
    }
}

/// Finds the files of a path or a glob by Spark's rules.
final class FileListing {
    let address: FileAddress
    /// The directory above the first name with a glob. Without a glob, it is the address.
    private var root: FileAddress
    /// The rest of the address.
    private let glob: FilePattern
    private let base: FileAddress?
    private let filter: FilePattern?
    /// The exclusive bounds of a file's time, in milliseconds since 1970.
    private let modified: (after: Int64?, before: Int64?)
    private let isRecursive: Bool
    private let open: (FileAddress) throws -> any ManagedFileStore
    private var pools: [FileAddress: StorePool] = [:]
    /// Whether the last listing has found the path, even if it has no files to read.
    private(set) var exists = false
    /// The URLs of the empty files that it has skipped.
    private(set) var emptyFiles: [String] = []
    /// Whether it has found the log of Spark's file sink.
    private(set) var hasSinkLog = false
    /// The directories below `root` that it has entered.
    private var directories: [String] = []

    var isGlob: Bool { root != address }

    init(
        _ address: FileAddress, options: FileOptions,
        open: @escaping (FileAddress) throws -> any ManagedFileStore
    ) throws(SparkError) {
        self.address = address
        self.open = open
        root = address.localType == nil ? address.withoutGlob : address
        isRecursive = options.flag("recursivefilelookup")
        modified = (try options.time("modifiedAfter"), try options.time("modifiedBefore"))
        filter = options["pathglobfilter"].map { FilePattern($0) }
        base = try options["basepath"].map { text throws(SparkError) in
            try FileAddress(text, defaultRoot: address.bucket)
        }
        glob = FilePattern(address.names.dropFirst(root.names.count).joined(separator: "/"))
        guard glob.hasValidBraces, filter?.hasValidBraces != false else {
            throw SparkError(
                .illegalArgument,
                "the path \(address) or the option pathGlobFilter has nested or unclosed braces")
        }
        guard let base, base.bucket != root.bucket || !zip(base.names, root.names).allSatisfy(==)
        else { return }
        throw SparkError(.illegalArgument, "the basePath \(base) does not contain \(address)")
    }

    /// Spark and Hadoop use such names for files that are not data. A file sink may also have its
    /// checkpoint in its own directory.
    private static func isHidden(_ name: String) -> Bool {
        name.utf8.first == UInt8(ascii: ".") || name.hasSuffix("._COPYING_")
            || name.utf8.first == UInt8(ascii: "_") && !name.contains("=")
            || name.hasPrefix(CheckpointFile.fileName)
    }

    func store(at directory: FileAddress) throws -> any ManagedFileStore {
        try pool(at: directory).shared
    }

    private func pool(at directory: FileAddress) throws -> StorePool {
        let pool = try pools[directory] ?? StorePool(directory, open: open)
        pools[directory] = pool
        return pool
    }

    /// The local paths of which one changes when a file is added after the last listing; nil if
    /// there are no such paths.
    var watchedPaths: [String]? {
        guard root.localType == S_IFDIR, !hasSinkLog else { return nil }
        return [root.path] + directories.map { root.path + "/" + $0 }
            + emptyFiles.map { String($0.dropFirst("file:".count)) }
    }

    /// The files that are not empty, sorted by path.
    /// - Parameter isKnown: Leaves out files early, by their URL. It need not get every file.
    func files(except isKnown: (String, FileEntry) -> Bool) throws -> [ListedFile] {
        exists = !isGlob && root.localType != nil
        var files: [ListedFile] = []
        if root.bucket != nil || root.localType == S_IFDIR {
            files = try filesInDirectory(except: isKnown)
        }
        if !isGlob, root.bucket != nil ? !exists : root.localType == S_IFREG,
            let name = root.names.last
        {
            let pool = try pool(at: root.replacing(names: root.names.dropLast()))
            if let entry = try pool.shared.entry(name) {
                files = [file(entry, in: pool, at: root, depth: 0)]
                exists = true
            }
        }
        emptyFiles = files.filter { $0.entry.size == 0 }.map(\.url)
        return files.filter { isSelected($0.entry) }
            .sorted { $0.url.utf8.lexicographicallyPrecedes($1.url.utf8) }
    }

    private func isSelected(_ file: FileEntry) -> Bool {
        let time = file.modified ?? 0
        return file.size > 0 && time > modified.after ?? .min && time < modified.before ?? .max
            && filter?.matches(file.path.pathNames.last ?? "") != false
    }

    /// Looks up a file that the path may not match; nil if it does not exist.
    func file(at address: FileAddress) throws -> ListedFile? {
        guard let name = address.names.last else { return nil }
        let pool = try pool(at: address.replacing(names: address.names.dropLast()))
        let depth = root.contains(address) ? address.names.count - root.names.count : 0
        return try pool.shared.entry(name).map { file($0, in: pool, at: address, depth: depth) }
    }

    /// A file that the driver has listed.
    func file(_ given: FileSplit.File) throws -> ListedFile {
        var entry = FileEntry(path: given.path, size: given.size, version: given.version)
        entry.modified = given.modified
        let pool = try pool(at: given.directory)
        return ListedFile(
            url: given.url, entry: entry, store: pool.shared, pool: pool,
            partition: zip(given.partitionNames, given.partitionValues).map { ($0, $1) })
    }

    /// Whether the path can match files in a directory.
    func reaches(_ directory: FileAddress) -> Bool {
        directory.contains(root)
            || root.contains(directory)
                && !glob.depths(along: Array(directory.names.dropFirst(root.names.count))).isEmpty
    }

    private func filesInDirectory(
        except isKnown: (String, FileEntry) -> Bool
    ) throws -> [ListedFile] {
        let pool = try pool(at: root)
        let store = pool.shared
        let prefix = root.description + (root.names.isEmpty ? "" : "/")
        directories = []
        var files = [ListedFile]()
        var hasLog = false
        try store.listInput { path, isDirectory in
            let names = path.pathNames
            if !isGlob { exists = true }
            if !isGlob, isDirectory, path == SinkLog.directory { hasLog = true }
            guard let name = names.last, !Self.isHidden(name) else { return false }
            let isIncluded = glob.depths(along: names).contains { depth in
                if names.count == depth { exists = true }
                guard isDirectory else { return names.count >= depth }
                return names.count <= depth || isRecursive || name.contains("=")
            }
            if isIncluded, isDirectory, root.bucket == nil { directories.append(path) }
            return isIncluded
        } visit: { entry in
            guard !isKnown(prefix + entry.path, entry) else { return }
            let names = entry.path.pathNames
            let depth = glob.depths(along: names).filter { $0 <= names.count }.max() ?? 0
            files.append(
                file(
                    entry, in: pool, at: root.replacing(names: root.names + names),
                    depth: names.count - depth))
        }
        hasSinkLog = hasLog
        guard hasLog else { return files }
        let committed = try SinkLog.fileNames(in: store)
        return files.filter { committed.contains($0.entry.path.pathNames.last ?? "") }
    }

    /// - Parameter depth: How many of the address's names are below the path that was asked for.
    private func file(
        _ entry: FileEntry, in pool: StorePool, at address: FileAddress, depth: Int
    ) -> ListedFile {
        let below =
            base.map { address.names.dropFirst($0.names.count) } ?? address.names.suffix(depth)
        let directories = isRecursive ? [] : below.dropLast().compactMap(HiveDirectory.init)
        return ListedFile(
            url: address.description, entry: entry, store: pool.shared, pool: pool,
            partition: directories.map { ($0.column, $0.text) })
    }
}
