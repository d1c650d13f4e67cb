internal import MillraceClient
internal import MillraceClientCore

extension ClusterOperations {
    /// The document of `partition reassignments`. It takes one request while nothing moves.
    package func reassignments() async throws(OperationError) -> JSONValue {
        let running = try await request("cluster") { () async throws(ClientError) in
            try await admin.listReassignments()
        }
        let moves = running.isEmpty ? [] : try await layout().runningMoves()
        return .object([("moves", .list(moves.map(\.json)))])
    }
}
