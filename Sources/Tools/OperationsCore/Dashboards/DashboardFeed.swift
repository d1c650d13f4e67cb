package import MillraceStreams
internal import Synchronization

/// The current state of one dashboard, and what each of its viewers still has to receive.
///
/// The reader never waits for a viewer: it only adds to the viewer's `PendingUpdates`.
package final class DashboardFeed: Sendable {
    /// Sends an event with this name and data to a viewer. It may wait for a slow viewer.
    package typealias Send = @Sendable (String, JSONValue) async throws -> Void

    /// The minimum time between two rounds of events, during which changes are coalesced.
    private static let interval = Duration.milliseconds(25)
    /// A viewer that takes longer to accept a round of updates gets a snapshot next.
    private static let slowViewer = Duration.seconds(1)

    private struct Viewer {
        var pending = PendingUpdates(needsSnapshot: true)
        let wake: AsyncStream<Void>.Continuation
    }

    private struct State {
        /// Nil until the topic has been read to its end.
        var model: DashboardModel?
        var failure: OperationError?
        var viewers: [Int: Viewer] = [:]
        var lastViewer = 0
    }

    private enum Round {
        case snapshot(DashboardModel)
        case updates(PendingUpdates)
        case failure(OperationError)
        case loading
    }

    private let state = Mutex(State())

    package init() {}

    var hasFailed: Bool { state.withLock { $0.failure != nil } }

    /// Replaces the dashboard. All viewers get a snapshot.
    package func replace(with model: DashboardModel) {
        publish { state in
            defer { state.model = model }
            return state.model?.exists == false && !model.exists ? [] : [.structure]
        }
    }

    /// Applies the topic's next records. Viewers see all of them or none.
    package func apply(_ records: [DashboardRecord]) {
        publish { state in records.compactMap { state.model?.apply($0) } }
    }

    /// Ends the feed. `stream` throws the error to all viewers.
    package func fail(_ error: OperationError) {
        publish { state in
            state.failure = error
            return [.structure]
        }
    }

    private func publish(_ update: (inout State) -> [DashboardModel.Change]) {
        let viewers = state.withLock { state -> [AsyncStream<Void>.Continuation] in
            let changes = update(&state)
            guard !changes.isEmpty else { return [] }
            for viewer in Array(state.viewers.keys) {
                for change in changes { state.viewers[viewer]?.pending.add(change) }
            }
            return state.viewers.values.map(\.wake)
        }
        for wake in viewers { wake.yield() }
    }

    /// Sends a `snapshot` event and then `update` events, until the task is cancelled.
    /// - Throws: `OperationError` if the dashboard does not exist at first or the feed fails, and
    ///   the errors of `send`.
    package func stream(to send: Send) async throws {
        let (wakes, wake) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
        let viewer = state.withLock { state in
            state.lastViewer += 1
            state.viewers[state.lastViewer] = Viewer(wake: wake)
            return state.lastViewer
        }
        defer { state.withLock { $0.viewers[viewer] = nil } }
        var isFirst = true
        wake.yield()
        for await _ in wakes {
            guard let events = try events(for: viewer, isFirst: isFirst) else { continue }
            let began = ContinuousClock.now
            for (name, data) in events { try await send(name, data) }
            if events.first?.name == "update", .now - began > Self.slowViewer {
                state.withLock { $0.viewers[viewer]?.pending.add(.structure) }
                wake.yield()
            }
            isFirst = false
            try await Task.sleep(for: Self.interval)
        }
        throw CancellationError()
    }

    /// Takes what is pending for a viewer. Sorting and formatting happen outside of the lock.
    /// - Returns: nil while the topic is being loaded.
    private func events(
        for viewer: Int, isFirst: Bool
    ) throws(OperationError) -> [(name: String, data: JSONValue)]? {
        let round = state.withLock { state -> Round in
            if let failure = state.failure { return .failure(failure) }
            guard let model = state.model, let pending = state.viewers[viewer]?.pending else {
                return .loading
            }
            state.viewers[viewer]?.pending = PendingUpdates(needsSnapshot: false)
            return pending.needsSnapshot ? .snapshot(model) : .updates(pending)
        }
        switch round {
        case .loading: return nil
        case .failure(let error): throw error
        case .updates(let pending): return pending.updates.map { ("update", $0) }
        case .snapshot(let model):
            guard model.exists || !isFirst else { throw model.id.notFound() }
            return [("snapshot", model.dashboard.json)]
        }
    }
}
