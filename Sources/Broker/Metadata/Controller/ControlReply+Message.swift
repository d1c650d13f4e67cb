internal import BrokerProtocol
package import MillraceProtocol

extension ControlReply {
    /// The response to send; nil for `.none`.
    package var message: (any Message)? {
        switch self {
        case .createTopics(let response): response
        case .deleteTopics(let response): response
        case .createPartitions(let response): response
        case .alterConfigs(let response): response
        case .incrementalAlterConfigs(let response): response
        case .electLeaders(let response): response
        case .updateFeatures(let response): response
        case .unregisterBroker(let response): response
        case .registerBroker(let response): response
        case .heartbeat(let response): response
        case .registerController(let response): response
        case .alterPartition(let response): response
        case .allocateProducerIDs(let response): response
        case .admin(let reply): reply.response
        case .none: nil
        }
    }
}
