/// A hash table of groups of entries. A group has the keys with one name, in key order.
///
/// By default a key is its own name. With `sharesNames`, the name is the part of the key that
/// `StoreKey.append(key:)` wrote at its start: a length byte and that many bytes. The rule holds
/// for any bytes, so keys of other layouts are stored correctly too.
struct EntryGroups: ~Copyable {
    /// An entry with the 8 bytes after its name, which decide most comparisons.
    struct Member {
        let order: UInt64
        let entry: StoreEntry
    }

    /// One entry, an array of members, or the marker of a group that is stored elsewhere.
    struct Group {
        fileprivate var content: UnsafeMutableRawPointer?
        fileprivate var hash: UInt32 = 0
        fileprivate var size: UInt16 = 0
        /// Zero unless `content` is an array.
        fileprivate var capacity: UInt16 = 0

        var count: Int { Int(size) }
        /// Whether the group has outgrown this table.
        var isElsewhere: Bool { size == 0 && content != nil }

        fileprivate var members: UnsafeMutablePointer<Member> {
            content.unsafelyUnwrapped.assumingMemoryBound(to: Member.self)
        }

        /// Index 0 of a group that is elsewhere is its marker, whose key is the name.
        subscript(index: Int) -> StoreEntry {
            precondition(content != nil && index >= 0 && index < max(count, 1), "no such member")
            return capacity == 0 ? StoreEntry(content.unsafelyUnwrapped) : members[index].entry
        }

        /// Finds the first entry that is not below `key`, which has the group's name.
        @inline(__always)
        func search(_ key: Bytes, nameCount: Int) -> (index: Int, isFound: Bool) {
            guard capacity > 0 else {
                let comparison = size == 0 ? 1 : compareBytes(self[0].key, key)
                return (comparison < 0 ? 1 : 0, comparison == 0)
            }
            let members = members
            let order = EntryGroups.order(of: key, after: nameCount)
            var low = 0
            var high = count
            while low < high {
                let middle = (low + high) / 2
                let member = members[middle]
                let comparison =
                    member.order == order
                    ? compareBytes(member.entry.key, key) : member.order < order ? -1 : 1
                if comparison == 0 { return (middle, true) }
                if comparison < 0 { low = middle + 1 } else { high = middle }
            }
            return (low, false)
        }
    }

    /// Where a name's group is, or would be. It is valid until the next change.
    struct Spot {
        fileprivate var slot = 0
        fileprivate var hash: UInt32 = 0
    }

    /// An insertion moves up to this many members.
    static var membersMax: Int { 128 }
    private static var slotsMin: Int { 16 }

    /// Change it only while the table is empty.
    var sharesNames = false
    /// For linear probing. Their number is a power of 2.
    private var slots = Self.makeSlots(slotsMin)
    private var groupCount = 0
    private var memberBytes = 0
    private let hasher = KeyHasher()

    deinit {
        Self.free(slots, withEntries: true)
    }

    private static func makeSlots(_ count: Int) -> UnsafeMutableBufferPointer<Group> {
        let slots = UnsafeMutableBufferPointer<Group>.allocate(capacity: count)
        slots.initialize(repeating: Group())
        return slots
    }

    private static func free(_ slots: UnsafeMutableBufferPointer<Group>, withEntries: Bool) {
        for group in slots where group.content != nil {
            if group.isElsewhere { group[0].free() }
            if withEntries { for index in 0..<group.count { group[index].free() } }
            if group.capacity > 0 { group.members.deallocate() }
        }
        slots.deallocate()
    }

    /// The size of the table without its entries.
    var byteCount: Int { MemoryLayout<Group>.stride * slots.count + memberBytes }

    // MARK: Names

    /// The name that a key shares with others: what `StoreKey.append(key:)` has written at its
    /// start. Any bytes can be read in this way. Nil if the key ends within the name.
    @inline(__always)
    static func sharedName(of key: Bytes) -> Bytes? {
        guard let length = key.first, key.count > Int(length) else { return nil }
        return Bytes(start: key.baseAddress, count: Int(length) + 1)
    }

    @inline(__always)
    func name(of key: Bytes) -> Bytes { sharesNames ? Self.sharedName(of: key) ?? key : key }

    @inline(__always)
    private static func order(of key: Bytes, after nameCount: Int) -> UInt64 {
        guard key.count - nameCount < 8 else {
            let raw = UnsafeRawBufferPointer(key)
            return UInt64(bigEndian: raw.loadUnaligned(fromByteOffset: nameCount, as: UInt64.self))
        }
        var order: UInt64 = 0
        for index in nameCount..<key.count {
            order |= UInt64(key[index]) << (56 - 8 * (index - nameCount))
        }
        return order
    }

    // MARK: Reading

    /// The group is empty if the name is absent.
    @inline(__always)
    func find(_ name: Bytes) -> (group: Group, spot: Spot) {
        let hash = hasher.key(name.baseAddress ?? emptyBytes, name.count).hash
        var slot = Int(hash) & (slots.count - 1)
        while slots[slot].content != nil,
            slots[slot].hash != hash || compareBytes(self.name(of: slots[slot][0].key), name) != 0
        {
            slot = (slot + 1) & (slots.count - 1)
        }
        return (slots[slot], Spot(slot: slot, hash: hash))
    }

    subscript(spot: Spot) -> Group { slots[spot.slot] }

    /// Starts loading the groups of keys into the CPU cache, with their oldest and newest entries.
    /// Each pass follows the pointers that the one before has loaded, so the misses overlap.
    func prefetch(_ keys: UnsafeBufferPointer<Bytes>) {
        withUnsafeTemporaryAllocation(of: Group.self, capacity: keys.count) { found in
            let mask = slots.count - 1
            for index in keys.indices {
                let name = name(of: keys[index])
                let hash = hasher.key(name.baseAddress ?? emptyBytes, name.count).hash
                found.initializeElement(at: index, to: Group(hash: hash))
                prefetchMemory(slots.baseAddress.unsafelyUnwrapped + (Int(hash) & mask))
            }
            for index in found.indices {
                var slot = Int(found[index].hash) & mask
                while slots[slot].content != nil, slots[slot].hash != found[index].hash {
                    slot = (slot + 1) & mask
                }
                let group = slots[slot]
                found[index] = group
                guard let content = group.content else { continue }
                prefetchMemory(content)
                prefetchMemory(content + 64)
                guard group.capacity > 0 else { continue }
                prefetchMemory(group.members + group.count / 2)
                prefetchMemory(group.members + (group.count - 1))
            }
            for group in found where group.capacity > 0 {
                group.members[0].entry.prefetch()
                group.members[group.count - 1].entry.prefetch()
            }
        }
    }

    /// Visits the entries in no particular order.
    func forEach(_ body: (StoreEntry) -> Void) {
        for slot in slots.indices {
            if let ahead = slots[(slot + prefetchDistance) & (slots.count - 1)].content {
                prefetchMemory(ahead)
            }
            let group = slots[slot]
            for index in 0..<group.count { body(group[index]) }
        }
    }

    // MARK: Writing

    /// Adds an entry at the index that `search` returned, to a group below `membersMax`.
    @inline(__always)
    mutating func insert(_ entry: StoreEntry, at index: Int, in spot: Spot) {
        guard slots[spot.slot].content == nil else { return addMember(entry, at: index, in: spot) }
        slots[spot.slot] = Group(content: entry.header, hash: spot.hash, size: 1)
        groupCount += 1
        if groupCount > slots.count / 4 * 3 { resize(to: 2 * slots.count) }
    }

    private mutating func addMember(_ entry: StoreEntry, at index: Int, in spot: Spot) {
        var group = slots[spot.slot]
        precondition(
            !group.isElsewhere && group.count < Self.membersMax && index <= group.count,
            "the group has no such place")
        if group.size >= group.capacity { reserve(max(2 * group.count, 4), in: &group) }
        let target = group.members + index
        (target + 1).moveInitialize(from: target, count: group.count - index)
        target.initialize(to: member(entry))
        group.size += 1
        slots[spot.slot] = group
    }

    private func member(_ entry: StoreEntry) -> Member {
        Member(order: Self.order(of: entry.key, after: name(of: entry.key).count), entry: entry)
    }

    private mutating func reserve(_ capacity: Int, in group: inout Group) {
        let members = UnsafeMutablePointer<Member>.allocate(capacity: capacity)
        if group.capacity == 0 {
            members.initialize(to: member(group[0]))
        } else {
            members.moveInitialize(from: group.members, count: group.count)
            freeMembers(of: group)
        }
        memberBytes += Self.byteCount(ofMembers: capacity)
        group.content = UnsafeMutableRawPointer(members)
        group.capacity = UInt16(capacity)
    }

    /// Includes the allocator's overhead.
    private static func byteCount(ofMembers count: Int) -> Int {
        MemoryLayout<Member>.stride * count + 16
    }

    private mutating func freeMembers(of group: Group) {
        guard group.capacity > 0 else { return }
        memberBytes -= Self.byteCount(ofMembers: Int(group.capacity))
        group.members.deallocate()
    }

    /// Frees an entry, and stores one with the same key in its place.
    @inline(__always)
    mutating func replace(at index: Int, in spot: Spot, with entry: StoreEntry) {
        let group = slots[spot.slot]
        group[index].free()
        guard group.capacity > 0 else {
            return slots[spot.slot].content = UnsafeMutableRawPointer(entry.header)
        }
        group.members[index] = Member(order: group.members[index].order, entry: entry)
    }

    /// Frees an entry, or with index 0 the marker of a group that is elsewhere.
    mutating func remove(at index: Int, in spot: Spot) {
        var group = slots[spot.slot]
        group[index].free()
        guard group.size > 1 else {
            freeMembers(of: group)
            return vacate(spot.slot)
        }
        let target = group.members + index
        target.moveInitialize(from: target + 1, count: group.count - index - 1)
        group.size -= 1
        if group.count < group.capacity / 8 { reserve(Int(group.capacity) / 4, in: &group) }
        slots[spot.slot] = group
    }

    /// Hands a group's entries to `body` in order, and leaves a marker in their place.
    mutating func moveElsewhere(_ spot: Spot, _ body: (StoreEntry) -> Void) {
        let group = slots[spot.slot]
        let marker = StoreEntry(key: name(of: group[0].key), value: nil)
        for index in 0..<group.count { body(group[index]) }
        freeMembers(of: group)
        slots[spot.slot] = Group(content: marker.header, hash: group.hash)
    }

    private mutating func vacate(_ slot: Int) {
        let mask = slots.count - 1
        var hole = slot
        var next = (slot + 1) & mask
        // Later groups move up unless that would put them before their first slot.
        while slots[next].content != nil {
            if (next - Int(slots[next].hash)) & mask >= (next - hole) & mask {
                slots[hole] = slots[next]
                hole = next
            }
            next = (next + 1) & mask
        }
        slots[hole] = Group()
        groupCount -= 1
        if groupCount < slots.count / 16, slots.count > 1024 { resize(to: slots.count / 4) }
    }

    private mutating func resize(to size: Int) {
        let old = slots
        let mask = size - 1
        slots = Self.makeSlots(size)
        for moved in old where moved.content != nil {
            var slot = Int(moved.hash) & mask
            while slots[slot].content != nil { slot = (slot + 1) & mask }
            slots[slot] = moved
        }
        old.deallocate()
    }

    /// - Parameter freeingEntries: false if the caller has taken them.
    mutating func removeAll(freeingEntries: Bool) {
        Self.free(slots, withEntries: freeingEntries)
        slots = Self.makeSlots(Self.slotsMin)
        groupCount = 0
        memberBytes = 0
    }
}
