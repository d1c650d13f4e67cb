internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

/// The disk fault of `cluster drill`.
extension ClusterOperations {
    /// Makes a broker reserve its whole disk. The broker ends that by itself at the given time.
    /// - Parameter untilMs: Milliseconds since 1970; nil ends it now.
    package func reserveDisk(of broker: Int32, untilMs: Int64?) async throws(OperationError) {
        try await request("broker \(broker)") { () async throws(ClientError) in
            try await admin.alterConfigs(
                of: .broker(NodeID(broker)),
                [("millrace.disk.drill.end.ms", untilMs.map { "\($0)" })])
        }
    }

    /// Requires that a broker is in no ISR.
    package func requireHandover(from broker: Int32) async throws(OperationError) {
        let topics = try await request("topics") { () async throws(ClientError) in
            try await admin.limited(to: .seconds(2)).listTopics()
        }
        let held = topics.flatMap { topic in
            topic.partitions.filter { $0.isrNodes.contains(broker) }
                .map { NamedPartition(topic.name ?? "", $0.partitionIndex) }
        }
        guard !held.isEmpty else { return }

        throw OperationError(
            "node \(broker) is still in the ISR of \(abbreviated(held)); check that all nodes run "
                + "0.5.0 or later, and that this machine's clock agrees with theirs")
    }
}
