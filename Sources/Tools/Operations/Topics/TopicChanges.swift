package import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

extension ClusterOperations {
    /// Creates topics. With `ifNotExists`, an existing topic is not a failure.
    package func createTopics(
        _ topics: [NewTopic], ifNotExists: Bool, dryRun: Bool
    ) async throws(OperationError) -> [Change] {
        let responses = try await request { () async throws(ClientError) in
            try await admin.createTopics(topics, validateOnly: dryRun)
        }
        return responses.map { topic in
            let error = ErrorCode(rawValue: topic.errorCode)
            let existed = ifNotExists && error == .topicAlreadyExists
            // The response does not describe an existing topic.
            let members: [(String, JSONValue)] = [
                ("name", .text(topic.name)), ("id", existed ? .null : .text("\(topic.topicId)")),
                ("partitions", existed ? .null : JSONValue(topic.numPartitions)),
                ("replication_factor", existed ? .null : JSONValue(topic.replicationFactor)),
                ("existed", .boolean(existed)),
            ]
            return Change(
                "topic \(topic.name)", existed ? .none : error, topic.errorMessage, members,
                unchanged: existed ? "already exists" : nil)
        }
    }

    /// Deletes topics and their records. A dry run checks that the topics exist.
    package func deleteTopics(
        _ names: [String], dryRun: Bool
    ) async throws(OperationError) -> [Change] {
        func change(_ name: String?, _ code: Int16, _ message: String?) -> Change {
            Change(
                "topic \(name ?? "")", ErrorCode(rawValue: code), message,
                [("name", JSONValue(name))])
        }
        return try await request { () async throws(ClientError) -> [Change] in
            if dryRun {
                return try await admin.describeTopics(names).map {
                    change($0.name, $0.errorCode, nil)
                }
            }
            return try await admin.deleteTopics(names).map {
                change($0.name, $0.errorCode, $0.errorMessage)
            }
        }
    }

    /// Increases the number of a topic's partitions to `count`.
    package func addPartitions(
        to name: String, count: Int32, dryRun: Bool
    ) async throws(OperationError) -> [Change] {
        let members = [("name", JSONValue.text(name)), ("partitions", JSONValue(count))]
        let change = try await Change.attempt("topic \(name)", members) {
            () async throws(ClientError) in
            try await admin.createPartitions(name, count: count, validateOnly: dryRun)
        }
        return [change]
    }
}
