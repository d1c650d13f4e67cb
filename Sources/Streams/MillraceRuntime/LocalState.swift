internal import MillraceBase
package import MillraceClient
internal import MillraceClientCore
package import MillraceStreams

/// A process's local copies of its job's state.
struct LocalState: Sendable {
    private let storage: StateStorage
    private let location: StateCopyLocation
    private let log: Log?
    /// Sources run with lane 0. One that cannot replay loses records when that lane moves.
    private let keepsFirstLane: Bool

    init(_ plan: Plan, _ options: JobOptions, _ layout: JobLayout, log: Log?) {
        let root = options.stateDirectory ?? StateCopyLocation.defaultRoot
        var location = StateCopyLocation(
            directory: "\(root)/\(plan.job).state", lane: 0, lanes: layout.lanes,
            topicID: layout.stateID)
        location.maxAge = layout.tombstoneRetention / 2
        storage = plan.state
        self.location = location
        self.log = log
        keepsFirstLane = plan.connectors.sources.contains { !$0.connector.isReplayable }
    }

    var maxAge: Duration { location.maxAge }

    /// The process's part in sticky assignment.
    var membership: StickyMembership {
        StickyMembership(standbys: storage.standbys, keepsFirstLane: keepsFirstLane) {
            storage.provider?.offsets(in: location) ?? [:]
        }
    }

    /// The function that opens a lane's copy; nil if the state is in memory.
    func opener(for lane: Int32) -> (@Sendable () throws -> any StateCopy)? {
        guard let open = storage.open else { return nil }
        var own = location
        own.lane = lane
        own.onRebuild = { [log] cause in
            log?.warn(
                "lane \(lane) is rebuilding its local state from the changelog",
                code: "job.state.rebuild", about: "\(lane)", ["cause": "\(cause)"])
        }
        return { [own, log] in
            let copy = try open(own)
            log?.info(
                "opened the local state of lane \(lane)",
                ["directory": "\(own.directory)", "offset": LogValue(copy.offset)])
            return copy
        }
    }

    func removeObsoleteCopies() { storage.provider?.removeObsoleteCopies(in: location) }
}

extension StateCopyLocation {
    /// Copies are disposable, so they belong in the user's cache. A shared directory such as /tmp
    /// would let other users replace them.
    package static var defaultRoot: String {
        if let directory = environmentVariable("MILLRACE_STATE_DIR") { return directory }
        let cache =
            environmentVariable("XDG_CACHE_HOME")
            ?? environmentVariable("HOME").map { "\($0)/.cache" }
        return "\(cache ?? ".cache")/millrace"
    }
}

extension Admin {
    /// How long a compacted topic keeps tombstones (`delete.retention.ms`).
    /// - Returns: 10 minutes if the value cannot be read. A low guess only costs a rebuild.
    package func tombstoneRetention(of topic: String) async -> Duration {
        let configs = try? await describeConfigs(of: .topic(topic))
        let value = configs?.first { $0.name == "delete.retention.ms" }?.value
        return value.flatMap { Int64($0) }.map { .milliseconds($0) } ?? .seconds(600)
    }
}
