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
    private let log: Log?
    private var standbys: RunningStandbys
    /// Periodically deletes local copies that can no longer be used.
    private var cleaning: Task<Void, Never>?
    private var threads: [Int32: ClientThread<LaneDriver>] = [:]
    /// Below it each lane has used up what was moved to it.
    private var shuffled: [Int32: Offset] = [:]
    private var deleted: [Int32: Offset] = [:]
    /// Ends with the last lane that is leaving.
    private var ending: Task<Void, Never>?

    init(
        _ plan: Plan, _ options: JobOptions, _ layout: JobLayout, log: Log? = nil,
        tell: @escaping @Sendable (LaneReport) -> Void
    ) {
        (self.plan, self.options, self.layout, self.tell) = (plan, options, layout, tell)
        self.log = log
        state = LocalState(plan, options, layout, log: log)
        standbys = RunningStandbys(state, layout, client: options.client, log: log)
    }

    /// Runs exactly these lanes and standbys. Other lanes finish their commits in the background,
    /// so an unresponsive broker does not delay the new ones.
    mutating func run(_ wanted: [Int32], standbys followed: [Int32] = []) async throws(ClientError)
    {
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
        for lane in lanes { (shuffled[lane], deleted[lane]) = (nil, nil) }
        guard !leaving.isEmpty else { return }
        ending = Task { [ending] in
            await withTaskGroup(of: Void.self) { group in
                for thread in leaving {
                    group.addTask {
                        _ = await thread.ask { driver, done in driver.release { done(()) } }
                        thread.stop()
                    }
                }
            }
            await ending?.value
        }
    }

    private func start(_ number: Int32) async throws(ClientError) -> ClientThread<LaneDriver> {
        var settings = LaneSettings()
        settings.interval = options.interval
        var client = options.client
        client.requestTimeout = min(client.requestTimeout, settings.answerTimeout)
        let (plan, layout, tell) = (self.plan, self.layout, self.tell)
        let seed = UInt64.random(in: .min ... .max)
        let thread = try await ClientThread<LaneDriver>.start(name: "lane-\(number)") {
            [settings, client] loop throws(ClientError) in
            let lane = Lane(
                plan, lane: number, lanes: layout.lanes, partitions: layout.partitions(of: number),
                topicIDs: layout.topicIDs(of: JobTopics(plan.job)), settings: settings,
                seed: seed)
            return LaneDriver(
                lane, reading: try Router(loop, client), writing: try Router(loop, client),
                tell: tell)
        }
        thread.post { $0.start() }
        return thread
    }

    func tellStatus() { for thread in threads.values { thread.post { $0.tellStatus() } } }

    mutating func committed(_ batch: LaneBatch) {
        if let offset = batch.shuffled { shuffled[batch.lane] = offset }
    }

    /// Below which offsets what was moved to each lane is to be deleted: it is used up.
    var used: [Int32: Offset] {
        shuffled.filter { $0.value.rawValue - (deleted[$0.key]?.rawValue ?? 0) > 100_000 }
    }

    /// What was `used` is deleted.
    mutating func wereDeleted(_ used: [Int32: Offset]) {
        for (lane, offset) in used where threads[lane] != nil { deleted[lane] = offset }
    }
}
