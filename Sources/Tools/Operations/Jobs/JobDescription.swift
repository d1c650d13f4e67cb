internal import MillraceBase
package import MillraceStreamCore
package import Workers

/// The result of `job describe`: a submitted job with the reports of its workers and lanes.
package struct JobDescription: Sendable {
    /// What a job is doing.
    package enum State: String, Sendable {
        case unreadable, finished, refused, halted, halting, waiting, starting, failing, running
        case crashLooping = "crash-looping"
        case cancelled
        /// Its processes run, but it makes no progress.
        case stalled
    }

    package var job: JobPool.Job
    /// Sorted by lane. If the job is not running, these are the last reports of an earlier run.
    package let lanes: [LaneStatus]
    /// Why the lanes' reports could not be read.
    private let lanesError: String?
    /// Nil for a Swift job, and if the bundle cannot be read.
    package var source: JobSource?
    /// What is wrong with the cluster, if the job waits for it.
    var clusterProblem: String?
    let concerns: JobConcerns

    /// - Parameter nowMs: nil for this host's clock.
    package init(
        _ job: JobPool.Job, lanes: [LaneStatus], lanesError: String? = nil, nowMs: Int64? = nil
    ) {
        concerns = JobConcerns(job: job, lanes: lanes, nowMs: nowMs ?? SystemClock.milliseconds())
        self.job = job
        self.lanes = lanes
        self.lanesError = lanesError
    }

    /// The job's definition; nil if it is unreadable.
    package var record: JobRecord? { try? job.record.get() }

    package var state: State {
        guard let record else { return .unreadable }
        if job.cancelledAt != nil { return .cancelled }
        if record.isFinished == true { return .finished }
        if job.reports.contains(where: \.state.isRefused) { return .refused }
        if record.processes == 0 { return job.running == 0 ? .halted : .halting }
        if job.absentWorker != nil { return .waiting }
        if job.isCrashLooping { return .crashLooping }
        guard job.hasStarted(record) else {
            return job.trouble == nil ? .starting : .failing
        }
        if lanes.contains(where: \.hasFailed) || connectorFailure != nil { return .failing }
        if lanes.contains(where: { $0.stoppedBy != nil }) { return .waiting }
        return concerns.stall == nil ? .running : .stalled
    }

    /// Whether the job is doing what it was asked to do.
    package var isHealthy: Bool {
        switch state {
        case .running, .halted, .finished: true
        default: false
        }
    }

    /// Whether the lanes' reports may be those of a process or a lane that has failed.
    package var isFailing: Bool { [.crashLooping, .failing, .stalled].contains(state) }

    /// Whether the job runs stably, and current reports say that it has read all of its input.
    package var isCaughtUp: Bool {
        let isStable = state == .running && job.recentCrash == nil || state == .finished
        return isStable && !lanes.isEmpty && lanes.allSatisfy { $0.knownLag == 0 }
            && StaleReports(lanes).lanes.isEmpty
    }

    /// The error of a failing connector, else of a stopped lane, else that of a process that has
    /// not recovered.
    package var trouble: String? {
        if let definitionProblem { return definitionProblem }
        guard job.isActive, !job.isCrashLooping else { return job.trouble }
        if state == .stalled {
            return [concerns.stall, clusterProblem].compactMap(\.self).joined(separator: ": ")
        }

        let stopped = lanes.compactMap { lane in lane.stoppedBy.map { "\(lane.subject): \($0)" } }
        let unread = lanesError.map { "cannot read the status of the lanes: \($0)" }
        let exit = hasRecovered ? nil : job.trouble
        return connectorFailure ?? stopped.first ?? unread ?? exit
    }

    private var definitionProblem: String? {
        if case .failure(let error) = job.record { return error.description }
        guard let worker = job.absentWorker, state == .waiting else {
            return job.lacksWorker ? "no worker is connected; start one, or check its log" : nil
        }
        return "worker \(worker) is unknown or not running, and the job runs only there (--on)"
    }

    private var connectors: [ConnectorStatus] { ConnectorTotal.all(in: lanes) }

    private var connectorFailure: String? {
        connectors.first(where: \.isFailing).map {
            "\($0.direction.rawValue) \($0.name): \($0.lastError ?? "unknown error")"
        }
    }

    package var health: JobHealth {
        JobHealth(
            state, lanes: lanes, lanesError: lanesError, recentCrash: job.recentCrash,
            workerWarnings: workerWarnings)
    }

    /// The warnings that no lane reports, such as why workers cannot start the job.
    package var workerWarnings: [String] {
        let lostOutput = Array(job.reports.compactMap(\.outputWarning).prefix(1))
        guard state != .finished else { return lostOutput }
        return lostOutput + job.startWarnings + (job.placement?.warnings ?? [])
            + concerns.warnings.filter { $0 != concerns.stall }
    }

    package var bottleneck: String? { job.reports.lazy.compactMap(\.bottleneck).first }

    /// Likely mistakes in the job or in the setup of its workers.
    package var warnings: [String] { workerWarnings + LaneStatus.warnings(of: lanes) }

    private var kind: String? {
        record.map { $0.isProgram ? "pyspark" : $0.isBundle ? "sql" : "swift" }
    }

    private var arguments: [String] { JobSecrets.hiding(arguments: record?.arguments ?? []) }

    private var progress: JobProgress {
        JobProgress(lanes: lanes, isRunning: job.isActive, isFailing: isFailing)
    }

    private var lag: Int64? { lanes.isEmpty ? nil : progress.lag }

    /// Nil for a PySpark job, whose queries do not report the age of their input.
    private var behindMs: Int64? { lanes.filter { $0.query == nil }.map(\.behindMs).max() }

    /// The fields that `job list` shows too.
    var summary: [(String, JSONValue)] {
        [
            ("name", .text(job.name)), ("state", .text(state.rawValue)),
            ("processes", JSONValue(record?.processes ?? 0)), ("running", JSONValue(job.running)),
            ("restarts", JSONValue(job.restarts)), ("executable", JSONValue(record?.executable)),
            ("arguments", .list(arguments.map { .text($0) })),
            ("trouble", JSONValue(trouble)), ("workers", .list(job.reports.map(\.statusJSON))),
            ("on", JSONValue(record?.worker)), ("connectors", .list(connectors.map(\.statusJSON))),
            ("kind", JSONValue(kind)), ("cancelled_at", JSONValue(job.cancelledAt)),
            ("lag", JSONValue(lag)), ("behind_ms", JSONValue(behindMs)),
        ] + health.members
    }

    package var json: JSONValue {
        let details: [(String, JSONValue)] = [
            ("lanes", .list(lanes.map(\.statusJSON))), ("progress", progress.json),
            ("watermark", JobWatermark(lanes).json), ("graph", progress.graph),
            ("errors", .list(errors)), ("warnings", .list(warnings.map { .text($0) })),
            ("queries", .list(lanes.compactMap { $0.queryJSON(isDetailed: true) })),
            ("bottleneck", JSONValue(bottleneck)),
            ("driver", JSONValue(job.driverWorker)), ("standbys", .list(standbys)),
            ("script", source?.json ?? .null), ("caught_up", .boolean(isCaughtUp)),
            ("health_since", JSONValue(healthSince)),
            ("submitted_at", JSONValue(record?.submitted)),
        ]
        return .object(summary + details)
    }

    private var standbys: [JSONValue] {
        job.standbys.map {
            .object([
                ("name", .text($0.workerName)), ("state", .text(Self.state(ofStandby: $0))),
                ("trouble", JSONValue($0.state.obstacle)),
            ])
        }
    }

    /// Whether a worker on which the job is not placed could take it over.
    package static func state(ofStandby report: JobReport) -> String {
        if report.state.obstacle != nil { return "cannot-start" }
        return report.state.isPreparing == true ? "preparing" : "standby"
    }

    /// Every error that a worker, a lane or a connector reports.
    private var errors: [JSONValue] {
        func entry(
            _ source: String, _ message: String?, at time: Timestamp? = nil, isOver: Bool = false
        ) -> JSONValue? {
            message.map {
                .object([
                    ("source", .text(source)), ("message", .text($0)),
                    ("at", JSONValue(time?.rawValue)), ("recovered", .boolean(isOver)),
                ])
            }
        }
        var entries = [entry("job", definitionProblem)]
        if state == .stalled { entries.append(entry("job", trouble)) }
        entries += connectors.map {
            entry(
                "\($0.direction.rawValue) \($0.name)", $0.lastError, at: $0.lastErrorAt,
                isOver: !$0.isFailing)
        }
        entries += lanes.map { entry($0.subject, $0.stoppedBy, at: $0.at) }
        entries += job.reports.map { report in
            let isStable = report.state.running > 0 && report.state.hasCrashed != true
            return entry(
                "worker \(report.workerName)", report.state.trouble,
                isOver: hasRecovered || isStable && !report.state.isRefused)
        }
        return entries.compactMap(\.self)
    }
}
