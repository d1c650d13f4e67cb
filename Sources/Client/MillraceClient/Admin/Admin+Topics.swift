public import MillraceClientCore
package import MillraceProtocol

/// A topic to be made.
public struct NewTopic: Sendable {
    /// Its name.
    public var name: String
    /// −1: as the broker says.
    public var partitions: Int32
    /// −1: as the broker says.
    public var replicationFactor: Int16
    /// Settings that differ from the defaults.
    public var configs: [(name: String, value: String?)]

    /// A topic of that name.
    public init(
        _ name: String, partitions: Int32 = -1, replicationFactor: Int16 = -1,
        configs: [(name: String, value: String?)] = []
    ) {
        self.name = name
        self.partitions = partitions
        self.replicationFactor = replicationFactor
        self.configs = configs
    }
}

extension CreateTopicsRequest {
    package init(_ topics: [NewTopic], validateOnly: Bool = false) {
        self.init()
        self.validateOnly = validateOnly
        self.topics = topics.map { new in
            var topic = Topic()
            topic.name = new.name
            topic.numPartitions = new.partitions
            topic.replicationFactor = new.replicationFactor
            topic.configs = new.configs.map { entry in
                var config = Topic.Config()
                (config.name, config.value) = (entry.name, entry.value)
                return config
            }
            return topic
        }
    }
}

extension DeleteTopicsRequest {
    package init(_ names: [String]) {
        self.init()
        topics = names.map { name in
            Topic.with { $0.name = name }
        }
    }
}

/// Topics and their partitions.
extension Admin {
    /// Makes topics, or with `validateOnly` says what would come of it.
    /// - Returns: the answer for each.
    package func createTopics(
        _ topics: [NewTopic], validateOnly: Bool = false
    ) async throws(ClientError) -> [CreateTopicsResponse.Topic] {
        var request = CreateTopicsRequest(topics, validateOnly: validateOnly)
        request.timeoutMs = timeoutMs
        return try await ask(request, .createTopics, as: CreateTopicsResponse.self).topics
    }

    /// Makes one topic.
    public func createTopic(_ topic: NewTopic) async throws(ClientError) {
        for answer in try await createTopics([topic]) {
            try Self.check(answer.errorCode, answer.errorMessage)
        }
    }

    /// Deletes one topic.
    public func deleteTopic(_ name: String) async throws(ClientError) {
        for answer in try await deleteTopics([name]) {
            try Self.check(answer.errorCode, answer.errorMessage)
        }
    }

    /// Deletes topics.
    /// - Returns: the answer for each.
    package func deleteTopics(
        _ names: [String]
    ) async throws(ClientError) -> [DeleteTopicsResponse.Response] {
        var request = DeleteTopicsRequest(names)
        request.timeoutMs = timeoutMs
        return try await ask(request, .deleteTopics, as: DeleteTopicsResponse.self).responses
    }

    /// Raises the number of a topic's partitions to `count`.
    package func createPartitions(
        _ topic: String, count: Int32, validateOnly: Bool = false
    ) async throws(ClientError) {
        var entry = CreatePartitionsRequest.Topic()
        entry.name = topic
        entry.count = count
        entry.assignments = nil
        var request = CreatePartitionsRequest()
        request.topics = [entry]
        request.timeoutMs = timeoutMs
        request.validateOnly = validateOnly
        let answer = try await ask(request, .createPartitions, as: CreatePartitionsResponse.self)
        for result in answer.results { try Self.check(result.errorCode, result.errorMessage) }
    }
}
