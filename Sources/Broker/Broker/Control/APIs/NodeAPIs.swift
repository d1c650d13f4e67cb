internal import BrokerProtocol
internal import Metadata
internal import MillraceAuth
internal import MillraceProtocol

/// The APIs with which nodes report to the active controller. They are not administrative changes.
enum NodeAPIs {
    static let all = [
        brokerRegistration, brokerHeartbeat, controllerRegistration, alterPartition,
        allocateProducerIDs, updateRaftVoter,
    ]

    static let brokerRegistration = decided(
        .brokerRegistration, as: ControlRequest.registerBroker,
        errorCode: \BrokerRegistrationResponse.errorCode)

    static let brokerHeartbeat = decided(
        .brokerHeartbeat, as: ControlRequest.heartbeat,
        errorCode: \BrokerHeartbeatResponse.errorCode)

    static let controllerRegistration = decided(
        .controllerRegistration, as: ControlRequest.registerController,
        errorCode: \ControllerRegistrationResponse.errorCode)

    static let alterPartition = decided(
        .alterPartition, as: ControlRequest.alterPartition,
        errorCode: \AlterPartitionResponse.errorCode)

    static let allocateProducerIDs = decided(
        .allocateProducerIds, as: ControlRequest.allocateProducerIDs,
        errorCode: \AllocateProducerIdsResponse.errorCode)

    static let updateRaftVoter = ControllerAPI(
        .updateRaftVoter, UpdateRaftVoterRequest.schema.versions, servedTo: .nodes,
        rule: ControllerRule<UpdateRaftVoterRequest, UpdateRaftVoterResponse>.cluster(
            .clusterAction),
        decision: nil,
        refusal: { _, _, code in .with { $0.errorCode = code.rawValue } },
        errorCode: \.errorCode, changes: { _, _ in [] })

    /// An API that requires the cluster action, and that the active controller decides.
    private static func decided<Q: Message, R: Message>(
        _ api: ApiKey, as decision: @escaping @Sendable (Q) -> ControlRequest,
        errorCode: @escaping @Sendable (R) -> Int16
    ) -> ControllerAPI {
        ControllerAPI(
            api, Q.schema.versions, servedTo: .nodes, rule: .cluster(.clusterAction),
            decision: { request, _, _ in decision(request) }, errorCode: errorCode,
            changes: { _, _ in [] })
    }
}
