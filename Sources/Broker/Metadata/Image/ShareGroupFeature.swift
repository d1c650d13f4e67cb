internal import BrokerProtocol
package import MillraceBase

/// The supported feature `millrace.share.groups`, which a broker registers if it implements share
/// groups. Earlier releases register `share.version` 1 without the APIs.
package enum ShareGroupFeature {
    package static let name = "millrace.share.groups"
    /// The finalized feature that enables share groups.
    package static let version = "share.version"

    /// A registered broker that lacks the feature. Fenced brokers count, because they can return.
    package static func outdatedBroker(in image: ClusterImage, except own: NodeID? = nil) -> NodeID?
    {
        image.brokers.first { id, broker in
            id != own && !KafkaNodes.supports(name, broker.registration.features.map(\.name))
        }?.key
    }
}
