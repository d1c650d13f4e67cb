package import MillraceBase
internal import MillraceRecords
internal import Synchronization

/// What `meta.properties` says.
package struct DirectoryIdentity: Hashable, Sendable {
    package var clusterID: String
    package var nodeID: NodeID
    package var directoryID: Uuid

    package init(clusterID: String, nodeID: NodeID, directoryID: Uuid) {
        self.clusterID = clusterID
        self.nodeID = nodeID
        self.directoryID = directoryID
    }
}

/// What the directory's checkpoint files hold, by partition name (`topic-0`).
package struct DirectoryCheckpoints: Hashable, Sendable {
    package var recoveryPoints: [String: Offset] = [:]
    package var startOffsets: [String: Offset] = [:]
    package var highWatermarks: [String: Offset] = [:]
    /// Up to where logs were compacted.
    package var cleanedOffsets: [String: Offset] = [:]

    package init() {}
}

/// Why a partition's folder is put aside.
package enum FolderMark: String, Sendable {
    /// The partition was deleted: the folder is removed after a while.
    case delete
    /// No topic of the cluster's metadata has it: the folder stays for an operator to look at.
    case stray
}

/// A directory of `log.dirs`: identity, lock, checkpoints, and whether it still serves.
/// Safe on any thread.
package final class LogDirectory: Sendable {
    package static let metaFile = "meta.properties"
    package static let lockFile = ".lock"
    package static let cleanMark = ".kafka_cleanshutdown"
    static let metadataFolder = "__cluster_metadata-0"
    private static let freedNamesMax = 10_000
    static let recoveryFile = "recovery-point-offset-checkpoint"
    static let startFile = "log-start-offset-checkpoint"
    static let watermarkFile = "replication-offset-checkpoint"
    static let cleanerFile = "cleaner-offset-checkpoint"

    package let path: String
    package let fileSystem: any FileSystem
    package let identity: DirectoryIdentity
    /// Whether the last stop was clean.
    package let wasStoppedCleanly: Bool
    /// The broker epoch that the clean stop noted; −1 if there is none.
    package let previousBrokerEpoch: Int64
    /// The checkpoints as they were found.
    package let found: DirectoryCheckpoints
    /// The free space that the node keeps on this file system.
    package let reserve = DiskReserve()
    private let lock: any FileLock
    private let offline = Mutex<FileFault?>(nil)
    private let isOffline = Atomic<Bool>(false)
    private let isReported = Atomic<Bool>(false)
    private let cleaningCount = Atomic<Int>(0)
    private let recordLoss: Mutex<RecordLoss>
    private let journalState = Mutex<(open: Journal?, replayed: ReplayedJournal)>((nil, .none))
    /// The names of renamed directories, until the disk and the journal have their removal.
    private let freedNames = Mutex<Set<String>>([])
    private let slowUntil = Mutex(Instant.zero)
    /// The stray directories that were listed or renamed in this run.
    private let strays = Mutex<Set<String>>([])
    private let logEndTable = Mutex<LogEndTable?>(nil)

    private init(
        path: String, fileSystem: any FileSystem, identity: DirectoryIdentity,
        previousEpoch: Int64?, found: DirectoryCheckpoints, loss: RecordLoss, lock: any FileLock
    ) {
        self.path = path
        self.fileSystem = fileSystem
        self.identity = identity
        wasStoppedCleanly = previousEpoch != nil
        previousBrokerEpoch = previousEpoch ?? -1
        self.found = found
        recordLoss = Mutex(loss)
        self.lock = lock
    }

    /// Opens and locks a formatted directory.
    /// - Parameters:
    ///   - clusterID: nil takes what the directory says.
    ///   - begins: false leaves `begin` to the caller.
    /// - Throws: `.notFormatted`, `.locked`, `.unsupportedVersion`, `.foreign`, `.malformed`.
    package static func open(
        _ path: String, fileSystem: any FileSystem, nodeID: NodeID, clusterID: String? = nil,
        begins: Bool = true
    ) throws(StorageError) -> LogDirectory {
        guard let identity = try identity(path, fileSystem: fileSystem) else {
            throw .notFormatted(directory: path)
        }
        try check(
            path, "node.id", found: "\(identity.nodeID.rawValue)", expected: "\(nodeID.rawValue)")
        if let clusterID {
            try check(path, "cluster.id", found: identity.clusterID, expected: clusterID)
        }
        let lock: (any FileLock)?
        do throws(FileFault) {
            lock = try fileSystem.lock(path + "/" + lockFile)
        } catch {
            throw .file(error)
        }
        guard let lock else { throw .locked(directory: path) }
        let directory = try load(path, fileSystem, identity, lock)
        if begins { try directory.begin() }
        return directory
    }

    /// Removes the mark of a clean stop: a crash from now on is an unclean one. Comes before any
    /// log is opened, and after all that may yet keep the node from starting: a start that is
    /// refused leaves the mark to the next.
    package func begin() throws(StorageError) {
        guard wasStoppedCleanly else { return }
        do throws(FileFault) {
            try fileSystem.removeIfPresent(path + "/" + Self.cleanMark)
            try fileSystem.syncDirectory(path)
        } catch {
            throw .file(error)
        }
    }

    /// Opens the table of log end offsets. Call it once, before any log is opened.
    ///
    /// After an unclean stop, only that table can prove that no unsynced write was lost.
    /// - Parameter atRisk: what counts as lost without it.
    package func trackLogEnds(atRisk: RecordLoss = .all) throws(StorageError) {
        // The path separates a copied directory from its original.
        let hash = Array(path.utf8).withUnsafeBytes { crc32c($0) }
        let name = "millrace-\(identity.directoryID.hex)-\(String(hash, radix: 16))"
        let memory = fileSystem.bootMemory(named: name)
        if !wasStoppedCleanly, memory?.pageCount ?? 0 == 0 {
            try guarded { () throws(FileFault) in if try hasRun() { try note(atRisk) } }
        }
        logEndTable.withLock { $0 = memory.map(LogEndTable.init) }
    }

    /// A node writes its checkpoints before it accepts the first record.
    func hasRun() throws(FileFault) -> Bool {
        try fileSystem.attributes(path + "/" + Self.recoveryFile) != nil
    }

    /// Nil before `start`.
    package var journal: Journal? { journalState.withLock { $0.open } }
    package var replayedJournal: ReplayedJournal { journalState.withLock { $0.replayed } }

    func adopt(_ journal: Journal, _ replayed: ReplayedJournal) {
        journalState.withLock { $0 = (journal, replayed) }
    }

    /// Notes that appends wait very long for the disk.
    /// - Returns: whether the disk did not count as slow before.
    package func noteSlowDisk(at now: Instant, for time: Duration) -> Bool {
        slowUntil.withLock { until in
            defer { until = now + time }
            return until <= now
        }
    }

    package func isSlow(at now: Instant) -> Bool { slowUntil.withLock { now < $0 } }

    /// Nil before `trackLogEnds`, and on a host without boot memory.
    var logEnds: LogEndTable? { logEndTable.withLock { $0 } }

    private static func load(
        _ path: String, _ fileSystem: any FileSystem, _ identity: DirectoryIdentity,
        _ lock: any FileLock
    ) throws(StorageError) -> LogDirectory {
        var found = DirectoryCheckpoints()
        found.recoveryPoints = try offsets(path + "/" + recoveryFile, fileSystem)
        found.startOffsets = try offsets(path + "/" + startFile, fileSystem)
        found.highWatermarks = try offsets(path + "/" + watermarkFile, fileSystem)
        found.cleanedOffsets = try offsets(path + "/" + cleanerFile, fileSystem)
        let epoch: Int64?
        let loss: RecordLoss
        do throws(FileFault) {
            loss = RecordLoss(file: try fileSystem.contents(path + "/" + RecordLoss.fileName))
            epoch = try fileSystem.contents(path + "/" + cleanMark).map(cleanEpoch)
        } catch {
            throw .file(error)
        }
        return LogDirectory(
            path: path, fileSystem: fileSystem, identity: identity, previousEpoch: epoch,
            found: found, loss: loss, lock: lock)
    }

    /// `{"version":0,"brokerEpoch":599}`; −1 if it says anything else: a mark is a mark.
    private static func cleanEpoch(_ bytes: [UInt8]) -> Int64 {
        let text = String(decoding: bytes, as: UTF8.self)
        guard let name = text.firstRange(of: "\"brokerEpoch\":") else { return -1 }
        return Int64(text[name.upperBound...].prefix { $0 == "-" || $0.isNumber }) ?? -1
    }

    private static func offsets(
        _ path: String, _ fileSystem: any FileSystem
    ) throws(StorageError) -> [String: Offset] {
        let bytes: [UInt8]?
        do throws(FileFault) { bytes = try fileSystem.contents(path) } catch { throw .file(error) }
        return try Checkpoint.decodeOffsets(bytes ?? [], path: path)
    }

    private static func check(
        _ path: String, _ property: String, found: String, expected: String
    ) throws(StorageError) {
        guard found == expected else {
            throw .foreign(
                directory: path, property: property, found: found, expected: expected)
        }
    }

    /// Writes `meta.properties` and other files (`bootstrap.checkpoint`, …) into a new directory.
    /// - Parameter files: paths below the directory and their content.
    /// - Throws: `.alreadyFormatted`, `.file`.
    package static func format(
        _ path: String, fileSystem: any FileSystem, identity: DirectoryIdentity,
        files: [(path: String, bytes: [UInt8])]
    ) throws(StorageError) {
        guard try Self.identity(path, fileSystem: fileSystem) == nil else {
            throw .alreadyFormatted(directory: path)
        }
        let text = """
            #
            node.id=\(identity.nodeID.rawValue)
            directory.id=\(identity.directoryID)
            version=1
            cluster.id=\(identity.clusterID)

            """
        do throws(FileFault) {
            try fileSystem.createDirectory(path)
            for file in files {
                let target = path + "/" + file.path
                try fileSystem.createDirectory(parentDirectory(target))
                try fileSystem.replaceContents(target, with: file.bytes)
            }
            // Last: a directory is formatted once this file is there.
            try fileSystem.replaceContents(path + "/" + metaFile, with: Array(text.utf8))
            try fileSystem.syncDirectory(parentDirectory(path))
        } catch {
            throw .file(error)
        }
    }

    /// Reads `meta.properties`; nil if there is none.
    /// - Throws: `.unsupportedVersion`, `.malformed`, `.file`.
    package static func identity(
        _ path: String, fileSystem: any FileSystem
    ) throws(StorageError) -> DirectoryIdentity? {
        let file = path + "/" + metaFile
        let bytes: [UInt8]?
        do throws(FileFault) { bytes = try fileSystem.contents(file) } catch { throw .file(error) }
        guard let bytes else { return nil }
        guard let values = PropertiesFile.parse(bytes) else {
            throw .malformed(path: file, reason: "a line is not in name=value format")
        }
        guard values["version"] == "1" else {
            throw .unsupportedVersion(directory: path, version: values["version"] ?? "none")
        }
        guard let cluster = values["cluster.id"], let node = values["node.id"].flatMap(Int32.init)
        else { throw .malformed(path: file, reason: "missing or invalid cluster.id or node.id") }
        // Directory ids came with Kafka 3.7; a directory without one is taken up as it is.
        let id = values["directory.id"].map { Uuid($0) } ?? .zero
        guard let id else { throw .malformed(path: file, reason: "directory.id is not a valid ID") }
        return DirectoryIdentity(clusterID: cluster, nodeID: NodeID(node), directoryID: id)
    }

    /// The fault for which the directory is offline; nil while it serves.
    package var offlineCause: FileFault? {
        guard isOffline.load(ordering: .acquiring) else { return nil }
        return offline.withLock { $0 }
    }

    /// Takes the directory offline, for good: what the disk holds after a failed write or sync is
    /// unknown, and a second sync would report success for pages that the first one lost.
    /// - Returns: true for the first fault, which is the cause from then on.
    @discardableResult
    package func takeOffline(_ fault: FileFault) -> Bool {
        let isFirst = offline.withLock { cause in
            guard cause == nil else { return false }
            cause = fault
            return true
        }
        isOffline.store(true, ordering: .releasing)
        return isFirst
    }

    /// Whether the caller is the one who reports that the directory is offline: true once.
    package func claimOfflineReport() -> Bool {
        !isReported.exchange(true, ordering: .relaxed)
    }

    /// A number that no other cleaning has, of any log: for the names of its files.
    func nextCleaning() -> Int { cleaningCount.wrappingAdd(1, ordering: .relaxed).newValue }

    /// Whether damaged records had to be cut off a log, with all that followed them: what this
    /// directory holds may be less than what others were told of it.
    package var hasLostRecords: Bool { loss == .all }

    package var loss: RecordLoss { recordLoss.withLock { $0 } }

    /// Notes that a log has lost records, before they are cut off. Unless its topic was known to
    /// be at risk, the disk has failed, and no log is trusted.
    func noteLoss(in topic: TopicID?) throws(FileFault) {
        if let topic, loss.topics.contains(topic) { return }
        try note(.all)
    }

    func note(_ new: RecordLoss) throws(FileFault) {
        try recordLoss.withLock { loss throws(FileFault) in
            let sum = loss.adding(new)
            guard sum != loss else { return }
            try fileSystem.replaceContents(path + "/" + RecordLoss.fileName, with: sum.bytes)
            loss = sum
        }
    }

    /// Whoever relied on those records knows.
    package func forgetLoss() throws(FileFault) {
        try recordLoss.withLock { loss throws(FileFault) in
            try fileSystem.removeIfPresent(path + "/" + RecordLoss.fileName)
            try fileSystem.syncDirectory(path)
            loss = .none
        }
    }

    /// The partitions' folders, as `topic-0`, in order of name. The metadata log's is not among
    /// them.
    package func partitionNames() throws(StorageError) -> [String] {
        try folders().filter { PartitionName($0) != nil && $0 != Self.metadataFolder }
    }

    /// Folders of deleted partitions (`….<uuid>-delete`), to be removed with `removeTree`.
    package func deletedNames() throws(StorageError) -> [String] {
        try folders().filter { $0.hasSuffix("-delete") }
    }

    /// The directories that were renamed to `….<uuid>-stray`.
    package func strayNames() throws(StorageError) -> [String] {
        let names = try folders().filter { $0.hasSuffix("-stray") }
        strays.withLock { $0.formUnion(names) }
        return names
    }

    /// The number of known stray directories that an operator has not deleted yet.
    package var strayCount: Int {
        strays.withLock { $0 }.count { (try? fileSystem.attributes(path + "/" + $0)) != nil }
    }

    /// Renames a partition's folder to `<name>.<uuid>-<mark>`, as Kafka does: no partition is found
    /// under such a name.
    /// - Returns: the new name.
    package func putAside(
        _ name: String, as mark: FolderMark, _ id: Uuid
    ) throws(StorageError) -> String {
        let suffix = ".\(id.hex)-\(mark.rawValue)"
        // A folder's name may have 255 bytes; Kafka too cuts the topic's name, not the suffix.
        let target = String(name.prefix(255 - suffix.utf8.count)) + suffix
        try guarded { () throws(FileFault) in
            try fileSystem.rename(path + "/" + name, to: path + "/" + target)
        }
        if mark == .stray { strays.withLock { _ = $0.insert(target) } }
        removeFromJournal(name)
        return target
    }

    /// Voids all entries of a log whose directory is gone.
    package func removeFromJournal(_ name: String) {
        guard let journal else { return }
        journal.add(for: name) { $0.map { JournalEntry(kind: .remove, name: name, log: $0) } }
        freedNames.withLock { _ = $0.insert(name) }
    }

    /// Creates a partition's directory. If the name had another log, its removal is made durable
    /// first, so that recovery cannot confuse the two.
    func createFolder(_ name: String) throws(FileFault) {
        try freedNames.withLock { names throws(FileFault) in
            guard names.contains(name) || names.count > Self.freedNamesMax else { return }
            try journal?.commit()
            try fileSystem.syncDirectory(path)
            names = []
        }
        try fileSystem.createDirectory(path + "/" + name)
    }

    private func folders() throws(StorageError) -> [String] {
        try guarded { () throws(FileFault) in
            try fileSystem.list(path).filter { $0.attributes.isDirectory }.map(\.name)
        }
    }

    /// The high watermark that was noted for a partition at the last checkpoint.
    package func highWatermark(of name: String) -> Offset? { found.highWatermarks[name] }

    /// Writes the checkpoints. Blocks; call it on a disk thread.
    package func writeCheckpoints(_ checkpoints: DirectoryCheckpoints) throws(StorageError) {
        try guarded { () throws(FileFault) in
            let contents = [
                (Self.recoveryFile, checkpoints.recoveryPoints),
                (Self.startFile, checkpoints.startOffsets),
                (Self.watermarkFile, checkpoints.highWatermarks),
                (Self.cleanerFile, checkpoints.cleanedOffsets),
            ]
            for (name, offsets) in contents {
                try fileSystem.replaceContents(
                    path + "/" + name, with: Checkpoint.encode(offsets))
            }
        }
    }

    /// Makes durable all that was written to the directory: logs that were closed without a sync
    /// of their own.
    package func sync() throws(StorageError) {
        try guarded { () throws(FileFault) in try lock.syncFileSystem() }
    }

    func syncFileSystem() throws(FileFault) { try lock.syncFileSystem() }

    /// Ends clean: writes the mark and removes the journal.
    /// All logs are closed and the checkpoints written before.
    package func close(brokerEpoch: Int64) throws(StorageError) {
        try guarded { () throws(FileFault) in
            // The metadata log went on while partitions were closed.
            try lock.syncFileSystem()
            try fileSystem.replaceContents(
                path + "/" + Self.cleanMark,
                with: Array("{\"version\":0,\"brokerEpoch\":\(brokerEpoch)}".utf8))
            try journalFiles.removeAll()
        }
        logEnds?.discard()
    }

    func guarded<T>(_ body: () throws(FileFault) -> T) throws(StorageError) -> T {
        if let cause = offlineCause { throw .offline(directory: path, cause: cause) }
        do throws(FileFault) {
            return try body()
        } catch {
            takeOffline(error)
            throw .offline(directory: path, cause: offlineCause ?? error)
        }
    }
}
