internal import MillraceBase
internal import MillraceClient
internal import MillraceRuntime
internal import MillraceStreamCore
internal import Synchronization

/// How the lanes fare that run here: what they tell in their jobs' status topics, as metrics.
final class LaneMetrics: Sendable {
    private struct Lane {
        let job: String
        let number: Int32

        var labels: MetricsRegistry.Labels {
            MetricsRegistry.labels(ofJob: job) + [(name: "lane", value: "\(number)")]
        }
    }

    private struct State {
        var watches: [String: Task<Void, Never>] = [:]
        var logins: [String: ClientSettings] = [:]
        /// By job and lane number.
        var lanes: [String: [Int32: LaneStatus]] = [:]
        /// Those that this worker runs.
        var processes: Set<String> = []
    }

    private let client: ClientSettings
    private let registry: MetricsRegistry
    private let state = Mutex(State())

    init(_ client: ClientSettings, _ registry: MetricsRegistry) {
        (self.client, self.registry) = (client, registry)
    }

    /// - Parameters:
    ///   - processes: ids of those that run here now, by job.
    ///   - logins: the connection settings of the jobs that run as their own principal.
    func follow(_ processes: [String: [Int32]], as logins: [String: ClientSettings]) {
        state.withLock { state in
            state.logins = logins
            state.processes = Set(processes.values.joined().map(StatusWriter.name(ofProcess:)))
            for (job, watch) in state.watches where processes[job] == nil {
                watch.cancel()
                state.watches[job] = nil
                state.lanes[job] = nil
            }
            for job in processes.keys where state.watches[job] == nil {
                var watch = TopicWatch(topic: JobTopics(job).status, client: client, log: nil) {
                    [weak self] news in self?.take(news, of: job)
                }
                watch.startsWithAll = false
                watch.currentClient = { [weak self] in self?.state.withLock { $0.logins[job] } }
                state.watches[job] = Task { [watch] in await watch.run() }
            }
        }
    }

    private func take(_ news: TopicWatch.News, of job: String) {
        guard case .changed(let key, let bytes?) = news else { return }

        // What cannot be read is another version's.
        if key.hasPrefix(LaneHeartbeat.keyPrefix), let heartbeat = try? LaneHeartbeat.read(bytes) {
            return state.withLock { state in
                guard var report = state.lanes[job]?[heartbeat.lane] else { return }
                heartbeat.renew(&report)
                state.lanes[job]?[heartbeat.lane] = report
            }
        }
        guard Int32(key) != nil, let status = try? LaneStatus.read(bytes) else { return }
        let lane = Lane(job: job, number: status.lane)
        let isNew = state.withLock { state in
            // It may have ended while this was read.
            guard state.watches[job] != nil else { return false }
            return state.lanes[job, default: [:]].updateValue(status, forKey: lane.number) == nil
        }
        if isNew { show(lane) }
        // A lane can move here, or get other operators, long after its first status.
        for step in self.status(of: lane)?.operators ?? [] { show(step.id, step.name, of: lane) }
        for connector in status.connectors ?? [] { show(connector, of: job) }
        if let name = self.status(of: lane)?.query?.name { show(query: name, lane) }
    }

    /// Registers a query's gauges, unless they exist.
    private func show(query name: String, _ lane: Lane) {
        let labels = lane.labels + [(name: "query", value: name)]
        for gauge in QueryGauge.all {
            registry.gauge(gauge.name, help: gauge.help, labels) { [weak self] in
                guard let query = self?.status(of: lane)?.query, query.name == name else {
                    return nil
                }
                return gauge.value(query)
            }
        }
    }

    /// Registers a connector's gauges, unless they exist. They add up the lanes that run here.
    private func show(_ connector: ConnectorStatus, of job: String) {
        let (name, direction) = (connector.name, connector.direction)
        let labels =
            MetricsRegistry.labels(ofJob: job) + [
                (name: "connector", value: name), (name: "direction", value: direction.rawValue),
            ]
        func gauge(
            _ metric: String, help: String, _ value: @escaping @Sendable (ConnectorStatus) -> Double
        ) {
            registry.gauge(metric, help: help, labels) { [weak self] in
                ConnectorTotal.all(in: self?.localLanes(of: job) ?? [])
                    .first { $0.name == name && $0.direction == direction }.map(value)
            }
        }
        gauge("millrace_connector_records", help: "Records since the connector started.") {
            Double($0.records)
        }
        gauge("millrace_connector_backlog_records", help: "Unread journal or outbox records.") {
            Double($0.backlog)
        }
        gauge("millrace_connector_failing", help: "1 while the connector fails, otherwise 0.") {
            $0.isFailing ? 1 : 0
        }
    }

    /// Whether a process of a job runs a source that cannot replay.
    func runsStickySource(_ process: Int32, of job: String) -> Bool {
        localLanes(of: job).contains { lane in
            lane.connectors?.contains(where: \.cannotReplay) == true
                && lane.process == StatusWriter.name(ofProcess: process)
        }
    }

    private func localLanes(of job: String) -> [LaneStatus] {
        state.withLock { state in
            state.lanes[job, default: [:]].values.filter { state.processes.contains($0.process) }
        }
    }

    /// The lane, if it runs here.
    private func status(of lane: Lane) -> LaneStatus? {
        state.withLock { state in
            let status = state.lanes[lane.job]?[lane.number]
            return status.flatMap { state.processes.contains($0.process) ? $0 : nil }
        }
    }

    private func show(_ lane: Lane) {
        let labels = lane.labels
        func gauge(
            _ name: String, _ help: String, _ value: @escaping @Sendable (LaneStatus) -> Double?
        ) {
            registry.gauge("millrace_lane_\(name)", help: help, labels) { [weak self] in
                self?.status(of: lane).flatMap(value)
            }
        }
        gauge("lag_records", "Input records not yet read by the lane.") { Double($0.lag) }
        gauge("lag_seconds", "Age of the last record read, while the lane has lag.") {
            Double($0.behindMs) / 1000
        }
        gauge("time_seconds", "Lowest watermark of the lane's operators, in Unix seconds.") {
            $0.slowest?.reached.map { Double($0.rawValue) / 1000 }
        }
        gauge("process_seconds", "Time spent in operators for the last batch.") {
            $0.lastBatch.processMs / 1000
        }
        gauge("commit_seconds", "Time spent committing the last batch.") {
            $0.lastBatch.commitMs / 1000
        }
        gauge("state_keys", "Keys in the lane's operator state.") { Double($0.stateKeys) }
        gauge("bad_records", "Bad records in all runs of the lane.") { Double($0.badRecords) }
        gauge("late_records", "Late records in all runs of the lane.") { Double($0.lateRecords) }
        gauge("lost_records", "Records deleted before the lane read them.") {
            Double($0.lostRecords)
        }
        gauge("stopped", "1 while the lane is stopped by an error and retrying, otherwise 0.") {
            $0.stoppedBy == nil ? 0 : 1
        }
        gauge("blocked_seconds", "Time for which a commit has been blocked, or 0.") {
            $0.stoppedBy == nil ? Double($0.blockedMs) / 1000 : 0
        }
        gauge("report_age_seconds", "Time since the lane's last status report.") {
            let age = SystemClock.milliseconds() &- $0.at.rawValue
            return $0.isComplete == true ? 0 : Double(age) / 1000
        }
        gauge("future_watermark", "1 while a watermark is over an hour ahead, otherwise 0.") {
            $0.futureWatermark == nil ? 0 : 1
        }
        gauge("restarts", "Restarts of the lane in its current process.") { Double($0.restarts) }
    }

    /// Registers an operator's gauges, unless they exist.
    private func show(_ id: Int, _ name: String, of lane: Lane) {
        let labels = lane.labels + [(name: "operator", value: "\(id) \(name)")]
        let help = "Records in and out of an operator in all runs of the lane."
        for (direction, count) in [("in", \LaneStatus.Operator.recordsIn), ("out", \.recordsOut)] {
            registry.gauge(
                "millrace_lane_operator_records", help: help,
                labels + [(name: "direction", value: direction)]
            ) { [weak self] in
                let step = self?.status(of: lane)?.operators.first {
                    $0.id == id && $0.name == name
                }
                return step.map { Double($0[keyPath: count]) }
            }
        }
    }
}
