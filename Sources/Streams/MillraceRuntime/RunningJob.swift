internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams

/// What a process holds while it takes part in a job; used by one task.
struct RunningJob {
    /// Why the lanes have ended.
    struct End {
        /// Nil if the process was stopped or the job has finished.
        var failure: String?
        /// Whether an upgrade, rescale or savepoint has sealed the lanes or is about to.
        var isSuperseded = false
    }

    /// With `--until-end`, the part of the job that must reach its end next.
    private enum Stage { case sources, lanes, sinks, otherSinks }

    /// A transaction in the input is reported from this age on.
    private static let blockingAge = Duration.seconds(5)

    private let setup: JobSetup
    private let watch: JobWatch
    private let log: Log
    private let post: @Sendable (JobProcess.Event) -> Void
    private let findLayout: () async throws(ClientError) -> JobLayout?
    private var status: StatusWriter
    private var sampler = LaneSampler()
    private var layout: JobLayout
    private var lanes: RunningLanes
    private var connectors: RunningConnectors
    /// Nil: the job runs until it is stopped.
    private var stage: Stage?
    private var granted: [Int32] = []
    private var standbys: [Int32] = []
    /// What each lane has last told.
    private var told: [Int32: LaneStatus] = [:]
    /// The warnings that are already in the log.
    private var warned: Set<String>
    private var blockingTransactions: [BlockingTransaction] = []
    /// Lanes that have stopped and have not got on since.
    private var stopped: Set<Int32> = []
    /// Nil: a round of upkeep is under way.
    private var tendAt: ContinuousClock.Instant? = .now + JobUpkeep.interval
    /// Whether the last round has found other topics than the lanes read.
    private var isChanged = false
    /// Ends the job's resync, and why that has failed so far.
    private var resyncEnd: (task: Task<Void, Never>, trouble: String?)?

    /// - Parameter findLayout: waits for the job's topics; nil: the process was stopped meanwhile.
    init(
        _ setup: JobSetup, _ options: JobOptions, _ layout: JobLayout, _ watch: JobWatch, log: Log,
        post: @escaping @Sendable (JobProcess.Event) -> Void,
        findLayout: @escaping () async throws(ClientError) -> JobLayout?
    ) async throws(ClientError) {
        (self.setup, self.log, self.post, self.layout) = (setup, log, post, layout)
        (self.watch, self.findLayout) = (watch, findLayout)
        warned = Set(setup.plan.warnings)
        if options.stopsAtEnd { stage = setup.plan.connectors.sources.isEmpty ? .lanes : .sources }
        lanes = Self.makeLanes(setup, layout, stage, post)
        connectors = RunningConnectors(setup, layout, post: post)
        status = try await StatusWriter(setup.plan.job, options.client)
    }

    /// While source connectors read, the end of their journals is not known.
    private static func makeLanes(
        _ setup: JobSetup, _ layout: JobLayout, _ stage: Stage?,
        _ post: @escaping @Sendable (JobProcess.Event) -> Void
    ) -> RunningLanes {
        var options = setup.options
        options.stopsAtEnd = stage != nil && stage != .sources
        return RunningLanes(setup.plan, options, layout, log: setup.log) { post(.lane($0)) }
    }

    /// Runs the granted lanes and their connectors.
    private mutating func runGranted() async throws(ClientError) {
        try await lanes.run(granted, standbys: standbys)
        guard stage != .sinks, stage != .otherSinks else { return }
        try await connectors.run(with: granted, includingSources: stage != .lanes)
    }

    /// - Returns: nil if it goes on.
    mutating func take(_ event: JobProcess.Event) async throws(ClientError) -> End? {
        switch event {
        case .lanes(let wanted):
            (granted, standbys) = (wanted.active, wanted.standbys)
            stopped.formIntersection(granted)
            status.reset()
            try await runGranted()
        case .lane(let report): return try await take(report)
        case .connector(let id, let report):
            guard let failure = connectors.take(report, from: id) else {
                return try await advanceToEnd()
            }
            return await end(because: failure)
        case .backlogs(let backlogs): lanes.note(outboxBacklogs: connectors.distribute(backlogs))
        case .resyncDelayed(let cause):
            log.warn(cause, about: "resync")
            resyncEnd?.trouble = cause
        case .lost(.refused(.invalidSessionTimeout, _)):
            return End(
                failure: "cannot join group '\(setup.plan.job)': INVALID_SESSION_TIMEOUT; set "
                    + "--session-timeout between the broker's group.min.session.timeout.ms and "
                    + "group.max.session.timeout.ms")
        case .lost(let error):
            return End(failure: "cannot join group '\(setup.plan.job)': \(error)")
        case .tick:
            if await watch.isSuperseded { return End(isSuperseded: true) }
            connectors.tellStatus()
            lanes.tellStatus()
            guard let time = tendAt, .now >= time else { return nil }
            tendAt = nil
            let upkeep = JobUpkeep(setup: setup, layout: layout, lanes: granted)
            Task { [post, used = lanes.used] in post(.tended(await upkeep.run(used))) }
        case .tended(let findings):
            tendAt = .now + JobUpkeep.interval
            lanes.wereDeleted(findings.deleted)
            blockingTransactions = findings.blockingTransactions
            if let trouble = findings.trouble {
                log.warn(
                    "topic maintenance failed and will be retried", about: "upkeep",
                    ["cause": "\(trouble)"])
            }
            if let failure = findings.failure { return await end(because: failure) }
            guard let inputs = findings.inputs else { return nil }
            // One broker alone may know it already, or not yet.
            let wasChanged = isChanged
            let limits = findings.outputLimits ?? layout.outputLimits
            isChanged = inputs != layout.inputs || limits != layout.outputLimits
            if wasChanged, isChanged { return try await followTopics() }
        case .stop: return End()
        }
        return nil
    }

    /// Whether this process has lanes, and all of them have reached the end of the input.
    private var isComplete: Bool {
        !granted.isEmpty && granted.allSatisfy { told[$0]?.isComplete == true }
    }

    /// Moves a job that runs to the end of its input to its next stage, if the current one is done.
    private mutating func advanceToEnd() async throws(ClientError) -> End? {
        if stage == .sources, await watch.areSourcesRead || connectors.areSourcesComplete {
            stage = .lanes
            await lanes.stop()
            (lanes, stopped) = (Self.makeLanes(setup, layout, stage, post), [])
            try await runGranted()
            lanes.tellStatus()
        }
        if stage == .lanes, isComplete {
            stage = .sinks
            try await connectors.finishSinks()
        }
        if stage == .sinks, connectors.areSinksComplete {
            stage = .otherSinks
            try await connectors.finishOtherSinks()
        }
        guard stage == .otherSinks, connectors.areSinksComplete else { return nil }
        if setup.plan.captureRun.isResyncing, granted.contains(0) {
            do { try await finisher.finish() } catch {
                return await end(because: "the resync cannot finish: \(error)")
            }
            return End(isSuperseded: true)
        }
        await connectors.deleteEarlierRecords()
        log.info("job \(setup.plan.job) has reached the end of its input")
        return End()
    }

    private mutating func take(_ report: LaneReport) async throws(ClientError) -> End? {
        switch report {
        case .processedShuffle(let lane, let bytes, let offset):
            lanes.didProcessShuffle(of: lane, bytes: bytes, upTo: offset)
        case .status(var lane):
            lane.connectors = connectors.statuses(of: lane.lane)
            if stage != nil, stage != .sources { lane.areSourcesRead = true }
            if lane.stoppedBy == nil, stopped.remove(lane.lane) != nil {
                log.info("lane \(lane.lane) resumed")
            }
            for warning in lane.warnings ?? [] where warned.insert(warning).inserted {
                log.warn(warning)
            }
            let others = warnings(besides: lane)
            if !others.isEmpty { lane.warnings = (lane.warnings ?? []) + others }
            if let sample = sampler.note(&lane) { await status.write(sample) }
            told[lane.lane] = lane
            if lane.isResynced == true, stage == nil, resyncEnd == nil {
                let task = Task { [finisher, post] in
                    await finisher.run { post(.resyncDelayed($0)) }
                }
                resyncEnd = (task, nil)
            }
            await status.write(lane)
            return try await advanceToEnd()
        case .interrupted(let lane, let error):
            log.warn("lane \(lane) is restarting from its checkpoint", ["cause": "\(error)"])
        case .renewed(let lane, let partition):
            log.warn(
                "lane \(lane) is reading \(partition) from the beginning: the topic was deleted "
                    + "and recreated")
        case .lost(let lane, let partition, let count):
            log.warn(
                "lane \(lane) skipped \(count) records of \(partition) that were deleted before "
                    + "the job read them")
        case .truncated(let lane, let truncation):
            log.warn(
                "lane \(lane) continues after a log truncation; its results include lost records",
                code: "job.truncated", ["cause": "\(truncation)"])
        case .stopped(_, .unreadable(let partition, .refused(.unknownTopicOrPartition, _))):
            guard layout.inputs.partitions.contains(partition) else { return nil }
            // One broker alone may know it. Nobody cancels the task.
            try? await Task.sleep(for: .seconds(1))
            // Another lane may have said so already. This one tries again by itself, and if nobody
            // can tell now the next round of upkeep does.
            guard let inputs = try? await setup.inputs(), inputs != layout.inputs else {
                return nil
            }
            return try await followTopics()
        case .stopped(let lane, let why): return stop(lane, why)
        }
        return nil
    }

    private var finisher: ResyncFinisher {
        ResyncFinisher(setup: setup, layout: layout, ledger: watch.ledger)
    }

    /// The warnings of a lane's connectors, and about the transactions that block its input.
    private func warnings(besides lane: LaneStatus) -> [String] {
        let blocking = blockingTransactions.filter {
            $0.partition.index % layout.lanes == lane.lane
                && $0.age ?? Self.blockingAge >= Self.blockingAge
        }
        let resync: [String] = lane.lane == 0 ? [resyncEnd?.trouble].compactMap(\.self) : []
        return blocking.map(\.description) + resync
            + (lane.connectors ?? []).flatMap { connector in
                (connector.warnings ?? []).map {
                    "\(connector.direction.rawValue) \(connector.name): \($0)"
                }
            }
    }

    /// A lane that cannot go on stops alone, and tries again by itself. The process ends if that
    /// was the job's last one: where others run lanes, its end would only move theirs about.
    private mutating func stop(_ lane: Int32, _ why: LaneFailure) -> End? {
        stopped.insert(lane)
        // Of another plan no lane may run: those that have no state yet would begin one of its own.
        let cause = setup.plan.vocabulary.translate("\(why)")
        if case .client(.settings) = why { return End(failure: cause) }
        guard stopped.count < Int(layout.lanes) else { return End(failure: cause) }
        log.error(
            "lane \(lane) stopped and will retry with backoff; the other lanes continue",
            code: "job.lane", about: "\(lane): \(cause)", ["cause": "\(cause)"])
        return nil
    }

    /// Ends the process and records the cause in the status of each of its lanes.
    private mutating func end(because why: String) async -> End {
        if await watch.isSuperseded { return End(isSuperseded: true) }
        // The group may have noticed first, and have taken the lanes away.
        for lane in Set(granted).union(told.keys).sorted() {
            await status.write(told[lane] ?? LaneStatus(lane: lane), stoppedBy: why)
        }
        return End(failure: why)
    }

    private mutating func followTopics() async throws(ClientError) -> End? {
        log.warn("the job's input topics changed, or its output limits; restarting its lanes")
        await connectors.stop()
        await lanes.stop()
        // Finding the layout creates missing topics, which would restart the job from zero.
        if let why = try await setup.lostTopic(of: layout) { return await end(because: why) }
        guard let next = try await findLayout() else { return End() }
        (layout, isChanged, stopped) = (next, false, [])
        if stage == .sinks || stage == .otherSinks { stage = .lanes }
        lanes = Self.makeLanes(setup, layout, stage, post)
        connectors = RunningConnectors(setup, layout, post: post)
        try await runGranted()
        // Their last word may be that a topic is waited for.
        lanes.tellStatus()
        return nil
    }

    /// Hands over what the lanes have.
    mutating func close() async {
        resyncEnd?.task.cancel()
        connectors.releaseAll()
        await lanes.stop()
        await connectors.stop()
        await status.close()
    }
}
