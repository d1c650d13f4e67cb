internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams

/// The lanes that a process runs, each on a thread of its own.
struct RunningLanes {
    private let plan: Plan
    private let options: JobOptions
    private let layout: JobLayout
    private let tell: @Sendable (LaneReport) -> Void
    private let state: LocalState
    private var standbys: RunningStandbys
    /// Periodically deletes local copies that can no longer be used.
    private var cleaning: Task<Void, Never>?
    private var threads: [Int32: ClientThread<LaneDriver>] = [:]
    private var shuffles: [Int32: ShuffleTruncation] = [:]
    /// Ends with the last lane that is leaving.
    private var ending: Task<Void, Never>?

    init(
        _ plan: Plan, _ options: JobOptions, _ layout: JobLayout, log: Log? = nil,
        tell: @escaping @Sendable (LaneReport) -> Void
    ) {
        (self.plan, self.options, self.layout, self.tell) = (plan, options, layout, tell)
        state = LocalState(plan, options, layout, log: log)
        standbys = RunningStandbys(state, layout, client: options.client, log: log)
    }

    /// Runs exactly these lanes and standbys. Other lanes finish their commits in the background,
    /// so an unresponsive broker does not delay the new ones.
    mutating func run(
        _ wanted: [Int32], standbys followed: [Int32] = []
    ) async throws(ClientError) {
        release(threads.keys.filter { !wanted.contains($0) })
        // A standby that is promoted must close its copy before the lane opens it.
        await standbys.keep(only: followed)
        for lane in wanted where threads[lane] == nil { threads[lane] = try await start(lane) }
        try await standbys.add(followed, after: ending)
        guard cleaning == nil, plan.state.provider != nil else { return }
        cleaning = Task { [state] in
            // The pause lets lanes open their copies first, and log why they rebuild them.
            while (try? await Task.sleep(for: .seconds(60))) != nil { state.removeObsoleteCopies() }
        }
    }

    mutating func stop() async {
        release(Array(threads.keys))
        cleaning?.cancel()
        cleaning = nil
        await standbys.keep(only: [])
        await ending?.value
    }

    private mutating func release(_ lanes: [Int32]) {
        let leaving = lanes.sorted().compactMap { threads.removeValue(forKey: $0) }
        for lane in lanes { shuffles[lane] = nil }
        guard !leaving.isEmpty else { return }
        ending = Task { [ending] in
            await releaseAndStop(leaving)
            await ending?.value
        }
    }

    private func start(_ number: Int32) async throws(ClientError) -> ClientThread<LaneDriver> {
        var settings = LaneSettings()
        settings.interval = options.interval
        settings.pace = options.pace
        settings.outputLimits = layout.outputLimits
        settings.mode = layout.isDraining ? .draining : options.stopsAtEnd ? .untilEnd : .continuous
        // Connectors have buffers of their own, so these lanes get a smaller one.
        if plan.inputTopics.count == plan.connectors.sources.count { settings.batchBytes = 8 << 20 }
        var client = options.client
        client.requestTimeout = min(client.requestTimeout, settings.answerTimeout)
        let (plan, layout, tell) = (self.plan, self.layout, self.tell)
        let openCopy = state.opener(for: number)
        let seed = UInt64.random(in: .min ... .max)
        let thread = try await ClientThread<LaneDriver>.start(name: "lane-\(number)") {
            [settings, client] loop throws(ClientError) in
            var scope = LaneScope(
                plan, lane: number, lanes: layout.lanes, partitions: layout.partitions(of: number),
                topicIDs: layout.topicIDs(of: layout.topics), topics: layout.topics,
                planRecord: layout.planRecord)
            scope.outboxPartitions = layout.connectors.outboxPartitions
            let lane = Lane(scope, settings: settings, seed: seed, openCopy: openCopy)
            return LaneDriver(
                lane, reading: try Router(loop, client), writing: try Router(loop, client),
                tell: tell)
        }
        thread.post { $0.start() }
        return thread
    }

    func tellStatus() { for thread in threads.values { thread.post { $0.tellStatus() } } }

    func note(outboxBacklogs backlogs: [String: Int64]) {
        guard !backlogs.isEmpty else { return }
        for thread in threads.values { thread.post { $0.note(outboxBacklogs: backlogs) } }
    }

    mutating func didProcessShuffle(of lane: Int32, bytes: Int, upTo offset: Offset) {
        guard threads[lane] != nil else { return }
        shuffles[lane, default: ShuffleTruncation()].processed(bytes: bytes, upTo: offset)
    }

    /// The offsets below which the lanes' shuffle partitions should be truncated.
    var used: [Int32: Offset] { shuffles.compactMapValues(\.due) }

    /// Records that the partitions were truncated to offsets from `used`.
    mutating func wereDeleted(_ used: [Int32: Offset]) {
        for (lane, offset) in used { shuffles[lane]?.truncated(to: offset) }
    }
}
