package import Operations

/// One endpoint of the console's API.
///
/// Handlers may throw `OperationError` or `ClientError`; the server chooses the status.
package struct Route: Sendable {
    package typealias Document =
        @Sendable (Parameters, ClusterOperations) async throws -> JSONValue
    package typealias Respond =
        @Sendable (Parameters, ClusterOperations) async throws -> RouteResponse
    package typealias Events =
        @Sendable (Parameters, ClusterOperations, any EventStream) async throws -> Void

    /// The path below `/api/`, such as `topic/list`.
    package let path: String
    /// The accepted query parameters of a read, or the accepted body fields of a write.
    package let parameters: [String]
    /// A write is a POST and requires `--allow-writes`. A read is a GET.
    package let isWrite: Bool
    let respond: Respond
    /// Produces the event stream. If nil, the server polls `respond` for `snapshot` events.
    let events: Events?
    /// A query is a POST that responds with `events`. It runs once, also on a read-only console.
    private(set) var isQuery = false

    var isPost: Bool { isWrite || isQuery }

    static func query(_ path: String, parameters: [String], events: @escaping Events) -> Route {
        Route(
            path: path, parameters: parameters, isWrite: false,
            respond: { _, _ in throw APIError.wrongMethod(allowed: "POST") }, events: events,
            isQuery: true)
    }

    /// A GET that returns a JSON document.
    package static func read(
        _ path: String, parameters: [String] = [], document: @escaping Document
    ) -> Route {
        Route(
            path: path, parameters: parameters, isWrite: false,
            respond: { .json(try await document($0, $1)) }, events: nil)
    }

    /// A GET with its own event stream.
    ///
    /// The task of `events` is cancelled when the browser disconnects or the cluster becomes
    /// unreachable. When the cluster is back, `events` is called again with the same stream.
    package static func streamed(
        _ path: String, parameters: [String] = [], respond: @escaping Respond,
        events: @escaping Events
    ) -> Route {
        Route(path: path, parameters: parameters, isWrite: false, respond: respond, events: events)
    }

    /// A POST with a JSON object as its body.
    package static func write(
        _ path: String, parameters: [String], document: @escaping Document
    ) -> Route {
        Route(
            path: path, parameters: parameters, isWrite: true,
            respond: { .json(try await document($0, $1)) }, events: nil)
    }

    /// Every endpoint that works on the cluster.
    static func all(_ options: ConsoleOptions) -> [Route] {
        ClusterRoutes.all + RecordRoutes(options: options).all + JobRoutes.all + SecurityRoutes.all
            + SQLRoutes(options).all + SchemaRoutes.all(options)
    }
}

/// The body of a successful API response.
package enum RouteResponse: Sendable {
    case json(JSONValue)
    /// A file that the browser saves, such as a CSV export.
    case download(
        filename: String, contentType: String, body: [UInt8], headers: [(String, String)] = [])
}
