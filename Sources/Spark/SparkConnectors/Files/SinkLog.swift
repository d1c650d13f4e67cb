internal import Glibc
internal import MillraceBase
internal import MillraceConnectors
internal import SparkRuntime
internal import SparkWire

/// The log of Spark's own file sink. Its directory can have files that were never committed.
enum SinkLog {
    static let directory = "_spark_metadata"

    /// The names of the committed files, which are unique.
    static func fileNames(in store: any ManagedFileStore) throws -> Set<String> {
        var logs: [FileEntry] = []
        var names: Set<String> = []
        try store.listInput { path, isDirectory in
            let parts = path.pathNames
            return parts.first == directory && (isDirectory || parts.last?.first?.isNumber == true)
        } visit: {
            logs.append($0)
        }
        for log in logs {
            let bytes = try store.read(log, at: 0, count: Int(log.size)) ?? []
            for line in bytes.split(separator: 0x0A).dropFirst() {
                guard let path = JSONTree(line, depthMax: 8)?["path"]?.text else {
                    throw SparkError(
                        .runtime,
                        "\(log.path) is not a valid log of Spark's file sink; to read all files, "
                            + "end the path with /*")
                }
                names.insert(PercentEncoding.decodedText((path.pathNames.last ?? "").utf8))
            }
        }
        return names
    }
}

/// Continues `SinkLog` for a query that has taken over Spark's checkpoint, so that Spark's readers
/// see its files. It never changes or deletes a log that Spark wrote.
struct SinkLogWriter {
    private typealias Log = (id: Int64, isCompact: Bool, file: FileEntry)

    /// The setting for the number of batches between two compact logs.
    static let intervalKey = "spark.sql.streaming.fileSink.log.compactInterval"
    private static let compactSuffix = ".compact"

    private let address: FileAddress
    private let output: any ManagedFileStore
    /// The directory of the logs.
    private let store: any ManagedFileStore
    private let defaultInterval: Int64
    private let lastBatchOfSpark: Int64
    /// In ascending order.
    private let logs: [Log]
    /// Set for a local directory of a job.
    private let permissions: SparkPermissions?

    init(at address: FileAddress, of target: FileWrite, lastBatchOfSpark: Int64) throws {
        self.address = address
        self.lastBatchOfSpark = lastBatchOfSpark
        output = try target.store(at: address)
        store = try target.store(at: address.replacing(names: address.names + [SinkLog.directory]))

        let hidesFiles = target.session.isJob && address.bucket == nil
        permissions = hidesFiles ? SparkPermissions(of: SinkLog.directory, in: address.path) : nil

        let setting = target.session.configuration[Self.intervalKey]
        defaultInterval = max(setting.flatMap { Int64($0) } ?? 10, 1)

        var logs: [Log] = []
        try store.list { _, isDirectory in
            !isDirectory
        } visit: { file in
            let isCompact = file.path.hasSuffix(Self.compactSuffix)
            let number = file.path.dropLast(isCompact ? Self.compactSuffix.count : 0)
            if let id = UInt32(number) { logs.append((Int64(id), isCompact, file)) }
        }
        self.logs = logs.sorted { $0.id < $1.id }
    }

    var lastID: Int64 { logs.last?.id ?? -1 }

    /// Requires that the log has all batches that the checkpoint has committed.
    func check(nextBatchID next: Int64) throws(SparkError) {
        try requireWriteAccess()
        guard lastID < next - 1 else { return }

        throw SparkError(
            .runtime,
            "\(address)/\(SinkLog.directory) ends with batch \(lastID), but the checkpoint "
                + "ends with batch \(next - 1); restore the directory that belongs to the "
                + "checkpoint, or write to another one")
    }

    private func requireWriteAccess() throws(SparkError) {
        guard address.bucket == nil else { return }

        for path in [address.path, "\(address.path)/\(SinkLog.directory)"]
        where access(path, W_OK) != 0 {
            throw SparkError(
                .runtime,
                "cannot continue Spark's output in \(path): \(errorText(errno)); "
                    + "give user \(geteuid()) write access to \(address.path) and all its "
                    + "directories; on a worker, also add it to cluster/writable-paths")
        }
    }

    /// Logs the published files of a batch, unless it has a log.
    func append(_ paths: [String], batchID: Int64) throws {
        guard batchID > lastID else { return }

        let interval = SparkFileLog.compactInterval(
            after: logs.filter(\.isCompact).map(\.id), default: defaultInterval)
        let isCompact = (batchID + 1) % interval == 0
        var lines = [Array("v1".utf8)]
        if isCompact { lines += try earlierLines() }
        lines += try paths.map(line)

        let name = "\(batchID)\(isCompact ? Self.compactSuffix : "")"
        for path in paths { permissions?.apply(to: path) }
        try write(name, contents: Array(lines.joined(separator: [0x0A])))
        if isCompact { try removeObsoleteLogs() }
    }

    private func write(_ name: String, contents: [UInt8]) throws {
        guard let permissions, let store = store as? any RenamingFileStore else {
            _ = try store.writeIfAbsent(name, contents: contents)
            return
        }

        // A log must be readable when it appears. All runs write the same one for a batch.
        let draft = ".millrace-\(name)"
        try store.write(draft, contents: contents)
        permissions.apply(to: "\(SinkLog.directory)/\(draft)")
        _ = try store.rename([(draft, name)])
    }

    private func earlierLines() throws -> [[UInt8]] {
        try logs[(logs.lastIndex(where: \.isCompact) ?? 0)...].flatMap { log in
            guard let bytes = try store.read(log.file, at: 0, count: Int(log.file.size)) else {
                throw missing("\(SinkLog.directory)/\(log.file.path)")
            }
            return bytes.split(separator: 0x0A).dropFirst().map { Array($0) }
        }
    }

    private func line(_ path: String) throws -> [UInt8] {
        guard let file = try output.entry(path) else { throw missing(path) }

        let url = address.replacing(names: address.names + path.pathNames).encodedURL
        let text =
            #"{"path":"\#(url)","size":\#(file.size),"isDir":false,"#
            + #""modificationTime":\#(file.modified ?? 0),"blockReplication":1,"#
            + #""blockSize":33554432,"action":"add"}"#
        return Array(text.utf8)
    }

    /// Keeps the logs from the second last of the earlier compact ones on, for running readers.
    private func removeObsoleteLogs() throws {
        guard let oldest = logs.filter(\.isCompact).dropLast().last?.id else { return }

        for log in logs where log.id > lastBatchOfSpark && log.id < oldest {
            try store.remove(log.file.path)
        }
    }

    private func missing(_ path: String) -> SparkError {
        SparkError(
            .runtime, "\(address)/\(path) is missing; restore it, or write to another directory")
    }
}
