internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams
internal import Synchronization

/// The connectors that a process runs. Sources run with lane 0, and the writer of outbox partition
/// *p* with lane *p mod lanes*.
struct RunningConnectors {
    /// A source, by partition 0 of its journal, or the writer of an outbox partition.
    typealias ID = NamedPartition

    /// With `--until-end`, so many consecutive failures of a connector fail the job.
    private static let attemptsMax = 8

    private let setup: JobSetup
    private let layout: JobLayout
    private let post: @Sendable (JobProcess.Event) -> Void
    private var threads: [ID: ClientThread<ConnectorDriver>] = [:]
    private var statuses: [ID: ConnectorStatus] = [:]
    /// With `--until-end`: the positions in journals and outboxes before this run.
    private var earlier: [NamedPartition: Offset]?
    private let stored = StoredPositions()
    private var watch: Task<Void, Never>?
    /// Ends with the last connector that is being released.
    private var ending: Task<Void, Never>?

    init(
        _ setup: JobSetup, _ layout: JobLayout, post: @escaping @Sendable (JobProcess.Event) -> Void
    ) {
        self.setup = setup
        self.layout = layout
        self.post = post
    }

    private var sources: [ID] { setup.plan.connectors.sources.map { ID($0.topic, 0) } }

    private var sinks: [ID] {
        layout.connectors.outboxPartitions.flatMap { topic, count in
            (0..<count).map { ID(topic, $0) }
        }
    }

    /// Whether this process runs the sources and all of them have reached their end.
    var areSourcesComplete: Bool { sources.allSatisfy { statuses[$0]?.isComplete == true } }

    /// Whether the writers in this process have reached the ends that they were given.
    var areSinksComplete: Bool {
        sinks.allSatisfy { threads[$0] == nil || statuses[$0]?.isComplete == true }
    }

    // MARK: Starting and stopping

    /// Runs exactly the connectors that belong to these lanes.
    mutating func run(with lanes: [Int32], includingSources: Bool) async throws(ClientError) {
        let all = (includingSources ? sources : []) + sinks
        try await run(all.filter { lanes.contains($0.index % layout.lanes) })
    }

    /// Lets the writers in this process write everything that their partitions hold now.
    func finishSinks() async throws(ClientError) {
        guard !sinks.isEmpty else { return }
        for (id, end) in try await setup.admin.awaitOffsets(of: sinks) {
            threads[id]?.post { $0.step(.finish(at: end)) }
        }
    }

    /// Takes over the writers of outboxes that other processes do not finish within five seconds.
    /// Those may have exited before this process's lanes wrote their last results.
    mutating func finishOtherSinks() async throws(ClientError) {
        var unread = Set(sinks.filter { threads[$0] == nil }.map(\.topic))
        let limit = ContinuousClock.now + .seconds(5)
        let job = setup.plan.job
        while !unread.isEmpty, .now < limit {
            try? await Task.sleep(for: .milliseconds(200))
            for topic in unread
            where try await !setup.admin.hasUnreadRecords(in: topic, of: job, setup.options.client)
            {
                unread.remove(topic)
            }
        }
        guard !unread.isEmpty else { return }
        try await run(sinks.filter { threads[$0] != nil || unread.contains($0.topic) })
        try await finishSinks()
    }

    /// Deletes the records that earlier runs have processed. Short runs end before `BacklogWatch`
    /// deletes anything.
    func deleteEarlierRecords() async {
        guard let earlier, !earlier.isEmpty else { return }
        _ = try? await setup.admin.deleteRecords(before: earlier)
    }

    private mutating func run(_ wanted: [ID]) async throws(ClientError) {
        let queues = setup.plan.connectors.queues
        if setup.options.stopsAtEnd, earlier == nil, !queues.isEmpty {
            let committed = try? await setup.admin.committedOffsets(of: setup.plan.job)
            earlier = (committed ?? [:]).filter { queues.contains($0.key.topic) }.mapValues(
                \.offset)
        }
        release(threads.keys.filter { !wanted.contains($0) })
        for id in wanted where threads[id] == nil { threads[id] = try await start(id) }
        guard watch == nil, !setup.plan.connectors.isEmpty else { return }
        watch = Task { [setup, layout, stored, post] in
            var backlogs = BacklogWatch(setup, layout, stored: stored)
            await backlogs.run(log: setup.log) { post(.backlogs($0)) }
        }
    }

    /// Starts to stop all connectors.
    mutating func releaseAll() {
        watch?.cancel()
        watch = nil
        release(Array(threads.keys))
    }

    mutating func stop() async {
        releaseAll()
        await ending?.value
    }

    private mutating func release(_ ids: [ID]) {
        let leaving = ids.compactMap { threads.removeValue(forKey: $0) }
        for id in ids {
            statuses[id] = nil
            stored.offsets.withLock { $0[id] = nil }
        }
        guard !leaving.isEmpty else { return }
        ending = Task { [ending] in
            await releaseAndStop(leaving)
            await ending?.value
        }
    }

    private func start(_ id: ID) async throws(ClientError) -> ClientThread<ConnectorDriver> {
        var settings = ConnectorSettings()
        settings.lane.pace = setup.options.pace
        settings.lane.interval = setup.options.interval
        settings.stopsAtEnd = setup.options.stopsAtEnd
        settings.lane.outputLimits = layout.outputLimits
        var client = setup.options.client
        client.requestTimeout = min(client.requestTimeout, settings.lane.answerTimeout)
        let plan = setup.plan
        let layout = layout
        let post = post
        let context = setup.context(of: id.topic, layout) { post(.connector(id, .warning($0))) }
        let seed = UInt64.random(in: .min ... .max)
        let thread = try await ClientThread<ConnectorDriver>.start(
            name: "log-\(context.name)", stackBytes: ConnectorThread.driverStackBytes
        ) { [settings, client] loop throws(ClientError) in
            let machine: any ConnectorMachine
            let connector: ConnectorHost.Connector
            if let source = plan.connectors.source(of: id.topic) {
                let count = Int32(layout.inputs.partitions.count { $0.topic == id.topic })
                machine = SourceMachine(
                    source, of: plan, partitions: count, settings: settings, seed: seed)
                connector = .source(source.connector)
            } else if let sink = plan.connectors.sink(of: id.topic),
                let topicID = layout.connectors.topicIDs[id.topic].flatMap({ Uuid($0) })
            {
                machine = SinkMachine(
                    sink, of: plan, partition: id.index,
                    partitions: layout.connectors.outboxPartitions[id.topic] ?? 1, topicID: topicID,
                    copy: context.runner.copy, settings: settings, seed: seed)
                connector = .sink(sink.connector)
            } else {
                throw .settings("topic \(id.topic) belongs to no connector")
            }
            return try ConnectorDriver(
                machine, connector, context: context, loop: loop, client: client
            ) { post(.connector(id, $0)) }
        }
        thread.post {
            $0.step(.started)
            $0.tellStatus()
        }
        return thread
    }

    // MARK: Reports

    func tellStatus() { for thread in threads.values { thread.post { $0.tellStatus() } } }

    /// The statuses of the connectors that run with a lane; nil if there are none.
    func statuses(of lane: Int32) -> [ConnectorStatus]? {
        let own = statuses.filter { $0.key.index % layout.lanes == lane }
        return own.isEmpty ? nil : own.sorted { $0.key < $1.key }.map(\.value)
    }

    /// Passes each connector its backlog.
    /// - Returns: the backlog of each outbox, for the lanes.
    func distribute(_ backlogs: [NamedPartition: Int64]) -> [String: Int64] {
        var totals: [String: Int64] = [:]
        for (partition, count) in backlogs { totals[partition.topic, default: 0] += count }
        for (id, thread) in threads {
            guard let count = sources.contains(id) ? totals[id.topic] : backlogs[id] else {
                continue
            }
            thread.post { $0.step(.backlog(count)) }
        }
        return totals.filter { layout.connectors.outboxPartitions[$0.key] != nil }
    }

    /// - Returns: why a job that runs to the end of its input must fail.
    mutating func take(_ report: ConnectorReport, from id: ID) -> String? {
        guard threads[id] != nil else { return nil }
        let connectors = setup.plan.connectors
        let name =
            connectors.sink(of: id.topic).map { "sink \($0.name)" }
            ?? "source \(connectors.source(of: id.topic)?.name ?? "")"
        switch report {
        case .status(let status):
            if statuses[id]?.isFailing == true, !status.isFailing {
                setup.log.info("\(name) has recovered")
            }
            statuses[id] = status
            stored.offsets.withLock { $0[id] = status.storedPosition.map { Offset($0) } }
        case .failed(let error, let attempts):
            if setup.options.stopsAtEnd, error.needsAction || attempts >= Self.attemptsMax {
                return "\(name): \(error)"
            }
            setup.log.error(
                "\(name) failed and will retry with backoff", code: "job.connector",
                about: "\(name): \(error)", ["cause": "\(error)"])
        case .interrupted(let error):
            setup.log.warn("\(name) is restarting from its checkpoint", ["cause": "\(error)"])
        case .warning(let text): setup.log.warn("\(name): \(text)", about: text)
        }
        return nil
    }
}
