internal import MillraceBase
internal import MillraceProtocol

/// Chooses the brokers of new partitions.
struct ReplicaPlacer {
    let image: ClusterImage
    /// Whether brokers with low disk space may be used. Coordinators cannot work without their
    /// topics, which are small.
    var usesLowDisks = false

    /// Leaders go round the active brokers, from a random one on, and from rack to rack. The other
    /// replicas lie in racks that the partition has fewest of; where each round finds them moves
    /// on, so that a broker's load falls to all others when it dies. Fenced brokers are taken when
    /// there are not enough others, and are not in the ISR.
    func place(
        partitions: Int, replicas: Int, using random: inout some RandomNumberGenerator
    ) throws(Refusal) -> [PartitionImage] {
        let prefix = "Unable to replicate the partition \(replicas) time(s): "
        let uncordoned = image.brokers.map(\.value).filter { !image.isCordoned($0.id) }
        let brokers = uncordoned.filter { usesLowDisks || !$0.isLowOnDisk }
        if replicas > brokers.count, replicas <= uncordoned.count {
            let low = uncordoned.filter(\.isLowOnDisk).map { "\($0.id.rawValue)" }
            throw Refusal(
                .invalidReplicationFactor,
                prefix + "Broker(s) \(low.joined(separator: ", ")) have less free disk space than "
                    + "millrace.disk.min.free.bytes. Free disk space or lower that setting.")
        }
        guard replicas <= brokers.count else {
            throw Refusal(
                .invalidReplicationFactor,
                prefix + "The target replication factor of \(replicas) cannot be reached because "
                    + "only \(brokers.count) broker(s) are registered or some brokers have all "
                    + "their log directories cordoned.")
        }
        let active = Self.turn(brokers.filter { image.isActive($0.id) })
        guard !active.isEmpty else {
            throw Refusal(
                .invalidReplicationFactor, prefix + "All brokers are currently fenced.")
        }
        let others = Self.turn(brokers.filter { !image.isActive($0.id) })
        let start = Int.random(in: 0..<active.count, using: &random)
        let racks = rackNumbers(of: active)
        return (0..<partitions).map { index in
            var chosen = spread(active, racks, replicas: replicas, from: start, turn: index)
            for step in 0..<(replicas - chosen.count) {
                chosen.append(others[(index + step) % others.count])
            }
            return partition(chosen)
        }
    }

    /// The racks of brokers, each by a number below the brokers' count.
    private func rackNumbers(of brokers: [NodeID]) -> [Int] {
        var numbers: [String: Int] = [:]
        return brokers.map { broker in
            let name = image.brokers[broker]?.rack ?? ""
            let number = numbers[name] ?? numbers.count
            numbers[name] = number
            return number
        }
    }

    private func spread(
        _ active: [NodeID], _ racks: [Int], replicas: Int, from start: Int, turn: Int
    ) -> [NodeID] {
        let leader = (start + turn) % active.count
        var chosen = [active[leader]]
        var used = Array(repeating: 0, count: active.count)
        used[racks[leader]] = 1
        let count = active.count - 1
        // Places in `active`, from the leader on.
        var rest = (0..<count).map { step in
            (leader + 1 + (step + turn / active.count) % count) % active.count
        }
        while chosen.count < replicas, !rest.isEmpty {
            var best = 0
            for place in rest.indices where used[racks[rest[place]]] < used[racks[rest[best]]] {
                best = place
            }
            let next = rest.remove(at: best)
            used[racks[next]] += 1
            chosen.append(active[next])
        }
        return chosen
    }

    /// Checks an assignment that a client made.
    ///
    /// - Parameter replicas: how many the partitions before it have; nil for the first.
    func assign(
        _ ids: [Int32], partition index: Int32, replicas: Int?
    ) throws(Refusal) -> PartitionImage {
        try validate(ids)
        if let replicas, replicas != ids.count {
            throw Refusal(
                .invalidReplicaAssignment,
                Self.manualPrefix + "a partition with \(ids.count) replica(s), but this is not "
                    + "consistent with previous partitions, which have \(replicas) replica(s).")
        }
        let made = partition(ids.map(NodeID.init(_:)))
        guard !made.isr.isEmpty else {
            throw Refusal(
                .invalidReplicaAssignment,
                "All brokers specified in the manual partition assignment for partition \(index) "
                    + "are fenced or in controlled shutdown.")
        }
        return made
    }

    private static let manualPrefix = "The manual partition assignment includes "

    /// Requires at least one broker, and that each is registered and listed once.
    ///
    /// - Parameter existing: the partition's current replicas, which may be cordoned.
    func validate(_ ids: [Int32], existing: [NodeID] = []) throws(Refusal) {
        let prefix = Self.manualPrefix
        guard !ids.isEmpty else {
            throw Refusal(.invalidReplicaAssignment, prefix + "an empty replica list.")
        }
        var previous: Int32?
        for id in ids.sorted() {
            guard image.brokers.contains(NodeID(id)) else {
                throw Refusal(
                    .invalidReplicaAssignment,
                    prefix + "broker \(id), but no such broker is registered.")
            }
            guard previous != id else {
                throw Refusal(
                    .invalidReplicaAssignment, prefix + "the broker \(id) more than once.")
            }
            guard !image.isCordoned(NodeID(id)) || existing.contains(NodeID(id)) else {
                throw Refusal(
                    .invalidReplicaAssignment,
                    prefix + "broker \(id), but all its log directories are cordoned.")
            }
            previous = id
        }
    }

    private func partition(_ replicas: [NodeID]) -> PartitionImage {
        var partition = PartitionImage(
            replicas: replicas, directories: replicas.map(directory(of:)))
        let isr = replicas.filter { image.isActive($0) }
        if isr != replicas { partition.isr = isr }
        partition.leader = isr.first ?? .none
        return partition
    }

    /// The only log directory of a broker; with several the broker chooses and tells.
    func directory(of broker: NodeID) -> Uuid {
        guard let directories = image.brokers[broker]?.directories, directories.count == 1 else {
            return .zero
        }
        return directories[0]
    }

    /// The brokers in the order of their turn: one of each rack, then the next of each.
    private static func turn(_ brokers: [BrokerImage]) -> [NodeID] {
        var racks: PersistentMap<String, [NodeID]> = [:]
        for broker in brokers {
            racks.modify(broker.rack ?? "", default: []) { $0.append(broker.id) }
        }
        let most = racks.map(\.value.count).max() ?? 0
        return (0..<most).flatMap { round in
            racks.compactMap { round < $0.value.count ? $0.value[round] : nil }
        }
    }
}
