internal import MillraceClientCore
internal import MillraceProtocol

extension ClusterOperations {
    /// The groups that have committed an offset in a topic, or whose members are assigned to it.
    package func consumers(ofTopic topic: String) async throws(OperationError) -> JSONValue {
        _ = try await existingTopics([topic])
        let groups = try await listGroups(within: .seconds(2)).groups
        let results = await Self.readConcurrently(groups.map(\.groupId)) {
            group async throws(OperationError) -> JSONValue? in
            let positions = try await describeGroup(group, lagSeconds: false).positions
            guard positions.contains(where: { $0.partition.topic == topic }) else { return nil }
            return try await describeGroup(group).json
        }
        var found: [JSONValue] = []
        for result in results {
            // A group may have been deleted since it was listed.
            if case .failure(let error) = result, [.notFound, .denied].contains(error.kind) {
                continue
            }
            if let group = try result.get() { found.append(group) }
        }
        return .list(found)
    }
}
