internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore

/// The standbys of a process, each on its own thread.
struct RunningStandbys {
    private let state: LocalState
    private let layout: JobLayout
    private let client: ClientSettings
    private let log: Log?
    private var threads: [Int32: ClientThread<StandbyDriver>] = [:]

    init(_ state: LocalState, _ layout: JobLayout, client: ClientSettings, log: Log?) {
        (self.state, self.layout, self.client, self.log) = (state, layout, client, log)
    }

    /// Stops all other standbys, and returns when their copies are closed.
    mutating func keep(only lanes: [Int32]) async {
        let leaving = threads.filter { !lanes.contains($0.key) }
        for lane in leaving.keys { threads[lane] = nil }
        await withTaskGroup(of: Void.self) { group in
            for thread in leaving.values {
                group.addTask {
                    _ = await thread.ask { driver, done in
                        driver.stop()
                        done(())
                    }
                    thread.stop()
                }
            }
        }
    }

    /// Starts the standbys that are not running yet.
    /// - Parameter released: ends when the lanes that are leaving have closed their copies.
    mutating func add(_ lanes: [Int32], after released: Task<Void, Never>?)
        async throws(ClientError)
    {
        for lane in lanes where threads[lane] == nil {
            guard let openCopy = state.opener(for: lane) else { return }
            let changelog = NamedPartition(layout.topics.state, lane)
            let (topicID, maxAge, client, log) = (layout.stateID, state.maxAge, client, log)
            let thread = try await ClientThread<StandbyDriver>.start(name: "standby-\(lane)") {
                loop throws(ClientError) in
                let follower = StandbyFollower(
                    changelog: changelog, topicID: topicID, maxAge: maxAge,
                    seed: .random(in: .min ... .max), openCopy: openCopy)
                return StandbyDriver(
                    follower, lane: lane, router: try Router(loop, client), log: log)
            }
            threads[lane] = thread
            Task {
                await released?.value
                thread.post { $0.start() }
            }
        }
    }
}
