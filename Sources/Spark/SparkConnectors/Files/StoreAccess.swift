internal import Glibc
package import MillraceConnectors
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLConnectors
internal import SQLPython
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

/// Opens directories, buckets and HDFS with the settings of one read or write.
struct StoreAccess: Hashable, Sendable {
    private struct Description: StatusRecord { var settings: StoreSettings }

    static let prefix = StoreSettings.bucketPrefix
    /// Plans refer to credentials by their index here, so that they never contain any.
    private static let known = Mutex<[StoreAccess]>([])

    let sharedPaths: SharedPaths
    private(set) var isOfExecutor = false
    private let settings: StoreSettings
    private let python: String

    /// - Parameter catalog: The settings of an Iceberg catalog, without their prefix.
    init(options: [String: String], catalog: [String: String] = [:], in session: FileSession) {
        settings = StoreSettings(session: session.configuration, catalog: catalog, options: options)
        python = session.python
        sharedPaths = SharedPaths(session.configuration[SharedPaths.key])
    }

    /// Takes the `description` of a driver, which has decided what is shared.
    init(described content: [UInt8], python: String) throws {
        settings = try Description.read(content).settings
        self.python = python
        sharedPaths = SharedPaths(nil)
        isOfExecutor = true
    }

    /// Its secrets are references, which each worker resolves.
    func description() throws -> [UInt8] { try Description(settings: settings).json }

    init?(id: String) {
        let all = Self.known.withLock { $0 }
        guard let index = Int(id), all.indices.contains(index) else { return nil }
        self = all[index]
    }

    var id: String {
        Self.known.withLock { all in
            if !all.contains(self) { all.append(self) }
            return "\(all.firstIndex(of: self) ?? 0)"
        }
    }

    /// Parses a program's path, and adds the NameNode to `hdfs:///PATH`.
    func address(of text: String) throws(SparkError) -> FileAddress {
        if let refusal = HDFSAccess.refusal(of: text, settings) {
            throw SparkError(.illegalArgument, refusal)
        }
        return try uncheckedAddress(of: text)
    }

    fileprivate func uncheckedAddress(of text: String) throws(SparkError) -> FileAddress {
        let address = try FileAddress(text)
        guard address.bucket == StoreSettings.defaultHDFS else { return address }

        let root: String
        do { root = try HDFSAccess(StoreSettings.defaultHDFS, settings).root } catch {
            throw SparkError(error)
        }
        return try FileAddress(text, defaultRoot: root)
    }

    /// Opens the files under a directory.
    /// - Parameter isStopping: Ends the wait for a bucket that is in trouble.
    func store(
        at address: FileAddress, warn: @escaping @Sendable (String) -> Void,
        isStopping: @escaping @Sendable () -> Bool
    ) throws -> any ManagedFileStore {
        if let root = address.bucket {
            do {
                return root.hasPrefix("hdfs:")
                    ? HDFSStore(address.path, in: try HDFSAccess(root, settings), python: python)
                    : try BucketAccess(root, settings)
                        .store(
                            at: address.path, secrets: SparkSecrets.reader, isStopping: isStopping)
            } catch let error as DataSourceError { throw SparkError(error) }
        }

        let location = FileLocation.directory(address.path)
        if let problem = location.problem { throw SparkError(.illegalArgument, problem) }
        let context = ConnectorContext(job: "spark", name: "files", warn: warn)
        guard let store = try location.open(context) as? any ManagedFileStore else {
            throw SparkError(.runtime, "\(address) is not a directory or a bucket")
        }
        return store
    }
}

extension FileSession {
    /// Opens a path or a URL; nil for a local directory that does not exist.
    package func directory(at text: String) throws -> (any ManagedFileStore)? {
        let access = StoreAccess(options: [:], in: self)
        let address = try access.uncheckedAddress(of: text)
        guard address.bucket != nil || address.localType == S_IFDIR else { return nil }
        return try access.store(at: address, warn: warn) { false }
    }
}
