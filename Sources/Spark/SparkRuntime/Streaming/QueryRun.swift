internal import MillraceBase
internal import MillraceStreamCore
internal import SQLEngine
internal import SQLLanguage
internal import SQLValues
internal import SparkWire
internal import Synchronization

/// One run of a streaming query: its start, and the loop of triggers on its thread.
final class QueryRun {
    /// Tells blocking calls when to give up.
    final class Cancellation: Sendable {
        let state: Monitor<StreamingQuery.State>
        /// How long work may continue after a stop was requested.
        let grace = Mutex(Duration.zero)

        init(_ state: Monitor<StreamingQuery.State>) { self.state = state }

        @Sendable func isDue() -> Bool {
            state.read(\.stopRequestedAt).map { .now >= $0 + grace.withLock { $0 } } ?? false
        }
    }

    /// A trigger that its sink has accepted gets this long to commit after a stop.
    static let commitGrace = Duration.seconds(10)
    private static let flushedBacklogTime = Duration.seconds(2)

    var identity: QueryIdentity
    let settings: StreamingSettings
    let location: CheckpointLocation?
    let embeddedLog: EmbeddedLog?
    let options: StreamingQuery.Options
    let state: Monitor<StreamingQuery.State>
    private let onEvent: (StreamingQuery.Event) -> Void
    let cancellation: Cancellation
    let client: TopicClient
    let compiled: CompiledQuery
    let sources: StreamSources
    let statics: StaticTables
    let output: TriggerOutput
    let watches: [SourceWatch]
    let environment: QueryEnvironment
    var checkpoint: Checkpoint?
    /// As in `SinkContext`.
    var checkpointID: String?
    /// Set only during `open`.
    var takeover: SparkTakeover?
    var sparkReturn: SparkReturn?
    var log = TriggerLog()
    var lanes: Int32
    lazy var machine = CommitMachine(
        sink: output.kind(readsOnlyTopics: sources.others.isEmpty), hasCheckpoint: location != nil)
    /// Set while the query's thread runs triggers.
    var loaded: LoadedLanes?
    lazy var pace = TriggerPace(options.trigger)
    var lastReport: TriggerReport?
    private var lastStartTime: Int64?
    private var lastProgressTime: Int64?

    /// Plans the query, and reads its persisted static sides.
    init(_ draft: QueryDraft, _ onEvent: @escaping (StreamingQuery.Event) -> Void)
        throws(SparkError)
    {
        let (relation, querySettings, options) = draft.definition
        let state = draft.cancellation.state
        self.options = options
        self.state = state
        self.onEvent = onEvent
        environment = draft.environment
        settings = draft.settings
        cancellation = draft.cancellation
        client = draft.client
        output = draft.output
        location = draft.location
        embeddedLog = draft.embedded?.log

        let job = environment.cluster.job
        let resources = querySettings.resources
        lanes = Int32(job?.lanes ?? job?.processes?.laneCount(resources) ?? resources.laneCount)
        identity = QueryIdentity(id: location?.id ?? Uuid.random().standardText, name: options.name)

        compiled = try draft.compiled()
        compiled.query.warnings.forEach(environment.cluster.warn)
        sources = StreamSources(
            compiled.sources, others: compiled.streams, trigger: options.trigger, client: client)
        watches = compiled.sources.map { SourceWatch($0) { state.update { $0.isAwoken = true } } }

        let context = ScanContext(
            settings: querySettings, environment: environment, isCancelled: cancellation.isDue)
        statics = StaticTables(
            compiled.query.staticInputs, of: relation, context, route: client.route
        ) { side in
            try options.staticSide(side) { state.read { $0.stopRequestedAt != nil } }
        }
        do { try statics.prepare() } catch { throw SparkError(running: error) }
    }

    var explanation: String { compiled.shownPlan }
    /// The cluster of each Kafka source.
    var sourceClusters: [SparkCluster] { compiled.sources.map(\.client.cluster) }
    var outline: QueryOutline { QueryOutline(compiled, sink: options.sink, output) }

    /// That of the checkpoint's last run; nil if there was none.
    func storedClaim() throws(SparkError) -> QueryClaim? {
        do {
            return try location.flatMap { try Checkpoint.storedClaim(at: $0, client: client) }
        } catch { throw abandon(after: error) }
    }

    /// Closes the checkpoint, and stops its embedded log.
    private func closeCheckpoint() {
        checkpoint?.close()
        guard let embeddedLog else { return }

        client.cluster.close()
        embeddedLog.close()
    }

    /// Closes a run that could not start.
    /// - Returns: the error for the program.
    func abandon(after error: any Error) -> SparkError {
        closeConnectors()
        closeCheckpoint()
        return embeddedLog?.failure ?? SparkError(running: error)
    }

    /// Describes how the query would continue from its checkpoint, and changes nothing.
    func check() throws -> String {
        guard let location else { return "has no checkpoint" }
        if let takeover = try findTakeover() {
            return "takes over Spark's checkpoint at batch \(takeover.origin.lastCommitted + 1)"
        }

        let result = try Checkpoint.check(
            compiled, layout: output.context?.options.layout ?? [], at: location,
            settings: settings, client: client)
        if let stored = try Checkpoint.storedLog(at: location, client: client) {
            _ = try sources.positions(in: stored)
        }
        return result + (settings.watermarkReset == nil ? "" : "; its watermark is reset")
    }

    /// Takes over the checkpoint and fixes the starting offsets.
    func open() throws {
        if settings.returnsToSpark, try storedClaim()?.sparkOrigin == nil {
            throw Self.neverTakenOver
        }

        takeover = try findTakeover()
        try output.dashboard?.prepare()
        try output.kafka?.prepare()
        try execute(.open)
        state.update { $0.rows = log.rows }

        try sparkReturn.take()?.write()
        reportStart(hasTakenOver: takeover.take() != nil && checkpoint?.isNew == true)
    }

    /// Closes the sources and the sink other than Kafka.
    func closeConnectors() {
        for table in sources.others { table.source.close() }
        output.external?.close()
    }

    /// Runs triggers until the query ends, and closes its connections.
    /// - Returns: why it failed.
    func runToEnd() -> SparkError? {
        defer { closeCheckpoint() }
        defer { closeConnectors() }
        defer { sources.finishReports() }
        var failure: SparkError?
        do { try runTriggers() } catch { failure = SparkError(running: error) }
        if let failure = embeddedLog?.failure { return failure }
        // A stop interrupts the trigger and its sink, which is not a failure.
        let isStopping = state.read { $0.stopRequestedAt != nil }
        guard failure == nil else { return isStopping ? nil : failure }
        do { try withCommitGrace { try checkpoint?.awaitVisibility() } } catch {
            client.cluster.warn(SparkError(running: error).message)
        }
        return nil
    }

    private func runTriggers() throws {
        guard !settings.returnsToSpark else { return }

        reportPositions()
        try sources.refresh(log)
        warnAboutMissingTopics()
        try sources.warnAboutOpenTransactions()
        loaded = try LoadedLanes(
            compiled, count: Int(lanes), checkpoint: checkpoint, output: output, in: environment,
            client: client)
        defer { loaded = nil }
        try execute(.load)

        if let context = output.context { return try runBatches(of: context) }
        guard let interval = options.trigger.period else {
            while try trigger(refreshes: false), options.trigger != .once {}
            return
        }
        while !cancellation.isDue() { try runNextTrigger(interval: interval) }
    }

    /// Runs a trigger if there is a reason for one, and waits until the next may start.
    private func runNextTrigger(interval: Int64) throws {
        let start = ContinuousClock.now
        let startTime = SystemClock.milliseconds()
        let requests = state.take { state in
            state.isAwoken = false
            return (drains: state.drainsRequested, flushes: state.flushesRequested)
        }

        let needsData = pace.pauseWithoutData > .zero && !state.read(\.isAwaited)
        let hasRun = try trigger(refreshes: true, needsData: needsData)
        if requests.flushes > state.read(\.flushesDone) {
            // A backlog that has only just arrived would have been read by now without the wait.
            while sources.hasBacklog(after: log), .now < start + Self.flushedBacklogTime,
                try trigger(refreshes: false)
            {}
            // The new watermark may have closed windows.
            if log.needsTrigger { _ = try trigger(refreshes: true) }
            state.update { $0.flushesDone = requests.flushes }
        }
        let drains = requests.drains
        if !hasRun, drains > state.read(\.drainsDone), sources.isDrained(request: drains) {
            try checkpoint?.awaitVisibility()
            state.update { $0.drainsDone = drains }
        }

        let hasBacklog = hasRun && sources.hasBacklog(after: log)
        let sinkInterval = options.trigger == .paced ? output.interval : nil
        state.take { $0.isHolding = sinkInterval != nil && hasRun && !hasBacklog }

        if interval > 0 {
            waitUntil(
                startTime / interval * interval + interval, interval: interval, hasRun: hasRun)
        } else if !hasRun {
            try waitForData(drains: drains)
        } else if !hasBacklog {
            if let sinkInterval { try hold(for: sinkInterval, since: start) }
            pauseAfterCommit()
        }
    }

    /// Runs a trigger for each batch time. Late ones follow without a pause.
    private func runBatches(of context: ContextRun) throws {
        while !cancellation.isDue() {
            let time = context.nextTime(in: log, warn: client.cluster.warn)
            if SystemClock.milliseconds() < time {
                waitUntil(time, interval: context.options.interval, hasRun: true)
            }
            log.requireTrigger()
            _ = try trigger(refreshes: true, at: time)
        }
    }

    private func warnAboutMissingTopics() {
        for (source, snapshot) in zip(sources.all.map(\.options), sources.snapshots) {
            if let missing = source.missingInput(in: snapshot) {
                client.cluster.warn(
                    "\(missing) does not exist; the query reads it once it is created")
            } else if snapshot.ends.isEmpty {
                client.cluster.warn(
                    "no topic matches \(source.summary); the query reads one once it is created")
            }
        }
    }

    // MARK: One trigger

    /// Plans a trigger and runs it.
    /// - Parameter time: Its timestamp, if that is not the current time.
    /// - Returns: false if there was nothing to do.
    private func trigger(refreshes: Bool, needsData: Bool = false, at time: Int64? = nil) throws
        -> Bool
    {
        awaitStaticSides()
        guard !cancellation.isDue() else { return false }

        if let name = settings.watermarkReset { log.resetWatermark(named: name) }

        pace.begin()
        var progress = ProgressReport(
            batchID: log.batchID, startTime: SystemClock.milliseconds(), watermark: log.watermark,
            lanes: lanes, sink: output.description)
        progress.interval = lastStartTime.map { progress.startTime - $0 }
        lastStartTime = progress.startTime
        let start = ContinuousClock.now
        let now = time ?? progress.startTime
        let isPlanned = try measure("latestOffset", in: &progress) {
            if refreshes { try sources.refresh(log) }
            return try sources.plan(&log, now: now, needsData: needsData)
        }
        progress.sources = zip(log.sources, sources.snapshots).map {
            ProgressReport.Source(
                name: $0.name, start: log.batchID == 0 ? nil : $0.offsets,
                end: $0.plannedEnds ?? $0.offsets, latest: $1.ends, rows: 0)
        }
        progress.positions = log.positions.map { ProgressReport.Position(log: $0) }

        if isPlanned {
            let work = TriggerWork(log, progress)
            output.context?.planned = (log, sources.all.map { $0.options.contextSource ?? 0 })
            try execute(.trigger, work)
            progress = work.finalProgress
            pace.charge(
                start: start, sinkTime: work.time(of: .callSink), commitTime: work.time(of: .commit)
            )
        } else {
            // An idle query also replaces a lost process, so that its next trigger need not wait.
            try execute(.load)
        }

        progress.operators = lastReport
        progress.isIdle = !isPlanned
        progress.duration = Int64((.now - start) / .milliseconds(1))
        publish(progress)
        return isPlanned
    }

    // MARK: Reports

    private func measure<Value>(
        _ phase: String, in progress: inout ProgressReport, _ body: () throws -> Value
    ) rethrows -> Value {
        let start = ContinuousClock.now
        defer { progress.phases[phase] = Int64((.now - start) / .milliseconds(1)) }
        return try body()
    }

    func setStatus(_ message: String, hasData: Bool = false, isActive: Bool = false) {
        state.take {
            $0.status = .init(message: message, isDataAvailable: hasData, isTriggerActive: isActive)
        }
    }

    /// As in Spark, an idle query reports at its start and then at long intervals.
    private func publish(_ progress: ProgressReport) {
        let now = SystemClock.milliseconds()
        let previous = lastProgressTime
        if progress.isIdle, let previous, now - previous < settings.idleReportInterval { return }
        lastProgressTime = now
        let json = progress.json(for: identity)
        state.take { [limit = settings.progressCount] in
            $0.progress.append(json)
            if $0.progress.count > limit { $0.progress.removeFirst() }
        }
        if !progress.isIdle {
            onEvent(.progress(json: JSONText.object(["progress": json])))
        } else if previous != nil {
            onEvent(.idle(json: identity.json(["timestamp": JSONText.time(progress.startTime)])))
        }
    }
}
