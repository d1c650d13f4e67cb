package import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

/// The cluster that one bootstrap address belongs to.
private struct BootstrapCluster: Sendable {
    var addresses: [BrokerAddress]
    var id: String
    var nodes: Set<Int32>

    /// Nodes that were formatted with the same id but no common quorum share no broker. Different
    /// listeners of one cluster report different addresses, so only node ids are compared.
    func isSame(as other: BootstrapCluster) -> Bool {
        id == other.id
            && (nodes.isEmpty || other.nodes.isEmpty || !nodes.isDisjoint(with: other.nodes))
    }

    var description: String {
        let ids = nodes.sorted().map { "\($0)" }.joined(separator: ", ")
        return addresses.map { "\($0)" }.joined(separator: ", ")
            + " (cluster \(id), \(nodes.count == 1 ? "node" : "nodes") \(ids))"
    }
}

extension ClusterOperations {
    /// Asks each bootstrap address for its cluster. Addresses that do not respond are skipped.
    /// - Returns: nil unless the addresses belong to more than one cluster.
    package static func separateClusters(
        _ settings: ClientSettings, within timeout: Duration
    ) async -> ClusterProblem? {
        guard settings.bootstrap.count > 1 else { return nil }
        let answers = await withTaskGroup(of: (Int, BootstrapCluster?).self) { group in
            for (index, address) in settings.bootstrap.prefix(addressesMax).enumerated() {
                group.addTask { (index, await cluster(at: address, settings, within: timeout)) }
            }
            var answers: [Int: BootstrapCluster] = [:]
            for await (index, cluster) in group { answers[index] = cluster }
            return answers.sorted { $0.key < $1.key }.map(\.value)
        }
        var clusters: [BootstrapCluster] = []
        for answer in answers {
            if let index = clusters.firstIndex(where: answer.isSame) {
                clusters[index].addresses += answer.addresses
            } else {
                clusters.append(answer)
            }
        }
        guard clusters.count > 1 else { return nil }
        return ClusterProblem(
            kind: .separateClusters,
            what: "the bootstrap addresses belong to \(clusters.count) separate clusters, and "
                + "each client uses whichever responds first: "
                + clusters.map(\.description).joined(separator: "; "),
            remedy: "give clients the addresses of one cluster; if these nodes should be one "
                + "cluster, they lack a common controller quorum: create one with millrace "
                + "cluster init, and copy the records to it")
    }

    /// Each address takes a client with a thread of its own.
    private static let addressesMax = 32

    private static func cluster(
        at address: BrokerAddress, _ settings: ClientSettings, within timeout: Duration
    ) async -> BootstrapCluster? {
        var settings = settings
        settings.bootstrap = [address]
        settings.requestTimeout = min(settings.requestTimeout, timeout)
        guard let admin = try? await Admin.open(settings) else { return nil }
        let found = try? await admin.describeCluster()
        await admin.close()
        return found.map {
            BootstrapCluster(
                addresses: [address], id: $0.clusterId, nodes: Set($0.brokers.map(\.brokerId)))
        }
    }
}
