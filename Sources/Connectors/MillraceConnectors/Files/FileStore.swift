public import MillraceStreams

/// A directory or an object store prefix that a file source reads or a file sink writes.
public struct FileLocation: Sendable, CustomStringConvertible {
    /// The path or URL. It contains no secrets.
    public let description: String
    /// Why the location is invalid. A job that uses it is refused with this text.
    public let problem: String?
    private let connect: @Sendable (ConnectorContext) throws -> any FileStore

    /// Creates a location for a store of your own.
    public init(
        _ description: String, problem: String? = nil,
        connect: @escaping @Sendable (ConnectorContext) throws -> any FileStore
    ) {
        self.description = description
        self.problem = problem
        self.connect = connect
    }

    /// Connects to the store.
    public func open(_ context: ConnectorContext) throws -> any FileStore { try connect(context) }
}

/// A file in a listing.
public struct FileEntry: Hashable, Sendable {
    /// The path relative to the location, with `/` as separator.
    public var path: String
    /// The size in bytes.
    public var size: Int64
    /// Changes when the content does: a modification time or an ETag.
    public var version: String
    /// The time of the last change in Unix milliseconds; nil if files appear only when complete.
    package var modified: Int64?

    /// Creates an entry.
    public init(path: String, size: Int64, version: String) {
        self.path = path
        self.size = size
        self.version = version
    }
}

/// Thrown by a store if a file is no longer the listed version.
package struct FileChanged: Error, CustomStringConvertible {
    package let path: String

    package init(path: String) { self.path = path }

    package var description: String { "\(path) changed while it was being read" }
}

/// The files under a location. Paths are relative to it. All calls come from one thread.
public protocol FileStore: AnyObject {
    /// Calls `visit` with every file, also in subdirectories, in any order. Files and directories
    /// whose names start with `.` or `_` are left out.
    /// - Throws: if the listing is incomplete, or the directory or bucket does not exist.
    func list(_ visit: (FileEntry) throws -> Void) throws
    /// Reads up to `count` bytes of a listed file; fewer only at its end.
    /// - Returns: nil if the file no longer exists.
    /// - Throws: also if the file is no longer the listed version.
    func read(_ file: FileEntry, at offset: Int64, count: Int) throws -> [UInt8]?
    /// Whether a file exists.
    func exists(_ path: String) throws -> Bool
    /// Creates or replaces a file atomically and durably, with any missing directories.
    func write(_ path: String, contents: [UInt8]) throws
}

/// A store whose caller selects the files itself, and can remove them.
package protocol ManagedFileStore: FileStore {
    /// Calls `visit` with the files that `includes` accepts, together with all their directories.
    /// No name is hidden.
    func list(
        where includes: (_ path: String, _ isDirectory: Bool) -> Bool,
        visit: (FileEntry) throws -> Void) throws
    /// Like `list(where:visit:)`, but also follows links to directories, as only a reader may.
    func listInput(
        where includes: (_ path: String, _ isDirectory: Bool) -> Bool,
        visit: (FileEntry) throws -> Void) throws
    /// The file with this path; nil if there is none.
    func entry(_ name: String) throws -> FileEntry?
    /// Like `write`, but never replaces a file.
    /// - Returns: false if the file exists. A repeated request may have created it.
    func writeIfAbsent(_ path: String, contents: [UInt8]) throws -> Bool
    /// Removes a file if it exists.
    func remove(_ path: String) throws
    /// Creates the top directory if the store has directories.
    func create() throws
}

extension ManagedFileStore {
    /// For a store without links.
    package func listInput(
        where includes: (_ path: String, _ isDirectory: Bool) -> Bool,
        visit: (FileEntry) throws -> Void
    ) throws {
        try list(where: includes, visit: visit)
    }
}

/// A store whose `read` fetches more than it is asked for.
package protocol ReadAheadStore: FileStore {
    /// Like `read`, for a caller that does not need the later bytes.
    func read(_ file: FileEntry, only range: Range<Int>) throws -> [UInt8]?
}
