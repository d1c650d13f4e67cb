package import MillraceClientCore
internal import MillraceProtocol

/// Something that is wrong with a cluster, and what mends it, for people.
package struct ClusterProblem: Hashable, Sendable {
    /// For programs.
    package enum Kind: String, Sendable {
        case noController = "no_controller"
        case nodeDown = "node_down"
        case nodeUnhealthy = "node_unhealthy"
        case advertisedAddress = "advertised_address_unreachable"
        case topicNotCreated = "topic_not_created"
        case voterLags = "voter_lags"
        case offline = "partitions_offline"
        case belowMinimum = "partitions_below_minimum"
        case underReplicated = "partitions_under_replicated"
        case storageOffline = "storage_offline"
        case recordsDamaged = "records_damaged"
        case diskFull = "disk_full"
        case certificateExpired = "certificate_expired"
        case hangingTransactions = "hanging_transactions"
        case separateClusters = "separate_clusters"
        case jobStalled = "job_stalled"
    }

    package var kind: Kind
    package var what: String
    package var remedy: String
    package var nodes: [Int32] = []
    package var partitions: [NamedPartition] = []

    package init(
        kind: Kind, what: String, remedy: String, nodes: [Int32] = [],
        partitions: [NamedPartition] = []
    ) {
        (self.kind, self.what, self.remedy) = (kind, what, remedy)
        (self.nodes, self.partitions) = (nodes, partitions)
    }

    /// The remedy for leaderless partitions whose replicas are all on nodes that are down.
    package static func remedyWithoutRunningReplica(
        of partitions: [NamedPartition], on nodes: [Int32]
    ) -> String {
        let topics = Set(partitions.map(\.topic))
        let isDeletable = topics.isDisjoint(
            with: ["__consumer_offsets", "__transaction_state", "__share_group_state"])
        let name = topics.count == 1 ? topics.joined() : "TOPIC"
        return "start \(ClusterState.list(nodes)): no running node has a replica. If the data is "
            + "permanently lost, replace the host with an empty disk and the same node.id"
            + (isDeletable ? ", or run millrace topic delete \(name)" : "")
    }
}

// What is wrong, the worst first.
extension ClusterState {
    /// Brokers that do not serve: fenced by the controller, or silent towards us.
    package var down: [Int32] {
        brokers.filter { $0.isFenced || silent[$0.brokerId] != nil }.map(\.brokerId)
    }

    package var problems: [ClusterProblem] {
        ofOfflinePartitions + ofController + ofPartitions(.belowMinimum) + ofNodes + ofVoters
            + ofPartitions(.underReplicated)
    }

    private var ofController: [ClusterProblem] {
        guard case .failure = quorum else { return [] }
        return [
            ClusterProblem(
                kind: .noController,
                what: "there is no active controller: topics cannot be changed and failed "
                    + "partition leaders are not replaced",
                remedy: "start controllers until a majority is running")
        ]
    }

    private var ofNodes: [ClusterProblem] {
        brokers.compactMap { broker in
            let node = broker.brokerId
            let address = "\(broker.host):\(broker.port)"
            switch (broker.isFenced, silent[node]) {
            case (false, nil): return nil
            case (true, nil):
                return ClusterProblem(
                    kind: .nodeDown,
                    what: "node \(node) responds at \(address), but the controller has fenced it",
                    remedy: "wait if it has just started; otherwise check its log for errors "
                        + "connecting to the controller, and that its broker.heartbeat.interval.ms "
                        + "is below the controllers' broker.session.timeout.ms", nodes: [node])
            case (_, let error?) where misadvertised.contains(node):
                return ClusterProblem(
                    kind: .advertisedAddress,
                    what: "node \(node) responds at the bootstrap address, but clients are sent "
                        + "to an address that fails: \(error)",
                    remedy: "set advertised.listeners of node \(node) to an address that clients "
                        + "can reach, and restart it", nodes: [node])
            case (let isFenced, let error?):
                let seen = isFenced ? "" : "; the controller has not fenced it"
                return ClusterProblem(
                    kind: .nodeDown, what: "node \(node) is down: \(error)\(seen)",
                    remedy: "start it, or restart it if it hangs, or free its disk if that is full"
                        + ". If it is running, check its "
                        + (isFenced ? "log and /healthz?verbose" : "advertised.listeners"),
                    nodes: [node])
            }
        }
    }

    /// Voters that have not had all that is committed for so long are told of, in milliseconds.
    private static let voterLagMax: Int64 = 5_000

    private var ofVoters: [ClusterProblem] {
        guard case .success(let quorum) = quorum else { return [] }
        let state = quorum.state
        guard let leader = state.currentVoters.first(where: { $0.replicaId == state.leaderId })
        else { return [] }
        return state.currentVoters.compactMap { voter in
            let node = voter.replicaId
            let late = leader.lastCaughtUpTimestamp - voter.lastCaughtUpTimestamp
            // Whoever is down as a broker too was told of.
            guard node != state.leaderId, late > Self.voterLagMax, !down.contains(node) else {
                return nil
            }
            let wasHeard = voter.lastCaughtUpTimestamp >= 0
            let since =
                wasHeard ? "for \(late / 1000) s" : "since node \(state.leaderId) became leader"
            return ClusterProblem(
                kind: .voterLags,
                what: "controller \(node) has lagged behind the quorum leader \(since)",
                remedy: "start it if it is stopped; otherwise check its log and its disk",
                nodes: [node])
        }
    }

    /// An unclean election needs a running replica, so partitions without one get another remedy.
    private var ofOfflinePartitions: [ClusterProblem] {
        let running = Set(brokers.map(\.brokerId)).subtracting(down)
        let electable = ofPartitions(.offline) { !running.isDisjoint(with: $0.replicaNodes) }
        var stranded = ofPartitions(.offline) { running.isDisjoint(with: $0.replicaNodes) }
        for index in stranded.indices {
            stranded[index].remedy = ClusterProblem.remedyWithoutRunningReplica(
                of: stranded[index].partitions, on: stranded[index].nodes)
        }
        return electable + stranded
    }

    private func ofPartitions(
        _ kind: ClusterProblem.Kind,
        where isIncluded: (MetadataResponse.Topic.Partition) -> Bool = { _ in true }
    ) -> [ClusterProblem] {
        var (found, missing): ([NamedPartition], Set<Int32>) = ([], [])
        for topic in topics {
            for part in topic.partitions where judge(part, of: topic) == kind && isIncluded(part) {
                found.append(NamedPartition(topic.name ?? "", part.partitionIndex))
                missing.formUnion(Set(expectedReplicas(part, of: topic)).subtracting(part.isrNodes))
                if kind == .offline { missing.formUnion(part.isrNodes) }
            }
        }
        guard !found.isEmpty else { return [] }
        let nodes = missing.sorted()
        let isOne = found.count == 1
        return [
            ClusterProblem(
                kind: kind,
                what: (isOne ? "1 partition " : "\(found.count) partitions ")
                    + Self.complaint(kind, isOne: isOne),
                remedy: remedy(kind, nodes), nodes: nodes, partitions: found.sorted())
        ]
    }

    /// The worst that is wrong with a partition.
    private func judge(
        _ partition: MetadataResponse.Topic.Partition, of topic: MetadataResponse.Topic
    ) -> ClusterProblem.Kind? {
        if partition.leaderId < 0 { return .offline }
        // More than there are is asked of nobody.
        let replicas = expectedReplicas(partition, of: topic).count
        let minimum = min(inSyncMin[topic.name ?? ""] ?? 1, replicas)
        if partition.isrNodes.count < minimum { return .belowMinimum }
        return partition.isrNodes.count < replicas ? .underReplicated : nil
    }

    private static func complaint(_ kind: ClusterProblem.Kind, isOne: Bool) -> String {
        switch kind {
        case .offline:
            isOne ? "has no leader and is offline" : "have no leader and are offline"
        case .belowMinimum:
            (isOne ? "has" : "have") + " fewer in-sync replicas than min.insync.replicas: "
                + "writes with acks=all are rejected"
        default:
            (isOne ? "is" : "are") + " available but under-replicated"
        }
    }

    fileprivate static func list(_ nodes: [Int32]) -> String {
        (nodes.count == 1 ? "node " : "nodes ") + nodes.map { "\($0)" }.joined(separator: ", ")
    }

    private func remedy(_ kind: ClusterProblem.Kind, _ nodes: [Int32]) -> String {
        if kind == .offline {
            guard nodes.contains(where: down.contains) else {
                return "restore the disk with the complete log, or accept losing records with: "
                    + "millrace partition elect TOPIC --unclean"
            }
            return "start \(Self.list(nodes.filter(down.contains))); only if every in-sync "
                + "replica is permanently lost, run: millrace partition elect TOPIC --unclean "
                + "(may lose records)"
        }
        let absent = nodes.filter(down.contains)
        return absent.isEmpty
            ? "wait for \(Self.list(nodes)) to catch up; check the node log if the lag persists"
            : "start \(Self.list(absent))"
    }
}
