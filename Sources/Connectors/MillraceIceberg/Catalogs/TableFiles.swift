package import MillraceConnectors
internal import MillraceStreams

/// The files of a table, by the absolute paths or URLs that its metadata contains.
package final class TableFiles {
    package typealias Opener = (_ directory: String) throws -> any ManagedFileStore

    private typealias Directory = (path: String, store: any ManagedFileStore)

    private static let documentBytesMax = 256 << 20
    private static let pathProperties = [
        "data": "write.data.path", "metadata": "write.metadata.path",
    ]

    let location: String
    let store: any ManagedFileStore
    /// The written files that no commit can refer to.
    var uncommitted: [String] = []
    private let open: Opener
    /// The directories that take the place of `data` and `metadata`.
    private var moved: [String: Directory] = [:]
    /// Every such directory that was used.
    private var outer: [Directory] = []

    package init(at location: String, open: @escaping Opener) throws {
        self.location = location
        self.open = open
        store = try open(Self.normalized(location))
    }

    /// Makes the spellings of different engines equal.
    static func normalized(_ path: String) -> String {
        let schemes = [("file://", ""), ("file:", ""), ("s3a:", "s3:"), ("s3n:", "s3:")]
        guard let (old, new) = schemes.first(where: { path.hasPrefix($0.0) }) else { return path }
        return new + path.dropFirst(old.count)
    }

    /// Why a table property is not a valid directory; nil also for other properties.
    static func problem(withPath path: String, in property: String) -> String? {
        guard pathProperties.values.contains(property), !normalized(path).hasPrefix("/"),
            !path.contains("://")
        else { return nil }
        return "'\(property)' must be an absolute path or a URL, not '\(path)'"
    }

    /// Writes new files to the directories that the table's properties name.
    func usePaths(of table: TableMetadata) throws {
        for (kind, property) in Self.pathProperties {
            let path = table[property: property]?.withoutFinalSlashes
            guard path != moved[kind]?.path else { continue }
            moved[kind] = try path.map { path in
                if let problem = Self.problem(withPath: path, in: property) {
                    throw refusal("the Iceberg table's property \(problem)")
                }
                let store = try open(Self.normalized(path))
                try store.create()
                outer.append((path, store))
                return (path, store)
            }
        }
    }

    /// - Parameter name: `data/FILE` or `metadata/FILE`.
    /// - Returns: the absolute path.
    func write(_ name: String, _ bytes: [UInt8]) throws -> String {
        let kind = String(name.prefix { $0 != "/" })
        let directory: Directory = moved[kind] ?? (location, store)
        let rest = moved[kind] == nil ? name : String(name.dropFirst(kind.count + 1))
        uncommitted.append("\(directory.path)/\(rest)")
        try directory.store.write(rest, contents: bytes)
        return "\(directory.path)/\(rest)"
    }

    func read(_ path: String) throws -> [UInt8] {
        guard let bytes = try readIfPresent(path) else { throw missing(path) }
        return bytes
    }

    func readIfPresent(_ path: String) throws -> [UInt8]? {
        guard let (entry, store) = try find(path) else { return nil }
        guard entry.size <= Self.documentBytesMax else {
            throw refusal(
                "\(path) exceeds 256 MiB; expire snapshots and rewrite manifests with another "
                    + "engine"
            )
        }
        return try store.read(entry, at: 0, count: Int(entry.size))
    }

    func withParquet(_ file: ContentFile, _ body: (ParquetFile) throws -> Void) throws {
        guard let (entry, store) = try find(file.path) else { throw missing(file.path) }
        do {
            let parquet = try ParquetFile(entry, in: store)
            guard parquet.rowGroups.reduce(0, { $0 + $1.rows }) == file.rows else {
                throw damage(
                    "\(file.path) does not have the \(file.rows) rows of its manifest entry")
            }
            try body(parquet)
        } catch let error as BadFile {
            throw damage("cannot read \(file.path): \(error.text.prefix { $0 != ";" })")
        }
    }

    /// Files outside the table's location may belong to other tables, and are kept. In a directory
    /// that the properties name, manifests and the sink's own files are removed.
    func remove(_ paths: [String]) throws {
        for path in paths {
            if let name = Self.name(of: path, in: location) {
                try store.remove(name)
            } else if let (name, store) = inOuterDirectory(path), !name.contains("/"),
                name.hasPrefix("millrace-")
                    || [".avro", "-deletes.parquet"].contains(where: name.hasSuffix)
            {
                try store.remove(name)
            }
        }
    }

    /// Removes the uncommitted files as far as the store allows, except for the first ones.
    func discard(keeping count: Int = 0) {
        try? remove(Array(uncommitted.dropFirst(count)))
        uncommitted = Array(uncommitted.prefix(count))
    }

    private func missing(_ path: String) -> ConnectorError { damage("\(path) does not exist") }

    private static func name(of path: String, in directory: String) -> String? {
        let root = normalized(directory) + "/"
        let path = normalized(path)
        guard path.hasPrefix(root), !path.contains("/../") else { return nil }
        return String(path.dropFirst(root.count))
    }

    private func inOuterDirectory(_ path: String) -> (String, any ManagedFileStore)? {
        outer.compactMap { directory in
            Self.name(of: path, in: directory.path).map { ($0, directory.store) }
        }.min { $0.0.count < $1.0.count }
    }

    func find(_ path: String) throws -> (FileEntry, any ManagedFileStore)? {
        let inner = Self.name(of: path, in: location).map { ($0, store) }
        if let (name, store) = inner ?? inOuterDirectory(path) {
            return try store.entry(name).map { ($0, store) }
        }
        guard let slash = path.lastIndex(of: "/") else { return nil }
        let other = try open(Self.normalized(String(path[..<slash])))
        return try other.entry(String(path[slash...].dropFirst())).map { ($0, other) }
    }
}
