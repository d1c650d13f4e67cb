internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreamCore
internal import Workers

/// The observations of `cluster drill`. A `require` method throws the reason if its condition does
/// not hold now.
extension ClusterOperations {
    /// Requires a healthy cluster that can lose any one node.
    package func requireSpareNode() async throws(OperationError) -> RollCheck {
        if let problem = try await clusterHealth(checksJobs: false).problems.first {
            throw OperationError(
                "the cluster is unhealthy: \(problem.what); \(problem.remedy)", .rejected)
        }
        let check = try await rollCheck()
        for node in check.nodes {
            if let lag = check.lag(of: node.id) {
                throw OperationError(
                    "node \(node.id) is unhealthy: \(lag); see millrace cluster health", .rejected)
            }
            if let obstacle = check.obstacle(to: node.id) {
                throw OperationError(
                    "the cluster cannot lose node \(node.id): \(obstacle)", .rejected)
            }
        }
        guard check.nodes.count(where: \.isBroker) > 1 else {
            throw OperationError(
                "the cluster cannot lose its only broker: add one with millrace cluster add",
                .rejected)
        }
        let single = check.singleReplicaPartitions(on: check.nodes.map(\.id))
        guard let first = single.first else { return check }
        throw OperationError(
            "the cluster cannot lose a node, because these partitions have one replica: "
                + "\(abbreviated(single)); run millrace topic alter \(first.topic) "
                + "--replication-factor 3", .rejected)
    }

    /// The names of the workers in the pool.
    package func workerNames() async throws(OperationError) -> [String] {
        let pool = JobPool(settings, admin.limited(to: .seconds(3)))
        return try await request("workers") { () async throws(ClientError) in
            try await pool.workers()
        }.map { String($0.prefix { $0 != "@" }) }
    }

    /// Requires that a node is neither an unfenced broker nor the active controller.
    package func requireFailover(from node: Int32) async throws(OperationError) {
        let leader = try await describeQuorum(within: .seconds(2)).leaderID
        guard leader != node, leader >= 0 else {
            throw OperationError("no other controller is active")
        }
        let brokers = try await request("cluster") { () async throws(ClientError) in
            try await admin.limited(to: .seconds(2)).describeCluster().brokers
        }
        if brokers.contains(where: { $0.brokerId == node && !$0.isFenced }) {
            throw OperationError("node \(node) is not fenced")
        }
    }

    /// Moves the drill's partitions to their preferred leaders, so that the next fault hits one.
    package func requirePreferredLeaders(_ layout: DrillLayout) async throws(OperationError) {
        let topics = try await request("topics") { () async throws(ClientError) in
            try await admin.describeTopics(layout.topics)
        }
        let moved = topics.flatMap { topic in
            topic.partitions.filter { $0.leaderId != $0.replicaNodes.first }
                .map { NamedPartition(topic.name ?? "", $0.partitionIndex) }
        }
        guard !moved.isEmpty else { return }
        _ = try await request("leaders") { () async throws(ClientError) in
            try await admin.electLeaders(of: moved, isUnclean: false)
        }
        throw OperationError("the preferred replica does not lead \(abbreviated(moved))")
    }

    /// Requires that every worker runs a process of the drill's job, and every process a lane.
    package func requireJobOnEachWorker(_ layout: DrillLayout) async throws(OperationError) {
        guard layout.workerCount > 0 else { return }
        let found = try await describeJob(layout.name)
        let workers = found.job.reports.count { $0.state.running == 1 }
        guard workers == layout.workerCount else {
            throw OperationError(
                "the job runs on \(workers) of \(layout.workerCount) workers"
                    + (found.trouble.map { ": \($0)" } ?? ""))
        }
        let group = try await request("group") { () async throws(ClientError) in
            try await admin.describeGroup(layout.name)
        }
        guard group?.groupState == "Stable", group?.members.count == workers,
            Set(found.lanes.map(\.process)).count == workers
        else {
            throw OperationError(
                "the job's lanes are not on all workers" + (found.trouble.map { ": \($0)" } ?? ""))
        }
    }
}
