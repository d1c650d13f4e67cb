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
            let resource = resource(request)
            if check.allows(operation, resource) { return .serve }
            let code = resource.type.denial
            return .refuse(refusal(request, code, check.context.version), code)
        }
    }

    /// Denied items are removed from the request, and the handler serves the rest.
    /// - Parameters:
    ///   - resource: returns nil for an unknown topic id, which the handler reports.
    ///   - refusal: adds one denied item to the handler's response.
    static func partial<Item, Response: Message>(
        _ operation: AclOperation, _ items: any WritableKeyPath<Request, [Item]> & Sendable,
        resource: @escaping @Sendable (Item, AccessCheck) -> Resource?,
        refusal: @escaping @Sendable (inout Response, Item, ErrorCode) -> Void
    ) -> Self {
        Self { request, check in
            var denied: [(item: Item, code: ErrorCode)] = []
            request[keyPath: items].removeAll { item in
                guard let resource = resource(item, check), !check.allows(operation, resource)
                else { return false }
                denied.append((item, resource.type.denial))
                return true
            }
            guard let first = denied.first else { return .serve }
            check.shard.note(check.context.token, [first.code.rawValue])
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

    /// Applies the rule. Returns false if the request was refused and has its response.
    func admit(_ request: inout Request, _ context: RequestContext, _ shard: Shard) -> Bool {
        guard let evaluate, shard.access.restricts(context) else { return true }
        switch evaluate(&request, AccessCheck(shard: shard, context: context)) {
        case .serve: break
        case .amend(let amendment): shard.access.amendments[context.token] = amendment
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
