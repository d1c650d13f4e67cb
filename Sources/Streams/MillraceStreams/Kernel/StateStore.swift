internal import MillraceBase

/// Ordered state of one operator in one lane. Every change goes to the lane's changelog.
///
/// Without a local copy of the changelog, all entries are in memory. With one, only the changes of
/// the current transaction are, and reads merge them with the copy.
public final class StateStore {
    private let entries: UnsafeMutablePointer<SortedEntries>
    private let changes: WrittenRecords
    private let disk: StoredEntries?

    init(changes: WrittenRecords, disk: StoredEntries?) {
        (self.changes, self.disk) = (changes, disk)
        entries = .allocate(capacity: 1)
        entries.initialize(to: SortedEntries())
    }

    deinit {
        entries.deinitialize(count: 1)
        entries.deallocate()
    }

    /// The number of entries in memory.
    package var count: Int { entries.pointee.count }

    // MARK: Reading

    /// Calls `body` with the key's value, if it has one. `body` must not change this store.
    /// - Returns: whether the key has a value.
    @discardableResult @usableFromInline
    package func get(_ key: Bytes, _ body: (Bytes) -> Void) -> Bool {
        let (position, isFound) = entries.pointee.search(key)
        guard isFound else { return disk?.get(key, body) ?? false }
        guard let value = entries.pointee[position].value else { return false }
        body(value)
        return true
    }

    /// Calls `body` with the entries from `lower` up to but excluding `upper`, until it returns
    /// false. `body` must not change this store.
    /// - Parameter upper: nil scans to the end of the store.
    @usableFromInline
    package func scan(
        from lower: Bytes, to upper: Bytes?, reversed: Bool = false,
        _ body: (_ key: Bytes, _ value: Bytes) -> Bool
    ) {
        let start = reversed ? upper : lower
        var position = start.map { entries.pointee.search($0).position } ?? entries.pointee.end
        func step() -> StoreEntry? {
            if reversed {
                guard let entry = entries.pointee.previous(&position) else { return nil }
                return compareBytes(entry.key, lower) >= 0 ? entry : nil
            }
            guard let entry = entries.pointee.next(&position) else { return nil }
            guard let upper else { return entry }
            return compareBytes(entry.key, upper) < 0 ? entry : nil
        }
        var current = step()
        var continues = true
        disk?.scan(from: lower, to: upper, reversed: reversed) { key, value in
            while let entry = current {
                let order = compareBytes(entry.key, key)
                if reversed ? order < 0 : order > 0 { break }
                current = step()
                if let changed = entry.value { continues = body(entry.key, changed) }
                if order == 0 || !continues { return continues }
            }
            continues = body(key, value)
            return continues
        }
        while continues, let entry = current {
            if let value = entry.value { continues = body(entry.key, value) }
            if continues { current = step() }
        }
    }

    /// Scans the entries whose keys start with `prefix`.
    @usableFromInline
    package func scan(
        prefix: Bytes, reversed: Bool = false, _ body: (_ key: Bytes, _ value: Bytes) -> Bool
    ) {
        withSuccessor(of: prefix) { scan(from: prefix, to: $0, reversed: reversed, body) }
    }

    // MARK: Writing

    /// Sets a key's value.
    /// - Parameter isNew: the caller knows that the key has no value. If it is then removed in the
    ///   same transaction, nothing is logged, also when the state is on disk.
    @usableFromInline
    package func put(_ key: Bytes, _ value: Bytes, isNew: Bool = false) {
        let (position, isFound) = entries.pointee.search(key)
        let isCommitted = isFound ? withdraw(entries.pointee[position]) : disk != nil && !isNew
        set(key, value, at: position, isFound: isFound, isCommitted: isCommitted)
    }

    /// Deletes a key, if it has a value.
    @usableFromInline
    package func remove(_ key: Bytes) {
        let (position, isFound) = entries.pointee.search(key)
        let isCommitted = isFound ? withdraw(entries.pointee[position]) : disk != nil
        if isCommitted, disk != nil {
            return set(key, nil, at: position, isFound: isFound, isCommitted: true)
        }
        if isCommitted { changes.append(KeyBytes(unhashed: key), nil, .none) }
        if isFound { entries.pointee.remove(at: position) }
    }

    /// Cancels the entry's record if the current transaction wrote it.
    /// - Returns: whether an earlier transaction may have written the key.
    private func withdraw(_ entry: StoreEntry) -> Bool {
        guard entry.header.pointee.logEpoch == changes.epoch else { return true }
        changes.cancel(at: entry.header.pointee.logPosition)
        return entry.header.pointee.isCommitted
    }

    private func set(
        _ key: Bytes, _ value: Bytes?, at position: SortedEntries.Position, isFound: Bool,
        isCommitted: Bool
    ) {
        let entry = StoreEntry(key: key, value: value)
        entry.header.pointee.isCommitted = isCommitted
        entry.header.pointee.logEpoch = changes.epoch
        entry.header.pointee.logPosition = changes.byteCount
        changes.append(KeyBytes(unhashed: key), value, .none)
        if isFound {
            entries.pointee.replace(at: position, with: entry)
        } else {
            entries.pointee.insert(entry, at: position)
        }
    }

    // MARK: Restoring and committing

    /// Applies a changelog record.
    func restore(_ key: Bytes, _ value: Bytes?) {
        let (position, isFound) = entries.pointee.search(key)
        if isFound, value == nil { entries.pointee.remove(at: position) }
        guard let value else { return }
        let entry = StoreEntry(key: key, value: value)
        if isFound {
            entries.pointee.replace(at: position, with: entry)
        } else {
            entries.pointee.insert(entry, at: position)
        }
    }

    /// Drops the changes that are now in the local copy.
    func evict() { if disk != nil { entries.pointee.removeAll() } }
}

/// Calls `body` with the lowest key above all keys that start with `prefix`, or nil if there is
/// none.
package func withSuccessor(of prefix: Bytes, _ body: (Bytes?) -> Void) {
    guard let last = prefix.lastIndex(where: { $0 != .max }) else { return body(nil) }
    withUnsafeTemporaryAllocation(of: UInt8.self, capacity: last + 1) { buffer in
        _ = buffer.initialize(fromContentsOf: Bytes(rebasing: prefix[...last]))
        buffer[last] += 1
        body(Bytes(start: buffer.baseAddress, count: last + 1))
    }
}
