internal import LaneHost
internal import SQLLanguage
internal import SQLValues
internal import SparkPlans
internal import SparkWire

/// One ExecutePlan. It runs on its own thread, and outlives the calls that stream its responses.
final class Operation: Sendable {
    /// An operation without a call for this long is abandoned.
    private static let detachedMax = Duration.seconds(300)

    private struct State {
        var log = ResponseLog()
        var outcome: Result<Void, SparkError>?
        /// Counts the calls. Only the latest one streams responses.
        var attachment = 0
        var detachedAt: SuspendingClock.Instant?

        var isAbandoned: Bool { detachedAt.map { .now - $0 > detachedMax } ?? false }
        var isCancelled: Bool { outcome != nil || isAbandoned }
    }

    private enum Step { case send([UInt8]), end(Result<Void, SparkError>) }

    static let cancelled = SparkError(.runtime, "[OPERATION_CANCELED] the operation was canceled")
    static let abandoned = SparkError(
        .runtime,
        "[INVALID_HANDLE.OPERATION_ABANDONED] the client did not read the operation's results for "
            + "5 minutes; run it again")

    let id: String
    let tags: [String]
    private let sessionIDs: (client: String, server: String)
    private let isReattachable: Bool
    private let state = Monitor(State())

    init(id: String, tags: [String], sessionID: String, session: Session, isReattachable: Bool) {
        self.id = id
        self.tags = tags
        self.isReattachable = isReattachable
        sessionIDs = (sessionID, session.serverID)
    }

    /// classic/streams.py tags the requests of a query's function with its run id.
    private var functionID: String? {
        let prefix = "millrace-function:"
        return tags.first { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
    }

    // MARK: Producing responses

    func start(_ body: @escaping @Sendable () throws(SparkError) -> Void) {
        let work: @Sendable () -> Void = { [self] in
            do throws(SparkError) {
                let scope = RequestScope(sessionID: sessionIDs.client, functionID: functionID) {
                    self.isCancelled
                }
                try scope.run(body)
                try send { $0.add(.resultComplete, bytes: []) }
                finish(.success(()))
            } catch { finish(.failure(error)) }
        }
        let failure = startThread("spark-execute", stackBytes: SQLLimits.stackBytes, work)
        guard failure != 0 else { return }
        cancel(with: SparkError(.runtime, OutOfMemory.describeThreadFailure(failure)))
    }

    /// Adds an ExecutePlanResponse with the fields that `build` writes. It waits for a slow client.
    func send(
        _ build: (inout MessageWriter<Proto.ExecutePlanResponse>) -> Void
    ) throws(SparkError) {
        var response = MessageWriter(build)
        response.add(.sessionID, string: sessionIDs.client)
        response.add(.serverSideSessionID, string: sessionIDs.server)
        response.add(.operationID, string: id)
        var isAdded: Bool?
        while isAdded == nil {
            isAdded = state.wait(seconds: 10) { state in
                if state.isCancelled { return false }
                if state.log.isFull { return nil }
                response.add(.responseID, string: String(state.log.end))
                state.log.append(response.bytes)
                return true
            }
        }
        if isAdded == false { throw Self.cancelled }
    }

    var isCancelled: Bool { state.read(\.isCancelled) }
    var isAbandoned: Bool { state.read(\.isAbandoned) }

    func checkCancellation() throws(SparkError) { if isCancelled { throw Self.cancelled } }

    /// - Returns: whether the operation was still running.
    @discardableResult func cancel(with error: SparkError = cancelled) -> Bool {
        finish(.failure(error))
    }

    @discardableResult private func finish(_ outcome: Result<Void, SparkError>) -> Bool {
        state.update { state in
            guard state.outcome == nil else { return false }
            state.outcome = outcome
            return true
        }
    }

    // MARK: Streaming responses

    /// Sends the responses that follow `responseID`, until the operation or the call ends.
    func stream(to call: GRPCCall, after responseID: String?) throws(SparkError) {
        let attachment = state.update { state -> Int? in
            guard state.log.rewind(after: responseID.map { Int($0) ?? .min }) else { return nil }
            state.attachment += 1
            state.detachedAt = nil
            return state.attachment
        }
        guard let attachment else {
            throw SparkError(
                .runtime,
                "[INVALID_CURSOR.POSITION_NOT_AVAILABLE] the results that the client has missed "
                    + "are no longer stored; run the operation again")
        }
        call.onCancel { [weak self] in self?.detach(attachment) }
        defer { detach(attachment) }
        while true {
            let step = state.wait { state -> Step? in
                guard state.attachment == attachment else { return .end(.success(())) }
                guard let response = state.log.next() else { return state.outcome.map(Step.end) }
                if !isReattachable { state.log.release(through: .max) }
                return .send(response)
            }
            switch step {
            case .send(let response): guard call.send(response) else { return }
            case .end(let outcome): return try outcome.get()
            }
        }
    }

    private func detach(_ attachment: Int) {
        state.update { state in
            guard state.attachment == attachment else { return }
            state.attachment += 1
            state.detachedAt = .now
        }
    }

    func release(through responseID: String) {
        if let number = Int(responseID) { state.update { $0.log.release(through: number) } }
    }
}
