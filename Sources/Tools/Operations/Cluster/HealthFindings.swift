package import MillraceClient
package import MillraceClientCore
package import MillraceProtocol
internal import Workers

/// The findings of `cluster health` beyond the availability of nodes and partitions.
///
/// A finding is a problem if clients are affected now, and a warning otherwise.
package struct HealthFindings: Sendable {
    /// What one broker reports about itself. A part is missing if its request failed.
    package struct Broker: Sendable {
        package let id: Int32
        package var settings: [String: String]?
        package var directories: [DescribeLogDirsResponse.Result]?
        package var status: NodeStatus?
        package var checks: NodeChecks?
        var isDenied = false

        package init(id: Int32) { self.id = id }
    }

    private static let certificateWarningDays: Int64 = 30

    package private(set) var problems: [ClusterProblem] = []
    package private(set) var warnings: [ClusterWarning] = []

    /// - Parameter now: Seconds since 1970.
    package init(_ state: ClusterState, brokers: [Broker], now: Int64) {
        var open: [OpenAccess: [Int32]] = [:]
        for broker in brokers {
            if let cause = broker.settings.flatMap(OpenAccess.init) {
                open[cause, default: []].append(broker.id)
            }
        }
        warnings = OpenAccess.allCases.compactMap { cause in open[cause].map(cause.warning) }
        checkVoters(state)
        checkReplication(state)
        checkTombstones(state)
        checkLosses(brokers)
        if let found = HeartbeatMismatch(brokers.reduce(into: [:]) { $0[$1.id] = $1.settings }) {
            warn(.heartbeatInterval, found.what, found.remedy, nodes: found.nodes)
        }
        for broker in brokers {
            checkDisks(of: broker, in: state)
            checkOwnHealth(of: broker, in: state)
            checkStatus(of: broker, now: now)
            checkRecords(of: broker)
        }
        let down = state.down
        let unchecked = brokers.filter {
            ($0.settings == nil || $0.directories == nil) && !down.contains($0.id)
        }
        guard !unchecked.isEmpty else { return }
        warn(
            .incomplete, "security settings, certificates and disks were not fully checked",
            unchecked.contains(where: \.isDenied)
                ? "grant this principal DescribeConfigs on the cluster" : "run the check again",
            nodes: unchecked.map(\.id))
    }

    mutating func warn(
        _ kind: ClusterWarning.Kind, _ what: String, _ remedy: String, nodes: [Int32] = []
    ) {
        warnings.append(ClusterWarning(kind: kind, what: what, remedy: remedy, nodes: nodes))
    }

    private mutating func fail(
        _ kind: ClusterProblem.Kind, _ what: String, _ remedy: String, node: Int32
    ) {
        problems.append(ClusterProblem(kind: kind, what: what, remedy: remedy, nodes: [node]))
    }

    private mutating func checkVoters(_ state: ClusterState) {
        guard case .success(let quorum) = state.quorum else { return }
        let voters = quorum.state.currentVoters.map(\.replicaId).sorted()
        let nodes = Set(voters + state.brokers.map(\.brokerId))
        guard voters.count == 2 || (voters.count == 1 && nodes.count >= 3) else { return }
        let dedicated = quorum.votersThatStayStatic(brokers: state.brokers.map(\.brokerId))
        warn(
            .fewVoters,
            "the controller quorum has only \(voters.count == 1 ? "1 voter" : "2 voters") and "
                + "tolerates no failure",
            dedicated.count > 1
                ? "keep both controllers running and back up their data directories: a static "
                    + "quorum of dedicated controllers cannot get more voters"
                : "run three nodes with the controller role, then millrace cluster grow",
            nodes: voters)
    }

    private mutating func checkReplication(_ state: ClusterState) {
        guard state.brokers.count > 1 else { return }
        let names = state.topics.filter { $0.partitions.contains { $0.replicaNodes.count == 1 } }
            .compactMap(\.name).sorted()
        let system = names.filter(Self.isInternal)
        let user = names.filter { !Self.isInternal($0) }
        let run = state.down.isEmpty ? "run" : "start \(nodeList(state.down)), then run"
        if !system.isEmpty {
            warn(
                .unreplicatedInternalTopics,
                "internal topics have one replica, so one failed node can stop consumer groups, "
                    + "transactions or jobs: \(abbreviated(system))",
                "\(run) millrace cluster grow")
        }
        if !user.isEmpty {
            warn(
                .unreplicatedTopics,
                "topics have one replica and are unavailable while its node is down: "
                    + abbreviated(user),
                "\(run) millrace topic alter \(user.count == 1 ? user[0] : "TOPIC") "
                    + "--replication-factor \(min(3, state.brokers.count))")
        }
    }

    static func isInternal(_ topic: String) -> Bool {
        ["__consumer_offsets", "__transaction_state", "__share_group_state"].contains(topic)
            || topic.hasPrefix("__millrace_")
    }

    private mutating func checkTombstones(_ state: ClusterState) {
        for node in state.brokers.filter(\.isFenced).map(\.brokerId) {
            let topics = state.topics.filter { topic in
                state.compacted.contains(topic.name ?? "")
                    && topic.partitions.contains {
                        $0.replicaNodes.contains(node) && !$0.isrNodes.contains(node)
                    }
            }.compactMap(\.name).sorted()
            guard !topics.isEmpty else { continue }
            warn(
                .tombstonesKept,
                "compacted topics keep their tombstones and grow until node \(node) returns: "
                    + abbreviated(topics),
                "start it; if it is permanently lost, replace the host with an empty disk and the "
                    + "same address and node.id, then run millrace cluster deploy",
                nodes: [node])
        }
    }

    private mutating func checkLosses(_ brokers: [Broker]) {
        let partitions = Set(brokers.flatMap { $0.status?.recentLosses ?? [] }).sorted()
        guard !partitions.isEmpty else { return }
        let more = partitions.count >= NodeStatus.recentLossesMax ? " and others" : ""
        warn(
            .recordsLost,
            "acknowledged records may be lost, because no complete replica was left within the "
                + "last 24 hours: \(partitions.joined(separator: ", "))\(more)",
            "produce the missing records again. If flush.messages or log.flush.interval.messages "
                + "is above 1, remove it, so that records survive a power cut")
    }

    private mutating func checkRecords(of broker: Broker) {
        for text in broker.status?.heldRecords ?? [] {
            warn(
                .readerBehind, text,
                "start the reader, or raise retention.ms of the topic; if the reader is no longer "
                    + "used, run millrace group delete", nodes: [broker.id])
        }
        for text in broker.status?.damagedRecords ?? [] {
            fail(
                .recordsDamaged, "node \(broker.id) has damaged records in \(text)",
                "start all replicas, so that the node repairs itself; if no replica is intact, see "
                    + "\"A damaged record\" in docs/cluster/recovery.md", node: broker.id)
        }
    }

    /// Reports the node's failing checks, except those that another finding describes.
    private mutating func checkOwnHealth(of broker: Broker, in state: ClusterState) {
        var covered: Set = ["partitions", "disk space"]
        if case .failure = state.quorum { covered.insert("controller") }
        if problems.contains(where: { $0.kind == .storageOffline && $0.nodes == [broker.id] }) {
            covered.insert("log directory")
        }
        for (name, problem) in (broker.checks?.failures ?? [:]).sorted(by: <)
        where !covered.contains(name) {
            fail(
                .nodeUnhealthy, "node \(broker.id) fails its \(name) check: \(problem)",
                "find the cause in the log of node \(broker.id)", node: broker.id)
        }
    }

    private mutating func checkDisks(of broker: Broker, in state: ClusterState) {
        let remedy =
            state.brokers.count - state.down.count > 1
            ? "free or add disk space, lower retention, or move replicas with millrace partition "
                + "reassign" : "free or add disk space, lower retention, or delete topics"
        guard !(broker.directories ?? []).isEmpty else {
            return report(
                broker.checks?.disk ?? .normal, "the disk of node \(broker.id) has little space",
                remedy, node: broker.id)
        }
        for directory in broker.directories ?? [] {
            let name = "\(directory.logDir) on node \(broker.id)"
            if ErrorCode(rawValue: directory.errorCode) == .kafkaStorageError {
                let cause = broker.checks?.failures["log directory"].map { ": \($0)" } ?? ""
                fail(
                    .storageOffline, "\(name) is offline after a disk fault\(cause)",
                    "find the cause in the node's log, fix it and restart the node", node: broker.id
                )
                continue
            }
            guard directory.usableBytes >= 0 else { continue }
            // A release without this setting keeps no reserve and fails when the disk is full.
            let configured = broker.settings?["millrace.disk.min.free.bytes"].flatMap { Int64($0) }
            let reserve =
                configured.flatMap { $0 >= 0 ? $0 : nil } ?? min(1 << 30, directory.totalBytes / 20)
            let free = "\(name) has \(formattedSize(directory.usableBytes)) free"
            // Earlier releases do not report their state, so it is estimated from the free space.
            let estimate: NodeChecks.Disk =
                configured != nil && directory.usableBytes < reserve / 10
                ? .full : directory.usableBytes < reserve ? .low : .normal
            report(
                broker.checks?.disk ?? estimate,
                "\(free), and millrace.disk.min.free.bytes is \(formattedSize(reserve))", remedy,
                node: broker.id)
        }
    }

    private mutating func report(
        _ disk: NodeChecks.Disk, _ what: String, _ remedy: String, node: Int32
    ) {
        switch disk {
        case .normal: break
        case .low: warn(.diskLow, "\(what): it takes no new replicas", remedy, nodes: [node])
        case .full: fail(.diskFull, "\(what): writes are rejected", remedy, node: node)
        }
    }

    private mutating func checkStatus(of broker: Broker, now: Int64) {
        guard let status = broker.status else { return }
        if let expiry = status.certificateExpiry {
            let name = "a certificate of node \(broker.id) or its CA"
            let remedy = "run millrace cert renew and copy the new certificate to the node"
            let days = (max(expiry, now) - now) / 86400
            if expiry <= now {
                fail(.certificateExpired, "\(name) has expired", remedy, node: broker.id)
            } else if days < Self.certificateWarningDays {
                let left = days == 0 ? "less than a day" : days == 1 ? "1 day" : "\(days) days"
                warn(.certificateExpiring, "\(name) expires in \(left)", remedy, nodes: [broker.id])
            }
        }
        guard status.strayDirectories > 0 else { return }
        let path = broker.directories?.first?.logDir ?? "DATA_DIR"
        warn(
            .strayDirectories,
            "node \(broker.id) has partition directories that belong to no topic "
                + "(\(status.strayDirectories))",
            "delete \(path)/*-stray on that node unless you need their records", nodes: [broker.id])
    }

    package mutating func add(hanging: [(partition: NamedPartition, producerID: Int64)]) {
        guard let first = hanging.first else { return }
        let others = "; list the others with millrace transaction find-hanging --older-than 0s"
        problems.append(
            ClusterProblem(
                kind: .hangingTransactions,
                what: hanging.count == 1
                    ? "a hanging transaction blocks read_committed consumers"
                    : "\(hanging.count) hanging transactions block read_committed consumers",
                remedy: "run millrace transaction abort \(first.partition.topic):"
                    + "\(first.partition.index) --producer-id \(first.producerID)"
                    + (hanging.count > 1 ? others : ""),
                partitions: Set(hanging.map(\.partition)).sorted()))
    }

    /// Topics with the same cause share one problem.
    mutating func add(uncreated topics: [UncreatedTopic]) {
        let byCause = Dictionary(grouping: topics, by: \.cause).sorted { $0.key < $1.key }
        for (cause, topics) in byCause {
            problems.append(
                ClusterProblem(
                    kind: .topicNotCreated,
                    what: "clients are waiting for \(topics.count == 1 ? "a topic" : "topics") "
                        + "that cannot be created (\(abbreviated(topics.map(\.name)))): \(cause)",
                    remedy: topics[0].remedy))
        }
    }

    package mutating func add(_ described: JobDescription) {
        let name = described.job.name
        let remedy = "run millrace job describe \(name) and millrace job logs \(name)"

        if described.isFailing || described.state == .refused {
            let cause = described.trouble.map { ": \($0.escapedForDisplay())" } ?? ""
            let what = "job \(name) is \(described.state.rawValue)\(cause)"
            return problems.append(ClusterProblem(kind: .jobStalled, what: what, remedy: remedy))
        }

        let risks =
            described.job.startWarnings + described.concerns.warnings
            + [described.health.missingRecords].compactMap(\.self)
        for risk in risks { warn(.jobAtRisk, "job \(name): \(risk.escapedForDisplay())", remedy) }
    }

    package mutating func add(unbounded topics: [(name: String, bytes: Int64)]) {
        guard let largest = topics.first else { return }
        warn(
            .unboundedTopics,
            "large topics never expire, and can fill the disks: "
                + abbreviated(topics.map { "\($0.name) (\(formattedSize($0.bytes)))" }),
            "limit each, for example with millrace config set topic \(largest.name) "
                + "retention.ms=604800000")
    }

    package mutating func add(jobsWithoutWorker jobs: [String]) {
        guard !jobs.isEmpty else { return }
        warn(
            .noWorker,
            "jobs are not running because no worker for them is connected: "
                + abbreviated(jobs),
            "start a worker, or look for worker.disconnected in its log")
    }
}
