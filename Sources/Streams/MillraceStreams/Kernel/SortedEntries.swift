internal import Glibc

/// A borrowed run of bytes.
@usableFromInline package typealias Bytes = UnsafeBufferPointer<UInt8>

/// Compares two byte strings lexicographically.
/// - Returns: a negative number, zero or a positive number.
@usableFromInline
package func compareBytes(_ a: Bytes, _ b: Bytes) -> Int {
    let common = min(a.count, b.count)
    guard let left = a.baseAddress, let right = b.baseAddress else { return a.count - b.count }
    let order = memcmp(left, right, common)
    return order == 0 ? a.count - b.count : Int(order)
}

/// A key and its value in one allocation, which `SortedEntries` owns.
struct StoreEntry {
    struct Header {
        var keyCount: Int32
        /// Negative if the key is deleted.
        var valueCount: Int32
        /// Where the entry's changelog record lies, while `logEpoch` is current.
        var logPosition: Int
        var logEpoch: UInt32
        /// Whether an earlier transaction may have written the key.
        var isCommitted: Bool
    }

    let header: UnsafeMutablePointer<Header>

    init(key: Bytes, value: Bytes?) {
        let size = MemoryLayout<Header>.stride + key.count + (value?.count ?? 0)
        header = UnsafeMutableRawPointer.allocate(byteCount: size, alignment: 8)
            .bindMemory(to: Header.self, capacity: 1)
        header.initialize(
            to: Header(
                keyCount: Int32(key.count), valueCount: Int32(value?.count ?? -1), logPosition: 0,
                logEpoch: 0, isCommitted: true))
        if let base = key.baseAddress { payload.update(from: base, count: key.count) }
        if let value, let base = value.baseAddress {
            (payload + key.count).update(from: base, count: value.count)
        }
    }

    private var payload: UnsafeMutablePointer<UInt8> {
        UnsafeMutableRawPointer(header + 1).assumingMemoryBound(to: UInt8.self)
    }

    var key: Bytes { Bytes(start: payload, count: Int(header.pointee.keyCount)) }

    var value: Bytes? {
        let count = Int(header.pointee.valueCount)
        return count < 0 ? nil : Bytes(start: payload + Int(header.pointee.keyCount), count: count)
    }

    func free() { UnsafeMutableRawPointer(header).deallocate() }
}

/// Entries in key order: a sorted list of fixed-size pages.
struct SortedEntries: ~Copyable {
    /// The place of an entry, or the place where it would be inserted.
    struct Position {
        var page: Int
        var index: Int
    }

    /// An entry with the first 16 bytes of its key, which decide most comparisons without a cache
    /// miss.
    private struct Slot {
        var prefix: Prefix
        var entry: StoreEntry
    }

    private struct Prefix {
        var high: UInt64 = 0
        var low: UInt64 = 0

        init(_ key: Bytes) {
            let raw = UnsafeRawBufferPointer(key)
            guard key.count < 16 else {
                high = UInt64(bigEndian: raw.loadUnaligned(as: UInt64.self))
                low = UInt64(bigEndian: raw.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
                return
            }
            for index in 0..<min(key.count, 8) { high |= UInt64(key[index]) << (56 - 8 * index) }
            guard key.count > 8 else { return }
            for index in 8..<key.count { low |= UInt64(key[index]) << (120 - 8 * index) }
        }
    }

    /// Never empty.
    private struct Page {
        /// A copy of `slots[0]`.
        var first: Slot
        var slots: UnsafeMutablePointer<Slot>
        var count: Int
    }

    private static let pageCapacity = 64
    private var pages: [Page] = []
    private(set) var count = 0

    deinit { Self.free(pages) }

    private static func free(_ pages: [Page]) {
        for page in pages {
            for index in 0..<page.count { page.slots[index].entry.free() }
            page.slots.deallocate()
        }
    }

    mutating func removeAll() {
        Self.free(pages)
        (pages, count) = ([], 0)
    }

    @inline(__always)
    private static func compare(_ slot: Slot, _ prefix: Prefix, _ key: Bytes) -> Int {
        if slot.prefix.high != prefix.high { return slot.prefix.high < prefix.high ? -1 : 1 }
        if slot.prefix.low != prefix.low { return slot.prefix.low < prefix.low ? -1 : 1 }
        return compareBytes(slot.entry.key, key)
    }

    /// Finds the first entry that is not below `key`. The position may be the end of a page.
    func search(_ key: Bytes) -> (position: Position, isFound: Bool) {
        guard !pages.isEmpty else { return (Position(page: 0, index: 0), false) }
        let prefix = Prefix(key)
        var (low, high) = (1, pages.count)
        while low < high {
            let middle = (low + high) / 2
            if Self.compare(pages[middle].first, prefix, key) <= 0 {
                low = middle + 1
            } else {
                high = middle
            }
        }
        let number = low - 1
        let slots = pages[number].slots
        (low, high) = (0, pages[number].count)
        while low < high {
            let middle = (low + high) / 2
            let order = Self.compare(slots[middle], prefix, key)
            if order == 0 { return (Position(page: number, index: middle), true) }
            if order < 0 { low = middle + 1 } else { high = middle }
        }
        return (Position(page: number, index: low), false)
    }

    /// The position after the last entry.
    var end: Position { Position(page: pages.count, index: 0) }

    subscript(position: Position) -> StoreEntry { pages[position.page].slots[position.index].entry }

    /// Returns the entry at `position` and moves past it.
    func next(_ position: inout Position) -> StoreEntry? {
        if position.page < pages.count, position.index == pages[position.page].count {
            position = Position(page: position.page + 1, index: 0)
        }
        guard position.page < pages.count else { return nil }
        defer { position.index += 1 }
        return self[position]
    }

    /// Moves to the entry before `position` and returns it.
    func previous(_ position: inout Position) -> StoreEntry? {
        if position.index == 0 {
            guard position.page > 0 else { return nil }
            position = Position(page: position.page - 1, index: pages[position.page - 1].count)
        }
        position.index -= 1
        return self[position]
    }

    /// Replaces an entry with one that has the same key.
    mutating func replace(at position: Position, with entry: StoreEntry) {
        self[position].free()
        pages[position.page].slots[position.index].entry = entry
        if position.index == 0 { pages[position.page].first.entry = entry }
    }

    /// Inserts an entry at the position that `search` returned for its key.
    mutating func insert(_ entry: StoreEntry, at position: Position) {
        let slot = Slot(prefix: Prefix(entry.key), entry: entry)
        var (number, index) = (position.page, position.index)
        if pages.isEmpty {
            pages.append(Page(first: slot, slots: .allocate(capacity: Self.pageCapacity), count: 0))
        } else if pages[number].count == Self.pageCapacity {
            // Ascending keys, such as timers, fill their pages completely.
            let isAppending = number == pages.count - 1 && index == Self.pageCapacity
            let kept = isAppending ? index : Self.pageCapacity / 2
            let upper = UnsafeMutablePointer<Slot>.allocate(capacity: Self.pageCapacity)
            let moved = Self.pageCapacity - kept
            upper.moveInitialize(from: pages[number].slots + kept, count: moved)
            pages[number].count = kept
            let first = isAppending ? slot : upper[0]
            pages.insert(Page(first: first, slots: upper, count: moved), at: number + 1)
            if index > kept || isAppending { (number, index) = (number + 1, index - kept) }
        }
        let slots = pages[number].slots
        (slots + index + 1).moveInitialize(from: slots + index, count: pages[number].count - index)
        (slots + index).initialize(to: slot)
        pages[number].count += 1
        if index == 0 { pages[number].first = slot }
        count += 1
    }

    mutating func remove(at position: Position) {
        self[position].free()
        let (number, index) = (position.page, position.index)
        let (slots, left) = (pages[number].slots, pages[number].count - 1)
        (slots + index).moveInitialize(from: slots + index + 1, count: left - index)
        pages[number].count = left
        count -= 1
        if left > 0 { pages[number].first = slots[0] }
        // Merging sparse pages keeps the memory proportional to the number of entries.
        let canMerge = number > 0 && pages[number - 1].count + left <= Self.pageCapacity / 2
        guard left == 0 || canMerge else { return }
        if canMerge {
            let lower = pages[number - 1]
            (lower.slots + lower.count).moveInitialize(from: slots, count: left)
            pages[number - 1].count += left
        }
        pages.remove(at: number).slots.deallocate()
    }
}
