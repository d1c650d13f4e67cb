internal import MillraceAuth
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import Workers

/// What drills have created in a cluster.
package struct DrillResources: Sendable {
    var jobs: [String] = []
    var topics: [String] = []
    var groups: [String] = []
    var acls: [Acl] = []

    package var isEmpty: Bool { jobs.isEmpty && topics.isEmpty && groups.isEmpty && acls.isEmpty }
}

extension ClusterOperations {
    /// Creates the topics of a drill, and the ACLs of its job if the cluster has an authorizer.
    package func createDrillResources(_ layout: DrillLayout) async throws(OperationError) {
        for topic in layout.topics {
            try await request("topic \(topic)") { () async throws(ClientError) in
                do throws(ClientError) {
                    try await createDrillTopic(topic, layout, isPlaced: true)
                } catch .refused(.invalidReplicaAssignment, _) {
                    // A broker that is being drained accepts no replicas.
                    try await createDrillTopic(topic, layout, isPlaced: false)
                }
            }
        }
        guard layout.workerCount > 0, try await authorizationPolicy().isEnabled else { return }
        try await createAcls(
            Grants.job(layout.name, inputs: [layout.input], outputs: [layout.output]))
    }

    private func createDrillTopic(
        _ name: String, _ layout: DrillLayout, isPlaced: Bool
    ) async throws(ClientError) {
        let replicas = min(3, layout.brokers.count)
        let configs: [(name: String, value: String?)] = [
            ("min.insync.replicas", "\(max(1, replicas - 1))"), ("cleanup.policy", "delete"),
            ("retention.ms", "86400000"), ("retention.bytes", "-1"),
            ("message.timestamp.type", "LogAppendTime"),
        ]
        var topic = NewTopic(name, configs: configs)
        guard isPlaced else {
            topic.partitions = Int32(layout.partitionCount)
            return try await admin.createTopic(topic)
        }
        var creation = CreateTopicsRequest([topic])
        creation.timeoutMs = 20_000
        creation.topics[0].place(partitions: layout.partitionCount, on: layout.brokers)
        let response: CreateTopicsResponse = try await admin.ask(creation, .createTopics)
        for topic in response.topics where topic.errorCode != 0 {
            throw .refused(ErrorCode(rawValue: topic.errorCode), topic.errorMessage ?? "")
        }
    }

    /// Lists the resources of all drills, or of the one with this name.
    package func drillResources(
        of name: String? = nil
    ) async throws(OperationError) -> DrillResources {
        func isOwn(_ resource: String) -> Bool {
            DrillLayout.owner(of: resource).map { $0 == name ?? $0 } ?? false
        }
        var found = DrillResources()
        found.jobs = try await Self.jobs(in: try await jobPool()).map(\.name).filter(isOwn)
        found.topics = try await request("topics") { () async throws(ClientError) in
            try await admin.listTopics()
        }.compactMap(\.name).filter(isOwn)
        found.groups = try await request("groups") { () async throws(ClientError) in
            try await admin.listGroups()
        }.map(\.groupId).filter(isOwn)
        guard try await authorizationPolicy().isEnabled else { return found }
        let user = Grants.principal(ofJob: "").description
        found.acls = try await listAcls([AclFilter()]).filter {
            $0.principal.hasPrefix(user) && isOwn(String($0.principal.dropFirst(user.count)))
                || $0.resource.type == .topic && isOwn($0.resource.name)
        }
        return found
    }

    /// Whether a drill still writes to these resources, possibly from another machine.
    package func isInUse(_ resources: DrillResources) async throws(OperationError) -> Bool {
        let inputs = resources.topics.filter { $0.hasSuffix("-input") }
        guard !inputs.isEmpty else { return false }
        let wanted = Dictionary(inputs.map { (NamedPartition($0, 0), StartPosition.latest) }) { $1 }
        return try await request("topics") { () async throws(ClientError) in
            let before = try await admin.listOffsets(wanted).mapValues { try? $0.get() }
            try? await Task.sleep(for: .seconds(1))
            return try await admin.listOffsets(wanted).mapValues { try? $0.get() } != before
        }
    }

    /// Removes resources. Repeat it with a new listing until that is empty.
    package func remove(_ resources: DrillResources) async throws(OperationError) {
        let pool = try await jobPool()
        try await request { () async throws(ClientError) in
            for job in resources.jobs {
                _ = try await pool.cancel(job)
                try await pool.awaitExit(of: job, within: .seconds(10))
            }
            // This fails while a process of the job, which could create its topics again, runs.
            for group in resources.groups { try await admin.deleteGroup(group) }
            for topic in resources.topics { try await admin.deleteTopic(topic) }
            for job in resources.jobs where !resources.acls.isEmpty {
                // A killed worker has not revoked its tokens. They also expire by themselves.
                _ = try? await admin.expireTokens(ownedBy: Grants.principal(ofJob: job))
            }
        }
        _ = try await deleteAcls(resources.acls)
    }
}
