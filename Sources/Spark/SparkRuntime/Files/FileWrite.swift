internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreams
internal import SQLEngine
internal import SQLRuntime
package import SQLValues
package import SparkWire
internal import Synchronization

/// A checked `write` or `writeStream` of files. Each file appears only when it is complete.
package struct FileWrite: Sendable {
    /// The partitions of the DataFrame. With `hasKey`, a further column has each row's partition,
    /// modulo `count`. Otherwise they share the rows of each directory evenly.
    package typealias Division = (count: Int, hasKey: Bool)

    let address: FileAddress
    let options: FileOptions
    /// The positions of the partition columns.
    let partitions: [Int]
    let fields: [SQLField]
    let division: Division
    let threads: Int
    private let access: StoreAccess
    private let session: FileSession

    /// - Parameter options: With keys in lower case.
    package init(
        _ format: FileFormat, path: String?, options given: [String: String], fields: [SQLField],
        partitionBy names: [String], division: Division, threads: Int, in session: FileSession
    ) throws(SparkError) {
        guard let path = path ?? given["path"] else {
            throw SparkError(
                .illegalArgument, "writing \(format) files requires a path; set the option path")
        }
        (address, self.fields, self.session) = (try FileAddress(path), fields, session)
        (self.division, self.threads) = (division, threads)
        if session.isJob, try FileAddress(".").contains(FileAddress(path)) {
            throw SparkError(
                .illegalArgument,
                "'\(path)' is in the job's working directory, which is deleted when the process "
                    + "exits; write to an absolute path or to s3a://")
        }
        let options = try FileOptions(format, given, isRead: false, in: session)
        self.options = options
        access = StoreAccess(options: given, in: session)
        try fields.checkDistinctNames(options)
        partitions = try names.map { name throws(SparkError) in
            guard let index = fields.index(named: name, options) else {
                throw SparkError(
                    .analysis,
                    "[PARTITION_COLUMN_NOT_FOUND_IN_SCHEMA] partitionBy names `\(name)`, but the "
                        + "columns are \(fields.map(\.name).joined(separator: ", "))")
            }
            let type = fields[index].type
            guard type.storage == .bytes && type != .string || type.isInterval else { return index }
            throw SparkError(
                .analysis,
                "[INVALID_PARTITION_COLUMN_DATA_TYPE] the partition column `\(name)` is "
                    + "\(type.sparkName); cast it to a string")
        }
        try partitions.map { fields[$0] }.checkDistinctNames(options)
        guard partitions.count < fields.count else {
            throw SparkError(
                .analysis,
                "[ALL_PARTITION_COLUMNS_NOT_ALLOWED] the files would have no columns; keep one "
                    + "that is not in partitionBy")
        }
        try dataFields.checkStorable(as: format, isRead: false)
        do { _ = try contents() } catch { throw SparkError(running: error) }
    }

    /// The positions of the columns that the files have.
    var dataColumns: [Int] { fields.indices.filter { !partitions.contains($0) } }
    private var dataFields: [SQLField] { dataColumns.map { fields[$0] } }

    func contents() throws -> FileContents { try FileContents(dataFields, options: options) }

    func store(at other: FileAddress? = nil) throws -> any ManagedFileStore {
        try access.store(at: other ?? address, warn: session.warn)
    }

    /// Refuses to add files that Spark would not read.
    func checkAppendable(_ store: any ManagedFileStore) throws {
        var hasLog = false
        _ = try paths(in: store) { path, _ in
            hasLog = hasLog || path == SinkLog.directory
            return false
        }
        guard hasLog else { return }
        throw SparkError.unsupported(
            "adding files to \(address), where the log \(SinkLog.directory) of Spark's file sink "
                + "would hide them", instead: "write to another directory")
    }

    /// The files in the directory, which may not exist.
    func paths(
        in store: any ManagedFileStore, where includes: (String, _ isDirectory: Bool) -> Bool
    ) throws -> [String] {
        guard address.bucket != nil || address.localType != nil else { return [] }
        var paths: [String] = []
        try store.list(where: includes) { paths.append($0.path) }
        return paths
    }

    /// The path of a part's file.
    /// - Parameter stem: Differs for each partition and each write.
    static func path(of part: FilePart, stem: String, _ contents: FileContents) -> String {
        let counter = (part.directory.isEmpty ? "-c" : ".c") + padded(Int64(part.number), 3)
        return part.directory + stem + counter + contents.suffix
    }

    static func padded(_ number: Int64, _ width: Int) -> String {
        String(repeating: "0", count: max(width - "\(number)".count, 0)) + "\(number)"
    }
}

/// Appends the rows of each trigger to a directory. The files' names depend only on the checkpoint,
/// the batch and the partition, so a repeated trigger replaces its own files.
package final class FileStreamSink: BatchSink {
    private let target: FileWrite
    private let context = Mutex<SinkContext?>(nil)

    package init(_ target: FileWrite) { self.target = target }

    package var description: String { "FileSink[\(target.address)]" }

    package func open(_ context: SinkContext) throws {
        guard context.hasCheckpoint else {
            throw SparkError(
                .analysis,
                "checkpointLocation must be specified for a file sink; set it with "
                    + "option(\"checkpointLocation\", DIRECTORY)")
        }
        let store = try target.store()
        try store.create()
        try target.checkAppendable(store)
        self.context.withLock { $0 = context }
    }

    package func write(_ rows: StoredRows, batchID: Int64, isCancelled: () -> Bool) throws {
        guard let context = context.withLock({ $0 }) else { return }
        let isFirst = batchID == context.nextBatchID
        guard rows.count > 0 || isFirst else { return }
        let (store, contents) = (try target.store(), try target.contents())
        let stem = "part-\(FileWrite.padded(batchID, 5))-\(context.checkpointID ?? context.queryID)"
        let parts = rows.count > 0 ? try target.parts(of: rows, isCancelled: isCancelled) : []
        let files = parts.map { part in
            let own = part.partition == 0 ? "" : "-" + FileWrite.padded(Int64(part.partition), 5)
            return (path: FileWrite.path(of: part, stem: stem + own, contents), part: part)
        }
        if isFirst {
            // An earlier attempt can have divided the rows differently.
            let replaced = Set(
                files.filter { $0.part.partition == 0 && $0.part.number == 0 }.map(\.path))
            let earlier = try target.paths(in: store) { path, isDirectory in
                let name = path.pathNames.last ?? ""
                return isDirectory ? name.contains("=") : name.hasPrefix(stem)
            }
            for path in earlier where !replaced.contains(path) { try store.remove(path) }
        }
        try target.write(files, to: store, at: target.address, isCancelled: isCancelled)
    }
}
