package import MillraceBase
package import MillraceRecords
package import Storage

/// The partitions that a shard has in its log directory: opens, configures and removes them, takes
/// batches, and sees to their files.
///
/// It knows no requests. What it wants done is put into `effects`, for its owner to take after each
/// call that may have added some.
package final class Replicas {
    package let directory: LogDirectory
    package let contexts: CodecContexts
    /// What is to be done; the owner empties it.
    package var effects: [ReplicasEffect] = []

    /// By `PartitionSlot`.
    private(set) var partitions: [Partition?] = []
    /// Slots of deleted partitions, to be used again.
    private var freeSlots: [PartitionSlot] = []
    /// Folders of deleted partitions, of which a checkpoint on disk may still speak.
    private var removedNames: Set<String> = []
    /// Directories of deleted topics that were found at the start. Nil once the start is over: the
    /// checkpoint that was found does not describe a partition that is opened later.
    private var strayNames: Set<String>? = []
    private static let removedNamesMax = 10_000
    /// One of these names has a new log.
    private var hasReopened = false
    /// The number of checkpoints that removals have requested since the last `tendDirectory`. Only
    /// the first is written at once, because each one lists every partition.
    var removalCheckpoints = 0
    /// Partitions whose logs could not be opened.
    private(set) var unopened: Set<String> = []
    private let files: OpenFileCache
    let log: Log
    /// Draws the ids in the names of folders that are put aside.
    private var folderIDs: any RandomNumberGenerator & Sendable
    /// The partition whose log is being cleaned.
    var cleaning: String?
    /// The partitions to clean before the next scan of all logs; the most urgent is last.
    var cleaningQueue: [PartitionSlot] = []
    /// Partitions whose logs are damaged where they should be cleaned.
    var uncleanable: Set<String> = []
    /// Partitions that were not cleaned when it was tried: others come first.
    var passedOver: Set<String> = []
    /// What a partition said during a call; empty between calls.
    var told: [PartitionEffect] = []
    var diskWaits = DiskWaits()
    /// Partitions whose log start offset waits for the next checkpoint.
    var unsavedStarts: Set<PartitionSlot> = []
    /// The log start offsets in the checkpoint that is being written.
    var savingStarts: [(slot: PartitionSlot, partition: Partition, start: Offset)] = []
    private let nodeID: NodeID
    let limits: CommitTracker.Limits
    /// Until when all changes of assignments are known.
    package var assignmentsKnownUntil: Instant?
    /// This node's registration as a broker, which its leaderships belong to.
    package var brokerEpoch: Int64 = -1
    /// The life of each other broker that may be in an ISR.
    private var lives: [NodeID: Int64] = [:]
    private var fullBrokers: Set<NodeID> = []

    package init(
        of nodeID: NodeID, in directory: LogDirectory, files: OpenFileCache, log: Log,
        limits: CommitTracker.Limits, random: any RandomNumberGenerator & Sendable
    ) {
        (self.directory, self.files, self.log) = (directory, files, log)
        (self.nodeID, self.limits) = (nodeID, limits)
        folderIDs = random
        contexts = CodecContexts()
    }

    /// All that are open.
    package var all: [Partition] { partitions.compactMap { $0 } }

    /// The number of slots, free ones included. It never decreases.
    package var slotCount: Int { partitions.count }

    package var hasUnopened: Bool { !unopened.isEmpty }

    package subscript(slot: PartitionSlot) -> Partition? { partitions[slot.index] }

    // MARK: Partitions come and go

    /// What the metadata says of a partition of which this node has a replica: opens its log if
    /// need be, and gives it its role.
    ///
    /// - Parameter existing: its slot, if this shard has it.
    /// - Returns: its slot; nil if the log cannot be opened.
    package func assign(
        _ assignment: ReplicaAssignment, to id: TopicPartition, of topic: String,
        _ config: LogConfig, existing: PartitionSlot?, now: Moment
    ) -> PartitionSlot? {
        do throws(StorageError) {
            let slot: PartitionSlot
            if let existing {
                slot = existing
            } else {
                slot = try open(id, of: topic, config, now, assignment)
                if let partition = self[slot] { checkEpoch(of: partition, assignment) }
            }
            defer { tell(slot) }
            try self[slot]?.assign(
                assignment, brokerEpoch: brokerEpoch, now: now, into: &told)
            if let partition = self[slot] { flushIfDue(partition, slot, now: now.instant) }
            return slot
        } catch {
            note(error)
            if existing == nil { unopened.insert("\(topic)-\(id.index)") }
            return existing
        }
    }

    private func open(
        _ id: TopicPartition, of topic: String, _ config: LogConfig, _ now: Moment,
        _ assignment: ReplicaAssignment
    ) throws(StorageError) -> PartitionSlot {
        let name = "\(topic)-\(id.index)"
        let isAlone = assignment.replicas.count == 1
        var log = try open(name, id, config, now)
        if strayNames != nil, log.endOffset == .zero, assignment.adding.contains(nodeID),
            !assignment.isr.contains(nodeID)
        {
            // The checkpoint and the journal may still describe a replica that was removed.
            strayNames?.insert(name)
            removeTree(try log.markForDeletion(Uuid.random(using: &folderIDs)))
            log = try open(name, id, config, now)
        }
        if log.mayBeForeign, !isAlone {
            // Its epochs and offsets would pass for this topic's. Others have what was committed.
            try log.close(syncs: false)
            try putAside(stray: name)
            log = try open(name, id, config, now)
        }
        try checkLength(of: log, id)
        if isAlone || config.compacts && limits.mutations.contains(.keepCompactedHoles) {
            log.keepHole()
        }
        if log.rebuiltIndexCount > 0 {
            self.log.warn(
                "rebuilt damaged transaction indexes from the log", code: "storage.index",
                about: name, ["partition": .text(name), "count": LogValue(log.rebuiltIndexCount)])
        }
        if let hole = log.holeAtOpening {
            // The controller must not take this replica for one that has all.
            try log.noteHole()
            self.log.warn(
                "records are missing between two log segments; they will be fetched again if "
                    + "another replica is the leader", code: "storage.hole",
                ["partition": .text(name), "offset": LogValue(hole.rawValue)])
        }
        if log.bytesCutAtOpening > 0 {
            self.log.warn(
                "truncated an incomplete write at the end of the log", code: "storage.cut",
                ["partition": .text(name), "bytes": LogValue(log.bytesCutAtOpening)])
        }
        let partition = Partition(
            id: id, name: name, log: log, nodeID: nodeID,
            savedHighWatermark: directory.highWatermark(of: name) ?? .zero, limits: limits)
        for (node, epoch) in lives { partition.brokerChanged(node, brokerEpoch: epoch) }
        partition.fullBrokersChanged(fullBrokers)
        if removedNames.contains(name) { hasReopened = true }
        unopened.remove(name)
        return put(partition)
    }

    /// Reports a log that was written under newer metadata than the controllers have.
    private func checkEpoch(of partition: Partition, _ assignment: ReplicaAssignment) {
        guard let latest = partition.log.latestEpoch, latest > assignment.leaderEpoch,
            assignment.replicas.count > 1
        else { return }
        log.warn(
            "a log has a newer leader epoch than the metadata, as after a restore of the "
                + "controllers; a follower that is behind cannot copy it until leader changes "
                + "have raised the epoch: repeat millrace cluster roll until this warning stops",
            code: "storage.epoch",
            [
                "partition": .text(partition.name), "log_epoch": LogValue(latest.rawValue),
                "metadata_epoch": LogValue(assignment.leaderEpoch.rawValue),
            ])
    }

    /// Detects a log that is shorter than before the restart, so that it does not become leader.
    private func checkLength(of log: PartitionLog, _ id: TopicPartition) throws(StorageError) {
        guard !limits.mutations.contains(.trustBootID) else { return }
        let isCheckpointed = strayNames?.contains(log.name) == false
        let saved = isCheckpointed ? directory.highWatermark(of: log.name) : nil
        guard let expected = try log.trackEnd(as: id, savedHighWatermark: saved) else { return }
        self.log.warn(
            "a log is shorter than before the restart; the missing records are fetched from "
                + "another replica if one has them", code: "storage.lost",
            [
                "partition": .text(log.name), "end": LogValue(log.endOffset.rawValue),
                "expected": LogValue(expected.rawValue),
            ])
    }

    /// Which lives of other brokers may be in an ISR: neither fenced nor shutting down.
    package func brokersChanged(_ new: [NodeID: Int64]) {
        guard new != lives else { return }
        let changed = Set(new.keys).union(lives.keys).filter { new[$0] != lives[$0] }.sorted()
        lives = new
        for case let partition? in partitions {
            for node in changed { partition.brokerChanged(node, brokerEpoch: new[node]) }
        }
    }

    /// - Parameter new: The brokers whose disk is full, which can include this one.
    package func fullBrokersChanged(_ new: Set<NodeID>) {
        guard new != fullBrokers else { return }
        fullBrokers = new
        for case let partition? in partitions { partition.fullBrokersChanged(new) }
    }

    private func open(
        _ name: String, _ id: TopicPartition, _ config: LogConfig, _ now: Moment
    ) throws(StorageError) -> PartitionLog {
        func attempt() throws(StorageError) -> PartitionLog {
            try PartitionLog.open(
                name: name, topicID: id.topic, in: directory, config: config, files: files,
                contexts: contexts, now: now)
        }
        do throws(StorageError) {
            return try attempt()
        } catch {
            guard case .foreign = error else { throw error }
            // Left by a topic of this name that was deleted: the node stopped before it knew.
            try putAside(stray: name)
            return try attempt()
        }
    }

    private func put(_ partition: Partition) -> PartitionSlot {
        guard let free = freeSlots.popLast() else {
            partitions.append(partition)
            return PartitionSlot(index: partitions.count - 1)
        }
        partitions[free.index] = partition
        return free
    }

    /// The topic of a partition has these settings from now on.
    package func configure(
        _ slot: PartitionSlot, _ config: LogConfig, inSyncMin: Int, now: Moment
    ) {
        self[slot]?.configure(config)
        self[slot]?.change(inSyncMin: inSyncMin, now: now, into: &told)
        if let partition = self[slot] {
            flushIfDue(partition, slot, now: now.instant)
            partition.releaseSynced(into: &told)
        }
        tell(slot)
    }

    /// Closes a partition, fails its waiting requests, and deletes its directory or keeps it as a
    /// stray.
    package func remove(_ slot: PartitionSlot, as mark: FolderMark) {
        guard let partition = self[slot], !limits.mutations.contains(.keepRemoved) else { return }
        // What another thread does for the partition is told to its slot, which must then be empty.
        uncleanable.remove(partition.name)
        if !partition.log.awaitsJobs { freeSlots.append(slot) }
        partition.abandonAll(into: &told)
        tell(slot)
        partitions[slot.index] = nil
        removedNames.insert(partition.name)
        do throws(StorageError) {
            let suffix = Uuid.random(using: &folderIDs)
            guard mark == .delete else {
                return noteStray(partition.name, renamedTo: try partition.log.markAsStray(suffix))
            }
            let delay = Duration.milliseconds(partition.log.config.fileDeleteDelayMs)
            removeTree(try partition.log.markForDeletion(suffix), after: delay)
        } catch {
            note(error)
        }
    }

    /// A partition is deleted whose log could not be opened.
    package func removeUnopened(_ id: TopicPartition, of topic: String) {
        unopened.remove("\(topic)-\(id.index)")
    }

    /// Start offset and recovery point of a partition that is gone must not be found again by
    /// another of its name: before that takes anything they are off the disk.
    ///
    /// - Parameters:
    ///   - isFirst: the partitions are known for the first time.
    ///   - hasRemoved: some were removed since the last call.
    package func forgetRemoved(isFirst: Bool, hasRemoved: Bool) {
        if isFirst { strayNames = nil }
        if isFirst || hasRemoved { commitQueuedEntries() }
        if isFirst || hasReopened || removedNames.count > max(Self.removedNamesMax, slotCount) {
            writeCheckpoints(isUrgent: true)
            (hasReopened, removedNames) = (false, [])
        } else if hasRemoved {
            removalCheckpoints += 1
            if removalCheckpoints == 1 { writeCheckpoints() }
        }
    }

    /// Deletes or renames the directories of earlier runs that must not be opened. Call it before
    /// the first partition is assigned.
    /// - Parameters:
    ///   - isOwn: whether this shard is responsible for a partition, or for a truncated name.
    ///   - verdict: decides on the directory of a partition.
    package func tidyDirectory(
        isOwn: (PartitionName?) -> Bool, verdict: (String) -> DirectoryVerdict
    ) {
        do throws(StorageError) {
            let found = Set(try directory.partitionNames())
            for renamed in try directory.deletedNames() {
                let name = String(renamed[..<(renamed.lastIndex(of: ".") ?? renamed.endIndex)])
                guard isOwn(PartitionName(name)) else { continue }
                // The checkpoint may still describe the deleted log.
                if !found.contains(name) { strayNames?.insert(name) }
                removeTree(directory.path + "/" + renamed)
            }
            // The listing adds the strays of earlier runs to the directory's count.
            _ = try directory.strayNames()
            for name in try directory.partitionNames() where isOwn(PartitionName(name)) {
                switch verdict(name) {
                case .keep: break
                case .stray: try putAside(stray: name)
                case .unassigned(let stored):
                    stored.forgetEndOffset()
                    try putAside(stray: name)
                case .delete(let stored):
                    strayNames?.insert(name)
                    removeTree(try stored.markForDeletion(Uuid.random(using: &folderIDs)))
                    log.info("deleting the directory of a removed replica", ["name": .text(name)])
                }
            }
            // A crash can come between the removal of a directory and the commit of its entry.
            for name in directory.journal?.logNames ?? []
            where !found.contains(name) && isOwn(PartitionName(name)) {
                if case .stray = verdict(name) { directory.removeFromJournal(name) }
            }
        } catch {
            note(error)
        }
    }

    private func removeTree(_ path: String, after delay: Duration = .zero) {
        effects.append(
            .removeTree(path: path, FileSystemReference(directory.fileSystem), after: delay))
    }

    private func putAside(stray name: String) throws(StorageError) {
        strayNames?.insert(name)
        let target = try directory.putAside(name, as: .stray, Uuid.random(using: &folderIDs))
        noteStray(name, renamedTo: target)
    }

    private func noteStray(_ name: String, renamedTo target: String) {
        log.warn(
            "renamed a stray partition directory that belongs to no replica of this broker",
            code: "storage.stray",
            ["folder": .text(name), "name": .text(target)])
    }

    // MARK: Appends

    /// Validates a client's batch in place and takes it.
    ///
    /// - Parameters:
    ///   - bytes: begin with the batch; offset and epoch are stamped in place.
    ///   - waitsForAll: acks=all.
    /// - Returns: nil if storage fails.
    package func append(
        _ header: RecordBatchHeader, in bytes: UnsafeMutableRawBufferPointer,
        to partition: Partition, _ slot: PartitionSlot, waitsForAll: Bool, waiter: AppendWaiter,
        now: Moment
    ) throws(RecordsError) -> PartitionAppend? {
        let batch = try BatchValidator.validate(
            header, in: bytes, rules: partition.rules, now: now.timestamp, contexts: contexts)
        defer { tell(slot) }
        do throws(StorageError) {
            return try partition.append(
                batch, in: UnsafeMutableRawBufferPointer(rebasing: bytes[..<header.byteCount]),
                waitsForAll: waitsForAll, waiter: waiter, now: now, into: &told)
        } catch {
            note(error)
            return nil
        }
    }

    /// Takes a batch that this node built; the waiter is told when it is committed.
    /// - Returns: nil if storage fails.
    package func append(
        built batch: inout [UInt8], to partition: Partition, _ slot: PartitionSlot,
        waiter: AppendWaiter, now: Moment
    ) -> PartitionAppend? {
        defer { tell(slot) }
        do throws(StorageError) {
            return try partition.append(built: &batch, waiter: waiter, now: now, into: &told)
        } catch {
            note(error)
            return nil
        }
    }

    /// Takes the end of a transaction; the waiter is told when it is committed.
    /// - Parameter batch: is given what is to be written.
    /// - Returns: nil if storage fails.
    package func append(
        _ marker: TransactionMarker, as batch: inout [UInt8], to partition: Partition,
        _ slot: PartitionSlot, waiter: AppendWaiter, now: Moment
    ) -> PartitionAppend? {
        defer { tell(slot) }
        do throws(StorageError) {
            return try partition.append(
                marker, as: &batch, waiter: waiter, now: now, into: &told)
        } catch {
            note(error)
            return nil
        }
    }

    /// An append was written, or the write failed. Told in the order of staging.
    package func written(
        _ slot: PartitionSlot, _ append: StagedAppend, _ fault: FileFault?, now: Instant
    ) {
        finishWrite(slot, fault, now: now) { $0.written(append, into: &told) }
    }

    /// Consecutive appends were written together, or their write failed.
    package func written(
        _ slot: PartitionSlot, _ appends: [StagedAppend], _ fault: FileFault?, now: Instant
    ) {
        finishWrite(slot, fault, now: now) { $0.written(appends, into: &told) }
    }

    private func finishWrite(
        _ slot: PartitionSlot, _ fault: FileFault?, now: Instant, succeeded: (Partition) -> Void
    ) {
        // A partition that was deleted meanwhile: its waiters were told.
        guard let partition = self[slot] else { return }
        // Once the directory is offline nothing counts as written: one append of several may have
        // succeeded after the one that failed.
        if let fault = fault ?? directory.offlineCause {
            fail(fault, of: partition)
        } else {
            succeeded(partition)
            flushIfDue(partition, slot, now: now)
        }
        tell(slot)
    }

    /// Passes on what the partition said.
    func tell(_ slot: PartitionSlot) {
        guard !told.isEmpty else { return }
        for effect in told { effects.append(.tell(slot, effect)) }
        told.removeAll(keepingCapacity: true)
    }

    // MARK: Faults

    func fail(_ fault: FileFault, of partition: Partition) {
        partition.failed(fault, into: &told)
        directoryFailed(fault)
    }

    /// The log directory is offline from now on, whoever saw its fault first.
    func directoryFailed(_ fault: FileFault) {
        directory.takeOffline(fault)
        guard directory.claimOfflineReport() else { return }
        log.error(
            "log directory is offline; free space, or fix another cause and restart the node",
            code: "storage.offline",
            ["directory": .text(directory.path), "cause": .text(fault.description)])
        effects.append(.directoryFailed(directory.identity.directoryID))
    }

    /// Logs a fault of storage; takes the directory offline if that is the cause.
    package func note(_ error: StorageError) {
        if case .offline(_, let cause) = error { return directoryFailed(cause) }
        log.error("storage error", code: "storage.fault", ["cause": .text(error.description)])
    }
}
