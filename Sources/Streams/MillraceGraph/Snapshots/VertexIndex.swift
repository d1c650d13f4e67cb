/// Numbers vertex IDs in the order of their insertion, with open addressing.
struct VertexIndex {
    private(set) var ids: [Int64] = []
    /// An index into `ids`, or `.max` for a free slot. At least half of the slots are free.
    private var slots: [UInt32] = []
    private var shift: UInt64 = 0
    /// Prevents crafted collisions. No result depends on it.
    private let seed = UInt64.random(in: .min ... .max)

    /// - Parameter ids: Distinct IDs.
    init(_ ids: [Int64] = []) {
        self.ids = ids
        rebuild()
    }

    var byteCount: Int { 8 * ids.count + 4 * slots.count }

    private mutating func rebuild() {
        let bits = Int.bitWidth - (2 * max(ids.count, 4)).leadingZeroBitCount
        (slots, shift) = ([UInt32](repeating: .max, count: 1 << bits), UInt64(64 - bits))
        for (index, id) in ids.enumerated() { slots[slot(of: id)] = UInt32(index) }
    }

    /// The slot that has an ID, or the free slot where it belongs.
    @inline(__always)
    private func slot(of id: Int64) -> Int {
        var slot = Int(truncatingIfNeeded: Buckets.mix(UInt64(bitPattern: id) ^ seed) &>> shift)
        while slots[slot] != .max, ids[Int(slots[slot])] != id {
            slot = (slot &+ 1) & (slots.count &- 1)
        }
        return slot
    }

    /// The index of an ID, or `.max` if it is absent.
    @inline(__always)
    subscript(id: Int64) -> UInt32 { slots[slot(of: id)] }

    mutating func insert(_ id: Int64) {
        let slot = slot(of: id)
        guard slots[slot] == .max else { return }
        slots[slot] = UInt32(ids.count)
        ids.append(id)
        if 2 * ids.count >= slots.count { rebuild() }
    }
}
