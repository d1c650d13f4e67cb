internal import CMillraceRocksDB
internal import Glibc
public import MillraceStreams

extension StateStorage {
    /// Keeps a job's state in RocksDB on local disk, so that it can be larger than memory.
    ///
    /// The changelog topic remains authoritative. A local copy that is lost or damaged is rebuilt.
    ///
    /// - Parameters:
    ///   - memory: the bytes that one process may use for caches and write buffers, shared by its
    ///     lanes. At least 16 MiB.
    ///   - standbys: how many other processes keep an up-to-date copy of each lane's state.
    public static func rocksDB(memory: Int = 256 << 20, standbys: Int = 0) -> StateStorage {
        guard memory >= MemoryBudget.minimum else {
            return StateStorage(
                problem: "rocksDB(memory:) is \(memory) bytes; use at least 16 MiB (16 << 20)")
        }
        guard standbys >= 0 else {
            return StateStorage(problem: "rocksDB(standbys:) is \(standbys); use 0 or more")
        }
        return StateStorage(RocksDBStorage(memory: memory), standbys: standbys)
    }
}

extension Job {
    /// Sets `state` from the job parameters `state` (`memory` or `rocksdb`), `state-memory-mb` and
    /// `standbys`. The last two apply to RocksDB only.
    public func chooseStateFromParameters() throws {
        let kind = try parameters.choice("state", of: ["memory", "rocksdb"], default: "memory")
        let megabytes = try parameters.int("state-memory-mb", default: 256, in: 16...1 << 24)
        let standbys = try parameters.int("standbys", default: 0, in: 0...100)
        state = kind == "rocksdb" ? .rocksDB(memory: megabytes << 20, standbys: standbys) : .memory
    }
}

/// Opens the RocksDB copies of one process. They share its block cache.
package final class RocksDBStorage: StateCopyProvider {
    private let memory: Int
    /// RocksDB synchronizes access to a cache.
    private nonisolated(unsafe) let blockCache: OpaquePointer?
    private let now: @Sendable () -> Int64

    /// - Parameter now: returns the Unix time in seconds.
    package init(memory: Int, now: (@Sendable () -> Int64)? = nil) {
        self.memory = memory
        self.now = now ?? { Int64(time(nil)) }
        blockCache = rocksdb_cache_create_lru(MemoryBudget(total: memory, lanes: 1).blockCache)
    }

    deinit { rocksdb_cache_destroy(blockCache) }

    package func open(_ location: StateCopyLocation) throws -> any StateCopy {
        let budget = MemoryBudget(total: memory, lanes: Int(location.lanes))
        let slot = try StateDirectory(location, now: now()).acquire()
        var database: Database?
        var stamp: CopyStamp?
        if slot.hasDatabase {
            do throws(StateCopyError) {
                (database, stamp) = try reopen(slot, budget, location)
            } catch {
                guard error.isDamage else { throw error }
                location.onRebuild(error.description)
            }
        }
        let start = stamp ?? CopyStamp(offset: 0, time: now(), topicID: location.topicID)
        let opened = try database ?? recreate(slot, budget)
        try slot.publish(start)
        return RocksDBCopy(opened, slot, start, budget: budget, now: now) {
            [self] () throws(StateCopyError) in try recreate(slot, budget)
        }
    }

    /// Replaces the slot's files by an empty database.
    private func recreate(
        _ slot: CopySlot, _ budget: MemoryBudget
    ) throws(StateCopyError) -> Database {
        try slot.erase()
        do { return try Database(slot.path, budget, blockCache, create: true) } catch {
            // Another rebuild cannot help: the directory was empty.
            throw StateCopyError(description: error.description, isDamage: false)
        }
    }

    /// - Throws: damage if the copy cannot be trusted.
    private func reopen(
        _ slot: CopySlot, _ budget: MemoryBudget, _ location: StateCopyLocation
    ) throws(StateCopyError) -> (Database, CopyStamp?) {
        func unusable(_ reason: String) -> StateCopyError {
            StateCopyError(description: "the state in \(slot.path) \(reason)", isDamage: true)
        }
        guard slot.published != nil else { throw unusable("was marked as damaged") }
        let unfinished = BulkLoad.directory(in: slot.path)
        if Files.exists(unfinished) { try Files.remove(unfinished) }
        // Debian builds RocksDB with assertions, which damaged files could trigger at every start.
        let database = try slot.suspecting { () throws(StateCopyError) in
            try Database(slot.path, budget, blockCache, create: false)
        }
        var stamp: CopyStamp?
        let isStamped = try database.get(RocksDBCopy.stampKey) { stamp = CopyStamp($0) }
        // The stamp is part of every write, so a database without one is empty.
        guard isStamped else { return (database, nil) }
        guard let stamp else { throw unusable("has an unreadable offset") }
        if let reason = stamp.obsolescence(in: location, now: now()) { throw unusable(reason) }
        return (database, stamp)
    }

    package func offsets(in location: StateCopyLocation) -> [Int32: Int64] {
        StateDirectory(location, now: now()).offsets()
    }

    package func removeObsoleteCopies(in location: StateCopyLocation) {
        StateDirectory(location, now: now()).removeObsoleteCopies()
    }
}

/// Divides a process's memory for state. The shares assume that the process holds a copy of every
/// lane, as it does after the other processes have failed.
package struct MemoryBudget: Equatable, Sendable {
    package static let minimum = 16 << 20

    /// For blocks, indexes and filters; shared by all lanes.
    package let blockCache: Int
    /// The size of each of a lane's two memtables.
    package let writeBuffer: Int
    /// For one lane's decoded entries.
    package let decodedEntries: Int

    package init(total: Int, lanes: Int) {
        let share = total / 4 / max(lanes, 1)
        blockCache = total / 2
        // RocksDB's own minimum is 64 KiB. Larger memtables lengthen the replay after a crash.
        writeBuffer = min(max(share / 2, 64 << 10), 64 << 20)
        decodedEntries = share
    }

    /// The size of the level into which flushed memtables are compacted.
    var baseLevelBytes: Int { max(4 * writeBuffer, 16 << 20) }

    /// A larger load bypasses the memtable. Smaller ones are not worth syncing files for.
    var bufferedLoadBytes: Int { min(max(writeBuffer / 2, 256 << 10), 4 << 20) }

    /// The uncompressed size of each file of a load. Its index and filter, about 3% of that, are in
    /// memory until the file is complete, in place of the memtables.
    var loadedFileBytes: Int { min(max(64 * writeBuffer, 32 << 20), 256 << 20) }
}
