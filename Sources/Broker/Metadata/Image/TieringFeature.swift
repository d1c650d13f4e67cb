internal import BrokerProtocol
package import MillraceBase

/// The supported feature `millrace.tiered`, which a broker registers if it has a remote store.
package enum TieringFeature {
    package static let name = "millrace.tiered"

    /// The registered brokers that could not follow a tiered partition, including fenced ones.
    package static func brokersWithoutSupport(in image: ClusterImage) -> [NodeID] {
        image.brokers.compactMap { id, broker in
            broker.registration.features.contains { $0.name == name } ? nil : id
        }
    }

    /// Refuses to turn tiering off unless the loss of the remote records is confirmed.
    static func refusal(of values: [String: String], former: [String: String]) -> String? {
        func isTrue(_ value: String?) -> Bool { value?.trimmed.lowercased() == "true" }
        guard isTrue(former["remote.storage.enable"]), !isTrue(values["remote.storage.enable"]),
            !isTrue(values["remote.log.delete.on.disable"])
        else { return nil }
        return "Turning off remote.storage.enable deletes the topic's remote records. Also set "
            + "remote.log.delete.on.disable=true, or keep them with remote.log.copy.disable=true, "
            + "local.retention.ms=-2 and local.retention.bytes=-2."
    }
}
