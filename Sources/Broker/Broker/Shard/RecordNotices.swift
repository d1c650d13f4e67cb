internal import Synchronization

/// What the shards of a node report about their records to `cluster health`. Safe on any thread.
package final class RecordNotices: Sendable {
    /// The most texts of one kind that a node reports.
    private static let countMax = 20

    private let heldByShard = Mutex<[Int: [String]]>([:])
    private let damagedByShard = Mutex<[Int: [String]]>([:])

    package init() {}

    /// As `NodeStatus.heldRecords`.
    var held: [String] { heldByShard.withLock { Self.merged($0) } }
    /// As `NodeStatus.damagedRecords`.
    var damaged: [String] { damagedByShard.withLock { Self.merged($0) } }

    func setHeld(_ texts: [String], of shard: Int) { heldByShard.withLock { $0[shard] = texts } }

    func setDamaged(_ texts: [String], of shard: Int) {
        damagedByShard.withLock { $0[shard] = texts }
    }

    private static func merged(_ texts: [Int: [String]]) -> [String] {
        Array(texts.sorted { $0.key < $1.key }.flatMap(\.value).prefix(countMax))
    }
}
