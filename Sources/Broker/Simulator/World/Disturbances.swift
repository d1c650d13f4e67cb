internal import Metadata
internal import MillraceBase

/// Brings the faults over a cluster that a seed has planned, and takes them away in the end.
final class Disturbances {
    unowned let world: World
    private(set) var isOver = false
    /// The broker epoch that a node had when its host died: it counts as failed until it is back in
    /// every ISR with a newer one.
    private var lost: [NodeID: Int64] = [:]
    /// Of its own: with whatever is added here, all else befalls a seed as before.
    private var clockRandom: SeededGenerator

    init(_ world: World, seed: UInt64) {
        self.world = world
        clockRandom = SeededGenerator(seed: ~seed)
    }

    /// - Parameter end: when `end` will be called.
    func begin(until end: Int64) {
        world.network.ambush = { [unowned self] in ambush($0, from: $1) }
        schedule()
        setClocks()
        scheduleStorageFault()
        schedulePowerCuts(before: end)
    }

    /// Now and then a host's wall clock jumps.
    private func setClocks() {
        let delay = Int64.random(in: 0...20_000 * Plan.ms, using: &clockRandom)
        world.timeline.after(delay) { [weak self] in
            guard let self, !isOver else { return }
            let node = clockRandom.pick(world.nodes)
            node.setClock(offsetMs: world.plan.clockOffsetMs(using: &clockRandom))
            setClocks()
        }
    }

    private func schedule() {
        let delay = world.plan.faults.pause(using: &world.random)
        world.timeline.after(delay) { [weak self] in
            guard let self, !isOver else { return }
            if let fault = world.plan.faults.fault(using: &world.random) {
                inflict(fault, on: victim())
            }
            schedule()
        }
    }

    /// All that is wrong is mended, but for what takes its time.
    func end() {
        isOver = true
        world.record.note("heal")
        world.plan.calm()
        world.network.ambush = nil
        for from in world.nodes {
            for to in world.nodes { world.network.cut(from: from.host, to: to.host, until: 0) }
            from.process?.resume()
            from.process?.sampleSpace(usable: .max)
            mend(from)
            from.boot()
        }
    }

    /// Often the controller, as what befalls it costs most, or who has come back last.
    private func victim() -> SimulatedNode {
        let any = world.nodes[Int.random(in: world.nodes.indices, using: &world.random)]
        switch world.random.next() % 4 {
        case 0: return world.nodes.first { $0.process?.isController == true } ?? any
        case 1: return world.nodes.max { $0.startedAt < $1.startedAt } ?? any
        default: return any
        }
    }

    private func length() -> Int64 { world.plan.faults.length(using: &world.random) }

    func inflict(_ fault: Fault, on node: SimulatedNode) {
        let now = world.timeline.now
        switch fault {
        case .kill: kill(node, for: length())
        case .killAll: for node in world.nodes { kill(node, for: length()) }
        case .crash: crash(node, for: length())
        case .loseDisk:
            guard let node = ([node] + world.nodes).first(where: mayLoseDisk) else { return }
            crash(node, for: length(), withDisk: true)
        case .breakDisk, .fillDisk: spoilDisk(of: node, by: fault)
        case .flipBits:
            guard let node = ([node] + world.nodes).first(where: mayLoseDisk) else { return }
            spoilDisk(of: node, by: fault)
        case .pause: node.pause(until: now + length())
        case .stop:
            node.stop()
            world.timeline.after(length() + 1000 * Plan.ms) { [weak self] in
                // It may have been too busy with others to end by itself.
                if self?.isOver == false { node.kill() }
                node.boot()
            }
        case .isolate:
            let end = now + length()
            world.record.note("isolate \(node.id)")
            for peer in world.nodes where peer !== node {
                world.network.cut(from: node.host, to: peer.host, until: end)
                world.network.cut(from: peer.host, to: node.host, until: end)
            }
        case .cutOneWay:
            let (end, isDeaf) = (now + length(), Bool.random(using: &world.random))
            world.record.note("drop traffic \(isDeaf ? "to" : "from") \(node.id)")
            for peer in world.nodes where peer !== node && world.random.next() % 3 > 0 {
                let (from, to) = isDeaf ? (peer, node) : (node, peer)
                world.network.cut(from: from.host, to: to.host, until: end)
            }
        case .cutPair: cut(node, victim(), until: now + length())
        case .split:
            let end = now + length()
            let isLeft = world.nodes.map { _ in Bool.random(using: &world.random) }
            world.record.note("partition the network \(isLeft)")
            for from in world.nodes.indices {
                for to in world.nodes.indices where isLeft[from] != isLeft[to] {
                    world.network.cut(from: from, to: to, until: end)
                }
            }
        }
    }

    func kill(_ node: SimulatedNode, for time: Int64) {
        guard node.process != nil else { return }
        node.kill()
        world.timeline.after(time) { node.boot() }
    }

    /// - Returns: whether that may befall it now.
    @discardableResult
    func crash(_ node: SimulatedNode, for time: Int64, withDisk: Bool = false) -> Bool {
        let mayLose = withDisk || !world.plan.syncsRecords
        guard mayLose ? mayCrash(node) : node.process != nil else { return false }
        if mayLose { noteLoss(of: node) }
        if withDisk { node.loseDisk() } else { node.losePower() }
        world.timeline.after(time) { node.boot() }
        return true
    }

    func noteLoss(of node: SimulatedNode) {
        lost[node.id] = world.metadata.newest?.brokers[node.id]?.epoch ?? -1
    }

    /// Somebody sees to the disk after a while; until then the node does not start again.
    private func spoilDisk(of node: SimulatedNode, by fault: Fault) {
        guard node.process != nil, node.spoiledBy == nil else { return }
        switch fault {
        case .fillDisk: break
        // What it holds is not to be relied on from now on.
        case .breakDisk: guard mayCrash(node) else { return }
        default: guard mayLoseDisk(node) else { return }
        }
        if fault != .fillDisk { noteLoss(of: node) }
        node.spoilDisk(by: fault)
        world.timeline.after(length() + 200 * Plan.ms) { [weak self] in self?.mend(node) }
    }

    private func mend(_ node: SimulatedNode) {
        guard let fault = node.spoiledBy else { return }
        if fault != .fillDisk { noteLoss(of: node) }
        node.mendDisk()
        node.boot()
    }

    func cut(_ node: SimulatedNode, _ peer: SimulatedNode, until end: Int64) {
        world.record.note("drop traffic between \(node.id) and \(peer.id)")
        world.network.cut(from: node.host, to: peer.host, until: end)
        world.network.cut(from: peer.host, to: node.host, until: end)
    }

    /// At most `min.insync.replicas` − 1 replicas of a partition may have lost records at a time:
    /// beyond that acknowledged records may be gone, by design.
    func mayCrash(_ node: SimulatedNode) -> Bool {
        guard node.process != nil, let image = world.metadata.newest else { return false }
        lost = lost.filter { !isBack($0.key, since: $0.value, image) }
        return lost.count < world.plan.minInSync - 1 + (lost[node.id] == nil ? 0 : 1)
    }

    /// Whose disk was lost before may lose it again.
    private func mayLoseDisk(_ node: SimulatedNode) -> Bool {
        // After a power cut of all unsynced hosts, a lost disk needs an election by an operator.
        world.plan.syncsRecords && mayCrash(node) && world.seats.renew(node.host)
    }

    private func isBack(_ node: NodeID, since epoch: Int64, _ image: ClusterImage) -> Bool {
        guard let broker = image.brokers[node], broker.epoch > epoch, !broker.isFenced,
            !world.nodes.contains(where: { $0.id == node && $0.isDoubtful })
        else { return false }
        return image.topics.allSatisfy { _, topic in
            topic.partitions.allSatisfy { !$0.replicas.contains(node) || $0.isr.contains(node) }
        }
    }
}
