internal import MillraceStreams

/// Paces an operator that moves entries between a table and a store, so that memory never holds
/// both in full.
struct SpillPortion {
    private let memory: LaneMemory?
    private var bytes = 0

    init(_ memory: LaneMemory?) { self.memory = memory }

    /// Call it after each entry, when no store is being read.
    mutating func didMove(_ count: Int) {
        bytes += count + 64
        guard bytes >= 256 << 10 else { return }
        bytes = 0
        memory?.relieve()
    }
}
