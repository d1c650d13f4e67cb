internal import MillraceAuth
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore

/// The result of `user list`.
package struct UserList: Sendable {
    /// Sorted by name.
    package let users: [(name: String, mechanisms: [String])]

    package var json: JSONValue {
        .list(
            users.map {
                .object([
                    ("name", .text($0.name)), ("principal", .text("User:\($0.name)")),
                    ("mechanisms", .list($0.mechanisms.map { .text($0) })),
                ])
            })
    }
}

extension ClusterOperations {
    /// Lists the users that have SCRAM credentials.
    package func listUsers() async throws(OperationError) -> UserList {
        let users = try await request("users") { () async throws(ClientError) in
            try await admin.listUsers()
        }
        return UserList(
            users: users.sorted { ExactName($0.name) < ExactName($1.name) }.map {
                ($0.name, $0.credentials.map(\.hash.mechanism.rawValue).sorted())
            })
    }
}
