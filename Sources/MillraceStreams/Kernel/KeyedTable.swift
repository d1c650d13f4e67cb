/// A hash table from key bytes to values of one type, with keys of up to 16 bytes in the entry
/// itself: one cache miss a look-up. *Touched* entries are handed out in the order in which they
/// were first touched since the last time, so that no hash order ever reaches an output. Owned by
/// one task.
public final class KeyedTable<Value> {
    @usableFromInline
    package struct Entry {
        /// The hash in the upper half, `touchedBit`, the key's length + 1; 0: free.
        @usableFromInline var meta: UInt64
        /// The key's first 8 bytes, or its place in `arena`.
        @usableFromInline var low: UInt64
        /// The key's last 8 bytes, or a 64-bit hash of it.
        @usableFromInline var high: UInt64
        @usableFromInline package var value: Value

        @inlinable
        init(meta: UInt64, low: UInt64, high: UInt64, value: Value) {
            (self.meta, self.low, self.high, self.value) = (meta, low, high, value)
        }
        @inlinable package var length: Int { Int(meta & 0x7fff_ffff) - 1 }
        @inlinable package var isTouched: Bool { meta & touchedBit != 0 }
    }

    /// Behind a pointer, not in the class: a class's variable that another module uses costs a
    /// run-time check of exclusive access at each use.
    @usableFromInline
    package struct Core {
        @usableFromInline var entries: UnsafeMutablePointer<Entry>
        @usableFromInline var mask: Int
        @usableFromInline var used = 0
        /// Places of the touched entries.
        @usableFromInline var touched: UnsafeMutablePointer<UInt32>
        @usableFromInline var touchedCount = 0
        /// Keys of more than 16 bytes.
        @usableFromInline var arena: UnsafeMutablePointer<UInt8>
        @usableFromInline var arenaUsed = 0
        @usableFromInline var arenaCapacity = 256

        @inlinable
        init(slots: Int) {
            mask = slots - 1
            entries = Core.free(slots)
            touched = .allocate(capacity: slots)
            arena = .allocate(capacity: 256)
        }

        @inlinable
        static func free(_ slots: Int) -> UnsafeMutablePointer<Entry> {
            let entries = UnsafeMutablePointer<Entry>.allocate(capacity: slots)
            for slot in 0..<slots {
                // Only `meta` is read of a free entry.
                UnsafeMutableRawPointer(entries + slot).storeBytes(of: 0, as: UInt64.self)
            }
            return entries
        }
    }
    @usableFromInline package let core: UnsafeMutablePointer<Core>

    /// How many keys it has.
    public var count: Int { core.pointee.used }

    /// - Parameter slots: a power of two.
    @inlinable
    package init(slots: Int = 64) {
        core = .allocate(capacity: 1)
        core.initialize(to: Core(slots: slots))
    }

    deinit {
        free()
        core.deallocate()
    }

    @usableFromInline
    package func free() {
        for slot in 0...core.pointee.mask where core.pointee.entries[slot].meta != 0 {
            (core.pointee.entries + slot).deinitialize(count: 1)
        }
        core.pointee.entries.deallocate()
        core.pointee.touched.deallocate()
        core.pointee.arena.deallocate()
    }

    /// Forgets all keys, and gives their memory back.
    @inlinable
    package func removeAll() {
        free()
        core.pointee = Core(slots: 64)
    }

    /// Forgets all keys, and keeps enough memory for as many again.
    @inlinable
    package func removeAllKeepingCapacity() {
        var slots = 64
        while slots < core.pointee.used * 2 { slots *= 2 }
        free()
        core.pointee = Core(slots: slots)
    }

    // MARK: looking up

    /// The entry of a key, made with `initial` if there is none; marked as touched. Valid until the
    /// next call.
    @inlinable @inline(__always)
    package func entry(
        _ key: KeyBytes, initial: @autoclosure () -> Value
    ) -> UnsafeMutablePointer<Entry> {
        let (entries, mask, meta) = (core.pointee.entries, core.pointee.mask, key.meta)
        var slot = Int(truncatingIfNeeded: key.hash) & mask
        while true {
            let entry = entries + slot
            let found = entry.pointee.meta
            if found & ~touchedBit == meta, matches(entry, key) {
                if found & touchedBit == 0 { touch(slot) }
                return entry
            }
            if found == 0 { return insert(key, value: initial()) }
            slot = (slot + 1) & mask
        }
    }

    @inlinable @inline(__always)
    package func find(_ key: KeyBytes) -> UnsafeMutablePointer<Entry>? {
        var slot = Int(truncatingIfNeeded: key.hash) & core.pointee.mask
        while true {
            let entry = core.pointee.entries + slot
            if entry.pointee.meta & ~touchedBit == key.meta, matches(entry, key) { return entry }
            if entry.pointee.meta == 0 { return nil }
            slot = (slot + 1) & core.pointee.mask
        }
    }

    @inlinable @inline(__always)
    package func matches(_ entry: UnsafeMutablePointer<Entry>, _ key: KeyBytes) -> Bool {
        guard entry.pointee.high == key.high else { return false }
        if key.length <= 16 { return entry.pointee.low == key.low }
        return areEqual(core.pointee.arena + Int(entry.pointee.low), key.base, Int(key.length))
    }

    @inlinable
    package func touch(_ slot: Int) {
        core.pointee.entries[slot].meta |= touchedBit
        core.pointee.touched[core.pointee.touchedCount] = UInt32(truncatingIfNeeded: slot)
        core.pointee.touchedCount += 1
    }

    // MARK: growing

    @inlinable @inline(never)
    package func insert(_ key: KeyBytes, value: Value) -> UnsafeMutablePointer<Entry> {
        // A large table is filled to three quarters: memory matters more there than probes do.
        let slots = core.pointee.mask + 1
        if core.pointee.used >= (slots < 1 << 20 ? slots / 2 : slots / 4 * 3) { grow() }
        let slot = freeSlot(key.hash, core.pointee.entries, core.pointee.mask)
        let low = key.length > 16 ? UInt64(keep(key)) : key.low
        let entry = core.pointee.entries + slot
        entry.initialize(to: Entry(meta: key.meta, low: low, high: key.high, value: value))
        core.pointee.used += 1
        touch(slot)
        return entry
    }

    @inlinable
    package func freeSlot(
        _ hash: UInt64, _ entries: UnsafeMutablePointer<Entry>, _ mask: Int
    ) -> Int {
        var slot = Int(truncatingIfNeeded: hash) & mask
        while entries[slot].meta != 0 { slot = (slot + 1) & mask }
        return slot
    }

    /// Copies a long key into the arena.
    /// - Returns: its place there.
    @inlinable
    package func keep(_ key: KeyBytes) -> Int {
        let (offset, count) = (core.pointee.arenaUsed, Int(key.length))
        if offset + count > core.pointee.arenaCapacity {
            let capacity = max(core.pointee.arenaCapacity * 2, offset + count)
            let larger = UnsafeMutablePointer<UInt8>.allocate(capacity: capacity)
            larger.update(from: core.pointee.arena, count: offset)
            core.pointee.arena.deallocate()
            (core.pointee.arena, core.pointee.arenaCapacity) = (larger, capacity)
        }
        (core.pointee.arena + offset).update(from: key.base, count: count)
        core.pointee.arenaUsed += count
        return offset
    }

    @inlinable
    package func grow() {
        let (old, slots) = (core.pointee.entries, (core.pointee.mask + 1) * 2)
        let new = Core.free(slots)
        let touched = UnsafeMutablePointer<UInt32>.allocate(capacity: slots)
        func move(_ slot: Int) -> Int {
            let target = freeSlot(old[slot].meta >> 32, new, slots - 1)
            (new + target).moveInitialize(from: old + slot, count: 1)
            UnsafeMutableRawPointer(old + slot).storeBytes(of: 0, as: UInt64.self)
            return target
        }
        // The touched ones first, so that they keep their order.
        for index in 0..<core.pointee.touchedCount {
            let slot = Int(core.pointee.touched[index])
            touched[index] = UInt32(truncatingIfNeeded: move(slot))
        }
        for slot in 0...core.pointee.mask where old[slot].meta != 0 { _ = move(slot) }
        old.deallocate()
        core.pointee.touched.deallocate()
        (core.pointee.entries, core.pointee.mask, core.pointee.touched) = (new, slots - 1, touched)
    }

    // MARK: going over entries

    /// The touched ones in the order of their first touch; they are touched no more.
    @inlinable
    package func takeTouched(_ body: (KeyBytes, inout Value) -> Void) {
        for index in 0..<core.pointee.touchedCount {
            let entry = core.pointee.entries + Int(core.pointee.touched[index])
            entry.pointee.meta &= ~touchedBit
            withKey(entry) { body($0, &entry.pointee.value) }
        }
        core.pointee.touchedCount = 0
    }

    /// The touched ones, which they stay.
    @inlinable
    package func forEachTouched(_ body: (KeyBytes, Value) -> Void) {
        for index in 0..<core.pointee.touchedCount {
            let entry = core.pointee.entries + Int(core.pointee.touched[index])
            withKey(entry) { body($0, entry.pointee.value) }
        }
    }

    /// All, in no order that an output may have.
    @inlinable
    package func forEach(_ body: (KeyBytes, Value) -> Void) {
        for slot in 0...core.pointee.mask where core.pointee.entries[slot].meta != 0 {
            withKey(core.pointee.entries + slot) { body($0, core.pointee.entries[slot].value) }
        }
    }

    /// All, in the order of their keys' bytes.
    @inlinable
    package func forEachSorted(_ body: (KeyBytes, Value) -> Void) {
        var order: [(prefix: UInt64, slot: Int)] = []
        order.reserveCapacity(core.pointee.used)
        for slot in 0...core.pointee.mask where core.pointee.entries[slot].meta != 0 {
            withKey(core.pointee.entries + slot) { order.append(($0.prefix, slot)) }
        }
        order.sort { a, b in
            a.prefix == b.prefix
                ? key(at: a.slot).lexicographicallyPrecedes(key(at: b.slot))
                : a.prefix < b.prefix
        }
        for (_, slot) in order {
            withKey(core.pointee.entries + slot) { body($0, core.pointee.entries[slot].value) }
        }
    }

    @usableFromInline
    package func key(at slot: Int) -> [UInt8] {
        var key: [UInt8] = []
        withKey(core.pointee.entries + slot) { key = Array($0.bytes) }
        return key
    }

    @inlinable
    package func withKey(_ entry: UnsafeMutablePointer<Entry>, _ body: (KeyBytes) -> Void) {
        let length = entry.pointee.length
        if length > 16 {
            body(KeyBytes(core.pointee.arena + Int(entry.pointee.low), length))
        } else {
            KeyBytes.unpack(entry.pointee.low, entry.pointee.high, length) {
                body(KeyBytes($0, length))
            }
        }
    }
}

@usableFromInline package let touchedBit: UInt64 = 0x8000_0000

@inlinable @inline(__always)
package func areEqual(
    _ a: UnsafePointer<UInt8>, _ b: UnsafePointer<UInt8>, _ count: Int
) -> Bool {
    for index in 0..<count where a[index] != b[index] { return false }
    return true
}
