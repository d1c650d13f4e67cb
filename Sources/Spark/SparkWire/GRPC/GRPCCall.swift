internal import MillraceBase

/// One authenticated call. It passes messages between its handler and the I/O thread.
package final class GRPCCall: Sendable {
    /// What the I/O thread can do next for the call.
    struct Readiness {
        var hasOutput: Bool
        var status: GRPCStatus?
        /// Whether the handler has taken enough requests for the client to send more.
        var acceptsInput: Bool
    }

    private struct State {
        var requests: [[UInt8]] = []
        var requestBytes = 0
        var hasAllRequests = false
        /// The prefixes and bodies of the responses. `sentBytes` of the first are already sent.
        var output = Deque<[UInt8]>()
        var sentBytes = 0
        var unsentBytes = 0
        var status: GRPCStatus?
        var isCancelled = false
        var cancelActions: [@Sendable () -> Void] = []
    }

    /// The queued bytes in each direction above which the sender waits.
    private static let queuedBytesMax = 4 << 20
    /// Counted for each request, so that empty ones also fill the queue.
    private static let requestOverhead = 256

    /// Such as `/spark.connect.SparkConnectService/ExecutePlan`.
    package let path: String
    /// The last component of the path.
    package let method: String
    private let state = Monitor(State())
    private let wakeup: Wakeup

    init(path: String, wakeup: Wakeup) {
        self.path = path
        self.wakeup = wakeup
        method = String(path.split(separator: "/").last ?? "")
    }

    // MARK: For the handler

    /// Waits for the next request.
    /// - Returns: nil after the last request, or if the call is cancelled.
    package func receive() -> [UInt8]? {
        let (request, wasFull) = state.wait { state -> ([UInt8]?, Bool)? in
            guard let request = state.requests.first else {
                return state.hasAllRequests || state.isCancelled ? (nil, false) : nil
            }
            let wasFull = state.requestBytes >= Self.queuedBytesMax
            state.requests.removeFirst()
            state.requestBytes -= request.count + Self.requestOverhead
            return (request, wasFull)
        }
        if wasFull { wakeup.signal() }
        return request
    }

    /// Queues a response. It waits while the client is too far behind.
    /// - Returns: false if the call has ended.
    @discardableResult
    package func send(_ message: [UInt8]) -> Bool {
        guard message.count <= Int32.max else {
            cancel(GRPCStatus(.resourceExhausted, "a response exceeds gRPC's limit of 2 GiB"))
            wakeup.signal()
            return false
        }
        let isQueued = state.wait { state -> Bool? in
            guard state.status == nil else { return false }
            guard state.unsentBytes < Self.queuedBytesMax else { return nil }
            let prefix = withUnsafeBytes(of: UInt32(message.count).bigEndian) { [UInt8(0)] + $0 }
            state.output.append(prefix)
            if !message.isEmpty { state.output.append(message) }
            state.unsentBytes += prefix.count + message.count
            return true
        }
        if isQueued { wakeup.signal() }
        return isQueued
    }

    /// Whether the call ended before its handler returned.
    package var isCancelled: Bool { state.read(\.isCancelled) }

    /// Runs `action` once if the call is or becomes cancelled. The action must not block.
    package func onCancel(_ action: @escaping @Sendable () -> Void) {
        let isCancelled = state.update {
            if $0.status == nil { $0.cancelActions.append(action) }
            return $0.isCancelled
        }
        if isCancelled { action() }
    }

    /// Ends the call after the queued responses.
    func finish(_ status: GRPCStatus) {
        state.update { ($0.status, $0.cancelActions) = ($0.status ?? status, []) }
        wakeup.signal()
    }

    // MARK: For the I/O thread

    func cancel(_ status: GRPCStatus = GRPCStatus(.cancelled)) {
        let actions = state.update { state -> [@Sendable () -> Void] in
            guard state.status == nil else { return [] }
            state.status = status
            state.isCancelled = true
            state.requests = []
            defer { state.cancelActions = [] }
            return state.cancelActions
        }
        for action in actions { action() }
    }

    func deliver(_ request: [UInt8]) {
        state.update {
            guard $0.status == nil else { return }
            $0.requests.append(request)
            $0.requestBytes += request.count + Self.requestOverhead
        }
    }

    func endRequests() { state.update { $0.hasAllRequests = true } }

    var readiness: Readiness {
        state.read {
            Readiness(
                hasOutput: $0.unsentBytes > 0, status: $0.status,
                acceptsInput: $0.requestBytes < Self.queuedBytesMax)
        }
    }

    /// Moves unsent bytes into a buffer.
    /// - Returns: their number, and the status if nothing follows them.
    func takeOutput(into buffer: UnsafeMutableRawBufferPointer) -> (count: Int, end: GRPCStatus?) {
        state.update { state in
            var count = 0
            while count < buffer.count, let part = state.output.first {
                let taken = part[state.sentBytes...].prefix(buffer.count - count)
                let target = UnsafeMutableRawBufferPointer(rebasing: buffer[count...])
                taken.withUnsafeBytes { target.copyMemory(from: $0) }
                count += taken.count
                state.sentBytes += taken.count
                if state.sentBytes == part.count {
                    _ = state.output.popFirst()
                    state.sentBytes = 0
                }
            }
            state.unsentBytes -= count
            return (count, state.unsentBytes == 0 ? state.status : nil)
        }
    }
}
