package import MillraceBase
package import MillraceClient
package import MillraceClientCore
internal import MillraceStreamCore
package import MillraceStreams

/// The standbys of a process, each on its own thread.
package struct RunningStandbys: Sendable {
    /// Returns what opens a lane's local copy; nil if the process has no copies.
    package typealias Opener = @Sendable (_ lane: Int32) -> (@Sendable () throws -> any StateCopy)?

    private let topic: String
    private let topicID: String?
    private let maxAge: Duration
    private let opener: Opener
    private let client: ClientSettings
    private let log: Log?
    private var threads: [Int32: ClientThread<StandbyDriver>] = [:]

    /// - Parameters:
    ///   - topic: The changelog.
    ///   - maxAge: How long a copy may trail it.
    package init(
        of topic: String, topicID: String?, maxAge: Duration, client: ClientSettings, log: Log?,
        opener: @escaping Opener
    ) {
        self.topic = topic
        self.topicID = topicID
        self.maxAge = maxAge
        self.client = client
        self.log = log
        self.opener = opener
    }

    init(_ state: LocalState, _ layout: JobLayout, client: ClientSettings, log: Log?) {
        self.init(
            of: layout.topics.state, topicID: layout.stateID, maxAge: state.maxAge, client: client,
            log: log, opener: { state.opener(for: $0) })
    }

    /// Stops all other standbys, and returns when their copies are closed.
    package mutating func keep(only lanes: [Int32]) async {
        let leaving = threads.filter { !lanes.contains($0.key) }
        for lane in leaving.keys { threads[lane] = nil }
        await releaseAndStop(Array(leaving.values))
    }

    /// Starts the standbys that are not running yet.
    /// - Parameter released: ends when the lanes that are leaving have closed their copies.
    package mutating func add(_ lanes: [Int32], after released: Task<Void, Never>?)
        async throws(ClientError)
    {
        for lane in lanes where threads[lane] == nil {
            guard let openCopy = opener(lane) else { return }
            let changelog = NamedPartition(topic, lane)
            let topicID = topicID
            let maxAge = maxAge
            let client = client
            let log = log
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
