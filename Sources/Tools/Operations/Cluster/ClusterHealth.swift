package import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

/// The result of `cluster health`.
package struct ClusterHealth: Sendable {
    /// The most severe problem comes first. Each has a remedy.
    package let problems: [ClusterProblem]
    /// Risks that do not make the cluster unhealthy.
    package let warnings: [ClusterWarning]
    /// The number of brokers, including fenced ones.
    package let nodeCount: Int
    /// The number of partitions, including those of internal topics.
    package let partitionCount: Int

    package var json: JSONValue {
        .object([
            ("healthy", .boolean(problems.isEmpty)), ("problems", .list(problems.map(Self.json))),
            ("warnings", .list(warnings.map(\.json))), ("node_count", JSONValue(nodeCount)),
            ("partition_count", JSONValue(partitionCount)),
        ])
    }

    private static func json(_ problem: ClusterProblem) -> JSONValue {
        .object([
            ("kind", .text(problem.kind.rawValue)), ("what", .text(problem.what)),
            ("remedy", .text(problem.remedy)),
            ("nodes", .list(problem.nodes.map { JSONValue($0) })),
            ("partitions", .list(problem.partitions.map { .text($0.description) })),
        ])
    }
}

extension ClusterOperations {
    /// Checks nodes, controllers, partitions, transactions and jobs. A node that takes longer than
    /// `timeout` to respond is reported as down.
    package func clusterHealth(
        within timeout: Duration = .seconds(3), checksJobs: Bool = true
    ) async throws(OperationError) -> ClusterHealth {
        async let separate = Self.separateClusters(settings, within: timeout)
        var state = try await request("cluster") { () async throws(ClientError) in
            try await admin.clusterState(within: timeout)
        }
        if case .failure(.refused(.clusterAuthorizationFailed, _)) = state.quorum {
            throw OperationError(
                "cluster: CLUSTER_AUTHORIZATION_FAILED: the health check requires Describe on the "
                    + "cluster; grant it with millrace acl create --principal User:NAME "
                    + "--operation Describe --cluster", .denied)
        }
        state.misadvertised = await misadvertisedBrokers(in: state)
        let findings = await findings(about: state, within: timeout, checksJobs: checksJobs)
        return ClusterHealth(
            problems: [await separate].compactMap { $0 } + state.problems + findings.problems,
            warnings: findings.warnings,
            nodeCount: state.brokers.count, partitionCount: state.partitionCount)
    }
}
