internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

extension ClusterOperations {
    /// The groups that have committed an offset in a topic, or whose members are assigned to it.
    package func consumers(ofTopic topic: String) async throws(OperationError) -> JSONValue {
        _ = try await existingTopics([topic])
        let groups = try await listGroups(within: .seconds(2)).groups
        let results = await Self.readConcurrently(groups.map(\.groupId)) {
            group async throws(OperationError) in
            try await Self.unlessDenied { () async throws(ClientError) in
                let committed = try await admin.committedOffsets(of: group).keys
                if committed.contains(where: { $0.topic == topic }) { return true }
                let members = try await admin.describeGroup(group)?.members ?? []
                return members.flatMap(Admin.assignment).contains { $0.topic == topic }
            }
        }
        var found: [JSONValue] = []
        for (group, result) in zip(groups, results) {
            // A group may have been deleted since it was listed.
            if case .failure(let error) = result, error.kind == .notFound { continue }
            if try result.get() { found.append(try await describeGroup(group.groupId).json) }
        }
        return .list(found)
    }
}
