internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

/// Requests that the active controller decides: they go to the control loop as they came, and it
/// answers, wherever the controller is.
extension Handler {
    private static func controlled<Request: Message>(
        _ api: ApiKey, _ versions: ClosedRange<Int16>, by type: Request.Type
    ) -> Handler {
        forwarded(api, versions, as: type)
    }

    static let createTopics = controlled(.createTopics, 2...7, by: CreateTopicsRequest.self)
    static let deleteTopics = controlled(.deleteTopics, 1...6, by: DeleteTopicsRequest.self)
    static let createPartitions = controlled(
        .createPartitions, 0...3, by: CreatePartitionsRequest.self)
    static let alterConfigs = controlled(.alterConfigs, 0...2, by: AlterConfigsRequest.self)
    static let incrementalAlterConfigs = controlled(
        .incrementalAlterConfigs, 0...1, by: IncrementalAlterConfigsRequest.self)
    static let electLeaders = controlled(.electLeaders, 0...2, by: ElectLeadersRequest.self)
    static let updateFeatures = controlled(.updateFeatures, 0...2, by: UpdateFeaturesRequest.self)
    static let unregisterBroker = controlled(
        .unregisterBroker, 0...0, by: UnregisterBrokerRequest.self)
    static let describeQuorum = controlled(.describeQuorum, 0...2, by: DescribeQuorumRequest.self)
    static let addRaftVoter = controlled(.addRaftVoter, 0...1, by: AddRaftVoterRequest.self)
    static let removeRaftVoter = controlled(
        .removeRaftVoter, 0...0, by: RemoveRaftVoterRequest.self)
}
