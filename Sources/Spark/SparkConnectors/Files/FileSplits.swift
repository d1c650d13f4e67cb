internal import MillraceConnectors
internal import MillraceStreamCore
internal import SparkRuntime

/// Some whole files, or a part of one file, in a form that another process can open.
struct FileSplit: StatusRecord {
    struct File: Codable {
        var url: String
        /// What `path` is relative to.
        var directory: FileAddress
        var path: String
        var size: Int64
        var version: String
        var modified: Int64?
        var partitionNames: [String]
        var partitionValues: [String?]

        init(_ file: ListedFile) {
            url = file.url
            directory = file.directory
            path = file.entry.path
            size = file.entry.size
            version = file.entry.version
            modified = file.entry.modified
            partitionNames = file.partition.map(\.name)
            partitionValues = file.partition.map(\.value)
        }
    }

    /// At most one of these is set.
    struct Part: Codable {
        var rowGroups: [Int]?
        /// The lines that start within these bytes.
        var lines: Range<Int>?
    }

    var files: [File]
    var part = Part()
}

/// Divides files into splits. It opens only those that are larger than one split.
struct FileSplitter {
    /// The driver reads this much of a text file, to see whether it is plain.
    private static let headBytes = 4096

    let options: FileOptions
    /// The row groups of a Parquet file that the query needs.
    let rowGroups: (ListedFile) throws -> (file: ParquetFile, needed: [Int])

    func splits(of files: [ListedFile], _ sizes: SplitSizes) throws -> [ScanPlan.Split] {
        let costs = files.map { $0.estimatedBytes(as: options.format) + $0.openingBytes }
        let target = sizes.bytes(ofTotal: costs.reduce(0, +))
        var splits: [ScanPlan.Split] = []
        var whole: [FileSplit.File] = []
        var wholeBytes = 0
        func addWhole() throws {
            guard !whole.isEmpty else { return }
            splits.append(ScanPlan.Split(try FileSplit(files: whole).json, byteCount: wholeBytes))
            whole = []
            wholeBytes = 0
        }

        for (file, cost) in zip(files, costs) {
            let parts = parts(of: file, target: target)
            if parts != nil || wholeBytes + cost / 2 > target { try addWhole() }
            guard let parts else {
                whole.append(FileSplit.File(file))
                wholeBytes += cost
                continue
            }
            for (part, bytes) in parts {
                let split = FileSplit(files: [FileSplit.File(file)], part: part)
                splits.append(ScanPlan.Split(try split.json, byteCount: bytes))
            }
        }
        try addWhole()
        return splits
    }

    /// Nil if the file stays whole. So does a damaged one, whose reader reports the damage.
    private func parts(of file: ListedFile, target: Int) -> [(FileSplit.Part, bytes: Int)]? {
        let size = file.estimatedBytes(as: options.format)
        let count = (size + target / 2) / target
        guard count > 1, options.format != .avro else { return nil }

        guard options.format == .parquet else {
            let head = min(size / count, Self.headBytes)
            guard TextRecords.hasDivisibleLines(file, options: options, head: head) else {
                return nil
            }
            let bounds = (0...count).map { Int(Int128(size) * Int128($0) / Int128(count)) }
            return zip(bounds, bounds.dropFirst()).map { (FileSplit.Part(lines: $0..<$1), $1 - $0) }
        }

        // A damaged row group also hides the later ones.
        guard !options.flag("ignorecorruptfiles"), let (parquet, needed) = try? rowGroups(file)
        else { return nil }
        let rowBytes = Double(size) / max(parquet.rowGroups.reduce(0) { $0 + Double($1.rows) }, 1)
        var parts: [(groups: [Int], bytes: Int)] = []
        for group in needed {
            let bytes = Int(rowBytes * Double(parquet.rowGroups[group].rows)) + 1
            if parts.last.map({ $0.bytes + bytes / 2 > target }) ?? true { parts.append(([], 0)) }
            parts[parts.count - 1].groups.append(group)
            parts[parts.count - 1].bytes += bytes
        }
        return parts.map { (FileSplit.Part(rowGroups: $0.groups), $0.bytes) }
    }
}
