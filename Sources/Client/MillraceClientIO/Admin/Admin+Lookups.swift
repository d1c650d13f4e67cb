internal import MillraceBase
package import MillraceClientCore
package import MillraceProtocol

/// Finds topics.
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
}
