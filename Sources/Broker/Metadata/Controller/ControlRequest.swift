package import BrokerProtocol
package import MillraceProtocol

/// Something that the controller decides.
package enum ControlRequest: Equatable, Sendable {
    case createTopics(CreateTopicsRequest)
    case deleteTopics(DeleteTopicsRequest, version: Int16)
    case createPartitions(CreatePartitionsRequest)
    /// Form, nulls, repetitions and loggers were seen to by the broker.
    case alterConfigs(AlterConfigsRequest)
    case incrementalAlterConfigs(IncrementalAlterConfigsRequest)
    case electLeaders(ElectLeadersRequest)
    /// Its reply is `.admin`.
    case reassign(AlterPartitionReassignmentsRequest)
    case updateFeatures(UpdateFeaturesRequest)
    case unregisterBroker(UnregisterBrokerRequest)
    case allocateProducerIDs(AllocateProducerIdsRequest)
    case registerBroker(BrokerRegistrationRequest)
    case heartbeat(BrokerHeartbeatRequest)
    /// Of version 2 or later: topics are named by id.
    case alterPartition(AlterPartitionRequest)
    case registerController(ControllerRegistrationRequest)
    case admin(AdminCall)
}

/// The answer, sent once the records are committed.
package enum ControlReply: Equatable, Sendable {
    case createTopics(CreateTopicsResponse)
    case deleteTopics(DeleteTopicsResponse)
    case createPartitions(CreatePartitionsResponse)
    case alterConfigs(AlterConfigsResponse)
    case incrementalAlterConfigs(IncrementalAlterConfigsResponse)
    case electLeaders(ElectLeadersResponse)
    case updateFeatures(UpdateFeaturesResponse)
    case unregisterBroker(UnregisterBrokerResponse)
    case allocateProducerIDs(AllocateProducerIdsResponse)
    case registerBroker(BrokerRegistrationResponse)
    case heartbeat(BrokerHeartbeatResponse)
    case alterPartition(AlterPartitionResponse)
    case registerController(ControllerRegistrationResponse)
    case admin(AdminReply)
    case none
}

extension ControlRequest {
    /// Whether a node of the cluster asks, about itself: such a change may be larger than a batch,
    /// and has room where clients have none.
    var isOfNode: Bool {
        switch self {
        case .allocateProducerIDs, .registerBroker, .heartbeat, .alterPartition,
            .registerController, .unregisterBroker, .electLeaders:
            true
        case .createTopics, .deleteTopics, .createPartitions, .alterConfigs,
            .incrementalAlterConfigs, .updateFeatures, .reassign, .admin:
            false
        }
    }

    /// The answer that refuses all of a request with one code.
    package func refused(with code: ErrorCode) -> ControlReply {
        switch self {
        case .createTopics(let request):
            var response = CreateTopicsResponse()
            response.topics = request.topics.map { asked in
                var topic = CreateTopicsResponse.Topic()
                topic.name = asked.name
                topic.errorCode = code.rawValue
                return topic
            }
            return .createTopics(response)
        case .deleteTopics(let request, _):
            var response = DeleteTopicsResponse()
            response.responses = request.topics.map { asked in
                var topic = DeleteTopicsResponse.Response()
                (topic.name, topic.topicId) = (asked.name, asked.topicId)
                topic.errorCode = code.rawValue
                return topic
            }
            for name in request.topicNames {
                var topic = DeleteTopicsResponse.Response()
                (topic.name, topic.errorCode) = (name, code.rawValue)
                response.responses.append(topic)
            }
            return .deleteTopics(response)
        case .createPartitions(let request):
            var response = CreatePartitionsResponse()
            response.results = request.topics.map { asked in
                var topic = CreatePartitionsResponse.Result()
                topic.name = asked.name
                topic.errorCode = code.rawValue
                return topic
            }
            return .createPartitions(response)
        case .alterConfigs(let request):
            var response = AlterConfigsResponse()
            response.responses = request.resources.map { .init(for: $0, code) }
            return .alterConfigs(response)
        case .incrementalAlterConfigs(let request):
            var response = IncrementalAlterConfigsResponse()
            response.responses = request.resources.map { .init(for: $0, code) }
            return .incrementalAlterConfigs(response)
        case .reassign(let request):
            return .admin(AdminReply(response: request.refused(with: code)))
        case .admin(let call): return .admin(AdminReply(response: call.request.refused(with: code)))
        default: return refusedWhole(with: code)
        }
    }

    /// Of those whose answer has one code for all.
    private func refusedWhole(with code: ErrorCode) -> ControlReply {
        /// An answer with the code in it.
        func answer<T: Message>(_ path: WritableKeyPath<T, Int16>) -> T {
            .with { $0[keyPath: path] = code.rawValue }
        }
        switch self {
        case .electLeaders: return .electLeaders(answer(\.errorCode))
        case .updateFeatures: return .updateFeatures(answer(\.errorCode))
        case .unregisterBroker: return .unregisterBroker(answer(\.errorCode))
        case .allocateProducerIDs: return .allocateProducerIDs(answer(\.errorCode))
        case .registerBroker: return .registerBroker(answer(\.errorCode))
        case .heartbeat: return .heartbeat(answer(\.errorCode))
        case .alterPartition: return .alterPartition(answer(\.errorCode))
        case .registerController: return .registerController(answer(\.errorCode))
        case .createTopics, .deleteTopics, .createPartitions, .alterConfigs,
            .incrementalAlterConfigs, .reassign, .admin:
            return .none
        }
    }
}
