internal import MillraceBase
internal import MillraceStreamCore
internal import SQLEngine
internal import SQLLanguage
internal import SQLValues
internal import SparkWire
internal import Synchronization

// Performs the effects of the query's `CommitMachine`.
extension QueryRun {
    /// - Parameter work: Set for a trigger.
    func execute(_ command: CommitMachine.Command, _ work: TriggerWork? = nil) throws {
        if work != nil { state.take { $0.batchClock.begin(at: SystemClock.milliseconds()) } }
        defer {
            if work != nil { state.take { $0.batchClock.end(at: SystemClock.milliseconds()) } }
        }

        var next = machine.start(command, isOutdated: loaded?.isOutdated == true)
        while let effect = next {
            let start = ContinuousClock.now
            let isCommit = [.commitPlan, .commit, .markState].contains(effect)
            if isCommit { state.take { $0.commitStart = SystemClock.milliseconds() } }
            defer { if isCommit { state.take { $0.commitStart = nil } } }

            let event: CommitMachine.Event
            do { event = try perform(effect, work) } catch {
                event = .failed(loaded?.query?.classify(error) ?? error)
            }

            work?.times[effect] = .now - start
            next = try machine.step(event)
        }
        publishLoads()
    }

    private func perform(_ effect: CommitMachine.Effect, _ work: TriggerWork?) throws
        -> CommitMachine.Event
    {
        switch effect {
        case .fence: try fence()
        case .markLog: return .marked(try checkpoint.map { try $0.mark([$0.logPartition]) } ?? [])
        case .readLog: try readLog()
        case .resume: try resume()
        case .claim: return .marked(try checkpoint?.claim(with: log) ?? [])
        case .markState:
            return .marked(try checkpoint.map { try $0.mark($0.statePartitions) } ?? [])
        case .loadLanes:
            try loaded?.load(as: machine.restore)
            publishLoads()
        case .discardLanes: loaded?.discard()
        case .reportSetback: if let error = machine.setback { try loaded?.report(setback: error) }
        case .commitPlan:
            beginWork()
            try checkpoint?.savePlan(log)
        case .compute:
            let (work, query) = try running(work)
            try compute(work, in: query)
        case .callSink:
            let batch = numbering
            try output.deliver(batch, of: try running(work).query)
            log.writtenVersions = batch.written?.stored
        case .commit:
            let (work, query) = try running(work)
            do { work.copyOffsets = try commit(query, loaded?.states, work.progress) } catch {
                log = work.planned
                throw error
            }
        case .publish:
            try output.external?.didCommit(batchID: try running(work).work.planned.batchID)
            try withCommitGrace { try sources.commitGroups(log) }
            reportPositions()
        case .announceCommit: loaded?.announceCommit()
        case .storeCopies: try loaded?.storeCopies(offsets: work?.copyOffsets ?? [:])
        }
        return .done
    }

    private func running(_ work: TriggerWork?) throws -> (work: TriggerWork, query: QueryLanes) {
        guard let work, let query = loaded?.query else {
            throw SparkError(.runtime, "internal error: a trigger runs without its lanes")
        }
        return (work, query)
    }

    func reportPositions() {
        if let location { sources.reportPositions(log, of: location.topics.job) }
    }

    private func publishLoads() {
        guard let loaded, let query = loaded.query else { return }
        let loads = output.context?.addingState(to: query.loads) ?? query.loads
        state.take {
            $0.lanes = loads
            $0.spread = loaded.status
        }
    }

    // MARK: Opening

    private func fence() throws {
        let sink = output.kafka?.isTransactional == true ? output.kafka : nil
        checkpoint = try location.map {
            try Checkpoint($0, query: compiled, lanes: lanes, client: client, sink: sink)
        }
    }

    private func readLog() throws {
        guard let checkpoint else { return }
        let rescales =
            client.cluster.job?.lanes != nil || compiled.query.settings.resources.lanes != nil
        try checkpoint.readLog(
            to: machine.logEnd, for: compiled, settings: settings, rescales: rescales)
        if let takeover, checkpoint.isNew {
            checkpoint.takeOver(takeover, log: try takeover.log(of: compiled, client: client))
            try takeover.state?.copy(to: checkpoint, resources: environment.resources)
        }
        if let origin = checkpoint.claim.sparkOrigin { identity.id = origin.id }
        log = checkpoint.storedLog
        lanes = checkpoint.lanes
        if settings.returnsToSpark { sparkReturn = try planReturn(from: checkpoint) }

        try output.context?.open(checkpoint)
        guard options.recovers || log.batchID == 0 && !log.isPlanned else {
            throw SparkError(
                .analysis,
                "This query does not support recovering from checkpoint location. Delete "
                    + "\(checkpoint.location.name) to start over.")
        }
    }

    private func resume() throws {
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
        try openSink()
    }

    private var numbering: BatchNumbering {
        BatchNumbering(log, checkpointID: checkpointID, accepted: options.acceptedBatches)
    }

    /// The claim that follows stores the id with which the sink continues.
    private func openSink() throws {
        checkpointID = location.map { client.topicID(of: $0.topics.triggers) ?? $0.id }
        let stored = numbering
        let context = SinkContext(
            queryID: identity.id, hasCheckpoint: checkpoint != nil, numbering: stored,
            checkpointID: checkpointID, commitNote: checkpoint?.sinkNote.bytes,
            lastBatchOfSpark: checkpoint?.claim.sparkOrigin?.lastPlanned,
            isCancelled: client.isCancelled,
            warn: { [cluster = client.cluster] in cluster.warn($0) })

        // The tables of a function are unknown until it writes them.
        let first = try output.external?.open(context) ?? stored.acceptedEnd ?? stored.next
        guard first > stored.next else { return }
        client.cluster.warn(stored.warning(continuingWith: first))
        log.skip(to: first)
    }

    // MARK: A trigger

    private func beginWork() {
        let hasData = log.hasData || log.batchID == 0
        setStatus(
            hasData ? "Processing new data" : "No new data but cleaning up state", hasData: hasData,
            isActive: true)
        checkpoint?.add(sources.takeEntries(log))
    }

    private func compute(_ work: TriggerWork, in query: QueryLanes) throws {
        beginWork()
        try output.discard()

        let before = sources.rowCounts(in: query)
        let local = sources.others.first { !$0.source.isShared && !compiled.callsPython }
        let step: DriverSteps.Step? =
            local.map { .source($0.source.name) } ?? (query.group == nil ? .query : nil)
        try DriverSteps.measure(step) {
            try query.run(
                .trigger, feeds: sources.feeds(of: log), receive: output.append,
                didRun: { try passOnRecords(of: query, loaded?.states) }
            ) { action in
                switch action {
                case .begin: try begin(query)
                case .report: try report(query, &work.progress)
                }
            }
        }
        work.progress.setRows(zip(sources.rowCounts(in: query), before).map(-))
    }

    private func begin(_ query: QueryLanes) throws {
        var times = TriggerTimes(
            timestamp: log.timestamp, watermark: log.watermark, lateWatermark: log.lateWatermark)
        times.followsFastestStream = log.followsFastestStream == true
        times.resetsWatermark = log.resetsWatermark == true
        output.rowCount = 0
        try statics.refresh(time: log.timestamp, hasData: log.hasData)
        let holdsFrom = output.isShared ? compiled.smallBytes : nil
        try query.begin(BeginCommand(wallTime: times.timestamp, times: times, holdsFrom: holdsFrom))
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
                try query.group?.startWriting(under: nil)
                try query.group?.awaitWrites(of: query.group?.writers ?? [])
                return [:]
            }
            let note = try output.external?.commitNote().map { SinkNote($0) }
            return try checkpoint.save(
                log, of: query, changes: states.changes, note: note,
                context: try output.context?.takeRecords(for: checkpoint))
        }
        let warnings = query.warnings + (output.context?.warnings ?? [])
        state.take { ($0.rows, $0.warnings) = (rows, warnings) }
        for (table, position) in zip(sources.others, log.positions) {
            table.source.commit(position.committed)
        }
        lastReport = report
        if report.stateOperators.contains(where: { $0.rowsDropped > 0 }) { warnAboutLateRows() }
        return offsets
    }

    /// Late rows are normal in Spark, so only a job's log mentions them without a further cause.
    private func warnAboutLateRows() {
        let subject = "query \(identity.name ?? location?.name ?? identity.id) drops late rows"
        if log.watermark - log.timestamp > LaneStatus.futureWatermarkMs {
            client.cluster.warn(
                "\(subject), because its watermark is in the future; "
                    + LaneStatus.futureWatermarkRemedy(isProgram: true))
        } else if client.cluster.job != nil {
            client.cluster.warn("\(subject); to keep them, raise the delay of withWatermark")
        }
    }

    func withCommitGrace<Value>(_ body: () throws -> Value) rethrows -> Value {
        cancellation.grace.withLock { $0 = Self.commitGrace }
        defer { cancellation.grace.withLock { $0 = .zero } }
        return try body()
    }
}
