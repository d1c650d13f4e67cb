internal import Glibc
internal import MillraceStreamCore
internal import MillraceStreams
internal import QueryHost
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// Decides in the driver where the lanes of one query run, and starts its attempts.
final class QuerySpread {
    /// What the job's status shows.
    struct Status: Sendable {
        var processes = 1
        var repeatedTriggers = 0
        var standbys: [String] = []
    }

    private static let lossesMax = 4
    private static let retryDelay = Duration.seconds(1)
    /// Executors that start together join in one step.
    private static let joinDelay = Duration.seconds(2)

    private(set) var status = Status()
    private let processes: JobProcesses
    private let cluster: SparkCluster
    private let isCancelled: @Sendable () -> Bool
    /// The executors that existed when the lanes were loaded.
    private var known: Set<RunID> = []
    private var newcomersSince: ContinuousClock.Instant?
    /// Whether the query stays in the driver.
    private var isRefused = false
    /// The lost attempts since the last commit, and the fewest executors after any of them.
    private var losses: (count: Int, executors: Int)?

    /// - Returns: nil if the job has one process.
    init?(in environment: QueryEnvironment, isCancelled: @escaping @Sendable () -> Bool) {
        guard let processes = environment.cluster.job?.processes else { return nil }
        self.processes = processes
        cluster = environment.cluster
        self.isCancelled = isCancelled
    }

    func laneCount(_ resources: ResourceSettings) -> Int { processes.laneCount(resources) }

    /// The driver and the executors that can run lanes now.
    var processCount: Int { processes.endpoint.read(\.roster.executors.count) + 1 }

    func keepInDriver() { isRefused = true }

    /// Keeps the query in the driver, and says why.
    func refuse(_ cause: String) {
        keepInDriver()
        cluster.warn("a query runs only in the driver, because \(cause)")
    }

    /// Whether the lanes must be loaded again before the next trigger.
    func isOutdated(_ query: QueryLanes) -> Bool {
        guard query.group?.rounds.channel.hasEnded != true else { return true }
        guard !isRefused, status.processes < query.count,
            processes.endpoint.read({ $0.roster.executors.contains { !known.contains($0.id) } })
        else {
            newcomersSince = nil
            return false
        }
        let since = newcomersSince ?? .now
        newcomersSince = since
        return .now - since > Self.joinDelay
    }

    /// - Throws: if too many attempts in a row were lost.
    func note(_ loss: AttemptLost) throws(SparkError) {
        let left = processes.endpoint.read(\.roster.executors.count)
        let earlier = losses ?? (0, left)
        // `job scale` stops executors one after the other, which is not a repeated failure.
        let count = earlier.count + (left < earlier.executors ? 0 : 1)
        losses = (count, min(left, earlier.executors))
        guard count < Self.lossesMax else {
            throw SparkError(
                .runtime,
                "\(count) attempts in a row have failed, the last because \(loss); check the "
                    + "job's log on that worker")
        }
        status.repeatedTriggers += 1
        cluster.notice("\(loss); the work that is not committed runs again")
        // The heartbeats that tell which connections are left can arrive after the loss.
        let deadline = ContinuousClock.now + Self.retryDelay * max(count - 1, 0)
        while .now < deadline, !isCancelled() { usleep(50_000) }
    }

    func didCommit() { losses = nil }

    /// Loads the lanes in all processes.
    /// - Parameters:
    ///   - ends: Where the committed changelog of each lane ends.
    ///   - sink: Set if every process writes to it.
    ///   - loadOwn: Loads the given lanes in the driver; nil stands for all.
    func load(
        _ compiled: CompiledQuery, _ task: QueryTask, states: LaneStates?, ends: [Int64] = [],
        sink: KafkaSink? = nil, loadOwn: ([Int32]?) throws -> QueryLanes
    ) throws -> QueryLanes {
        status.processes = 1
        status.standbys = []
        newcomersSince = nil
        guard let (channel, copies) = try prepare(compiled, task) else { return try loadOwn(nil) }
        let layout = LaneLayout(
            lanes: task.lanes, processes: channel.members,
            copies: [try states?.copyOffsets() ?? Array(repeating: 0, count: task.lanes)] + copies,
            standbys: states?.standbyCount ?? 0)
        let executors = Array(layout.processes.indices.dropFirst())
        try channel.send(.load, value: LoadCommand(layout: layout, ends: ends), to: executors)
        try channel.flush()
        let query = try loadOwn(layout.lanes(of: 0))
        let reports: [ExecutorReport] = try channel.responses(.loaded, from: executors).map {
            try $0.value()
        }
        try states?.follow(layout.followed(by: 0))
        query.group = LaneGroup(
            SharedRounds(
                query, layout: layout, own: 0, channel: channel, sink: sink, route: task.route),
            reports: reports, callsPython: compiled.callsPython)
        status.processes = layout.processes.count
        status.standbys = Set(layout.standbys.joined().map { layout.processes[$0].worker }).sorted()
        return query
    }

    /// Gives the executors the query.
    /// - Returns: nil if it runs in the driver alone; otherwise also each executor's local copies.
    private func prepare(_ compiled: CompiledQuery, _ task: QueryTask) throws
        -> (AttemptChannel, [[Int64]])?
    {
        guard !isRefused else { return nil }
        let available = findExecutors()
        guard !available.isEmpty else { return nil }
        if available.count >= task.lanes, task.outputMode != nil {
            cluster.warn(
                "a query has \(counted(task.lanes, "lane")), so it cannot use all "
                    + "\(available.count + 1) processes; run `millrace job rescale \(cluster.name) "
                    + "--lanes N`")
        }
        let chosen = Array(available.prefix(task.lanes - 1))
        guard !chosen.isEmpty else { return nil }
        guard let definition = try compiled.provenance?.definition(of: compiled, task) else {
            refuse("the other processes cannot repeat its plan")
            return nil
        }
        let channel = open(with: chosen)
        let executors = Array(1...chosen.count)
        for executor in executors { try channel.send(.prepare, bytes: definition, to: executor) }
        let responses: [PreparedResponse] = try channel.responses(.prepared, from: executors).map {
            try $0.value()
        }
        for (executor, response) in zip(chosen, responses) {
            guard let refusal = response.refusal else { continue }
            refuse("worker \(executor.worker) cannot repeat its plan: \(refusal)")
            return nil
        }
        return (channel, responses.map(\.copies))
    }

    /// Starts an attempt without a query.
    /// - Parameter size: Chooses the number of processes, given how many there are.
    func open(size: (Int) throws -> Int) rethrows -> AttemptChannel? {
        let available = findExecutors()
        let chosen = Array(available.prefix(max(try size(available.count + 1) - 1, 0)))
        return chosen.isEmpty ? nil : open(with: chosen)
    }

    private func open(with executors: [LaneLayout.Process]) -> AttemptChannel {
        let (own, id) = processes.endpoint.update {
            ($0.roster.process, $0.open(with: executors.map(\.id)))
        }
        return AttemptChannel(
            id, members: [own] + executors, of: processes, isCancelled: isCancelled)
    }

    private func findExecutors() -> [LaneLayout.Process] {
        let available = processes.awaitExecutors(unless: isCancelled)
        processes.warnings.forEach(cluster.warn)
        known = Set(available.map(\.id))
        return Self.byWorker(available, after: processes.endpoint.read(\.roster.process))
    }

    /// Puts one process of each worker first.
    private static func byWorker(_ all: [LaneLayout.Process], after driver: LaneLayout.Process)
        -> [LaneLayout.Process]
    {
        var counts = [driver.worker: 1]
        let ranked = all.map { process in
            counts[process.worker, default: 0] += 1
            return (rank: counts[process.worker] ?? 0, process: process)
        }
        return ranked.sorted { $0.rank < $1.rank }.map(\.process)
    }
}

extension CompiledQuery {
    var callsPython: Bool { query.outputs.contains(where: \.relation.callsPython) }
    /// Less input or output than this is not worth dividing.
    var smallBytes: Int { query.settings.resources.splitBytes / 2 }
    var hasShuffle: Bool { plan.nodes.contains { !$0.exchange.isEmpty } }
}
