internal import Glibc
package import MillraceStreams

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
