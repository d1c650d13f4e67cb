internal import MillraceBase
internal import Storage

/// A store in a directory that all brokers mount.
struct DirectoryStore: ObjectStore {
    /// It is never created, because it is missing while its file system is not mounted.
    let base: String
    let clusterID: String
    let pace: TransferPace
    private let files = PosixFileSystem()

    private var root: String { "\(base)/\(clusterID)" }

    func list(_ directory: String, after: String) throws -> [StoredObject] {
        guard try files.attributes("\(root)/\(directory)") != nil else { return [] }
        return try files.list("\(root)/\(directory)").filter { $0.name > after }.flatMap { entry in
            guard entry.attributes.isDirectory else {
                let modified = Timestamp(entry.attributes.modifiedMs)
                return [
                    StoredObject(name: entry.name, size: entry.attributes.size, modified: modified)
                ]
            }
            return try list("\(directory)\(entry.name)/", after: "").map {
                StoredObject(name: "\(entry.name)/\($0.name)", size: $0.size, modified: $0.modified)
            }
        }
    }

    func get(_ key: String, range: Range<Int64>?) throws -> [UInt8]? {
        let path = "\(root)/\(key)"
        guard let range else { return try files.contents(path, max: Self.wholeBytesMax) }
        guard try files.attributes(path) != nil else { return nil }
        try pace.admit(range.count)
        return try files.open(path, .read).bytes(at: range.lowerBound, count: range.count)
    }

    func put(_ key: String, _ body: ObjectBody) throws {
        // Only the store's identity file may create the cluster's directory.
        let top = key.contains("/") ? root : base
        guard try files.attributes(top) != nil else {
            throw RemoteFault("the directory \(top) does not exist; mount or create it")
        }
        var path = "\(root)/\(key)"
        let temporary = "\(path).\(UInt32.random(in: 0 ... .max)).tmp"
        try files.createDirectory(parentDirectory(path))
        defer { try? files.removeIfPresent(temporary) }
        let file = try files.open(temporary, .replace)
        var position: Int64 = 0
        for index in 0..<body.partCount {
            let bytes = try body.part(index)
            try pace.admit(bytes.count)
            try file.write(bytes, at: position)
            position += Int64(bytes.count)
        }
        try file.sync()
        try files.rename(temporary, to: path)
        while path.count > top.count {
            path = parentDirectory(path)
            try files.syncDirectory(path)
        }
    }

    func delete(_ key: String) throws {
        try pace.admit(0)
        var path = "\(root)/\(key)"
        try files.removeIfPresent(path)
        // Removing a directory fails unless it is empty.
        repeat {
            path = parentDirectory(path)
        } while path != root && (try? files.remove(path)) != nil
    }
}
