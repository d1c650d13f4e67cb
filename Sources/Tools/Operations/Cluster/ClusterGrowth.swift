package import MillraceBase
package import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

/// The steps that `cluster grow` still has to perform, in order.
package struct GrowthPlan: Sendable {
    /// A setting and its new value.
    package typealias Setting = (key: String, value: String)

    /// An observing controller that has caught up.
    package struct Candidate: Sendable {
        package var id: Int32
        package var directory: Uuid
        package var listener: String
        package var address: BrokerAddress
    }

    package var makesVotersDynamic = false
    /// Whether dedicated controllers keep the voters static.
    package var keepsStaticVoters = false
    /// The current voters.
    package var voters: [Int32] = []
    package var newVoters: [Candidate] = []
    /// Observing controllers that are stopped or behind, and are not added.
    package var laggingControllers: [Int32] = []
    /// The brokers that accept new replicas.
    package var brokers: [Int32] = []
    /// The cluster-wide replication factors to raise.
    package var factors: [Setting] = []
    package var moves = MovePlan()
    /// The cluster-wide minimum ISR settings to raise after the moves.
    package var minimums: [Setting] = []
    /// The new `min.insync.replicas` of `__transaction_state`.
    package var transactionMinimum: String?
    /// Other topics that keep a single replica although there are several brokers.
    package var unreplicatedTopics: [String] = []

    /// Other topics with two replicas, which reject `acks=all` after one failure if the minimum
    /// ISR is 2.
    package var twoReplicaTopics: [String] = []

    package var isEmpty: Bool {
        !makesVotersDynamic && newVoters.isEmpty && factors.isEmpty && moves.isEmpty
            && minimums.isEmpty && transactionMinimum == nil
    }

    /// The JSON members that accompany `moves`.
    package var members: [(String, JSONValue)] {
        let all = (voters + newVoters.map(\.id)).sorted()
        return [
            ("makes_voters_dynamic", .boolean(makesVotersDynamic)),
            ("added_voters", .list(newVoters.map { JSONValue($0.id) })),
            ("voters", .list(all.map { JSONValue($0) })),
            ("tolerated_failures", JSONValue((all.count - 1) / 2)),
            ("lagging_controllers", .list(laggingControllers.map { JSONValue($0) })),
            ("settings", .object((factors + minimums).map { ($0.key, .text($0.value)) })),
            ("two_replica_topics", .list(twoReplicaTopics.map { .text($0) })),
            ("unreplicated_topics", .list(unreplicatedTopics.map { .text($0) })),
        ]
    }

    /// A controller that was caught up longer ago than this is not added.
    private static let caughtUpMilliseconds: Int64 = 3000

    fileprivate init(_ quorum: Admin.Quorum) {
        makesVotersDynamic = quorum.hasStaticVoters
        voters = quorum.state.currentVoters.map(\.replicaId).sorted()
        // The leader reports its current time as its own last fetch.
        let now = quorum.state.currentVoters.map(\.lastFetchTimestamp).max() ?? 0
        for id in Set(quorum.state.observers.map(\.replicaId)).subtracting(voters).sorted() {
            guard let observer = quorum.observer(id), let address = quorum.addresses[id],
                let listener = quorum.listeners[id]
            else { continue }
            if now - observer.lastCaughtUpTimestamp > Self.caughtUpMilliseconds {
                laggingControllers.append(id)
            } else {
                let directory = observer.replicaDirectoryId
                newVoters.append(
                    Candidate(id: id, directory: directory, listener: listener, address: address))
            }
        }
    }
}

extension ClusterOperations {
    private static let transactionTopic = "__transaction_state"
    private static let minimumKey = "min.insync.replicas"

    /// Compares the cluster with the defaults for its size. The plan never lowers a value.
    /// - Parameter defaults: returns the replication settings for a number of brokers.
    package func planGrowth(
        defaults: (Int) -> [GrowthPlan.Setting]
    ) async throws(OperationError) -> GrowthPlan {
        let quorum = try await retrying("quorum") { () async throws(ClientError) in
            try await admin.describeQuorum()
        }
        var plan = GrowthPlan(quorum)
        let layout = try await layout()
        guard layout.hasAllTopics else {
            throw OperationError(
                "cannot list the internal topics: cluster grow needs Describe on all topics",
                .denied)
        }
        plan.brokers = layout.brokers.filter(\.acceptsReplicas).map(\.id)
        let dedicated = quorum.votersThatStayStatic(brokers: layout.brokers.map(\.id))
        if plan.newVoters.isEmpty, !dedicated.isEmpty {
            plan.makesVotersDynamic = false
            plan.keepsStaticVoters = true
        }
        let targets = defaults(max(1, plan.brokers.count))
        func target(_ key: String) -> Int {
            targets.first { $0.key == key }.flatMap { Int($0.value) } ?? 1
        }
        var current: [[String: Int]] = []
        for id in plan.brokers { current.append(try await numbers(of: .broker(NodeID(id)))) }
        let raised = targets.filter { key, _ in current.contains { $0[key] ?? 1 < target(key) } }
            .map { key, _ in (key, "\(current.compactMap { $0[key] }.reduce(target(key), max))") }
        plan.factors = raised.filter { $0.0.hasSuffix(".factor") }
        plan.minimums = raised.filter { !$0.0.hasSuffix(".factor") }
        let topics = Set(layout.partitions.map(\.name.topic))
        var growing = topics.filter(HealthFindings.isInternal)
        for id in plan.brokers {
            let names = try await retrying("topics") { () async throws(ClientError) in
                try await admin.growingTopics(knownTo: id)
            }
            growing.formUnion(topics.intersection(names))
        }
        plan.moves = try layout.planReplicationFactor(
            target("offsets.topic.replication.factor"), topics: growing.sorted(), onlyRaising: true)
        let minimum = target("transaction.state.log.min.isr")
        if topics.contains(Self.transactionTopic),
            try await numbers(of: .topic(Self.transactionTopic))[Self.minimumKey] ?? 1 < minimum
        {
            plan.transactionMinimum = "\(minimum)"
        }
        let single = layout.partitions.filter { $0.replicas.count < min(2, plan.brokers.count) }
        plan.unreplicatedTopics = Set(single.map(\.name.topic)).subtracting(growing).sorted()
        let pairs = layout.partitions.filter { $0.replicas.count == 2 && plan.brokers.count > 2 }
        plan.twoReplicaTopics = Set(pairs.map(\.name.topic)).subtracting(growing).sorted()
        return plan
    }

    /// The numeric settings of a broker or topic.
    private func numbers(of resource: ConfigResource) async throws(OperationError) -> [String: Int]
    {
        let configs = try await retrying("settings") { () async throws(ClientError) in
            try await admin.describeConfigs(of: resource)
        }
        var values: [String: Int] = [:]
        for config in configs { values[config.name] = config.value.flatMap { Int($0) } }
        return values
    }

    /// Raises `kraft.version` to 1 unless the voters are dynamic already.
    package func makeVotersDynamic() async throws(OperationError) {
        try await retrying("cannot make the voters dynamic") { () async throws(ClientError) in
            try await admin.makeVotersDynamic()
        }
    }

    /// Performs the steps before the moves: the voter changes and the replication factors.
    package func beginGrowth(_ plan: GrowthPlan) async throws(OperationError) {
        if plan.makesVotersDynamic { try await makeVotersDynamic() }
        for voter in plan.newVoters {
            try await retrying("cannot add voter \(voter.id)") { () async throws(ClientError) in
                // An earlier attempt may have succeeded, and an observer's directory id is
                // unknown while the voters are static.
                let quorum = try await admin.describeQuorum()
                if quorum.state.currentVoters.contains(where: { $0.replicaId == voter.id }) {
                    return
                }
                try await admin.addVoter(
                    voter.id,
                    directory: quorum.observer(voter.id)?.replicaDirectoryId ?? voter.directory,
                    listener: voter.listener, at: voter.address)
            }
        }
        try await store(plan.factors, for: .broker(nil))
    }

    /// Raises the minimum ISR. The plan's moves must be complete.
    package func finishGrowth(_ plan: GrowthPlan) async throws(OperationError) {
        try await store(plan.minimums, for: .broker(nil))
        guard let minimum = plan.transactionMinimum else { return }
        try await store([(Self.minimumKey, minimum)], for: .topic(Self.transactionTopic))
    }

    private func store(
        _ settings: [GrowthPlan.Setting], for resource: ConfigResource
    ) async throws(OperationError) {
        guard !settings.isEmpty else { return }
        try await retrying("cannot store the defaults") { () async throws(ClientError) in
            try await admin.alterConfigs(of: resource, settings.map { ($0.key, $0.value) })
        }
    }
}
