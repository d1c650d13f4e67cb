internal import Metadata
internal import MillraceAuth
internal import MillraceProtocol

/// The authorization rule of an API. Its `Handler` applies it before the request is served.
///
/// Rules are skipped for super users and when the node has no authorizer.
struct AccessRule<Request: Message>: Sendable {
    typealias Evaluate = @Sendable (inout Request, AccessCheck) -> AccessVerdict

    private let evaluate: Evaluate?

    /// A custom rule. It may remove the denied parts from the request.
    init(_ evaluate: @escaping Evaluate) { self.evaluate = evaluate }

    private init() { evaluate = nil }

    /// Every client may send the request.
    static var open: Self { Self() }

    /// The handler calls `Shard.allows` itself, because its checks are interleaved with its work.
    static var checkedByHandler: Self { Self() }

    /// The request is refused as a whole unless the operation is allowed on one resource.
    /// - Parameter refusal: builds the response from the request, the error and the version.
    static func whole<Response: Message>(
        _ operation: AclOperation, on resource: @escaping @Sendable (Request) -> Resource,
        refusal: @escaping @Sendable (Request, ErrorCode, Int16) -> Response
    ) -> Self {
        Self { request, check in
            guard let code = check.denial(operation, resource(request)) else { return .serve }
            return .refuse(refusal(request, code, check.context.version), code)
        }
    }

    /// Denied items are removed from the request, and the handler serves the rest.
    /// - Parameters:
    ///   - resource: returns nil for an item that the handler rejects, such as an unknown topic id.
    ///   - refusal: adds one denied item to the handler's response.
    static func partial<Item, Response: Message>(
        _ operation: AclOperation, _ items: any WritableKeyPath<Request, [Item]> & Sendable,
        resource: @escaping @Sendable (Item, AccessCheck) -> Resource?,
        refusal: @escaping @Sendable (inout Response, Item, ErrorCode) -> Void
    ) -> Self {
        Self { request, check in
            let denied = check.removeDenied(from: &request[keyPath: items]) { item in
                resource(item, check).flatMap { check.denial(operation, $0) }
            }
            guard !denied.isEmpty else { return .serve }
            return .amending { (response: inout Response) in
                for (item, code) in denied { refusal(&response, item, code) }
            }
        }
    }

    /// A listing: `filter` removes what the caller may not see from the handler's response.
    static func filtered<Response: Message>(
        _ filter: @escaping @Sendable (inout Response, AccessCheck) -> Void
    ) -> Self {
        Self { _, check in .amending { filter(&$0, check) } }
    }

    /// Applies `next` to the requests that this rule does not refuse.
    func then(_ next: Self) -> Self {
        Self { request, check in
            let first = evaluate?(&request, check) ?? .serve
            if case .refuse = first { return first }
            let second = next.evaluate?(&request, check) ?? .serve
            switch (first, second) {
            case (.amend(let outer), .amend(let inner)): return .amend { outer(inner($0)) }
            case (_, .serve): return first
            default: return second
            }
        }
    }

    /// Skips this rule for callers that may perform the operation on the cluster.
    func unlessCluster(allows operation: AclOperation) -> Self {
        Self { request, check in
            check.allowsSilently(operation, .cluster)
                ? .serve : evaluate?(&request, check) ?? .serve
        }
    }

    /// Applies the rule. Returns false if the request was refused and has its response.
    func admit(_ request: inout Request, _ context: RequestContext, _ shard: Shard) -> Bool {
        guard let evaluate, shard.access.restricts(context) else { return true }
        switch evaluate(&request, AccessCheck(shard: shard, context: context)) {
        case .serve: break
        case .amend(let amendment): shard.access.amendResponse(to: context.token, with: amendment)
        case .refuse(let response, let code):
            shard.answer(response, code.rawValue, context)
            return false
        }
        return true
    }
}

/// The result of applying an `AccessRule` to a request.
enum AccessVerdict {
    typealias Amendment = (any Message) -> any Message

    case serve
    /// Serve the request, and edit the response before it is sent.
    case amend(Amendment)
    /// Send this response instead. The error code is counted in the metrics.
    case refuse(any Message, ErrorCode)

    static func amending<Response: Message>(_ edit: @escaping (inout Response) -> Void) -> Self {
        .amend { message in
            guard var response = message as? Response else {
                preconditionFailure("an access rule must have its handler's response type")
            }
            edit(&response)
            return response
        }
    }
}

/// Checks the permissions of one request's caller.
struct AccessCheck {
    let shard: Shard
    let context: RequestContext

    /// Writes `audit.denied` if the result is false.
    func allows(_ operation: AclOperation, _ resource: Resource) -> Bool {
        shard.allows(context, operation, resource)
    }

    func allowsSilently(_ operation: AclOperation, _ resource: Resource) -> Bool {
        shard.allowsSilently(context.caller, operation, resource)
    }

    /// Returns the error if the operation is denied, and then writes `audit.denied`.
    func denial(_ operation: AclOperation, _ resource: Resource) -> ErrorCode? {
        allows(operation, resource) ? nil : resource.type.denial
    }

    /// Removes and returns the items for which `denial` returns an error, and counts the first.
    func removeDenied<Item>(from items: inout [Item], _ denial: (Item) -> ErrorCode?)
        -> [(Item, ErrorCode)]
    {
        var denied: [(Item, ErrorCode)] = []
        items = items.filter { item in
            guard let code = denial(item) else { return true }
            denied.append((item, code))
            return false
        }
        shard.note(context.token, denied.lazy.map(\.1.rawValue))
        return denied
    }
}

extension ResourceType {
    /// The error for a denied operation on a resource of this type.
    var denial: ErrorCode {
        switch self {
        case .topic: .topicAuthorizationFailed
        case .group: .groupAuthorizationFailed
        case .transactionalId: .transactionalIdAuthorizationFailed
        case .delegationToken, .user: .delegationTokenAuthorizationFailed
        case .cluster, .any: .clusterAuthorizationFailed
        }
    }
}

extension ErrorCode {
    /// Kafka's text for an authorization error.
    var denialText: String {
        switch self {
        case .topicAuthorizationFailed: "Topic authorization failed."
        case .groupAuthorizationFailed: "Group authorization failed."
        case .transactionalIdAuthorizationFailed: "Transactional Id authorization failed."
        case .clusterAuthorizationFailed: "Cluster authorization failed."
        default: "Authorization failed."
        }
    }
}

extension Resource {
    /// The resource whose ACLs govern a configuration resource; nil if the type is unknown.
    init?(configType: Int8, name: String) {
        switch ConfigResource.Kind(rawValue: configType) {
        case .topic: self = .topic(name)
        case .group: self = .group(name)
        case .broker, .brokerLogger, .clientMetrics: self = .cluster
        case nil: return nil
        }
    }
}
