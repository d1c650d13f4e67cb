internal import MillraceBase
package import MillraceClientCore
package import MillraceProtocol

/// Finds topics and coordinators.
extension Admin {
    /// All topics as Metadata tells them.
    package func listTopics() async throws(ClientError) -> [MetadataResponse.Topic] {
        try await topics(nil, creating: false)
    }

    /// These topics.
    /// - Parameter creating: whether the broker may make those that are not there.
    /// - Returns: the answer for each.
    package func describeTopics(
        _ names: [String], creating: Bool = false
    ) async throws(ClientError) -> [MetadataResponse.Topic] {
        try await topics(names, creating: creating)
    }

    private func topics(
        _ names: [String]?, creating: Bool
    ) async throws(ClientError) -> [MetadataResponse.Topic] {
        let request = Self.metadataRequest(names, creating: creating)
        return try await ask(request, .metadata, as: MetadataResponse.self).topics
    }

    static func metadataRequest(_ names: [String]?, creating: Bool) -> MetadataRequest {
        var request = MetadataRequest()
        request.allowAutoTopicCreation = creating
        request.topics = names?.map { name in
            MetadataRequest.Topic.with { $0.name = name }
        }
        return request
    }

    /// Asks the coordinator of a group, or of a transactional id, which the first use makes: it is
    /// waited for.
    package func coordinated<Answer: Message>(
        _ key: String, isTransaction: Bool = false, _ request: any Message, _ api: ApiKey
    ) async throws(ClientError) -> Answer {
        var find = FindCoordinatorRequest()
        find.coordinatorKeys = [key]
        find.keyType = isTransaction ? 1 : 0
        let end = ContinuousClock.now + timeout
        while true {
            let found = try await ask(find, .findCoordinator, as: FindCoordinatorResponse.self)
            guard let coordinator = found.coordinators.first else {
                throw .malformed("no coordinator in the response")
            }
            let code = ErrorCode(rawValue: coordinator.errorCode)
            if code == .none {
                let node = NodeID(coordinator.nodeId)
                return try await ask(request, api, as: Answer.self, of: .node(node))
            }
            let denied = ClientError.refused(code, key)
            if denied.isAuthorizationFailure { throw denied }
            // Cancelled: the caller sees the refusal.
            guard code.isRetriable, ContinuousClock.now < end,
                (try? await Task.sleep(for: .milliseconds(100))) != nil
            else { throw .refused(code, coordinator.errorMessage ?? "") }
        }
    }
}
