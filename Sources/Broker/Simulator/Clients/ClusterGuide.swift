internal import MillraceBase
internal import MillraceProtocol

/// A partition as clients name it.
struct PartitionID: Hashable, Comparable, CustomStringConvertible {
    var topic: String
    var index: Int32
    var description: String { "\(topic)-\(index)" }
    static func < (a: Self, b: Self) -> Bool { (a.topic, a.index) < (b.topic, b.index) }
}

/// What clients know of the cluster: who leads which partition, by the newest epoch that they were
/// told (KIP-320).
final class ClusterGuide {
    struct Leader {
        var node: Int
        var epoch: Int32
    }

    private unowned let world: World
    private let links: ClientLinks
    private var leaders: [PartitionID: Leader] = [:]
    private var isAsking = false

    init(_ world: World) { (self.world, links) = (world, ClientLinks(world, timeout: 500_000_000)) }

    /// Nil while there is none, or none is known.
    func leader(of partition: PartitionID) -> Leader? {
        leaders[partition].flatMap { $0.node < 0 ? nil : $0 }
    }

    /// What is known may be wrong.
    func refresh() {
        guard !isAsking else { return }
        isAsking = true
        let node = Int.random(in: world.nodes.indices, using: &world.random)
        var request = MetadataRequest()
        request.topics = nil
        request.allowAutoTopicCreation = false
        links.ask(node, request, .metadata, version: 12, as: MetadataResponse.self) {
            [unowned self] answer, _ in
            for topic in answer?.topics ?? [] { note(topic) }
            world.timeline.after(20_000_000) { [weak self] in self?.isAsking = false }
        }
    }

    private func note(_ topic: MetadataResponse.Topic) {
        guard let name = topic.name, topic.errorCode == 0 else { return }
        for partition in topic.partitions {
            let id = PartitionID(topic: name, index: partition.partitionIndex)
            guard partition.leaderEpoch >= leaders[id]?.epoch ?? -1 else { continue }
            leaders[id] = Leader(
                node: Int(partition.leaderId) - 1, epoch: partition.leaderEpoch)
        }
    }
}
