internal import MillraceAuth
internal import Operations

/// The API endpoints for users, ACLs and quotas.
enum SecurityRoutes {
    static let all: [Route] = [
        .read("user/list") { _, cluster in try await cluster.listUsers().json },
        .read("acl/list") { _, cluster in
            .list(try await cluster.listAcls([AclFilter()]).map(\.json))
        },
        .read("acl/authorizer") { _, cluster in
            .object([("enabled", .boolean(try await cluster.authorizationPolicy().isEnabled))])
        },
        .read("acl/test", parameters: ["as", "operation", "type", "name", "host"]) {
            try await test($0, $1)
        },
        .read("quota/list") { _, cluster in
            try await cluster.listQuotas(matching: QuotaTarget(user: nil, clientID: nil, ip: nil))
                .json
        },
    ]

    private static func test(_ parameters: Parameters, _ cluster: ClusterOperations) async throws
        -> JSONValue
    {
        func choice<Value>(_ name: String, _ values: [Value], _ label: (Value) -> String) throws
            -> Value
        {
            let text = try parameters.required(name).lowercased()
            if let value = values.first(where: { label($0).lowercased() == text }) { return value }
            let names = values.map(label).joined(separator: ", ")
            throw OperationError("the parameter \(name) must be one of \(names)", .invalid)
        }
        let type = try choice("type", ResourceType.allCases.filter { $0 != .any }, \.name)
        let operation = try choice("operation", type.operations, \.name)
        let resource = type == .cluster ? .cluster : Resource(type, try parameters.required("name"))
        let user = String(try parameters.required("as").trimmingPrefix("User:"))
        let text = try parameters.text("host") ?? ""
        guard let host = text.isEmpty ? "" : IPAddress.canonical(text) else {
            throw OperationError("the parameter host must be an IP address", .invalid)
        }
        return try await cluster.explainAccess(
            .init(Principal(user: user), host: host), operation, on: resource
        ).json
    }
}
