internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
package import MillraceProtocol

/// The consumer groups of a cluster.
package struct GroupList: Sendable {
    /// Sorted by ID.
    package var groups: [ListGroupsResponse.Group] = []

    package var json: JSONValue {
        .list(
            groups.map {
                .object([
                    ("group", .text($0.groupId)), ("state", .text($0.groupState)),
                    ("type", .text($0.groupType)), ("protocol", .text($0.protocolType)),
                ])
            })
    }
}

extension ClusterOperations {
    /// Lists the groups of all brokers. Throws if one fails, because its groups would be missing.
    /// - Parameter timeout: How long a broker may be silent; nil for the client's timeout.
    package func listGroups(
        within timeout: Duration? = nil
    ) async throws(OperationError) -> GroupList {
        let results = try await request { () async throws(ClientError) in
            try await admin.listGroupsPerBroker(within: timeout)
        }
        var list = GroupList()
        for result in results {
            switch result {
            case .success(let groups): list.groups += groups
            case .failure(let error): throw OperationError(error)
            }
        }
        list.groups.sort { ExactName($0.groupId) < ExactName($1.groupId) }
        return list
    }
}
