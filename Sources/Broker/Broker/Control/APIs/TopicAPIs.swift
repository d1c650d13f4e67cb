internal import Metadata
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

/// The APIs that create, extend and delete topics.
enum TopicAPIs {
    static let all = [createTopics, deleteTopics, createPartitions]

    static let createTopics = ControllerAPI(
        .createTopics, 2...7, servedTo: .clients,
        rule: .custom(TopicRules.create), prepare: { screen($0, $1) },
        isLate: { $0.timeoutMs <= 0 },
        decision: { request, _, _ in .createTopics(request) },
        errorCode: { $0.topics.firstError(\.errorCode) },
        changes: { request, response in
            request.validateOnly
                ? [] : response.topics.map { AuditedChange("Topic:\($0.name)", $0.errorCode) }
        })

    static let deleteTopics = ControllerAPI(
        .deleteTopics, 1...6, servedTo: .clients,
        rule: .custom(TopicRules.delete),
        isLate: { $0.timeoutMs <= 0 },
        decision: { request, version, _ in .deleteTopics(request, version: version) },
        errorCode: { $0.responses.firstError(\.errorCode) },
        changes: { _, response in
            response.responses.map {
                AuditedChange("Topic:\($0.name ?? $0.topicId.description)", $0.errorCode)
            }
        })

    static let createPartitions = ControllerAPI(
        .createPartitions, 0...3, servedTo: .clients,
        rule: .custom(TopicRules.addPartitions),
        isLate: { $0.timeoutMs <= 0 },
        decision: { request, _, _ in .createPartitions(request) },
        errorCode: { $0.results.firstError(\.errorCode) },
        changes: { request, response in
            request.validateOnly
                ? [] : response.results.map { AuditedChange("Topic:\($0.name)", $0.errorCode) }
        })

    private static func screen(
        _ request: CreateTopicsRequest, _ preparation: ConfigChangePreparation
    ) -> Screening<CreateTopicsRequest, CreateTopicsResponse> {
        Screening(request, \.topics, \.topics) { topic -> CreateTopicsResponse.Topic? in
            let refusal = preparation.takeoverRefusal(ofTopic: topic.name) { values in
                for config in topic.configs { values[config.name] = config.value }
            }
            return refusal.map { .refused($0.code, $0.text) { $0.name = topic.name } }
        }
    }
}

/// The authorization rules of the topic APIs.
private enum TopicRules {
    private static let denied = ErrorCode.topicAuthorizationFailed

    /// Needs Create on the cluster or the topic. The returned settings need DescribeConfigs.
    static func create(
        _ request: CreateTopicsRequest, _ access: ControllerAccess
    ) -> Screening<CreateTopicsRequest, CreateTopicsResponse> {
        if access.isUnrestricted { return .forward(request) }
        let createsAny = access.allows(.create, on: .cluster)
        return Screening(request, \.topics, \.topics) { topic in
            if createsAny || access.require(.create, on: .topic(topic.name)) { return nil }
            return .refused(denied, "Authorization failed.") { $0.name = topic.name }
        }.then { rest in
            let names = rest.topics.map(\.name)
            let hidden = Set(names.filter { !access.allows(.describeConfigs, on: .topic($0)) })
            return .forward(rest, merge: { hidingSettings(of: hidden, in: $0) })
        }
    }

    private static func hidingSettings(
        of names: Set<String>, in response: CreateTopicsResponse
    ) -> CreateTopicsResponse {
        var response = response
        response.topics = response.topics.map { topic in
            guard topic.errorCode == 0, names.contains(topic.name) else { return topic }
            var topic = topic
            topic.topicConfigErrorCode = denied.rawValue
            topic.configs = []
            topic.numPartitions = -1
            topic.replicationFactor = -1
            return topic
        }
        return response
    }

    /// Needs Alter on the topic.
    static func addPartitions(
        _ request: CreatePartitionsRequest, _ access: ControllerAccess
    ) -> Screening<CreatePartitionsRequest, CreatePartitionsResponse> {
        Screening(request, \.topics, \.results) { topic in
            if access.require(.alter, on: .topic(topic.name)) { return nil }
            return .refused(denied, nil) { $0.name = topic.name }
        }
    }

    /// Needs Delete on the cluster or the topic. Only a caller with Describe learns whether a
    /// name exists, or which name an id has.
    static func delete(
        _ request: DeleteTopicsRequest, _ access: ControllerAccess
    ) -> Screening<DeleteTopicsRequest, DeleteTopicsResponse> {
        if access.allows(.delete, on: .cluster) { return .forward(request) }
        guard access.version >= 6 else {
            return Screening(request, \.topicNames, \.responses) { refusal(name: $0, access) }
        }
        return Screening(request, \.topics, \.responses) { topic in
            // The controller rejects an entry with both a name and an id, or with neither.
            if let name = topic.name { return refusal(name: name, access) }
            return topic.topicId == .zero ? nil : refusal(id: topic.topicId, access)
        }
    }

    private static func refusal(
        name: String, _ access: ControllerAccess
    ) -> DeleteTopicsResponse.Response? {
        let isDescribable = access.allows(.describe, on: .topic(name))
        if isDescribable, access.allows(.delete, on: .topic(name)) { return nil }
        if isDescribable, access.image.topicIDs[name] == nil {
            let text = "This server does not host this topic-partition."
            return .refused(.unknownTopicOrPartition, text) { $0.name = name }
        }
        // Records the permission that is missing.
        _ = access.require(.delete, on: .topic(name)) && access.require(.describe, on: .topic(name))
        return .refused(denied, denied.denialText) { $0.name = name }
    }

    private static func refusal(
        id: Uuid, _ access: ControllerAccess
    ) -> DeleteTopicsResponse.Response? {
        var result = DeleteTopicsResponse.Response()
        result.name = nil
        result.topicId = id
        // An id that cannot be authorized here is not forwarded: an older controller would delete.
        guard let name = access.image.topics[TopicID(id)]?.name else {
            result.errorCode = ErrorCode.unknownTopicId.rawValue
            result.errorMessage = "This server does not host this topic ID."
            return result
        }
        if access.require(.delete, on: .topic(name)) { return nil }
        if access.allows(.describe, on: .topic(name)) { result.name = name }
        result.errorCode = denied.rawValue
        result.errorMessage = "Topic authorization failed."
        return result
    }
}
