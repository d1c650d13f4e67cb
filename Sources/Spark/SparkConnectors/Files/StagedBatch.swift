internal import LaneHost
internal import MillraceConnectors
internal import MillraceStreamCore
internal import Synchronization

/// The files that one attempt at a batch has written under hidden names. The batch's commit stores
/// it, so this is a stored format.
///
/// Only one attempt commits. Publishing it therefore has the same result at any later time, and in
/// any number of processes.
struct StagedBatch: Codable, Sendable, StatusRecord {
    private static let threadsMax = 16

    /// The address of the output directory.
    var directory: String
    /// Starts the hidden names, which end with their `suffixes` or else their positions in `paths`.
    var prefix: String
    var paths: [String]
    /// Set if several processes have written the files. Releases before 0.6.0 do not store it.
    var suffixes: [String]?
    /// Visible files that Millrace 0.3.0 wrote for this batch, and that `paths` does not replace.
    var obsolete: [String] = []
    /// `OutputHistory.id`, once the directory has output. Releases before 0.5.0 do not store it.
    var historyID: String?
    /// Set by a transactional `ConnectorSink`. Releases before 0.5.0 do not store it.
    var written: WrittenBatches?
    /// The batch's id, if `SinkLogWriter` must log it. Releases before 0.5.0 do not store it.
    var loggedID: Int64?

    var files: [(name: String, path: String)] {
        zip(suffixes ?? paths.indices.map { "\($0)" }, paths).map { (prefix + $0, $1) }
    }

    /// Makes files visible.
    /// - Parameters:
    ///   - files: Those that may still be hidden.
    ///   - open: Connects to `directory`. Several threads call it.
    /// - Returns: the paths of the files that were no longer hidden.
    func publish(
        _ files: [(name: String, path: String)], in store: any RenamingFileStore,
        open: () throws -> any RenamingFileStore
    ) throws -> [String] {
        try obsolete.forEach(store.remove)
        guard !files.isEmpty else { return [] }
        // A bucket takes two requests for each file.
        let count = try FileAddress(directory).bucket == nil ? 1 : (files.count + 3) / 4
        guard count > 1 else { return try store.rename(files) }
        let threads = min(count, Self.threadsMax)
        let missing = Mutex<[String]>([])
        try LaneThreads.runEach(of: threads) { thread in
            let own = stride(from: thread, to: files.count, by: threads).map { files[$0] }
            let paths = try open().rename(own)
            missing.withLock { $0 += paths }
        }
        return missing.withLock { $0 }
    }
}
