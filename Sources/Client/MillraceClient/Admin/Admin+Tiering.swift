internal import MillraceBase
package import MillraceClientCore
internal import MillraceProtocol

/// How the records of a tiered partition are divided, according to its leader.
package struct PartitionTiers: Sendable {
    package let localStartOffset: Int64
    /// Nil until the leader has listed the store.
    package let remoteBytes: Int64?
    /// The size of the closed segments that await upload.
    package let backlogBytes: Int64
}

extension Admin {
    /// Returns the tiered partitions of a topic that a broker leads.
    package func tiers(of topic: String, on broker: Int32) async throws(ClientError) -> [Int32:
        PartitionTiers]
    {
        let key = "millrace.remote.status"
        let results = try await describeConfigs(
            of: [.topic(topic)], keys: [key], from: .node(NodeID(broker)))
        var tiers: [Int32: PartitionTiers] = [:]
        for entry in results.flatMap(\.configs) where entry.name.hasPrefix(key) {
            let fields = (entry.value ?? "").split(separator: " ").compactMap { Int64($0) }
            guard fields.count >= 4 else { continue }
            tiers[Int32(clamping: fields[0])] = PartitionTiers(
                localStartOffset: fields[1], remoteBytes: fields[2] < 0 ? nil : fields[2],
                backlogBytes: fields[3])
        }
        return tiers
    }
}
