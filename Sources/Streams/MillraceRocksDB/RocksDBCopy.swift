internal import MillraceStreams

/// One lane's changelog in RocksDB.
///
/// Every write includes the changelog offset. There is no write-ahead log, so a crash loses whole
/// writes only, and the database reopens at an earlier offset with exactly that offset's entries.
final class RocksDBCopy: StateCopy {
    /// The key of the `CopyStamp`. No changelog record has an empty key.
    static var stampKey: Bytes { Bytes(start: nil, count: 0) }
    /// Seconds between flushes. Without them, a lane with few updates would lose all in a crash.
    private static let flushInterval: Int64 = 60

    let cacheBytes: Int
    private let slot: CopySlot
    private let now: () -> Int64
    private let recreate: () throws(StateCopyError) -> Database
    private var database: Database?
    private var staged = WriteBatch()
    private var stamp: CopyStamp
    private var flushedAt: Int64
    /// After the first failure, every operation fails in the same way.
    private var failure: StateCopyError?

    init(
        _ database: Database, _ slot: CopySlot, _ stamp: CopyStamp, budget: MemoryBudget,
        now: @escaping () -> Int64, recreate: @escaping () throws(StateCopyError) -> Database
    ) {
        (self.database, self.slot, self.stamp) = (database, slot, stamp)
        (self.now, self.recreate) = (now, recreate)
        (cacheBytes, flushedAt) = (budget.decodedEntries, now())
    }

    deinit { close() }

    var offset: Int64 { stamp.offset }

    func get(_ key: Bytes, _ body: (Bytes) -> Void) throws -> Bool {
        guard !key.isEmpty else { return false }
        do { return try usable().get(key, body) } catch { throw failed(error) }
    }

    func scan(
        from: Bytes, to: Bytes, reversed: Bool, _ body: (Bytes, Bytes) -> Bool
    ) throws {
        do {
            try usable().scan(from: from, to: to, reversed: reversed) { $0.isEmpty || body($0, $1) }
        } catch { throw failed(error) }
    }

    func stage(_ key: Bytes, _ value: Bytes?) { staged.set(key, value) }

    func commit(offset: Int64) throws {
        defer { discardStaged() }
        let next = CopyStamp(offset: offset, time: now(), topicID: stamp.topicID)
        next.bytes.withUnsafeBufferPointer { staged.set(Self.stampKey, $0) }
        do {
            let database = try usable()
            try database.write(staged)
            stamp = next
            try slot.publish(next)
            guard abs(next.time - flushedAt) >= Self.flushInterval else { return }
            flushedAt = next.time
            try database.startFlush()
        } catch { throw failed(error) }
    }

    func discardStaged() { staged = WriteBatch() }

    func clear() throws {
        discardStaged()
        do {
            _ = try usable()
            database = nil
            database = try recreate()
            (stamp.offset, stamp.time) = (0, now())
            try slot.publish(stamp)
        } catch { throw failed(error) }
    }

    func close() {
        // The next owner must find the database closed.
        database = nil
        slot.unlock()
    }

    private func usable() throws(StateCopyError) -> Database {
        if let failure { throw failure }
        guard let database else {
            throw StateCopyError(
                description: "the state in \(slot.path) is closed", isDamage: false)
        }
        return database
    }

    private func failed(_ error: StateCopyError) -> StateCopyError {
        failure = error
        if error.isDamage { slot.markDamaged() }
        return error
    }
}
