package import Broker
internal import MillraceBase
package import MillraceStreamCore

/// A whole cluster and its clients, from one seed: the production machines of every node in one
/// thread, in virtual time.
package final class Simulation {
    /// What came of a run.
    package struct Summary: Sendable {
        package var seed: UInt64
        package var nodes: Int
        package var seconds: Int
        /// Records, or transactions that were begun.
        package var acknowledged: Int
        package var read: Int
        package var commits: Int
        /// Partition offsets committed by the group that uses the consumer protocol.
        package var consumerGroupCommits: Int
        package var deadLetters: Int
        /// Reassignments that added a replica and completed.
        package var moves: Int
        /// Reassignments that were cancelled or replaced while they added a replica.
        package var abandonedMoves: Int
        /// Chunks that brokers downloaded from the remote store.
        package var downloads = 0
        package var frames: Int
        package var events: Int
        /// Of all that was sent: the same wherever the same happened.
        package var hash: UInt64
        package var violation: Violation?
        /// Records whose acceptance by the share group was confirmed.
        package var sharedRecords = 0
        /// Nil in a run without triggers.
        package var triggers: TriggerCounts?
    }

    private let seed: UInt64
    private let world: World
    private let histories: Histories
    private let load: Load
    /// Instead of the load, where clients write transactions.
    private let ledger: Ledger?
    /// Replaces the load in a run with connectors.
    private let connectors: ConnectorJob?
    /// Replaces the load in a run with triggers.
    private let triggers: TriggerJob?
    private let disturbances: Disturbances
    private let reassigner: SimulatedReassigner?
    private let consumerGroup: MixedGroup?
    private let shareGroup: SimulatedShareGroup?

    /// - Parameters:
    ///   - nodes: nil lets the seed choose.
    ///   - runsJob: whether there is a streaming job; nil lets the seed choose.
    ///   - hasTransactions: whether clients write transactions instead of single records.
    ///   - hasConnectors: whether a job with sources and sinks replaces all other clients.
    ///   - hasTriggers: whether a query that `CommitMachine` runs replaces all other clients.
    ///   - hasExecutors: whether that query runs in several processes.
    ///   - reassigns: whether partitions move. Even seeds also enable self-repair.
    ///   - tiers: whether topics are tiered.
    ///   - hasConsumerGroup: whether a group that uses the consumer protocol is added. It has no
    ///     effect with transactions, connectors or triggers.
    ///   - hasShareGroup: whether a share group is added, with the same restriction.
    ///   - rules: are broken on purpose.
    ///   - trace: is given a line for each thing that happens.
    package init(
        seed: UInt64, nodes: Int? = nil, runsJob: Bool? = nil, hasTransactions: Bool = false,
        hasConnectors: Bool = false, connectorBug: ConnectorBug? = nil,
        hasTriggers: Bool = false, hasExecutors: Bool = false, triggerBug: TriggerBug? = nil,
        storageFaults: StorageFaults? = nil, reassigns: Bool = false, tiers: Bool = false,
        hasConsumerGroup: Bool = false,
        hasShareGroup: Bool = false,
        breaking rules: BrokenRules = BrokenRules(),
        trace: ((String) -> Void)? = nil
    ) throws {
        self.seed = seed
        world = World(seed: seed, nodes: nodes, breaking: rules, trace: trace)
        if hasTransactions || hasConnectors || hasTriggers { world.plan.workload = .transactions }
        world.plan.expiresTransactionalIDs = hasTriggers && seed % 7 == 5
        world.plan.tiers = tiers
        world.plan.storageFaults = storageFaults
        (world.plan.reassigns, world.plan.repairs) = (reassigns, reassigns && seed % 2 == 0)
        reassigner = reassigns ? SimulatedReassigner(world) : nil
        histories = Histories(world)
        // Chosen without a draw: the other seeds do what they always did.
        if hasTransactions, seed % 8 == 6 { world.plan.faults.lastLonger() }
        world.plan.delaysMarkers = hasTransactions && seed % 16 == 5
        world.plan.delaysVerifications = hasTransactions && seed % 16 == 12
        if hasTransactions, seed % 16 == 13 { world.plan.faults.concentrate(on: .isolate) }
        let runsJob = runsJob ?? (seed % 5 == 3) && world.plan.workload == .records
        world.plan.hasAutomaticInterval = seed % 3 == 2
        world.plan.spillsJobState = seed % 40 == 38
        world.plan.hasConsumerGroup = hasConsumerGroup && world.plan.workload == .records
        consumerGroup = world.plan.hasConsumerGroup ? MixedGroup(world, histories, seed: seed) : nil
        world.plan.hasShareGroup = hasShareGroup && world.plan.workload == .records
        shareGroup = world.plan.hasShareGroup ? SimulatedShareGroup(world, histories) : nil
        load = try Load(world, histories, job: runsJob ? SimulatedJob.Variant(seed: seed) : nil)
        ledger = hasTransactions && !hasConnectors ? Ledger(world) : nil
        connectors = hasConnectors ? try ConnectorJob(world, bug: connectorBug) : nil
        triggers =
            hasTriggers
            ? try TriggerJob(world, seed: seed, hasExecutors: hasExecutors, bug: triggerBug) : nil
        disturbances = Disturbances(world, seed: seed)
        try world.startNodes()
    }

    private var clients: any SimulatedClients {
        if let triggers { return triggers }
        return if let connectors { connectors } else if let ledger { ledger } else { load }
    }

    private var isBehind: Bool {
        clients.isBehind || consumerGroup?.unconverged != nil || shareGroup?.unfinished != nil
    }

    /// Faults come for a while; then they are mended, and everyone must make progress.
    package func run(seconds: Int) -> Summary {
        var end = Int64(seconds) * 1_000_000_000
        let patience = Int64(world.plan.patienceMs) * Plan.ms
        let healing = min(end / 2, 12 * patience + 10_000 * Plan.ms)
        clients.begin()
        reassigner?.begin()
        consumerGroup?.begin()
        shareGroup?.begin()
        look()
        disturbances.begin(until: end - healing)
        world.run(until: end - healing)
        disturbances.end()
        reassigner?.stop()
        world.store.isFaulty = false
        clients.calm()
        consumerGroup?.calm()
        shareGroup?.calm()
        world.run(until: end - healing / 2)
        // Where followers fetch little at a time a new disk may need longer, the more the longer
        // the metadata log is; and the clients then.
        let latest = end + max(60_000_000_000, end / 2)
        var isWhole = world.metadata.missing == nil
        while !isWhole, end < latest {
            isWhole = world.metadata.missing == nil
            end += 5_000_000_000
            world.run(until: end - healing / 2)
        }
        clients.close()
        world.run(until: end)
        // So may what has piled up.
        for second in 1...60 where world.metadata.missing != nil || isBehind {
            world.run(until: end + Int64(second) * 1_000_000_000)
        }
        judge(since: end - healing / 2)
        defer { for node in world.nodes { node.process?.release() } }
        var summary = Summary(
            seed: seed, nodes: world.plan.nodes, seconds: seconds,
            acknowledged: connectors?.history.produced ?? ledger?.history.transactions.count
                ?? histories.acknowledged,
            read: connectors?.history.stored ?? ledger?.history.reads ?? histories.read,
            commits: ledger?.history.commits ?? load.commits,
            consumerGroupCommits: consumerGroup?.history.commits ?? 0,
            deadLetters: connectors?.history.deadLetters ?? 0,
            moves: world.metadata.reassignments.completed,
            abandonedMoves: world.metadata.reassignments.abandoned,
            downloads: world.store.downloads,
            frames: world.record.frames, events: world.timeline.count, hash: world.record.hash,
            violation: world.violation,
            sharedRecords: shareGroup?.history.accepted ?? 0)
        if let history = triggers?.history {
            (summary.acknowledged, summary.read) = (history.input.count, history.outputCount)
            (summary.commits, summary.triggers) = (Int(history.position.id), history.counts)
        }
        return summary
    }

    /// After healing everyone makes progress, and nothing that was promised is missing.
    private func judge(since calm: Int64) {
        // An unhealthy cluster also stops its clients, and the first violation is the one reported.
        world.metadata.checkHealth()
        clients.judge(since: calm)
        consumerGroup?.judge()
        shareGroup?.judge()
        for node in world.nodes { world.logs.forget(node.id) }
        world.logs.check()
    }

    /// Compares the logs once a second.
    private func look() {
        world.logs.check()
        world.timeline.after(1_000_000_000) { [weak self] in self?.look() }
    }
}

extension Simulation.Summary: CustomStringConvertible {
    package var description: String {
        let result = violation.map { "\($0)" } ?? "passed"
        let moved =
            moves + abandonedMoves == 0 ? "" : "\(moves) moves, \(abandonedMoves) abandoned, "
        let grouped =
            consumerGroupCommits == 0 ? "" : "\(consumerGroupCommits) consumer group commits, "
        let shared = sharedRecords == 0 ? "" : "\(sharedRecords) accepted by the share group, "
        let driven = triggers.map { "\($0), " } ?? ""
        return "seed \(seed): \(nodes) nodes, \(seconds) s, \(acknowledged) acknowledged, "
            + "\(read) read, \(commits) commits, \(grouped)\(shared)\(moved)\(driven)"
            + (downloads == 0 ? "" : "\(downloads) remote reads, ")
            + "\(frames) frames, \(events) events, "
            + "hash \(String(hash, radix: 16)): \(result)"
    }
}
