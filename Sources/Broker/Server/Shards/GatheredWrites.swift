internal import Replication
internal import Storage

/// The small appends of one turn of a shard's loop, grouped by partition. Each group is written
/// with one system call before the turn ends, so no request waits for a later one.
struct GatheredWrites {
    /// Bounds the memory, the files that stay open, and the linear search for a partition.
    private static let partitionsMax = 32

    /// The partition of each run that is in use.
    private(set) var slots: [PartitionSlot] = []
    /// Runs beyond `slots.count` are empty and kept for their memory.
    private(set) var runs: [AppendRun] = []

    var isEmpty: Bool { slots.isEmpty }

    /// Adds an append with a copy of its batch.
    /// - Returns: false if the gathered appends must be written first, or the append is not one
    ///   that `AppendRun` accepts.
    mutating func add(
        _ append: StagedAppend, _ batch: UnsafeRawBufferPointer, to slot: PartitionSlot
    ) -> Bool {
        if let index = slots.firstIndex(where: { $0.index == slot.index }) {
            return runs[index].add(append, batch)
        }
        guard slots.count < Self.partitionsMax else { return false }
        if runs.count == slots.count { runs.append(AppendRun()) }
        guard runs[slots.count].add(append, batch) else { return false }
        slots.append(slot)
        return true
    }

    mutating func removeAll() {
        for index in slots.indices { runs[index].removeAll() }
        slots.removeAll(keepingCapacity: true)
    }
}
