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

    static let brokerRegistration = ControllerAPI(
        .brokerRegistration, BrokerRegistrationRequest.schema.versions, servedTo: .nodes,
        rule: ControllerRule<BrokerRegistrationRequest, BrokerRegistrationResponse>.cluster(
            .clusterAction),
        decision: { request, _, _ in .registerBroker(request) },
        errorCode: \.errorCode,
        changes: { _, _ in [] })

    static let brokerHeartbeat = ControllerAPI(
        .brokerHeartbeat, BrokerHeartbeatRequest.schema.versions, servedTo: .nodes,
        rule: ControllerRule<BrokerHeartbeatRequest, BrokerHeartbeatResponse>.cluster(
            .clusterAction),
        decision: { request, _, _ in .heartbeat(request) },
        errorCode: \.errorCode,
        changes: { _, _ in [] })

    static let controllerRegistration = ControllerAPI(
        .controllerRegistration, ControllerRegistrationRequest.schema.versions, servedTo: .nodes,
        rule: ControllerRule<ControllerRegistrationRequest, ControllerRegistrationResponse>.cluster(
            .clusterAction),
        decision: { request, _, _ in .registerController(request) },
        errorCode: \.errorCode,
        changes: { _, _ in [] })

    static let alterPartition = ControllerAPI(
        .alterPartition, AlterPartitionRequest.schema.versions, servedTo: .nodes,
        rule: ControllerRule<AlterPartitionRequest, AlterPartitionResponse>.cluster(.clusterAction),
        decision: { request, _, _ in .alterPartition(request) },
        errorCode: \.errorCode,
        changes: { _, _ in [] })

    static let allocateProducerIDs = ControllerAPI(
        .allocateProducerIds, AllocateProducerIdsRequest.schema.versions, servedTo: .nodes,
        rule: ControllerRule<AllocateProducerIdsRequest, AllocateProducerIdsResponse>.cluster(
            .clusterAction),
        decision: { request, _, _ in .allocateProducerIDs(request) },
        errorCode: \.errorCode,
        changes: { _, _ in [] })

    static let updateRaftVoter = ControllerAPI(
        .updateRaftVoter, UpdateRaftVoterRequest.schema.versions, servedTo: .nodes,
        rule: ControllerRule<UpdateRaftVoterRequest, UpdateRaftVoterResponse>.cluster(
            .clusterAction),
        decision: nil,
        refusal: { _, _, code in
            var response = UpdateRaftVoterResponse()
            response.errorCode = code.rawValue
            return response
        },
        errorCode: \.errorCode,
        changes: { _, _ in [] })
}
