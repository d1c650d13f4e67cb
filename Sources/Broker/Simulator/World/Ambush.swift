internal import BrokerProtocol
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol

// The moments that matter are short: chance alone would hardly ever meet them.
extension Disturbances {
    /// - Returns: how long what a node sends is held up, while something happens to others.
    func ambush(_ frame: [UInt8], from host: Int) -> Int64 {
        guard frame.count > 1, frame[0] == 0 else { return 0 }
        guard host != world.clients else { return delay(ofClients: frame) }
        switch ApiKey(rawValue: Int16(frame[1])) {
        case .brokerRegistration where world.plan.faults.isAmbush(using: &world.random):
            // It dies before it knows that it is registered.
            strike(world.nodes[host], after: time(in: 0...50))
            return 0
        case .alterPartition where world.plan.faults.isAmbush(using: &world.random):
            guard let joining = joiner(in: frame) else { return 0 }
            return ambush(joining, of: world.nodes[host])
        // A fetch is read when the next life of who sent it has joined.
        case .fetch
        where world.random.next() % 256 == 0 && world.plan.faults.isAmbush(using: &world.random):
            strike(world.nodes[host], after: 0)
            return time(in: 50...1000)
        // The end of a transaction is told before all have the decision, and who decided falls.
        case .writeTxnMarkers where world.plan.faults.isAmbush(using: &world.random):
            let peers = world.nodes.filter { $0.host != host }
            guard let peer = peers.randomElement(using: &world.random) else { return 0 }
            cut(world.nodes[host], peer, until: world.timeline.now + time(in: 200...1000))
            strike(world.nodes[host], after: time(in: 10...60))
            return 0
        default: return 0
        }
    }

    /// A record of a transaction comes when its producer has given it up.
    private func delay(ofClients frame: [UInt8]) -> Int64 {
        guard world.plan.workload == .transactions, frame[1] == ApiKey.produce.rawValue,
            world.random.next() % 100 == 0
        else { return 0 }
        return time(in: 2000...2200)
    }

    /// A leader asks for somebody who has all its records, and has them no more when the controller
    /// reads of it.
    private func ambush(_ joining: SimulatedNode, of leader: SimulatedNode) -> Int64 {
        let now = world.timeline.now
        if Bool.random(using: &world.random) {
            // Its next life is there before, and has not heard the leader yet.
            let held = time(in: 20...1000)
            strike(joining, after: time(in: 0...10))
            cut(leader, joining, until: now + held + time(in: 0...100))
            return held
        }
        // The question was repeated, granted, and is out of date.
        let held = time(in: 2000...6000)
        world.timeline.after(time(in: 2000...2500)) { [weak self] in
            if self?.isOver == false {
                self?.cut(leader, joining, until: now + held + 50 * Plan.ms)
            }
        }
        return held
    }

    private func time(in range: ClosedRange<Int64>) -> Int64 {
        Plan.ms * Int64.random(in: range, using: &world.random)
    }

    /// The node falls, and is back at once.
    private func strike(_ node: SimulatedNode, after delay: Int64) {
        let (pause, loses) = (time(in: 1...20), Bool.random(using: &world.random))
        world.timeline.after(delay) { [weak self] in
            guard let self, !isOver else { return }
            if !loses || !crash(node, for: pause) { kill(node, for: pause) }
        }
    }

    /// Whom a question would have in an ISR that it is not in.
    private func joiner(in frame: [UInt8]) -> SimulatedNode? {
        for topic in ISRQuestion(frame)?.request.topics ?? [] {
            let image = world.metadata.newest?.topics[TopicID(topic.topicId)]
            for partition in topic.partitions {
                guard let isr = image?[partition: partition.partitionIndex]?.isr else { continue }
                let joining = partition.newIsrWithEpochs.first {
                    !isr.contains(NodeID($0.brokerId))
                }
                if let joining { return world.nodes.first { $0.id == NodeID(joining.brokerId) } }
            }
        }
        return nil
    }
}
