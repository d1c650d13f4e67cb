internal import LaneHost
internal import MillraceBase
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLConnectors
internal import SQLEngine
internal import SQLLanguage
internal import SQLRuntime
internal import SQLValues
internal import SparkWire
internal import Synchronization

/// One run of a streaming query: its start, and the loop of triggers on its thread.
final class QueryRun {
    /// Tells blocking calls when to give up.
    private final class Cancellation: Sendable {
        let state: Monitor<StreamingQuery.State>
        /// How long work may continue after a stop was requested.
        let grace = Mutex(Duration.zero)

        init(_ state: Monitor<StreamingQuery.State>) { self.state = state }

        @Sendable func isDue() -> Bool {
            state.read(\.stopRequestedAt).map { .now >= $0 + grace.withLock { $0 } } ?? false
        }
    }

    /// How long Kafka requests may fail before the query does.
    private static let timeout = Duration.seconds(180)
    /// A trigger that its sink has accepted gets this long to commit after a stop.
    private static let commitGrace = Duration.seconds(10)

    let identity: QueryIdentity
    let settings: StreamingSettings
    let location: CheckpointLocation?
    private let options: StreamingQuery.Options
    private let state: Monitor<StreamingQuery.State>
    private let onEvent: (StreamingQuery.Event) -> Void
    private let cancellation: Cancellation
    private let client: TopicClient
    private let compiled: CompiledQuery
    private let sources: StreamSources
    private let statics: StaticTables
    private let output: TriggerOutput
    private let watches: [SourceWatch]
    private let environment: QueryEnvironment
    private var checkpoint: Checkpoint?
    private var log = TriggerLog()
    private(set) var lanes: Int32
    private var lastReport: TriggerReport?
    private var lastStartTime: Int64?
    private var lastProgressTime: Int64?

    /// Plans the query and finds its checkpoint.
    /// - Parameter known: The checkpoint that an earlier plan of the query has found.
    init(
        _ relation: Relation, _ querySettings: QuerySettings, _ options: StreamingQuery.Options,
        _ environment: QueryEnvironment, _ state: Monitor<StreamingQuery.State>,
        _ onEvent: @escaping (StreamingQuery.Event) -> Void, at known: CheckpointLocation? = nil
    ) throws(SparkError) {
        (self.options, self.state, self.onEvent) = (options, state, onEvent)
        let (job, resources) = (environment.cluster.job, querySettings.resources)
        lanes = Int32(job?.lanes ?? job?.processes?.laneCount(resources) ?? resources.laneCount)
        self.environment = environment
        settings = try StreamingSettings(options.configuration)
        cancellation = Cancellation(state)
        client = TopicClient(
            environment.cluster, timeout: Self.timeout, isCancelled: cancellation.isDue)
        output = try TriggerOutput(
            options.sink, of: relation, settings: querySettings, in: environment, client: client)
        var streaming = querySettings
        (streaming.isBounded, streaming.outputMode) = (false, querySettings.outputMode ?? .append)
        let panel = output.dashboard?.panel
        compiled = try CompiledQuery(
            panel?.relation ?? relation,
            ScanContext(
                settings: streaming, environment: environment,
                provenance: options.origin.map { QueryProvenance(origin: $0, relation: relation) },
                isCancelled: cancellation.isDue),
            panel: panel, columns: output.columns)
        sources = StreamSources(
            compiled.sources, others: compiled.streams, trigger: options.trigger, client: client)
        watches = compiled.sources.map { SourceWatch($0) { state.update { $0.isAwoken = true } } }
        // Without a name, Spark picks a random directory, which no later run finds. Only a file
        // sink requires one. In a job, an unnamed query has a checkpoint anyway.
        let needsDirectory =
            output.external?.requiresCheckpoint == true && environment.cluster.job == nil
        let directory = options.name ?? (needsDirectory ? Uuid.random().standardText : nil)
        let underRoot = options.checkpointRoot.flatMap { root in directory.map { "\(root)/\($0)" } }
        if options.name == nil, options.checkpointLocation == nil, underRoot != nil {
            environment.cluster.warn(
                "the query has no name, so a restart gets a new checkpoint and writes all rows "
                    + "again; set queryName or checkpointLocation")
        }
        if let known {
            location = known
        } else if let job {
            location = try job.location(
                options.checkpointLocation ?? underRoot, recovers: options.recovers,
                query: [options.name ?? "", output.description, compiled.query.explanation])
        } else {
            location = try (options.checkpointLocation ?? underRoot).map {
                text throws(SparkError) in
                try CheckpointLocation(text, name: environment.cluster.name)
            }
        }
        identity = QueryIdentity(id: location?.id ?? Uuid.random().standardText, name: options.name)
        compiled.query.warnings.forEach(environment.cluster.warn)
        do {
            client.route = try environment.clusters.route(
                compiled.sources, sink: output.dashboard == nil ? output.kafka : nil,
                settings: querySettings, checkpoint: location)
            if location != nil { try output.kafka?.join(checkpointOf: client) }
        } catch { throw SparkError(running: error) }
        let context = ScanContext(
            settings: querySettings, environment: environment, isCancelled: cancellation.isDue)
        statics = StaticTables(
            compiled.query.staticInputs, of: relation, context, route: client.route
        ) { side in
            try options.staticSide(side) { state.read { $0.stopRequestedAt != nil } }
        }
        do { try statics.prepare() } catch { throw SparkError(running: error) }
    }

    var explanation: String { compiled.query.explanation }
    /// The cluster of each Kafka source.
    var sourceClusters: [SparkCluster] { compiled.sources.map(\.client.cluster) }
    var outline: QueryOutline { QueryOutline(compiled, sink: options.sink, output) }

    /// The ANSI mode of the checkpoint's last run; nil if there was none.
    func storedANSI() throws(SparkError) -> Bool? {
        do {
            let claim = try location.flatMap { try Checkpoint.storedClaim(at: $0, client: client) }
            return claim.map { $0.isANSI ?? true }
        } catch { throw SparkError(running: error) }
    }

    /// Describes how the query would continue from its checkpoint, and changes nothing.
    func check() throws -> String {
        guard let location else { return "has no checkpoint" }
        let result = try Checkpoint.check(
            compiled, layout: output.context?.options.layout ?? [], at: location, client: client)
        if let stored = try Checkpoint.storedLog(at: location, client: client) {
            _ = try sources.positions(in: stored)
        }
        return result
    }

    /// Takes over the checkpoint and fixes the starting offsets.
    func open() throws {
        try output.dashboard?.prepare()
        try output.kafka?.prepare()
        if let location {
            let rescales =
                client.cluster.job?.lanes != nil
                || compiled.query.settings.resources.lanes != nil
            let checkpoint = try Checkpoint(
                location, query: compiled, lanes: lanes, rescales: rescales, client: client,
                sink: output.kafka?.isTransactional == true ? output.kafka : nil)
            (self.checkpoint, log, lanes) = (checkpoint, checkpoint.storedLog, checkpoint.lanes)
            try output.context?.open(checkpoint)
            guard options.recovers || log.batchID == 0 && !log.isPlanned else {
                throw SparkError(
                    .analysis,
                    "This query does not support recovering from checkpoint location. Delete "
                        + "\(location.name) to start over.")
            }
        }
        if log.batchID == 0, !log.isPlanned {
            log.followsFastestStream = settings.followsFastestStream ? true : nil
        } else if settings.followsFastestStream != (log.followsFastestStream == true) {
            client.cluster.warn(
                "the query keeps the multipleWatermarkPolicy of its checkpoint; to change it, use "
                    + "a new checkpointLocation")
        }
        try sources.open(&log)
        try sources.openOthers(&log, checkpoint: checkpoint) { [state] in
            state.update { $0.isAwoken = true }
        }
        try output.external?.open(
            SinkContext(
                queryID: identity.id, hasCheckpoint: checkpoint != nil, nextBatchID: log.batchID,
                checkpointID: location.map { client.topicID(of: $0.topics.triggers) ?? $0.id },
                commitNote: checkpoint?.sinkNote.bytes, isCancelled: client.isCancelled))
        try checkpoint?.claim(with: log)
        state.update { $0.rows = log.rows }
    }

    /// Closes the sources and the sink other than Kafka.
    func closeConnectors() {
        for table in sources.others { table.source.close() }
        output.external?.close()
    }

    /// Runs triggers until the query ends, and closes its connections.
    /// - Returns: why it failed.
    func runToEnd() -> SparkError? {
        defer { checkpoint?.close() }
        defer { closeConnectors() }
        var failure: SparkError?
        do { try runTriggers() } catch { failure = SparkError(running: error) }
        // A stop interrupts the trigger and its sink, which is not a failure.
        let isStopping = state.read { $0.stopRequestedAt != nil }
        guard failure == nil else { return isStopping ? nil : failure }
        do { try withCommitGrace { try checkpoint?.awaitVisibility() } } catch {
            client.cluster.warn(SparkError(running: error).message)
        }
        return nil
    }

    private func runTriggers() throws {
        try sources.refresh(log)
        warnAboutMissingTopics()
        try sources.warnAboutOpenTransactions()
        let loaded = try LoadedLanes(
            compiled, count: Int(lanes), checkpoint: checkpoint, output: output, in: environment,
            client: client)
        _ = try current(loaded)
        if let context = output.context { return try runBatches(of: context, loaded) }
        guard case .processingTime(let interval) = options.trigger else {
            while try trigger(loaded, refreshes: false), options.trigger != .once {}
            return
        }
        while !cancellation.isDue() {
            let (start, drains) = (wallMilliseconds(), state.read(\.drainsRequested))
            state.update { $0.isAwoken = false }
            let hasRun = try trigger(loaded, refreshes: true)
            if !hasRun, drains > state.read(\.drainsDone), sources.isDrained(request: drains) {
                try checkpoint?.awaitVisibility()
                state.update { $0.drainsDone = drains }
            }
            if interval > 0 {
                waitUntil(
                    start / interval * interval + interval, interval: interval, hasRun: hasRun)
            } else if !hasRun {
                try waitForData(drains: drains)
            }
        }
    }

    /// Runs a trigger for each batch time. Late ones follow without a pause.
    private func runBatches(of context: ContextRun, _ loaded: LoadedLanes) throws {
        while !cancellation.isDue() {
            let time = context.nextTime(in: log, warn: client.cluster.warn)
            if wallMilliseconds() < time {
                waitUntil(time, interval: context.options.interval, hasRun: true)
            }
            log.requireTrigger()
            _ = try trigger(loaded, refreshes: true, at: time)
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

    /// Limits the load on the servers that the static sides are read from.
    private func pace() {
        let seconds = (statics.readyAt - .now) / .seconds(1)
        guard seconds > 0 else { return }
        setStatus("Waiting for next trigger")
        _ = state.wait(seconds: seconds, until: \.stopRequestedAt)
    }

    private func waitUntil(_ time: Int64, interval: Int64, hasRun: Bool) {
        setStatus("Waiting for next trigger", hasData: hasRun)
        // The wall clock can be set back, so no wait is longer than the interval.
        let seconds = Double(min(time - wallMilliseconds() + 1, interval)) / 1000
        _ = state.wait(seconds: seconds, until: \.stopRequestedAt)
    }

    private func waitForData(drains: Int) throws {
        setStatus("Waiting for data to arrive")
        let snapshots = sources.snapshots
        for (watch, snapshot) in zip(watches, snapshots) { try watch.watch(snapshot.ends) }
        // New topics and partitions are found only by asking again.
        let timeouts = log.nextTimeout.map { [max(Double($0 - wallMilliseconds()), 10) / 1000] }
        let seconds = (sources.others.map(\.source.pollInterval) + (timeouts ?? []))
            .reduce(snapshots.contains(where: \.ends.isEmpty) ? 0.25 : 1, min)
        _ = state.wait(seconds: min(seconds, max(Double(settings.idleReportInterval) / 1000, 0.01)))
        {
            $0.isAwoken || $0.stopRequestedAt != nil || $0.drainsRequested > drains ? () : nil
        }
    }

    // MARK: One trigger

    /// Plans a trigger and runs it.
    /// - Parameter time: Its timestamp, if that is not the current time.
    /// - Returns: false if there was nothing to do.
    private func trigger(_ loaded: LoadedLanes, refreshes: Bool, at time: Int64? = nil) throws
        -> Bool
    {
        pace()
        guard !cancellation.isDue() else { return false }
        var progress = ProgressReport(
            batchID: log.batchID, startTime: wallMilliseconds(), watermark: log.watermark,
            lanes: lanes, sink: output.description)
        progress.interval = lastStartTime.map { progress.startTime - $0 }
        lastStartTime = progress.startTime
        let (start, now) = (ContinuousClock.now, time ?? progress.startTime)
        let isPlanned = try measure("latestOffset", in: &progress) {
            if refreshes { try sources.refresh(log) }
            return try sources.plan(&log, now: now)
        }
        progress.sources = zip(log.sources, sources.snapshots).map {
            ProgressReport.Source(
                name: $0.name, start: log.batchID == 0 ? nil : $0.offsets,
                end: $0.plannedEnds ?? $0.offsets, latest: $1.ends, rows: 0)
        }
        progress.positions = log.positions.map { ProgressReport.Position(log: $0) }
        // An idle query also replaces a lost process, so that its next trigger need not wait.
        if isPlanned { try runUntilCommitted(loaded, &progress) } else { _ = try current(loaded) }
        (progress.operators, progress.isIdle) = (lastReport, !isPlanned)
        progress.duration = Int64((.now - start) / .milliseconds(1))
        publish(progress)
        return isPlanned
    }

    private func current(_ loaded: LoadedLanes) throws -> QueryLanes {
        let query = try loaded.current()
        state.update { ($0.lanes, $0.spread) = (loads(of: query), loaded.status) }
        return query
    }

    private func loads(of query: QueryLanes) -> [LaneLoad] {
        output.context?.addingState(to: query.loads) ?? query.loads
    }

    /// Runs the planned trigger, and repeats it if a process is lost or a local copy is damaged.
    private func runUntilCommitted(_ loaded: LoadedLanes, _ progress: inout ProgressReport) throws {
        let planned = log
        output.context?.planned = (log, sources.all.map { $0.options.contextSource ?? 0 })
        var offsets: [Int32: Int64]?
        while offsets == nil {
            do {
                offsets = try runPlannedTrigger(try current(loaded), loaded.states, &progress)
            } catch {
                try loaded.recover(from: error)
                log = planned
                try output.discard()
            }
        }
        let start = ContinuousClock.now
        try output.external?.didCommit(batchID: planned.batchID)
        try withCommitGrace { try sources.commitGroups(log) }
        try loaded.didCommit(offsets: offsets ?? [:])
        progress.phases["commitOffsets", default: 0] += Int64((.now - start) / .milliseconds(1))
    }

    /// - Returns: the offsets for the local copies.
    private func runPlannedTrigger(
        _ query: QueryLanes, _ states: LaneStates?, _ progress: inout ProgressReport
    ) throws -> [Int32: Int64] {
        let hasData = log.hasData || log.batchID == 0
        setStatus(
            hasData ? "Processing new data" : "No new data but cleaning up state", hasData: hasData,
            isActive: true)
        checkpoint?.add(sources.takeEntries(log))
        let before = sources.rowCounts(in: query)
        var (phaseStart, offsets) = (ContinuousClock.now, [Int32: Int64]())
        func endPhase(_ name: String) {
            progress.phases[name] = Int64((.now - phaseStart) / .milliseconds(1))
            phaseStart = .now
        }
        try query.run(
            .trigger(hasExternalSink: output.isExternal), feeds: sources.feeds(of: log),
            receive: output.append, didRun: { try passOnRecords(of: query, states) }
        ) { action in
            switch action {
            // Once the sink has the batch, only the trigger's own commit is missing.
            case .commitPlan:
                if output.deliveredBatch != log.batchID { try checkpoint?.savePlan(log) }
            case .begin:
                endPhase("walCommit")
                try begin(query)
            case .report: try report(query, &progress)
            case .callSink: try output.deliver(batchID: log.batchID)
            case .commit:
                endPhase("addBatch")
                progress.setRows(zip(sources.rowCounts(in: query), before).map(-))
                offsets = try commit(query, states, progress)
            case .storeCopies: endPhase("commitOffsets")
            }
        }
        state.update { $0.lanes = loads(of: query) }
        (progress.phases["getBatch"], progress.phases["queryPlanning"]) = (0, 0)
        return offsets
    }

    private func begin(_ query: QueryLanes) throws {
        var times = TriggerTimes(
            timestamp: log.timestamp, watermark: log.watermark, lateWatermark: log.lateWatermark)
        times.followsFastestStream = log.followsFastestStream == true
        output.rowCount = 0
        try statics.refresh(time: log.timestamp, hasData: log.hasData)
        try query.begin(BeginCommand(wallTime: times.timestamp, times: times))
    }

    private func passOnRecords(of query: QueryLanes, _ states: LaneStates?) throws {
        output.dashboard?.append(query.driven.records)
        query.driven.records = []
        if output.kafka?.isTransactional == false { try output.kafka?.sendPending() }
        try states?.changes.checkStorage()
    }

    private func report(_ query: QueryLanes, _ progress: inout ProgressReport) throws {
        output.rowCount += query.group?.outputRows ?? 0
        progress.operators = query.operators.endTrigger(adding: query.reports.compactMap(\.tally))
        progress.outputRows = output.rowCount
        query.warnings.forEach(client.cluster.warn)
        progress.observed = try ObservedMetrics.take(from: query).map {
            ($0.observation.name, $0.json(SparkText(timeZone: compiled.query.settings.timeZone)))
        }
    }

    /// - Returns: the offsets for the local copies.
    private func commit(_ query: QueryLanes, _ states: LaneStates?, _ progress: ProgressReport)
        throws -> [Int32: Int64]
    {
        guard let report = progress.operators else { return [:] }
        let continues = settings.runsWithoutData && options.trigger != .once
        log.commit(
            nextWatermark: report.nextWatermark,
            needsTrigger: continues && report.needsAnotherTrigger)
        log.nextTimeout = settings.runsWithoutData ? report.nextTimeout : nil
        var rows = log.rows ?? RowTotals()
        rows.input &+= progress.inputRows
        rows.output &+= output.rowCount
        log.rows = rows
        let offsets = try withCommitGrace { () -> [Int32: Int64] in
            if output.kafka?.isTransactional == false { try output.kafka?.flush() }
            guard let checkpoint, let states else {
                try query.group?.write(lending: { nil }, meanwhile: {})
                return [:]
            }
            let note = try output.external?.commitNote().map { SinkNote($0) }
            return try checkpoint.save(
                log, of: query, changes: states.changes, note: note,
                context: try output.context?.takeRecords(for: checkpoint))
        }
        let warnings = query.warnings + (output.context?.warnings ?? [])
        state.update { ($0.rows, $0.warnings) = (rows, warnings) }
        for (table, position) in zip(sources.others, log.positions) {
            table.source.commit(position.committed)
        }
        lastReport = report
        return offsets
    }

    private func withCommitGrace<Value>(_ body: () throws -> Value) rethrows -> Value {
        cancellation.grace.withLock { $0 = Self.commitGrace }
        defer { cancellation.grace.withLock { $0 = .zero } }
        return try body()
    }

    // MARK: Reports

    private func measure<Value>(
        _ phase: String, in progress: inout ProgressReport, _ body: () throws -> Value
    ) rethrows -> Value {
        let start = ContinuousClock.now
        defer { progress.phases[phase] = Int64((.now - start) / .milliseconds(1)) }
        return try body()
    }

    private func setStatus(_ message: String, hasData: Bool = false, isActive: Bool = false) {
        state.update {
            $0.status = .init(message: message, isDataAvailable: hasData, isTriggerActive: isActive)
        }
    }

    /// As in Spark, an idle query reports at its start and then at long intervals.
    private func publish(_ progress: ProgressReport) {
        let (now, previous) = (wallMilliseconds(), lastProgressTime)
        if progress.isIdle, let previous, now - previous < settings.idleReportInterval { return }
        lastProgressTime = now
        let json = progress.json(for: identity)
        state.update { [limit = settings.progressCount] in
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
