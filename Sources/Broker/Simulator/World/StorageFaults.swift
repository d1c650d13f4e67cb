internal import Broker
internal import MillraceBase
internal import Replication
internal import Storage

/// Faults of storage that a run adds to those that its seed has planned.
package enum StorageFaults: String, CaseIterable, Sendable {
    /// Records are not synced. A volume loses writes while the host keeps its boot id, or a power
    /// cut leaves a hole between two segments.
    case lostWrites = "lost-writes"
    /// All hosts lose power together, again and again.
    case powerCuts = "power-cuts"
    /// The free space of one node, or of several, falls into the reserve for a while.
    case fullDisks = "full-disks"
    /// Bits flip in the logs of one node at a time, and a reader starts again at their beginning.
    case flippedBits = "flipped-bits"
}

extension Disturbances {
    /// Schedules the next storage fault, if the run has any.
    func scheduleStorageFault() {
        guard let faults = world.plan.storageFaults else { return }
        let most: Int64 = faults == .powerCuts ? 15_000 : 4_000
        after(ms: 500...most) { [unowned self] in
            let node = world.random.pick(world.nodes)
            if faults == .powerCuts {
                cutPower(of: world.nodes)
            } else if faults == .flippedBits {
                inflict(.flipBits, on: node)
            } else if faults == .fullDisks {
                takeSpace(of: node)
            } else if world.plan.workload == .transactions, Bool.random(using: &world.random) {
                leaveHole(on: node, attempts: 2_000)
            } else {
                detachVolume(of: node)
            }
            scheduleStorageFault()
        }
    }

    private func after(ms range: ClosedRange<Int64>, _ body: @escaping () -> Void) {
        world.timeline.after(Plan.ms * Int64.random(in: range, using: &world.random)) {
            [weak self] in
            if self?.isOver == false { body() }
        }
    }

    /// Half of the time, the node keeps enough space to copy records as a follower.
    private func takeSpace(of node: SimulatedNode) {
        world.record.note("take the disk space of \(node.id)")
        node.process?.sampleSpace(usable: world.random.pick([1 << 20, 80 << 20]))

        after(ms: 100...8_000) { node.process?.sampleSpace(usable: .max) }
    }

    /// Stops a peer first, so that the node stays eligible to lead while it is down.
    private func detachVolume(of node: SimulatedNode) {
        let peer = world.random.pick(world.nodes)
        if peer !== node { kill(peer, for: 2_000 * Plan.ms) }
        after(ms: 1...1_000) { [unowned self] in
            guard mayCrash(node) else { return }
            noteLoss(of: node)
            node.detachVolume()
            after(ms: 1...500) { node.boot() }
        }
    }

    /// Waits until a compacted log has rolled a segment that is not synced yet. Then the power
    /// fails, and only the newer segment reaches the disk.
    private func leaveHole(on node: SimulatedNode, attempts: Int) {
        let logs = (node.process?.shards ?? []).flatMap(\.shard.replicas.all).map(\.log)
        let rolled = logs.first {
            $0.config.compacts && $0.flushedOffset < $0.activeBaseOffset
                && $0.activeBaseOffset < $0.endOffset
        }
        guard let rolled else {
            guard attempts > 0 else { return }
            return after(ms: 1...1) { [unowned self] in leaveHole(on: node, attempts: attempts - 1)
            }
        }
        guard mayCrash(node) else { return }
        noteLoss(of: node)
        node.crash(leavingHoleIn: rolled.name, before: rolled.activeBaseOffset)
        after(ms: 1...500) { node.boot() }
    }
}
