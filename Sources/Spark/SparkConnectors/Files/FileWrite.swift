internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreams
package import SQLValues
internal import SparkRuntime
package import SparkWire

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
    /// These are as the program has given them.
    let schema: [SparkField]
    let givenOptions: [String: String]
    private var footer: [String: String] = [:]
    private var avro: AvroLayout?
    var division: Division
    let threads: Int
    private let access: StoreAccess
    let session: FileSession
    /// Whether the program has left the number of files open.
    package var isOpen = false
    /// Whether a partition does not depend on the rows before it.
    package var isDivisible = false
    /// Ends the wait for a bucket that is in trouble.
    package var isStopping: @Sendable () -> Bool = { false }

    /// - Parameters:
    ///   - options: With keys in lower case.
    ///   - flags: The nullable flags and the metadata of `fields`, for Parquet and Avro files.
    ///     Without them, all is nullable. A footer marks vectors and matrices in either case.
    package init(
        _ format: FileFormat, path: String?, options given: [String: String], fields: [SQLField],
        flags: [Nullability] = [], partitionBy names: [String], division: Division, threads: Int,
        in session: FileSession
    ) throws(SparkError) {
        guard let path = path ?? given["path"] else {
            throw SparkError(
                .illegalArgument, "writing \(format) files requires a path; set the option path")
        }
        access = StoreAccess(options: given, in: session)
        address = try access.address(of: path)
        self.fields = fields
        let all = Nullability(children: flags)
        schema = fields.enumerated().map { SparkField($1.name, $1.type, all[child: $0]) }
        givenOptions = given
        self.session = session
        self.division = division
        self.threads = threads
        try address.checkOutput(isStream: false)
        let options = try FileOptions(format, given, isRead: false, in: session)
        self.options = options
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

        let stored = dataColumns.map { schema[$0] }
        if format == .parquet { footer = FooterSchema.properties(for: stored) }
        do {
            if format == .avro { avro = try AvroLayout(stored, options: options, in: session) }
            _ = try contents()
        } catch { throw SparkError(running: error) }
    }

    /// The positions of the columns that the files have.
    var dataColumns: [Int] { fields.indices.filter { !partitions.contains($0) } }
    private var dataFields: [SQLField] { dataColumns.map { fields[$0] } }

    func contents() throws -> FileContents {
        if let avro { return FileContents(avro) }
        return try FileContents(dataFields, options: options, footer: footer, warn: session.warn)
    }

    func store(at other: FileAddress? = nil) throws -> any ManagedFileStore {
        try access.store(at: other ?? address, warn: session.warn, isStopping: isStopping)
    }

    func renamingStore(at address: FileAddress) throws -> any RenamingFileStore {
        guard let store = try store(at: address) as? any RenamingFileStore else {
            throw SparkError(.runtime, "\(address) is not a directory or a bucket")
        }
        return store
    }

    /// Whether every process can write its own files there.
    func isShared(_ directory: FileAddress) -> Bool {
        (isOpen || isDivisible && division.count > 1) && access.sharedPaths.contains(directory)
    }

    var route: WriteRoute? { division.hasKey ? .partition(column: fields.count) : nil }

    /// Refuses to add files that Spark would not read.
    func checkAppendable(_ store: any ManagedFileStore) throws {
        guard try hasSinkLog(store) else { return }
        throw SparkError.unsupported(
            "adding files to \(address), where the log \(SinkLog.directory) of Spark's file sink "
                + "would hide them",
            instead: "write to another directory, or let a stream take over Spark's checkpoint")
    }

    func hasSinkLog(_ store: any ManagedFileStore) throws -> Bool {
        var hasLog = false
        _ = try paths(in: store) { path, _ in
            hasLog = hasLog || path == SinkLog.directory
            return false
        }
        return hasLog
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
        let counter = (part.directory.isEmpty ? "-c" : ".c") + part.number.padded(3)
        return part.directory + stem + counter + contents.suffix
    }
}
