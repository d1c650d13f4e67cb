internal import MillraceConnectors
internal import MillraceStreamCore
internal import SQLConnectors
internal import SQLValues
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// Writes the rows of each process under hidden names. Only the driver gives them their paths.
struct HiddenFiles: Write {
    /// What an executor needs to repeat the checks of the driver's `FileWrite`.
    struct Description: Codable {
        var format: String
        var path: String
        var options: [String: String]
        /// A `DataType` of Spark Connect.
        var schema: [UInt8]
        var partitionBy: [String]
        var configuration: [String: String]
        var timeZone: String
        var directory: FileAddress
        var prefix: String
        var layout: Layout
    }

    /// Which partitions each process writes.
    enum Layout: Codable {
        /// Those whose rows it has, of so many.
        case numbered(count: Int)
        /// It divides its rows evenly into so many consecutive ones.
        case shares([Int])
    }

    /// A written file.
    struct File: Codable {
        /// What follows the prefix in its name.
        var suffix: String
        private var directory: String
        private var partition: Int
        private var number: Int

        fileprivate init(_ part: FilePart, index: Int, process: Int, firstPartition: Int) {
            suffix = "\(process)-\(index)"
            directory = part.directory
            partition = firstPartition + part.partition
            number = part.number
        }

        /// It has no rows.
        var part: FilePart { FilePart(directory: directory, partition: partition, number: number) }
    }

    private struct Result: StatusRecord { var files: [File] }

    private let target: FileWrite
    let directory: FileAddress
    /// Starts the names. It differs for each attempt.
    let prefix: String
    private let layout: Layout

    private init(_ target: FileWrite, in directory: FileAddress, prefix: String, _ layout: Layout) {
        self.target = target
        self.directory = directory
        self.prefix = prefix
        self.layout = layout
    }

    /// - Parameter rows: How many each process has.
    /// - Returns: nil if the program has asked for fewer partitions than processes have rows.
    init?(_ target: FileWrite, in directory: FileAddress, prefix: String, rows: [Int]) {
        var layout = Layout.shares(rows.map { _ in 1 })
        if target.division.hasKey {
            layout = .numbered(count: target.division.count)
        } else if !target.isOpen {
            let spare = target.division.count - rows.count { $0 > 0 }
            guard spare >= 0 else { return nil }
            let total = max(rows.reduce(0, +), 1)
            let ends = (0...rows.count).map { spare * rows[..<$0].reduce(0, +) / total }
            layout = .shares(rows.indices.map { min(rows[$0], 1) + ends[$0 + 1] - ends[$0] })
        }
        self.init(target, in: directory, prefix: prefix, layout)
    }

    init(_ given: Description, _ context: ScanContext) throws {
        let schema = try SparkField(dataType: try ProtoMessage(given.schema[...])).fields
        let session = FileSession(
            configuration: given.configuration, timeZone: given.timeZone,
            cluster: context.environment.cluster, python: context.environment.python)
        var target = try FileWrite(
            FileFormat(rawValue: given.format) ?? .parquet, path: given.path,
            options: given.options, fields: schema.map { SQLField($0.name, $0.type) },
            flags: schema.map(\.nullability), partitionBy: given.partitionBy, division: (1, false),
            threads: context.settings.resources.threadCount, in: session)
        target.isStopping = context.isCancelled
        self.init(target, in: given.directory, prefix: given.prefix, given.layout)
    }

    func description() throws -> [UInt8] {
        let description = Description(
            format: target.options.format.rawValue, path: target.address.description,
            options: target.givenOptions, schema: SparkField(struct: target.schema).dataType,
            partitionBy: target.partitions.map { target.fields[$0].name },
            configuration: target.session.configuration, timeZone: target.session.timeZone,
            directory: directory, prefix: prefix, layout: layout)
        return try WriteDescription(files: description).json
    }

    func store(_ rows: StoredRows, process: Int, isCancelled: () -> Bool) throws -> [UInt8] {
        var target = target
        var first = 0
        switch layout {
        case .numbered(let count): target.division = (count, true)
        case .shares(let counts):
            target.division = (counts[process], false)
            first = counts[..<process].reduce(0, +)
        }
        let parts = try target.parts(of: rows, isCancelled: isCancelled)
        let files = parts.enumerated().map {
            File($1, index: $0, process: process, firstPartition: first)
        }
        try target.write(
            zip(files, parts).map { (path: prefix + $0.suffix, part: $1) },
            to: try target.store(at: directory), at: directory, isCancelled: isCancelled)
        return try Result(files: files).json
    }

    /// The files of all processes.
    /// - Throws: if a worker has another directory under the same path.
    func files(in results: [[UInt8]]) throws -> [File] {
        let files = try results.flatMap { try Result.read($0).files }
        guard directory.bucket == nil else { return files }

        let store = try target.store(at: directory)
        guard try files.allSatisfy({ try store.exists(prefix + $0.suffix) }) else {
            throw SharedPaths.notShared(directory)
        }
        return files
    }
}
