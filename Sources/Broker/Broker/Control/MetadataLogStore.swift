package import MillraceBase
internal import MillraceRecords
package import Metadata
package import Raft
package import Storage

/// Why the metadata log cannot be used: one line.
package struct MetadataStoreError: Error, Sendable, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}

/// The files of the metadata log, in `__cluster_metadata-0`: the log itself, `quorum-state` and
/// snapshots, laid out as Kafka does. Owned by the control loop; what waits for the disk is a
/// `MetadataDiskJob`.
package final class MetadataLogStore {
    /// Kafka's name of the topic's only partition, and the topic's id.
    package static let folderName = "__cluster_metadata-0"
    private static let topicID = TopicID(Uuid(high: 0, low: 1))
    /// What `storage format` leaves beside the folder.
    package static let bootstrapName = "bootstrap.checkpoint"
    private static let stateName = "quorum-state"
    private static let readBytes = 4 << 20

    /// What was found when the store was opened.
    package struct Found {
        package var recovery: RaftRecovery
        /// The image of the snapshot, or the empty one.
        package var image: ClusterImage
        /// What the node's last life left; nil in a new directory.
        package var mark: LifeMark?
        package var voterAddresses = VoterAddresses()
    }

    let directory: LogDirectory
    private let log: PartitionLog
    /// How many bytes of the log, or of a snapshot, one answer to another node holds: a whole
    /// answer must come within the quorum's time-outs, also over a slow link.
    private static let answerBytesMax = 64 << 10
    /// The same for the log alone: a simulation sends one batch at a time.
    var logBytesMax = answerBytesMax
    var folder: String { directory.path + "/" + Self.folderName }
    private var files: any FileSystem { directory.fileSystem }

    private init(directory: LogDirectory, log: PartitionLog) {
        (self.directory, self.log) = (directory, log)
    }

    /// Opens the log, made if it does not exist, and reads what it holds.
    package static func open(
        in directory: LogDirectory, openFiles: OpenFileCache, now: Moment
    ) throws(MetadataStoreError) -> (store: MetadataLogStore, found: Found) {
        var config = LogConfig()
        (config.retentionMs, config.retentionBytes) = (-1, -1)
        (config.segmentBytes, config.segmentMs) = (64 << 20, .max)
        config.fileDeleteDelayMs = 0
        let log: PartitionLog
        do throws(StorageError) {
            log = try PartitionLog.open(
                name: folderName, topicID: topicID, in: directory, config: config,
                files: openFiles, contexts: CodecContexts(), now: now)
            // Nobody was told of what a power cut took: nothing counts before it is synced.
            try log.cutAtHole(now: now)
            try log.finishDeferredSteps()
        } catch {
            throw MetadataStoreError(error.description)
        }
        let store = MetadataLogStore(directory: directory, log: log)
        let found = try store.recover(now: now)
        // What is found counts as durable from now on: a dying process may have left it unsynced.
        do {
            if let job = try log.beginFlush() {
                try job.perform()
                log.flushed(job, now: now.instant)
            }
        } catch {
            throw MetadataStoreError("\(error)")
        }
        return (store, found)
    }

    package var bytesCutAtOpening: Int64 { log.bytesCutAtOpening }

    // MARK: What is there

    private func recover(now: Moment) throws(MetadataStoreError) -> Found {
        var found = Found(recovery: RaftRecovery(), image: ClusterImage())
        if let bytes = try contents(folder + "/" + Self.stateName) {
            found.recovery.state = try state(String(decoding: bytes, as: UTF8.self))
        }
        found.mark = try contents(markPath).map { LifeMark(String(decoding: $0, as: UTF8.self)) }
        found.voterAddresses = try VoterAddresses(in: folder, files: files)
        if let (id, image, voters, lastTimestamp) = try newestSnapshot() {
            (found.recovery.snapshot, found.image) = (id, image)
            found.recovery.snapshotVoters = voters
            found.recovery.lastInSnapshot =
                entry(endingAt: id.end) ?? RaftEntry(lastIn: id, timestamp: lastTimestamp)
        }
        let start = found.recovery.snapshot?.end ?? .zero
        if log.endOffset < start {
            // The snapshot knows more than the log: the log goes on where the snapshot ends.
            do throws(StorageError) {
                try log.restart(at: start, now: now)
            } catch {
                throw MetadataStoreError(error.description)
            }
        }
        found.recovery.entries = try entries(from: start)
        return found
    }

    /// Returns nil if the log lacks the entry. Damage is not an error: a snapshot covers it.
    private func entry(endingAt end: Offset) -> RaftEntry? {
        guard end > log.startOffset, end <= log.endOffset,
            let slice = try? log.read(from: end + -1, maxBytes: 1, upTo: end, minOneBatch: true),
            let batches = try? slice.bytes().withUnsafeBytes({ try LogBatch.read($0) })
        else { return nil }
        return batches.first { $0.entry.end == end }?.entry
    }

    private func state(_ text: String) throws(MetadataStoreError) -> QuorumState {
        do throws(RaftError) {
            return try QuorumState(text)
        } catch {
            throw MetadataStoreError("\(folder)/\(Self.stateName): \(error)")
        }
    }

    /// The newest snapshot that can be read; one that cannot is passed over, the log has the rest.
    private func newestSnapshot() throws(MetadataStoreError) -> Snapshot? {
        var ids: [SnapshotID] = []
        do throws(FileFault) {
            ids = try files.list(folder).compactMap { SnapshotID(fileName: $0.name) }.sorted()
        } catch {
            throw MetadataStoreError(error.description)
        }
        var reason: MetadataStoreError?
        for id in ids.reversed() where id.end >= log.startOffset {
            do throws(MetadataStoreError) {
                return try snapshot(id, at: folder + "/" + id.fileName)
            } catch {
                reason = reason ?? error
            }
        }
        // Without the records before its start the log alone makes no image.
        if let reason, log.startOffset > .zero { throw reason }
        return nil
    }

    /// A snapshot with the voters that it states, if any.
    typealias Snapshot = (
        id: SnapshotID, image: ClusterImage, voters: VoterSet?, lastTimestamp: Timestamp
    )

    private func snapshot(
        _ id: SnapshotID, at path: String
    ) throws(MetadataStoreError) -> Snapshot {
        let content = try Self.content(of: try contents(path) ?? [], path: path)
        do throws(MetadataError) {
            return (
                id, try ClusterImage(snapshot: content.records, end: id.end), content.voters,
                content.lastTimestamp
            )
        } catch {
            throw MetadataStoreError("\(path): \(error)")
        }
    }

    /// What a snapshot's or a bootstrap checkpoint's bytes hold.
    private static func content(
        of bytes: [UInt8], path: String
    ) throws(MetadataStoreError) -> (
        records: [MetadataRecord], voters: VoterSet?, lastTimestamp: Timestamp
    ) {
        let found = bytes.withUnsafeBytes { buffer -> Result<SnapshotContent, RaftError> in
            do throws(RaftError) {
                return .success(try SnapshotReader.read(buffer))
            } catch {
                return .failure(error)
            }
        }
        var records: [MetadataRecord] = []
        do {
            let content = try found.get()
            for value in content.records { records.append(try MetadataRecord(value)) }
            return (records, content.voters, content.lastTimestamp)
        } catch {
            throw MetadataStoreError("\(path): \(error)")
        }
    }

    /// The records that a new cluster begins with; nil if the directory has none.
    package func bootstrapRecords() throws(MetadataStoreError) -> [MetadataRecord]? {
        let path = directory.path + "/" + Self.bootstrapName
        guard let bytes = try contents(path) else { return nil }
        return try Self.content(of: bytes, path: path).records
    }

    private func contents(_ path: String) throws(MetadataStoreError) -> [UInt8]? {
        do throws(FileFault) {
            return try files.contents(path, max: 1 << 30)
        } catch {
            throw MetadataStoreError(error.description)
        }
    }

    private func entries(from start: Offset) throws(MetadataStoreError) -> [RaftEntry] {
        var reader = MetadataLogReader(from: start)
        var next = max(start, log.startOffset)
        do {
            while next < log.endOffset {
                guard
                    let slice = try log.read(
                        from: next, maxBytes: Self.readBytes, upTo: log.endOffset,
                        minOneBatch: true)
                else { break }
                let bytes = try slice.bytes()
                var whole = 0
                try bytes.withUnsafeBytes { whole = try reader.read($0, isLast: true) }
                guard whole > 0, let last = reader.entries.last, last.end > next else { break }
                next = last.end
            }
            guard next >= log.endOffset else {
                throw MetadataStoreError(
                    "the metadata log is damaged at offset \(next.rawValue): start with an empty "
                        + "data directory so that the node copies all data from the other nodes")
            }
            return try reader.finish()
        } catch {
            throw MetadataStoreError("\(folder): \(error)")
        }
    }

    // MARK: What is written

    /// Appends a batch at the log's end; durable once a flush has covered it.
    func append(_ batch: [UInt8], now: Moment) throws(MetadataStoreError) {
        do {
            try batch.withUnsafeBytes { bytes in
                guard case .staged(let append) = try log.stage(replica: bytes, now: now) else {
                    throw MetadataStoreError(
                        "\(folder): the batch does not start at the log end offset")
                }
                do throws(FileFault) {
                    try append.perform(bytes)
                } catch {
                    log.failed(error)
                    throw error
                }
                log.written(append)
            }
        } catch {
            throw MetadataStoreError("\(error)")
        }
    }

    /// A job that makes durable all that was appended; nil if all is, or one is under way.
    func flush() throws(MetadataStoreError) -> MetadataDiskJob? {
        do throws(StorageError) {
            return try log.beginFlush().map { job($0) }
        } catch {
            throw MetadataStoreError(error.description)
        }
    }

    /// The log's end as far as it is durable; exclusive.
    var flushedEnd: Offset { log.flushedOffset }

    /// A job of `flush` was done.
    func flushed(_ job: FlushJob, now: Moment) { log.flushed(job, now: now.instant) }

    /// A write or a sync failed: the directory is offline from now on.
    func failed(_ fault: FileFault) { log.failed(fault) }

    /// Cuts the log's end off.
    func truncate(to end: Offset, now: Moment) throws(MetadataStoreError) {
        do throws(StorageError) {
            try log.truncate(to: end, now: now)
            try log.finishDeferredSteps()
        } catch {
            throw MetadataStoreError(error.description)
        }
    }

    func save(_ addresses: VoterAddresses) throws(FileFault) {
        try addresses.write(in: folder, files: files)
    }

    // MARK: Jobs

    private var markPath: String { directory.path + "/" + LifeMark.fileName }

    private func job(_ flush: FlushJob) -> MetadataDiskJob {
        MetadataDiskJob(work: .flush(flush), path: "", fileSystem: files)
    }

    /// Writes `quorum-state` whole.
    func job(_ state: QuorumState) -> MetadataDiskJob {
        MetadataDiskJob(
            work: .state(state), path: folder + "/" + Self.stateName, fileSystem: files)
    }

    func job(_ mark: LifeMark) -> MetadataDiskJob {
        MetadataDiskJob(work: .mark(mark), path: markPath, fileSystem: files)
    }

    /// Removes the note of a loss.
    func jobThatForgetsLoss() -> MetadataDiskJob {
        MetadataDiskJob(work: .forgetLoss(directory), path: "", fileSystem: files)
    }

    /// Writes a snapshot.
    func job(_ id: SnapshotID, _ draft: SnapshotDraft) -> MetadataDiskJob {
        MetadataDiskJob(
            work: .snapshot(id, draft), path: folder + "/" + id.fileName, fileSystem: files)
    }

    // MARK: Other nodes

    /// Whole batches of the log for another node, from `offset` on and before `end`.
    func read(from offset: Offset, to end: Offset) throws(MetadataStoreError) -> [UInt8] {
        do {
            let slice = try log.read(
                from: offset, maxBytes: logBytesMax, upTo: end, minOneBatch: true)
            return try slice?.bytes() ?? []
        } catch {
            throw MetadataStoreError("\(folder): \(error)")
        }
    }

    /// A part of a snapshot for another node, and the whole's size; nil if it is gone.
    func part(
        of id: SnapshotID, from position: Int64
    ) throws(MetadataStoreError) -> (bytes: [UInt8], size: Int64)? {
        do throws(FileFault) {
            let path = folder + "/" + id.fileName
            guard let size = try files.attributes(path)?.size else { return nil }
            guard position >= 0, position < size else { return ([], size) }
            let count = Int(min(Int64(Self.answerBytesMax), size - position))
            return (try files.open(path, .read).bytes(at: position, count: count), size)
        } catch {
            throw MetadataStoreError(error.description)
        }
    }

    /// Keeps a part of the leader's snapshot until it is whole.
    func keep(
        _ bytes: [UInt8], of id: SnapshotID, at position: Int64
    ) throws(MetadataStoreError) {
        do throws(FileFault) {
            let path = partPath(id)
            if position == 0 { try files.removeIfPresent(path) }
            try files.open(path, .readWrite).write(bytes, at: position)
        } catch {
            throw MetadataStoreError(error.description)
        }
    }

    /// Reads the leader's snapshot, once all its parts have arrived.
    func received(_ id: SnapshotID) throws(MetadataStoreError) -> Snapshot {
        try snapshot(id, at: partPath(id))
    }

    /// Replaces the log with the received snapshot.
    func install(_ id: SnapshotID, now: Moment) throws(MetadataStoreError) {
        do {
            try files.open(partPath(id), .read).sync()
            try files.rename(partPath(id), to: folder + "/" + id.fileName)
            try files.syncDirectory(folder)
            try log.restart(at: id.end, now: now)
        } catch {
            throw MetadataStoreError("\(folder): \(error)")
        }
    }

    private func partPath(_ id: SnapshotID) -> String { folder + "/" + id.fileName + ".part" }

    /// Deletes segments wholly before `offset`, and snapshots that end before it.
    package func release(before offset: Offset, now: Moment) throws(MetadataStoreError) {
        do {
            if offset > log.startOffset { try log.deleteRecords(before: offset) }
            _ = try log.enforceRetention(now: now, committed: log.endOffset)
            try log.dueRemovals(now: now.instant)?.perform()
            for entry in try files.list(folder) {
                // Also parts of one that was not fetched to its end.
                let name = entry.name.hasSuffix(".part") ? entry.name.dropLast(5) : entry.name[...]
                guard let id = SnapshotID(fileName: String(name)), id.end < offset else {
                    continue
                }
                try files.removeIfPresent(folder + "/" + entry.name)
            }
        } catch {
            throw MetadataStoreError("\(error)")
        }
    }

    /// Clean stop.
    package func close() throws(MetadataStoreError) {
        do throws(StorageError) {
            try log.close()
        } catch {
            throw MetadataStoreError(error.description)
        }
    }
}
