package import Operations

/// The server-sent events of one browser.
package protocol EventStream: Sendable {
    /// Sends the response headers, so that the browser sees an open stream before the first event.
    /// An error thrown before the stream is open becomes an ordinary HTTP error.
    func open()

    /// Sends one event. While `isBehind`, it first waits for the browser.
    /// - Parameter id: a position to resume from, without control characters; see `lastEventID`.
    /// - Throws: `CancellationError` if the browser has disconnected or the task is cancelled.
    func send(_ event: String, _ data: JSONValue, id: String?) async throws

    /// Sets `lastEventID` without an event. Never waits: a browser that is behind is not notified.
    func advance(to id: String)

    /// Whether too many sent bytes are still waiting for the browser to read them.
    var isBehind: Bool { get }

    /// The last `id` that was sent, or else the `Last-Event-ID` of a browser that reconnected.
    var lastEventID: String? { get }
}

extension EventStream {
    /// Sends one event without an ID.
    package func send(_ event: String, _ data: JSONValue) async throws {
        try await send(event, data, id: nil)
    }
}
