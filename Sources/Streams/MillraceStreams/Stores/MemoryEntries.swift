/// The entries of a `StateStore` that are in memory. They are in a hash table until the store is
/// first scanned, and in key order from then on.
struct MemoryEntries: ~Copyable {
    /// The result of a search. It is valid until the next change.
    struct Place {
        /// Nil if the key is absent.
        let entry: StoreEntry?
        fileprivate var position = SortedEntries.Position()
        fileprivate var slot = 0
        fileprivate var hash: UInt32 = 0
    }

    private struct Slot {
        var entry: StoreEntry?
        var hash: UInt32 = 0
    }

    /// An entry with the start of its key, for sorting.
    private struct Sortable {
        let prefix: SortedEntries.Prefix
        let entry: StoreEntry
    }

    private static var slotsMin: Int { 16 }

    var sorted = SortedEntries()
    private(set) var isOrdered = false
    private(set) var count = 0
    /// For linear probing. Their number is a power of 2.
    private var slots = Self.makeSlots(slotsMin)
    private var entryBytes = 0
    private let hasher = KeyHasher()

    deinit {
        for slot in slots { slot.entry?.free() }
        slots.deallocate()
    }

    private static func makeSlots(_ count: Int) -> UnsafeMutableBufferPointer<Slot> {
        let slots = UnsafeMutableBufferPointer<Slot>.allocate(capacity: count)
        slots.initialize(repeating: Slot())
        return slots
    }

    /// An estimate that includes the index and the allocator's overhead.
    var byteCount: Int {
        count == 0 ? 0 : entryBytes + (isOrdered ? 36 * count : 16 * slots.count)
    }

    @inline(__always)
    mutating func find(_ key: Bytes) -> Place {
        guard !isOrdered else {
            let (position, isFound) = sorted.search(key)
            return Place(entry: isFound ? sorted[position] : nil, position: position)
        }
        let hash = hasher.key(key.baseAddress ?? emptyBytes, key.count).hash
        var slot = Int(hash) & (slots.count - 1)
        while let entry = slots[slot].entry,
            slots[slot].hash != hash || compareBytes(entry.key, key) != 0
        {
            slot = (slot + 1) & (slots.count - 1)
        }
        return Place(entry: slots[slot].entry, slot: slot, hash: hash)
    }

    /// Adds an entry, or replaces the one with its key.
    mutating func set(_ entry: StoreEntry, at place: Place) {
        entryBytes += entry.byteCount - (place.entry?.byteCount ?? 0)
        if place.entry == nil { count += 1 }
        guard !isOrdered else {
            guard place.entry == nil else { return sorted.replace(at: place.position, with: entry) }
            return sorted.insert(entry, at: place.position)
        }
        place.entry?.free()
        slots[place.slot] = Slot(entry: entry, hash: place.hash)
        if count > slots.count / 4 * 3 { resize(to: 2 * slots.count) }
    }

    mutating func remove(at place: Place) {
        guard let entry = place.entry else { return }
        (entryBytes, count) = (entryBytes - entry.byteCount, count - 1)
        guard !isOrdered else { return sorted.remove(at: place.position) }
        entry.free()
        let mask = slots.count - 1
        var (hole, next) = (place.slot, (place.slot + 1) & mask)
        // Later entries move up unless that would put them before their first slot.
        while slots[next].entry != nil {
            if (next - Int(slots[next].hash)) & mask >= (next - hole) & mask {
                (slots[hole], hole) = (slots[next], next)
            }
            next = (next + 1) & mask
        }
        slots[hole] = Slot()
        if count < slots.count / 16, slots.count > 1024 { resize(to: slots.count / 4) }
    }

    private mutating func resize(to size: Int) {
        let (old, mask) = (slots, size - 1)
        slots = Self.makeSlots(size)
        for moved in old where moved.entry != nil {
            var slot = Int(moved.hash) & mask
            while slots[slot].entry != nil { slot = (slot + 1) & mask }
            slots[slot] = moved
        }
        old.deallocate()
    }

    mutating func removeAll() {
        guard count > 0 else { return }
        sorted.removeAll()
        for slot in slots { slot.entry?.free() }
        dropSlots()
        (count, entryBytes) = (0, 0)
    }

    private mutating func dropSlots() {
        slots.deallocate()
        slots = Self.makeSlots(Self.slotsMin)
    }

    // MARK: Order

    private func sortedSlots() -> [Sortable] {
        var all: [Sortable] = []
        all.reserveCapacity(count)
        for index in slots.indices {
            if let ahead = slots[(index + prefetchDistance) & (slots.count - 1)].entry {
                prefetchMemory(ahead.header)
            }
            guard let entry = slots[index].entry else { continue }
            all.append(Sortable(prefix: SortedEntries.Prefix(entry.key), entry: entry))
        }
        all.sort { left, right in
            if left.prefix.high != right.prefix.high { return left.prefix.high < right.prefix.high }
            if left.prefix.low != right.prefix.low { return left.prefix.low < right.prefix.low }
            return compareBytes(left.entry.key, right.entry.key) < 0
        }
        return all
    }

    /// Moves the entries to `sorted`, unless there are none.
    @inline(__always)
    mutating func order() { if !isOrdered, count > 0 { moveToSorted() } }

    private mutating func moveToSorted() {
        let all = sortedSlots()
        dropSlots()
        for item in all { sorted.append(item.entry, prefix: item.prefix) }
        isOrdered = true
    }

    /// Visits all entries in key order, and keeps a hash table as it is.
    func forEach(_ body: (StoreEntry) throws -> Void) rethrows {
        guard isOrdered else {
            let all = sortedSlots()
            for index in all.indices {
                prefetchMemory(all[min(index + prefetchDistance, all.count - 1)].entry.header)
                try body(all[index].entry)
            }
            return
        }
        var position = SortedEntries.Position()
        while let entry = sorted.next(&position) { try body(entry) }
    }
}
