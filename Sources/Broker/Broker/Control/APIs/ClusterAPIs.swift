internal import Metadata
internal import MillraceAuth
internal import MillraceProtocol

/// The APIs with which operators administer the cluster.
enum ClusterAPIs {
    static let all = [
        electLeaders, updateFeatures, unregisterBroker, describeQuorum, addRaftVoter,
        removeRaftVoter,
    ]

    static let electLeaders = ControllerAPI(
        .electLeaders, 0...2, servedTo: .clients,
        rule: ControllerRule<ElectLeadersRequest, ElectLeadersResponse>.cluster(.alter),
        decision: { request, _, _ in .electLeaders(request) },
        refusal: refusedElection,
        errorCode: { response in
            // Version 0 reports a change of controller for each partition.
            let first = response.replicaElectionResults.first?.partitionResult.first?.errorCode
            if let first, first == ErrorCode.notController.rawValue { return first }
            return response.errorCode
        },
        changes: { _, response in
            guard response.errorCode == 0 else {
                return [AuditedChange(Resource.cluster.description, response.errorCode)]
            }
            return response.replicaElectionResults.flatMap { topic in
                topic.partitionResult.map {
                    AuditedChange("Partition:\(topic.topic)-\($0.partitionId)", $0.errorCode)
                }
            }
        })

    static let updateFeatures = ControllerAPI(
        .updateFeatures, 0...2, servedTo: .clients,
        rule: ControllerRule<UpdateFeaturesRequest, UpdateFeaturesResponse>.cluster(.alter),
        decision: { request, _, _ in .updateFeatures(request) },
        refusal: { refused($2, \.errorCode, \.errorMessage) },
        errorCode: \.errorCode,
        changes: { request, response in
            guard !request.validateOnly else { return [] }
            return request.featureUpdates.map {
                AuditedChange("Feature:\($0.feature)", response.errorCode)
            }
        })

    static let unregisterBroker = ControllerAPI(
        .unregisterBroker, 0...0, servedTo: .clients,
        rule: ControllerRule<UnregisterBrokerRequest, UnregisterBrokerResponse>.cluster(.alter),
        decision: { request, _, _ in .unregisterBroker(request) },
        refusal: { refused($2, \.errorCode, \.errorMessage) },
        errorCode: \.errorCode,
        changes: { [AuditedChange("Broker:\($0.brokerId)", $1.errorCode)] })

    static let describeQuorum = ControllerAPI(
        .describeQuorum, 0...2, servedTo: .clients,
        rule: ControllerRule<DescribeQuorumRequest, DescribeQuorumResponse>.cluster(.describe),
        decision: nil,
        refusal: { refused($2, \.errorCode, \.errorMessage) },
        errorCode: \.errorCode,
        changes: { _, _ in [] })

    static let addRaftVoter = ControllerAPI(
        .addRaftVoter, 0...1, servedTo: .clients,
        rule: ControllerRule<AddRaftVoterRequest, AddRaftVoterResponse>.cluster(.alter),
        decision: nil,
        refusal: { refused($2, \.errorCode, \.errorMessage) },
        errorCode: \.errorCode,
        changes: { [AuditedChange("Voter:\($0.voterId)", $1.errorCode)] })

    static let removeRaftVoter = ControllerAPI(
        .removeRaftVoter, 0...0, servedTo: .clients,
        rule: ControllerRule<RemoveRaftVoterRequest, RemoveRaftVoterResponse>.cluster(.alter),
        decision: nil,
        refusal: { refused($2, \.errorCode, \.errorMessage) },
        errorCode: \.errorCode,
        changes: { [AuditedChange("Voter:\($0.voterId)", $1.errorCode)] })

    private static func text(of code: ErrorCode) -> String? {
        code == .clusterAuthorizationFailed ? "Cluster authorization failed." : nil
    }

    private static func refused<Response: Message>(
        _ code: ErrorCode, _ codeField: WritableKeyPath<Response, Int16>,
        _ textField: WritableKeyPath<Response, String?>
    ) -> Response {
        var response = Response()
        response[keyPath: codeField] = code.rawValue
        response[keyPath: textField] = text(of: code)
        return response
    }

    private static func refusedElection(
        _ request: ElectLeadersRequest, version: Int16, code: ErrorCode
    ) -> ElectLeadersResponse {
        var response = request.refused(with: code, text(of: code))
        // Version 0 has error codes for partitions only.
        if version == 0 { response.errorCode = 0 }
        return response
    }
}
