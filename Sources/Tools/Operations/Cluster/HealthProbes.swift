internal import Glibc
internal import MillraceAuth
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import Workers

// The requests behind `HealthFindings`.
extension ClusterOperations {
    /// A transaction with a more recent record is not checked, which keeps the check cheap.
    private static let hangingAfterSeconds: Int64 = 10
    private static let largeTopicBytes: Int64 = 1 << 30

    /// Runs the probes concurrently, each for at most `timeout`.
    /// Jobs take three rounds of requests.
    func findings(about state: ClusterState, within timeout: Duration, checksJobs: Bool) async
        -> HealthFindings
    {
        let quick = limited(to: timeout)
        let now = Int64(time(nil))
        // Requests to a frozen leader would only time out, and that node is already a problem.
        let isResponsive =
            !state.brokers.contains { !$0.isFenced && state.silent[$0.brokerId] != nil }
            && !state.topics.contains { $0.partitions.contains { $0.leaderId < 0 } }
        async let hanging = Self.result(within: timeout) {
            isResponsive ? try await quick.hangingTransactions(in: state, now: now) : ([], false)
        }
        let hasJobs = checksJobs && state.topics.contains { $0.name == PoolTopics.jobs }
        async let jobs = Self.result(within: timeout * 3) {
            isResponsive && hasJobs ? try await quick.listJobs().jobs : []
        }
        async let unbounded =
            isResponsive
            ? quick.topicsWithoutExpiry(
                on: state.brokers.filter { !$0.isFenced }.map(\.brokerId),
                from: Self.largeTopicBytes) : []
        async let uncreated = quick.admin.uncreatedTopics(
            on: state.brokers.map(\.brokerId).filter { !state.down.contains($0) })
        // A fenced broker that responds may know why it is fenced.
        let brokers = await quick.reports(
            of: state.brokers.map(\.brokerId).filter { state.silent[$0] == nil })
        var findings = HealthFindings(state, brokers: brokers, now: now)
        findings.add(uncreated: await uncreated)
        // A job deletes the records of its own queues.
        let names = Set(state.topics.compactMap(\.name))
        findings.add(
            unbounded: await unbounded.filter { topic in
                !Self.possibleOwners(of: topic.name).contains { names.contains("\($0).status") }
            })
        let hasAcls = brokers.contains { broker in
            broker.isDenied || AuthorizationPolicy { broker.settings?[$0] }.isEnabled
        }
        if hasAcls, await !seesAllTopics(quick.admin) {
            findings.warn(
                .incomplete, "only the topics that this principal can describe were checked",
                "grant it Describe and DescribeConfigs on topic '*'")
        }
        func skip(_ subject: String, isDenied: Bool, requires permissions: String) {
            findings.warn(
                .incomplete, "\(subject) were not fully checked",
                isDenied ? "grant this principal \(permissions)" : "run the check again")
        }
        let transactionAcls = "Read on topic '*' and Describe on transactional ID '*'"
        switch await hanging {
        case .success(let (found, isDenied)):
            findings.add(hanging: found)
            if isDenied { skip("transactions", isDenied: true, requires: transactionAcls) }
        case .failure(let error):
            skip("transactions", isDenied: error.kind == .denied, requires: transactionAcls)
        }
        switch await jobs {
        case .success(let jobs):
            findings.add(jobsWithoutWorker: jobs.map(\.job).filter(\.lacksWorker).map(\.name))
            for job in jobs { findings.add(job) }
        case .failure(let error):
            skip("workers", isDenied: error.kind == .denied, requires: "the ACLs for job list")
        }
        return findings
    }

    /// Returns the brokers that respond at a bootstrap address but not at their advertised one.
    func misadvertisedBrokers(in state: ClusterState) async -> Set<Int32> {
        let silent = state.brokers.filter { !$0.isFenced && state.silent[$0.brokerId] != nil }
        let advertised = state.brokers.map { "\($0.host):\($0.port)" }
        let addresses = settings.bootstrap.filter { !advertised.contains("\($0.host):\($0.port)") }
        guard !silent.isEmpty, !addresses.isEmpty else { return [] }
        // The only broker has just responded. This needs no DescribeConfigs permission.
        if state.brokers.count == 1 { return [silent[0].brokerId] }
        return await withTaskGroup(of: [Int32].self) { group in
            for address in addresses {
                var single = settings
                single.bootstrap = [address]
                single.requestTimeout = min(settings.requestTimeout, .seconds(1))
                group.addTask { [single] in
                    guard let admin = try? await Admin.open(single) else { return [] }
                    var found: [Int32] = []
                    for id in silent.map(\.brokerId) where await admin.isBootstrapBroker(id) {
                        found.append(id)
                    }
                    await admin.close()
                    return found
                }
            }
            return await group.reduce(into: []) { $0.formUnion($1) }
        }
    }

    private func reports(of brokers: [Int32]) async -> [HealthFindings.Broker] {
        await withTaskGroup(of: HealthFindings.Broker.self) { group in
            for id in brokers { group.addTask { await report(of: id) } }
            var reports: [HealthFindings.Broker] = []
            for await report in group { reports.append(report) }
            return reports.sorted { $0.id < $1.id }
        }
    }

    private func report(of id: Int32) async -> HealthFindings.Broker {
        var report = HealthFindings.Broker(id: id)
        do throws(ClientError) {
            (report.status, report.checks) = try await admin.statusAndChecks(ofBroker: id)
            let entries = try await admin.describeConfigs(of: .broker(NodeID(id)))
            report.settings = entries.reduce(into: [:]) { $0[$1.name] = $1.value }
        } catch {
            report.isDenied = error.isAuthorizationFailure
            guard report.isDenied else { return report }
        }
        // This comes last because it may fail on a node whose status has the cause.
        report.directories = try? await admin.describeLogDirs(of: NodeID(id), partitions: [])
        return report
    }

    private func hangingTransactions(
        in state: ClusterState, now: Int64
    ) async throws(ClientError) -> (
        found: [(partition: NamedPartition, producerID: Int64)], isDenied: Bool
    ) {
        let partitions = state.topics.namedPartitions
        guard !partitions.isEmpty else { return ([], false) }
        var open: [(NamedPartition, Admin.PartitionProducer)] = []
        var isDenied: Bool = false
        for (partition, result) in try await admin.producers(of: partitions) {
            switch result {
            case .failure(let error): isDenied = isDenied || error.isAuthorizationFailure
            case .success(let producers):
                open += producers.filter {
                    $0.currentTxnStartOffset >= 0
                        && $0.lastTimestamp <= (now - Self.hangingAfterSeconds) * 1000
                }.map { (partition, $0) }
            }
        }
        guard !open.isEmpty else { return ([], isDenied) }
        // Coordinators omit denied IDs from a listing, so their transactions would seem to hang.
        if state.topics.contains(where: { $0.name == "__transaction_state" }) {
            _ = try await admin.describeTransaction("millrace-health-check")
        }
        var found: [(partition: NamedPartition, producerID: Int64)] = []
        for (partition, producer) in open.sorted(by: { $0.0 < $1.0 }) where !Task.isCancelled {
            if try await admin.isHanging(producer, in: partition) {
                found.append((partition, producer.producerId))
            }
        }
        return (found, isDenied)
    }

    /// Returns after `timeout` even if `body` is still waiting for a response.
    private static func result<Value: Sendable>(
        within timeout: Duration, _ body: @escaping @Sendable () async throws -> Value
    ) async -> Result<Value, OperationError> {
        let (results, continuation) = AsyncStream<Result<Value, OperationError>>.makeStream()
        let work = Task {
            do {
                continuation.yield(.success(try await body()))
            } catch let error as ClientError {
                continuation.yield(.failure(OperationError(error)))
            } catch {
                continuation.yield(.failure(error as? OperationError ?? OperationError("\(error)")))
            }
        }
        let timer = Task {
            try? await Task.sleep(for: timeout)
            continuation.finish()
        }
        defer {
            work.cancel()
            timer.cancel()
        }
        for await result in results { return result }
        return .failure(OperationError("the check timed out", .unreachable))
    }
}
