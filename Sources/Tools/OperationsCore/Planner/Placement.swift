internal import MillraceClientCore

/// The replica assignment that the planner edits. Brokers, racks and partitions are indices.
///
/// Brokers without a rack form one rack. A broker is *open* if it may get new replicas.
struct Placement {
    let layout: ClusterLayout
    /// The registered brokers, then unregistered ones that are still named as replicas.
    private(set) var ids: [Int32]
    private(set) var isOpen: [Bool]
    private(set) var replicas: [[Int]] = []
    /// The number of replicas on each broker.
    private(set) var loads: [Int] = []
    private var racks: [Int]
    private var freeBytes: [Int64]

    init(_ layout: ClusterLayout) {
        self.layout = layout
        let names = layout.brokers.map(\.rack)
        ids = layout.brokers.map(\.id)
        isOpen = layout.brokers.map(\.acceptsReplicas)
        racks = names.map { names.firstIndex(of: $0) ?? 0 }
        freeBytes = layout.brokers.map { $0.freeBytes ?? .max / 2 }
        var indices = Dictionary(zip(ids, 0...)) { first, _ in first }
        for partition in layout.partitions {
            for id in partition.replicas where indices[id] == nil {
                indices[id] = ids.count
                racks.append(ids.count)
                ids.append(id)
                isOpen.append(false)
                freeBytes.append(0)
            }
            replicas.append(partition.replicas.compactMap { indices[$0] })
        }
        loads = Array(repeating: 0, count: ids.count)
        for broker in replicas.joined() { loads[broker] += 1 }
    }

    var openBrokers: [Int] { ids.indices.filter { isOpen[$0] } }

    /// The brokers of a partition, by ID.
    func target(of partition: Int) -> [Int32] { replicas[partition].map { ids[$0] } }

    /// The number of a partition's replicas in the rack of `broker`.
    func rackCount(_ partition: Int, at broker: Int) -> Int {
        var count = 0
        for replica in replicas[partition] where racks[replica] == racks[broker] { count += 1 }
        return count
    }

    /// Whether a replica can move without making the partition's rack spread worse.
    func canMove(_ partition: Int, from source: Int, to target: Int) -> Bool {
        let current = replicas[partition]
        return current.contains(source) && !current.contains(target)
            && (racks[source] == racks[target]
                || rackCount(partition, at: source) > rackCount(partition, at: target))
    }

    /// The best open broker for another replica: by rack spread, then disk space, then load.
    func bestBroker(for partition: Int) -> Int? {
        let bytes = layout.partitions[partition].bytes
        var best: (broker: Int, rank: (Int, Int, Int))?
        // Ties go to a different broker for each partition.
        for step in ids.indices {
            let broker = (partition + step) % ids.count
            guard isOpen[broker], !replicas[partition].contains(broker) else { continue }
            let rank = (
                rackCount(partition, at: broker), freeBytes[broker] < bytes ? 1 : 0, loads[broker]
            )
            if best.map({ rank < $0.rank }) ?? true { best = (broker, rank) }
        }
        return best?.broker
    }

    mutating func close(_ broker: Int) { isOpen[broker] = false }

    mutating func insert(_ broker: Int, into partition: Int, at position: Int) {
        replicas[partition].insert(broker, at: position)
        loads[broker] += 1
        freeBytes[broker] -= layout.partitions[partition].bytes
    }

    /// Removes a replica. Its disk space stays in use until the move is complete.
    /// - Returns: The replica's position.
    @discardableResult
    mutating func remove(_ broker: Int, from partition: Int) -> Int {
        guard let position = replicas[partition].firstIndex(of: broker) else { return 0 }
        replicas[partition].remove(at: position)
        loads[broker] -= 1
        return position
    }

    mutating func move(_ partition: Int, from source: Int, to target: Int) {
        insert(target, into: partition, at: remove(source, from: partition))
    }

    /// Makes a replica the preferred leader.
    mutating func prefer(_ broker: Int, in partition: Int) {
        guard let position = replicas[partition].firstIndex(of: broker) else { return }
        replicas[partition].swapAt(0, position)
    }

    /// Moves replicas out of a partition's fullest racks until its spread cannot be improved.
    mutating func spreadOverRacks(_ partition: Int) {
        while let source = crowdedReplica(of: partition), let target = bestBroker(for: partition),
            rackCount(partition, at: source) > rackCount(partition, at: target) + 1
        {
            move(partition, from: source, to: target)
        }
    }

    /// The replica on the most loaded open broker of the fullest rack, if that rack has several.
    private func crowdedReplica(of partition: Int) -> Int? {
        replicas[partition].lazy.filter { isOpen[$0] && rackCount(partition, at: $0) > 1 }.max {
            (rackCount(partition, at: $0), loads[$0]) < (rackCount(partition, at: $1), loads[$1])
        }
    }
}
