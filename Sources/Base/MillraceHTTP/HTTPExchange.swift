internal import Synchronization

/// The response to one request, sent whole or as a stream. Any thread may use it.
///
/// Calls that do not fit the current phase are ignored, so the first response wins.
package final class HTTPExchange: Sendable {
    /// What the server thread must do for an exchange.
    enum Step: Sendable {
        case respond(HTTPResponse)
        case begin(HTTPResponse)
        case write([UInt8])
        case end
    }

    private enum Phase { case waiting, streaming, finished, disconnected }

    private struct State {
        var phase = Phase.waiting
        var unsentBytes = 0
        var onDisconnect: (@Sendable () -> Void)?
    }

    private let state = Mutex(State())
    private let post: @Sendable (HTTPExchange, Step) -> Void

    init(post: @escaping @Sendable (HTTPExchange, Step) -> Void) { self.post = post }

    /// Bytes of the stream that the kernel has not accepted yet. Writers must bound this number.
    package var unsentBytes: Int { state.withLock { $0.unsentBytes } }

    /// Sends a complete response.
    package func respond(_ response: HTTPResponse) {
        advance(from: .waiting, to: .finished, .respond(response))
    }

    /// Sends the status and headers of a stream, followed by the body of `head`.
    package func beginStream(_ head: HTTPResponse) {
        advance(from: .waiting, to: .streaming, .begin(head), bytes: head.body.count)
    }

    /// Queues bytes of a stream. Returns false if the stream is not open.
    @discardableResult
    package func write(_ bytes: [UInt8]) -> Bool {
        advance(from: .streaming, to: .streaming, .write(bytes), bytes: bytes.count)
    }

    /// Ends a stream after the queued bytes.
    package func endStream() { advance(from: .streaming, to: .finished, .end) }

    /// Calls `body` once if the connection closes before the response is complete.
    package func onDisconnect(_ body: @escaping @Sendable () -> Void) {
        let isDisconnected = state.withLock { state in
            if state.phase == .waiting || state.phase == .streaming { state.onDisconnect = body }
            return state.phase == .disconnected
        }
        if isDisconnected { body() }
    }

    @discardableResult
    private func advance(from: Phase, to: Phase, _ step: Step, bytes: Int = 0) -> Bool {
        state.withLock { state in
            guard state.phase == from else { return false }
            state.phase = to
            state.unsentBytes += bytes
            if to == .finished { state.onDisconnect = nil }
            // Posting under the lock keeps the steps in order.
            post(self, step)
            return true
        }
    }

    func didSend(_ bytes: Int) { state.withLock { $0.unsentBytes -= bytes } }

    func didDisconnect() {
        let callback = state.withLock { state in
            defer { state = State(phase: .disconnected) }
            return state.onDisconnect
        }
        callback?()
    }
}
