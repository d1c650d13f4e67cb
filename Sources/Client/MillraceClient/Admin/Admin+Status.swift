internal import MillraceBase
package import MillraceClientCore
package import MillraceProtocol

/// An internal or automatically created topic that a broker recently failed to create.
package struct UncreatedTopic: Sendable {
    package let name: String
    package let cause: String
    package let remedy: String

    /// Reads an entry of a broker's status: the remedy, a line feed and the cause.
    fileprivate init?(_ entry: DescribeConfigsResponse.Result.Config) {
        let prefix = "\(NodeStatus.key).uncreated."
        let lines = (entry.value ?? "").split(separator: "\n", maxSplits: 1)
        guard entry.name.hasPrefix(prefix), lines.count == 2 else { return nil }
        name = String(entry.name.dropFirst(prefix.count))
        remedy = String(lines[0])
        cause = String(lines[1])
    }
}

/// The results of a broker's own health checks, which `/healthz` shows too.
package struct NodeChecks: Equatable, Sendable {
    /// The state of the disk reserve.
    package enum Disk: String, Sendable { case normal, low, full }

    package var disk: Disk
    /// The problem of each failing check, by the check's name.
    package var failures: [String: String]

    package init(disk: Disk = .normal, failures: [String: String] = [:]) {
        self.disk = disk
        self.failures = failures
    }

    /// Returns nil if the broker's release does not report its checks.
    fileprivate init?(_ entries: [DescribeConfigsResponse.Result.Config]) {
        let state = entries.first { $0.name == "\(NodeStatus.key).disk" }?.value
        guard let disk = state.flatMap(Disk.init) else { return nil }
        self.init(disk: disk)
        let prefix = "\(NodeStatus.key).failing."
        for entry in entries where entry.name.hasPrefix(prefix) {
            failures[String(entry.name.dropFirst(prefix.count))] = entry.value
        }
    }
}

extension Admin {
    /// Returns a broker's status and health checks. Each is nil if its release does not report it.
    package func statusAndChecks(
        ofBroker id: Int32
    ) async throws(ClientError) -> (NodeStatus?, NodeChecks?) {
        let entries = try await statusEntries(of: id, from: .node(NodeID(id)))
        return (NodeStatus(entries: entries), NodeChecks(entries))
    }

    /// Returns a broker's status, or nil if its release does not report one.
    package func status(ofBroker id: Int32) async throws(ClientError) -> NodeStatus? {
        try await statusAndChecks(ofBroker: id).0
    }

    /// Returns the nodes that a broker knows to run Kafka, or nil if it reports no status itself.
    package func kafkaNodes(knownTo id: Int32) async throws(ClientError) -> [Int32]? {
        let entries = try await statusEntries(of: id, from: .node(NodeID(id)))
        guard NodeStatus(entries: entries) != nil else { return nil }
        let list = entries.first { $0.name == "\(NodeStatus.key).kafka" }?.value ?? ""
        return list.split(separator: ",").compactMap { Int32($0) }
    }

    /// Returns the topics that the brokers recently failed to create, by name. Brokers that do
    /// not respond or that deny DescribeConfigs are skipped.
    /// - Parameter brokers: The brokers to query; nil for all.
    package func uncreatedTopics(on brokers: [Int32]? = nil) async -> [UncreatedTopic] {
        var ids = brokers
        if ids == nil { ids = try? await self.brokers().map(\.rawValue) }
        return await withTaskGroup(of: [UncreatedTopic].self) { group in
            for id in ids ?? [] {
                group.addTask {
                    let entries = try? await self.statusEntries(of: id, from: .node(NodeID(id)))
                    return (entries ?? []).compactMap(UncreatedTopic.init)
                }
            }
            var found: [String: UncreatedTopic] = [:]
            for await topics in group { for topic in topics { found[topic.name] = topic } }
            return found.values.sorted { $0.name < $1.name }
        }
    }

    /// Whether the broker at the bootstrap address has this ID: a broker describes only itself.
    /// Use it on a new client with one bootstrap address, which knows no other broker.
    package func isBootstrapBroker(_ id: Int32) async -> Bool {
        (try? await statusEntries(of: id, from: .any)) != nil
    }

    /// Returns the topics that have fewer than three replicas, unless their creator chose that.
    package func growingTopics(knownTo id: Int32) async throws(ClientError) -> [String] {
        try await statusEntries(of: id, from: .node(NodeID(id)), key: NodeStatus.growingTopicsKey)
            .compactMap(\.value)
    }

    private func statusEntries(
        of id: Int32, from target: RequestTarget, key: String = NodeStatus.key
    ) async throws(ClientError) -> [DescribeConfigsResponse.Result.Config] {
        let results = try await describeConfigs(
            of: [.broker(NodeID(id))], keys: [key], from: target)
        for result in results { try Self.check(result.errorCode, result.errorMessage) }
        return results.flatMap(\.configs)
    }
}
