internal import LaneHost
internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams
internal import SparkWire

/// What one run of a job's query has done, collected from its events.
final class QueryReport: Sendable {
    struct State: Sendable {
        var name = ""
        /// `NAME.QUERY`.
        var checkpoint: String?
        var query: StreamingQuery?
        /// The cluster of each Kafka source.
        var sourceClusters: [SparkCluster] = []
        var lanes: Int32?
        var trigger: StreamingQuery.Trigger?
        var batch: Int64?
        var hasEnded = false
        var failure: (message: String, time: Int64)?
        var batches = 0
        var lateRows = 0
        var rates = RecentRates(at: SystemClock.milliseconds())
        var recentRows = RecentRows()
        /// The last batch's duration by phase. An idle query's reports do not replace it.
        var phases: [String: Int]?
        var outline: QueryOutline?
    }

    let state = Monitor(State())

    func begin(_ query: StreamingQuery, lanes: Int32, trigger: StreamingQuery.Trigger) {
        state.update { ($0.query, $0.lanes, $0.trigger) = (query, lanes, trigger) }
    }

    func fail(_ message: String) {
        state.update { ($0.hasEnded, $0.failure) = (true, (message, SystemClock.milliseconds())) }
    }

    func note(_ event: StreamingQuery.Event) {
        switch event {
        case .progress(let json):
            guard let progress = Self.parse(json)?["progress"] else { return }
            let loads = state.read(\.query)?.laneLoads ?? []
            state.update { state in
                let now = SystemClock.milliseconds()
                let clusters = state.sourceClusters.map(\.address)
                let triggerMs = state.trigger?.period ?? 0
                state.rates.note(progress, clusters: clusters, triggerMs: triggerMs, at: now)

                state.batch = progress["batchId"]?.integer
                state.batches += 1
                state.lateRows += progress.stateCount("numRowsDroppedByWatermark")
                state.recentRows.note(loads, at: now)
                state.phases = (progress["durationMs"]?.members ?? []).reduce(into: [:]) {
                    $0[$1.name.value] = Int($1.value.integer ?? 0)
                }
            }
        case .terminated(let json):
            if let message = Self.parse(json)?["exception"]?.text { return fail(message) }
            state.update { $0.hasEnded = true }
        default: break
        }
    }

    private static func parse(_ json: String) -> JSONTree? {
        JSONTree(Array(json.utf8)[...], depthMax: 64)
    }

    /// The query's entry in the status topic, without its errors.
    /// - Parameter ends: Looks up where partitions end now.
    func status(
        number: Int, submitted: Int64, shared: inout SharedInput,
        ends: ([NamedPartition], SparkCluster) -> Offsets
    ) -> LaneStatus {
        let now = SystemClock.milliseconds()
        let run = state.read { $0 }
        let progress = run.query?.lastProgress.flatMap(Self.parse)
        var status = LaneStatus(lane: Int32(clamping: number))
        status.at = Timestamp(now)
        status.isComplete = run.hasEnded
        status.noteCommit(
            since: run.query?.batchClock.overdueStart(at: now).map { Timestamp($0) },
            cause: "its batch has not ended: a function or sink hangs, or the batch is very large")
        status.noteCommit(since: run.query?.commitStart.map { Timestamp($0) })
        status.query = .init(name: run.name, checkpoint: run.checkpoint, submitted: submitted)
        // An idle query reports the id of its next batch.
        let previous = progress?["batchId"]?.integer.flatMap { $0 > 0 ? $0 - 1 : nil }
        status.query?.batch = run.batch ?? previous
        status.query?.lanes = run.lanes
        status.query?.worker = environmentVariable("MILLRACE_WORKER")
        status.query?.loads = run.query?.laneLoads
        status.query?.phases = run.phases
        status.query?.triggerMs = run.trigger?.period
        if let spread = run.query?.spread {
            status.query?.processes = spread.processes
            status.query?.repeatedTriggers = spread.repeatedTriggers
            status.query?.standbys = spread.standbys
        }
        run.recentRows.report(in: &status)
        status.query?.hasPositions = progress != nil || run.hasEnded && run.failure == nil
        let rows = run.query?.rows ?? RowTotals()
        status.recordsIn = rows.input
        status.recordsOut = rows.output
        status.warnings = run.query?.warnings
        if let warning = OutOfMemory.budgetWarning { status.warnings?.append(warning) }
        status.batches = run.batches
        status.lateRecords = run.lateRows
        if !run.hasEnded {
            let rates = run.rates.perSecond(at: now)
            status.inputRate = (rates.input * 100).rounded() / 100
            status.outputRate = (rates.output * 100).rounded() / 100
            status.query?.sharedRate = shared.add(rates)
        }
        let watermark = progress?["eventTime"]?["watermark"]?.text
        status.setOperator(run.name, watermark: watermark.flatMap { Timestamp(rfc3339: $0) })
        guard let progress else { return status }
        status.stateKeys = progress.stateCount("numRowsTotal")
        if !run.hasEnded, Self.hasUnknownBacklog(progress, run.query?.status) {
            status.query?.hasPositions = false
        }
        let commit = progress["durationMs"]?.count("commitOffsets") ?? 0
        status.lastBatch.records = progress.count("numInputRows")
        status.lastBatch.processMs = Double(progress.count("batchDuration") - commit)
        status.lastBatch.commitMs = Double(commit)
        // The Kafka sources come first.
        for (source, cluster) in zip(progress["sources"]?.elements ?? [], run.sourceClusters) {
            let positions = Self.positions(of: source)
            let latest =
                run.hasEnded || run.query?.isIdle == true
                ? [:] : ends(positions.map(\.partition), cluster)
            // Only the job's own cluster has the job.
            let place = cluster.job == nil ? " at \(cluster.address)" : ""
            for (partition, offset) in positions {
                status.addSource(
                    "\(partition)\(place)", position: offset, end: latest[partition] ?? offset)
            }
        }
        return status
    }

    /// The query's outline, with the topics that its patterns match now.
    func outline(submitted: Int64) -> QueryOutline? {
        let (name, known, query) = state.read { ($0.name, $0.outline, $0.query) }
        guard var outline = known else { return nil }
        outline.name = name
        outline.submitted = submitted
        let patterns = outline.inputs.indices.filter {
            outline.inputs[$0].description?.hasPrefix("SubscribePattern[") == true
        }
        guard !patterns.isEmpty,
            let sources = query?.lastProgress.flatMap(Self.parse)?["sources"]?.elements
        else { return outline }
        for index in patterns where index < sources.count {
            let topics = sources[index]["endOffset"]?.members ?? []
            outline.inputs[index].setTopics(topics.map(\.name.value))
        }
        return outline
    }

    /// Whether rows are arriving from a source that cannot count its unread rows.
    private static func hasUnknownBacklog(_ progress: JSONTree, _ status: StreamingQuery.Status?)
        -> Bool
    {
        (progress["sources"]?.elements ?? []).contains { source in
            let description = source["description"]?.text ?? ""
            return ["PostgresChanges[", "KinesisV2["].contains(where: description.hasPrefix)
                && (source.count("numInputRows") > 0 || status?.isDataAvailable == true)
        }
    }

    private static func positions(of source: JSONTree) -> [(partition: NamedPartition, Int64)] {
        guard source["description"]?.text?.hasPrefix("KafkaV2[") == true else { return [] }
        return (source["endOffset"]?.members ?? []).flatMap { topic in
            (topic.value.members ?? []).compactMap { partition in
                guard let index = Int32(partition.name.value), let offset = partition.value.integer
                else { return nil }
                return (NamedPartition(topic.name.value, index), offset)
            }
        }
    }
}

extension JSONTree {
    fileprivate func count(_ name: String) -> Int { Int(self[name]?.integer ?? 0) }

    /// The sum of a member over the state operators of a progress report.
    fileprivate func stateCount(_ name: String) -> Int {
        (self["stateOperators"]?.elements ?? []).sum { $0.count(name) }
    }
}
