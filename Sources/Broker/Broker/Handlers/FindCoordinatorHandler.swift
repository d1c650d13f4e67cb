internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

/// Answers FindCoordinator, from the published image.
enum FindCoordinatorHandler {
    static func answer(
        _ request: FindCoordinatorRequest, _ context: RequestContext, _ shard: Shard
    ) -> FindCoordinatorResponse {
        var response = FindCoordinatorResponse()
        if context.version >= 4 {
            response.coordinators = request.coordinatorKeys.map {
                find($0, request.keyType, context, shard)
            }
            return response
        }
        let found = find(request.key, request.keyType, context, shard)
        response.errorCode = found.errorCode
        response.errorMessage = found.errorCode == 0 ? "NONE" : found.errorMessage
        (response.nodeId, response.host, response.port) = (found.nodeId, found.host, found.port)
        return response
    }

    private static func find(
        _ key: String, _ keyType: Int8, _ context: RequestContext, _ shard: Shard
    ) -> FindCoordinatorResponse.Coordinator {
        var found = FindCoordinatorResponse.Coordinator()
        (found.key, found.nodeId, found.port, found.errorMessage) = (key, -1, -1, "")
        switch leader(for: key, keyType, version: context.version, shard) {
        case .failure(let code): found.errorCode = code.rawValue
        case .success(let node):
            let brokers = shard.view?.seen(through: context.connection.listener).brokers() ?? []
            guard let broker = brokers.first(where: { $0.id == node && !$0.isFenced }) else {
                found.errorCode = ErrorCode.coordinatorNotAvailable.rawValue
                break
            }
            (found.nodeId, found.host, found.port) = (node.rawValue, broker.host, broker.port)
        }
        if found.errorCode == ErrorCode.invalidRequest.rawValue {
            found.errorMessage =
                "The coordinator key type is unknown or the key is malformed"
        } else if found.errorCode != 0 {
            found.errorMessage = "The coordinator is not available." + cause(keyType, shard)
        }
        return found
    }

    /// Why the coordinators' topic is missing, as a sentence to append; empty if it is not known.
    private static func cause(_ keyType: Int8, _ shard: Shard) -> String {
        let topic = keyType == 0 ? InternalTopic.consumerOffsets : InternalTopic.transactionState
        guard keyType != 2, let image = shard.view?.image,
            let failure = shard.creationFailures.current(in: image, at: shard.now.instant)
                .first(where: { $0.topic == topic })
        else { return "" }
        return " Cannot create topic \(topic): \(failure.cause) To fix it, \(failure.remedy)"
    }

    /// The node that leads the partition of a key's internal topic, which is made at the first
    /// question.
    private static func leader(
        for key: String, _ keyType: Int8, version: Int16, _ shard: Shard
    ) -> Result<NodeID, ErrorCode> {
        let topic: String
        switch keyType {
        case 0: topic = InternalTopic.consumerOffsets
        case 1: topic = InternalTopic.transactionState
        case 2 where version >= 6:
            // `group:topic id:partition`
            let parts = key.split(separator: ":", omittingEmptySubsequences: false)
            let isWellFormed =
                parts.count >= 3 && Int32(parts[parts.count - 1]) != nil
                && Uuid(parts[parts.count - 2]) != nil
            guard isWellFormed else { return .failure(.invalidRequest) }
            topic = InternalTopic.shareGroupState
        default: return .failure(.invalidRequest)
        }
        guard shard.topics.entry(named: topic) != nil else {
            shard.control(.createTopics(names: [topic], caller: .node))
            return .failure(.coordinatorNotAvailable)
        }
        let entry = shard.topics.coordinatorPartition(of: key, in: topic)
        guard let leader = entry?.leader, leader != .none else {
            return .failure(.coordinatorNotAvailable)
        }
        return .success(leader)
    }
}
