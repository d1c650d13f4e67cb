internal import Broker
internal import MillraceBase
internal import MillraceProtocol
internal import Raft

/// A rule that a run has broken.
package struct Violation: Error, CustomStringConvertible {
    package var rule: String
    package var details: String
    package var description: String { "invariant violated: \(rule): \(details)" }
}

/// All that a run consists of: time, the network, hosts with their nodes. One thread, one seed.
final class World {
    let timeline = Timeline()
    var plan: Plan
    var random: SeededGenerator
    private(set) var violation: Violation?
    private(set) var nodes: [SimulatedNode] = []
    private(set) lazy var network = Network(self, hosts: plan.nodes + 1)
    private(set) lazy var metadata = MetadataHistory(self)
    private(set) lazy var proofs = ProofHistory(self)
    private(set) lazy var logs = LogHistory(self)
    private(set) lazy var replicas = ReplicaHistory(self)
    private(set) lazy var store = SimulatedStore(self)
    lazy var seats = Seats(voters: min(plan.nodes, 5))
    private(set) lazy var record = Record(self, trace: trace)
    /// One for all shards, as nobody reads them.
    lazy var metrics = NodeMetrics().shard(
        apis: HandlerTable.all.map { ($0.api.rawValue, $0.api.name) })
    let brokenRules: BrokenRules
    /// Whether controllers were restored from a backup, so that the metadata has two histories.
    var isRestored = false
    /// The names of partitions with a flipped bit that no client has read again.
    var flippedPartitions: [String] = []
    private let trace: ((String) -> Void)?

    init(seed: UInt64, nodes: Int?, breaking rules: BrokenRules, trace: ((String) -> Void)?) {
        brokenRules = rules
        var random = SeededGenerator(seed: seed)
        plan = Plan(nodes: nodes, random: &random)
        (self.random, self.trace) = (random, trace)
    }

    /// The host of all clients.
    var clients: Int { plan.nodes }

    /// Whether a fetch may fail because of a damaged batch.
    var hasDamagedDisk: Bool { nodes.contains(where: \.isDamaged) }

    /// The first rule that is broken ends the run.
    func violated(_ rule: String, _ details: String) {
        guard violation == nil else { return }
        violation = Violation(rule: rule, details: details)
        record.note("invariant violated: \(rule): \(details)")
    }

    /// Creates, formats and starts the nodes.
    func startNodes() throws {
        for host in 0..<plan.nodes { nodes.append(try SimulatedNode(self, host: host)) }
        let voters = nodes.prefix(plan.controllers ?? 5).map { node in
            Voter(
                key: ReplicaKey(id: node.id, directory: node.directoryID),
                endpoints: [
                    Endpoint(
                        name: "CONTROLLER", host: SimulatedNode.name(node.host),
                        port: SimulatedNode.controllerPort)
                ])
        }
        for node in nodes {
            try node.format(voters: plan.nodes > 1 ? voters : [])
            node.boot()
        }
    }

    func address(host: String, port: UInt16) -> SocketAddress? {
        nodes.indices.first { SimulatedNode.name($0) == host }
            .map { SocketAddress(host: $0, port: port) }
    }

    /// Lets things happen until then, or until a rule is broken.
    func run(until end: Int64) {
        while violation == nil, timeline.step(before: end) {}
        record.drain()
    }
}
