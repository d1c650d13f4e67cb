internal import Glibc
package import MillraceStreams

/// A request before it is signed.
package struct AWSRequest: Sendable {
    package var method: String
    /// Not percent-encoded.
    package var path: String
    /// Not percent-encoded.
    package var query: [(name: String, value: String)]
    package var headers: [String: String]
    /// Headers that are left out of the signature, because a proxy may change them.
    package var unsignedHeaders: [String: String] = [:]
    package var body: [UInt8]
    /// A successful response with a larger body is an error.
    package var responseBytesMax: Int

    package init(
        method: String = "POST", path: String = "/", query: [(name: String, value: String)] = [],
        headers: [String: String] = [:], body: [UInt8] = [], responseBytesMax: Int = 32 << 20
    ) {
        (self.method, self.path, self.query) = (method, path, query)
        (self.headers, self.body, self.responseBytesMax) = (headers, body, responseBytesMax)
    }
}

/// A response with any status. The body of an error can repeat credentials: report it only through
/// `AWSFailure`.
package struct AWSResponse: Sendable {
    package var status: Int
    /// The names are in lower case.
    package var headers: [String: String]
    package var body: [UInt8]
    /// Removes the request's credentials from a text.
    var redact: @Sendable (String) -> String = { $0 }

    package init(status: Int, headers: [String: String] = [:], body: [UInt8] = []) {
        (self.status, self.headers, self.body) = (status, headers, body)
    }
}

/// Sends requests to one AWS service. All calls come from one thread.
package protocol AWSTransport: AnyObject {
    /// Sends a request once and waits for the response.
    /// - Throws: `ConnectorError` if no complete response arrives.
    func send(_ request: AWSRequest) throws -> AWSResponse
}

extension ConnectorContext {
    /// Blocks the thread, and throws as soon as the connector is cancelled.
    package func pause(for duration: Duration) throws {
        let end = ContinuousClock.now + duration
        while !isCancelled {
            let left = min(end - .now, .milliseconds(50))
            guard left > .zero else { return }
            usleep(UInt32(left / .microseconds(1)) + 1)
        }
        throw ConnectorError("the connector was stopped")
    }
}
