/// The unfinished operations of each connection, so that closing one connection does not scan the
/// operations of all others. A connection's operations must be removed before its slot is reused.
struct ConnectionOperations {
    /// Each list is bounded by the limit of pending requests per connection.
    private var bySlot: [[UInt64]] = []

    /// The operations in the order in which they were added.
    subscript(key: ConnectionKey) -> [UInt64] {
        Int(key.slot) < bySlot.count ? bySlot[Int(key.slot)] : []
    }

    mutating func add(_ id: UInt64, of key: ConnectionKey) {
        while bySlot.count <= Int(key.slot) { bySlot.append([]) }
        bySlot[Int(key.slot)].append(id)
    }

    mutating func remove(_ id: UInt64, of key: ConnectionKey) {
        guard let index = self[key].firstIndex(of: id) else { return }
        bySlot[Int(key.slot)].remove(at: index)
    }
}
