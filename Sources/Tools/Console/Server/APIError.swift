internal import MillraceClientCore
internal import MillraceHTTP
internal import MillraceSchemaClient
internal import Operations

/// An error response: a status and `{"error": message}`.
package struct APIError: Error, Sendable {
    package let status: Int
    package let message: String
    package let headers: [(name: String, value: String)]

    init(_ status: Int, _ message: String, headers: [(name: String, value: String)] = []) {
        self.status = status
        self.message = message.split(whereSeparator: \.isNewline).joined(separator: " ")
        self.headers = headers
    }

    /// Chooses the status for an error of a route.
    package init(_ error: any Error) {
        switch error {
        case let error as APIError: self = error
        case let error as ClientError: self.init(OperationError(error))
        case let error as RegistryError: self.init(OperationError(registry: error))
        case let error as OperationError:
            let status =
                switch error.kind {
                case .invalid, .rejected: 400
                case .denied: 403
                case .notFound: 404
                case .failed: 500
                case .unreachable: 503
                }
            self.init(status, error.message)
        default: self.init(500, Secrets.redacted("\(error)"))
        }
    }

    static let loginRequired = APIError(401, "login required; log in with POST /api/login")

    static func wrongMethod(allowed: String) -> APIError {
        APIError(405, "method not allowed; use \(allowed)", headers: [("Allow", allowed)])
    }

    var response: HTTPResponse {
        var response = HTTPResponse(status: status, json: .object([("error", .text(message))]))
        response.headers = headers
        return response
    }
}

extension HTTPResponse {
    init(status: Int = 200, json: JSONValue) {
        self.init(
            status: status, contentType: "application/json",
            text: json.text(indented: false) + "\n")
    }

    init(_ response: RouteResponse) {
        switch response {
        case .json(let json): self.init(json: json)
        case .download(let filename, let contentType, let body, let more):
            self.init(contentType: contentType, body: body)
            let safe = String(decoding: filename.utf8.filter(\.isNameCharacter), as: UTF8.self)
            headers = [("Content-Disposition", "attachment; filename=\"\(safe)\"")]
            for header in more { headers.append(header) }
        }
    }
}
