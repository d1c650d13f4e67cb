internal import MillraceBase
internal import MillraceClientCore
internal import MillraceConnectors
internal import MillraceStreams
internal import SparkWire

/// A file that a source of Apache Spark has planned.
package struct SparkSourceFile: Equatable, Sendable {
    package let url: String
    /// In Unix milliseconds.
    package let modified: Int64
    /// The source's `logOffset`.
    package let position: Int

    package init(url: String, modified: Int64, position: Int) {
        self.url = url
        self.modified = modified
        self.position = position
    }
}

/// Reads a checkpoint directory that Apache Spark wrote.
struct SparkCheckpoint {
    /// The contents of `offsets/N`. Times are Unix milliseconds.
    struct Batch {
        var watermark: Int64 = 0
        var timestamp: Int64 = 0
        var followsFastestStream = false
        /// The JSON of the settings that the query keeps.
        var configuration: String
        /// Where the batch ends, for each source from left to right.
        var ends: [Position] = []
    }

    /// How far Spark has read one source.
    enum Position: Equatable {
        case kafka(Offsets)
        /// The `logOffset`; -1 before the first file.
        case files(Int)
        case other
    }

    private static let compactSuffix = ".compact"

    /// The location for messages.
    let name: String
    /// Whether the query has aggregations, joins of streams or other state.
    private(set) var hasState = false
    let store: any ManagedFileStore
    private var files: [String: FileEntry] = [:]

    /// - Returns: nil if Spark has planned nothing in the directory.
    init?(in store: any ManagedFileStore, name: String) throws {
        self.store = store
        self.name = name

        var hasState = false
        var files: [String: FileEntry] = [:]
        try store.listInput { path, isDirectory in
            let names = path.split(separator: "/")
            if isDirectory, names == ["state"] { hasState = true }
            guard ["offsets", "commits", "sources"].contains(names.first) else {
                return path == "metadata" && !isDirectory
            }
            return isDirectory && names.count == 1 || names.last?.first?.isNumber == true
        } visit: {
            files[$0.path] = $0
        }

        guard files.keys.contains(where: { $0 != "metadata" }) else { return nil }
        self.hasState = hasState
        self.files = files
    }

    var lastPlanned: Int64? { numbers(in: "offsets").last }
    var lastCommitted: Int64? { numbers(in: "commits").last }

    func queryID() throws -> String {
        let id = JSONTree(try contents(of: "metadata")[...], depthMax: 8)?["id"]?.text
        guard let id, id.wholeMatch(of: /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/) != nil else {
            throw damage("metadata has no query id")
        }
        return id
    }

    func batch(_ id: Int64) throws -> Batch {
        let path = "offsets/\(id)"
        let lines = try lines(of: path)
        guard let head = lines.first.flatMap({ JSONTree($0, depthMax: 8) }), lines.count > 1,
            let watermark = head["batchWatermarkMs"]?.integer,
            let timestamp = head["batchTimestampMs"]?.integer
        else { throw damage("\(path) is incomplete") }

        let policy = head["conf"]?["spark.sql.streaming.multipleWatermarkPolicy"]?.text
        return Batch(
            watermark: watermark, timestamp: timestamp,
            followsFastestStream: policy?.lowercased() == "max",
            configuration: String(decoding: head["conf"]?.bytes ?? [0x7B, 0x7D], as: UTF8.self),
            ends: try lines.dropFirst().map { try position($0, in: path) })
    }

    /// The watermark that a committed batch has computed.
    func watermark(after id: Int64) throws -> Int64 {
        let commit = try lines(of: "commits/\(id)").first.flatMap { JSONTree($0, depthMax: 8) }
        guard let watermark = commit?["nextBatchWatermarkMs"]?.integer else {
            throw damage("commits/\(id) is incomplete")
        }
        return watermark
    }

    /// Where the sources of the first batch start.
    func starts(before first: Batch, _ lines: SourceLines) throws -> [Position] {
        try first.ends.enumerated().map { index, end in
            switch end {
            case .other: return .other
            case .files: return .files(-1)
            case .kafka:
                let path = "sources/\(lines.directory(of: index, in: self))/0"
                return try position(try self.lines(of: path).first ?? [], in: path)
            }
        }
    }

    /// Whether `sources/` has a directory with this number or a higher one.
    func hasSource(_ number: Int) -> Bool {
        files.keys.contains { path in
            let names = path.split(separator: "/")
            return names.count == 3 && names[0] == "sources" && Int(names[1]) ?? -1 >= number
        }
    }

    /// The highest `logOffset` in the log of a file source, or -1.
    func lastPosition(ofSource index: Int) -> Int {
        let all = ["", Self.compactSuffix].flatMap { numbers(in: "sources/\(index)", suffix: $0) }
        return Int(all.max() ?? -1)
    }

    /// Whether Spark expects a compact log at a `logOffset`.
    func compacts(position: Int, ofSource index: Int) -> Bool {
        let compacts = numbers(in: "sources/\(index)", suffix: Self.compactSuffix)
        return Int64(position + 1) % SparkFileLog.compactInterval(after: compacts, default: 10) == 0
    }

    /// The files that a source has planned, up to a `logOffset`.
    func files(ofSource index: Int, through end: Int) throws -> [SparkSourceFile] {
        guard end >= 0 else { return [] }

        // A compact log also has the entries of all earlier ones.
        let directory = "sources/\(index)"
        let compacts = numbers(in: directory, suffix: Self.compactSuffix)
        let compact =
            compacts.last { $0 <= end }
            ?? compacts.first.flatMap {
                files["\(directory)/0"] == nil ? $0 : nil
            }
        var paths = compact.map { ["\(directory)/\($0)\(Self.compactSuffix)"] } ?? []
        for number in stride(from: Int(compact ?? -1) + 1, through: end, by: 1) {
            let path = "\(directory)/\(number)"
            guard files[path] != nil else { throw damage("\(path) is missing") }
            paths.append(path)
        }

        return try paths.flatMap { path in
            try lines(of: path).map { try sourceFile($0, in: path) }
        }.filter { $0.position <= end }
    }

    func damage(_ cause: String) -> SparkError {
        SparkError(
            .runtime,
            "Spark's checkpoint \(name) is damaged: \(cause); restore it from a backup, or use a "
                + "new checkpointLocation to start over")
    }

    private func sourceFile(_ line: ArraySlice<UInt8>, in path: String) throws -> SparkSourceFile {
        guard let entry = JSONTree(line, depthMax: 8), let url = entry["path"]?.text,
            let modified = entry["timestamp"]?.integer, let position = entry["batchId"]?.integer
        else { throw damage("\(path) has a line that describes no file") }
        return SparkSourceFile(url: url, modified: modified, position: Int(position))
    }

    private func position(_ line: ArraySlice<UInt8>, in path: String) throws -> Position {
        if line.elementsEqual("-".utf8) { return .files(-1) }
        guard let json = JSONTree(line, depthMax: 64) else {
            throw damage("\(path) has an offset that is not JSON")
        }
        guard let topics = json.members else { return .other }
        if topics.count == 1, let offset = json["logOffset"]?.integer, offset >= 0 {
            return .files(Int(offset))
        }

        var offsets = Offsets()
        for (topic, partitions) in topics {
            guard let partitions = partitions.members else { return .other }
            for (name, value) in partitions {
                guard let index = Int32(name.value), index >= 0, let offset = value.integer,
                    offset >= 0
                else { return .other }
                offsets[NamedPartition(topic.value, index)] = offset
            }
        }
        return .kafka(offsets)
    }

    /// The lines of a log file after its version. That of a Kafka source starts with a NUL.
    private func lines(of path: String) throws -> [ArraySlice<UInt8>] {
        let lines = try contents(of: path).split(separator: 0x0A)
        let version = String(decoding: lines.first?.drop { $0 == 0 } ?? [], as: UTF8.self)
        guard version.wholeMatch(of: /v[0-9]{1,4}/) != nil else {
            throw damage("\(path) does not start with a version")
        }
        guard version == "v1" else {
            throw SparkError.unsupported(
                "version \(version) of \(path) in Spark's checkpoint \(name)",
                instead: "keep this query on Spark, or use a new checkpointLocation to start over")
        }
        return Array(lines.dropFirst())
    }

    private func contents(of path: String) throws -> [UInt8] {
        guard let file = files[path], let bytes = try store.read(file, at: 0, count: Int(file.size))
        else { throw damage("\(path) is missing") }
        return bytes
    }

    /// The numbers that name the files of a directory, in ascending order.
    private func numbers(in directory: String, suffix: String = "") -> [Int64] {
        files.keys.filter { $0.hasPrefix(directory + "/") && $0.hasSuffix(suffix) }
            .compactMap { UInt32($0.dropFirst(directory.count + 1).dropLast(suffix.count)) }
            .map { Int64($0) }.sorted()
    }
}
