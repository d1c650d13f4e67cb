package import MillraceClient
internal import MillraceNet
internal import MillraceAuth
internal import Workers

/// Checks a cluster from a client's position and stops at the first failure.
package struct Doctor: Sendable {
    package var settings: ClientSettings
    /// Bounds the whole run, including the removal of the scratch topic.
    package var timeout: Duration
    /// An existing topic to write to; nil for a scratch topic.
    package var topic: String?
    /// The group whose coordinator is checked; nil for an unused name.
    package var group: String?

    /// Starts the names of scratch topics and of the default group.
    static let namePrefix = "millrace-doctor-"

    package init(settings: ClientSettings, timeout: Duration) {
        self.settings = settings
        self.timeout = timeout
    }

    /// - Parameters:
    ///   - isInterrupted: polled; true ends the checks and removes the scratch topic.
    ///   - observe: receives each finding as soon as it is known.
    package func run(
        isInterrupted: @escaping @Sendable () -> Bool, observe: @escaping (DoctorFinding) -> Void
    ) async -> DoctorReport {
        let total = TimeBudget(deadline: .now + timeout)
        let cleanupTime = topic == nil ? min(timeout / 4, .seconds(5)) : .zero
        let checks = TimeBudget(
            deadline: total.deadline - cleanupTime, isInterrupted: isInterrupted)
        let log = DoctorLog(checks, observe: observe)
        var admin: Admin?
        var scratch: ScratchTopic?
        do throws(DoctorFailure) {
            let brokers = try await checkAddresses(log)
            let client = try await log.request(.cluster, "start a client") {
                () async throws(ClientError) in try await Admin.open(settings)
            }
            admin = client
            await QuotaCheck(admin: client, log: log, settings: settings).run()
            await checkRemoteStore(of: brokers.map(\.id), client, log)
            await checkHeartbeats(of: brokers.map(\.id), client, log)
            if topic == nil { scratch = ScratchTopic(client, log) }
            try await scratch?.create(on: brokers.map(\.id))
            try await RoundTrip(
                admin: client, log: log, topic: topic ?? scratch?.name ?? "",
                isScratch: topic == nil, brokers: brokers
            ).run()
            try await CoordinatorCheck(admin: client, log: log, brokerCount: brokers.count)
                .run(group: group)
            await checkWorkerPorts(client, log)
        } catch {
            if !isInterrupted() { log.add(error) }
        }
        await scratch?.remove(within: isInterrupted() ? total.limited(to: .seconds(5)) : total)
        _ = await total.limited(to: .milliseconds(200)).run { [admin] in await admin?.close() }
        log.report.isInterrupted = isInterrupted()
        if log.report.failureKind == nil, !log.report.isInterrupted {
            log.report.snippets = ClientSnippet.all(for: settings)
        }
        return log.report
    }

    /// Checks the bootstrap and advertised addresses, and returns the unfenced brokers.
    private func checkAddresses(_ log: DoctorLog) async throws(DoctorFailure) -> [AdvertisedBroker]
    {
        var check = try await AddressCheck(settings, log)
        warnAboutSettings(log)
        var checked: [BrokerAddress: DescribeClusterResponse] = [:]
        var clusters: [DescribeClusterResponse] = []
        for address in settings.bootstrap where checked[address] == nil {
            let cluster = try await check.run(address)
            checked[address] = cluster
            clusters.append(cluster)
            guard cluster.clusterId.utf8.elementsEqual(clusters[0].clusterId.utf8) else {
                throw DoctorFailure(
                    .cluster,
                    "the bootstrap addresses belong to different clusters: \(settings.bootstrap[0])"
                        + " to \(clusters[0].clusterId), and \(address) to \(cluster.clusterId)",
                    fix: "list the addresses of one cluster only; nodes that should form one "
                        + "cluster need the same cluster id and controller quorum")
            }
        }
        let id = clusters.first?.clusterId ?? ""
        log.report.clusterID = id
        log.add(.cluster, .ok, "the bootstrap addresses belong to cluster \(id)")
        let brokers = try AdvertisedBroker.all(in: clusters, log)
        for broker in brokers {
            var found = checked[broker.address]
            do throws(DoctorFailure) {
                if found == nil { found = try await check.run(broker.address, isQuiet: true) }
            } catch { throw broker.failure(because: error) }
            guard found?.clusterId.utf8.elementsEqual(id.utf8) == true else {
                throw broker.failure("which belongs to another cluster, \(found?.clusterId ?? "")")
            }
            log.add(.advertised, .ok, "broker \(broker.id) is reachable at \(broker.address)")
        }
        var seen: Set<Int32> = []
        return brokers.filter { seen.insert($0.id).inserted }
    }

    /// Reports nothing if the principal may not describe the brokers.
    private func checkRemoteStore(of brokers: [Int32], _ admin: Admin, _ log: DoctorLog) async {
        let budget = log.step
        for id in brokers {
            let result = await budget.attempt { () async throws(ClientError) in
                try await admin.statusAndChecks(ofBroker: id).1?.failures["remote storage"]
            }
            guard case .success(let problem?) = result else { continue }
            log.add(
                .remote, .warning, "tiered storage is failing on broker \(id): \(problem)",
                fix: "see Failures in docs/cluster/tiered-storage.md")
        }
    }

    /// Reports nothing if the principal may not describe the brokers.
    private func checkHeartbeats(of brokers: [Int32], _ admin: Admin, _ log: DoctorLog) async {
        guard brokers.count > 1 else { return }
        let budget = log.step
        var settings: [Int32: [String: String]] = [:]
        for id in brokers {
            let result = await budget.attempt { () async throws(ClientError) in
                try await admin.describeConfigs(of: .broker(NodeID(id)))
            }
            guard case .success(let entries) = result else { return }
            settings[id] = entries.reduce(into: [:]) { $0[$1.name] = $1.value }
        }
        guard let found = HeartbeatMismatch(settings) else { return }
        log.add(.cluster, .warning, found.what, fix: found.remedy)
    }

    /// Only the workers can try their own network, so this shows what they have found. It reports
    /// nothing if the principal may not list the jobs.
    private func checkWorkerPorts(_ admin: Admin, _ log: DoctorLog) async {
        let result = await log.step.attempt { [settings] () async throws(ClientError) in
            try await PortReport.all(settings, admin)
        }
        guard case .success(let reports) = result, reports.count > 1 else { return }
        var isBlocked = false
        for sender in reports {
            for receiver in reports {
                guard let cause = sender.unreachable[receiver.worker] else { continue }
                isBlocked = true
                log.add(
                    .workers, .warning,
                    "worker \(Placement.name(of: sender.worker)) cannot connect to port "
                        + "\(receiver.port) of worker \(Placement.name(of: receiver.worker)) at "
                        + "\(receiver.host): \(cause)",
                    fix: "open that port between the workers, or set millrace.worker.listener")
            }
        }
        if !isBlocked { log.add(.workers, .ok, "\(reports.count) workers reach each other") }
    }

    private func warnAboutSettings(_ log: DoctorLog) {
        if settings.tls?.verifiesHostname == false {
            log.add(
                .tls, .warning, "host names are not compared with the servers' certificates",
                fix: "remove ssl.endpoint.identification.algorithm from the client's settings")
        }
        if settings.tls == nil, let mechanism = settings.sasl?.mechanism,
            mechanism == .plain || mechanism == .oauthBearer
        {
            log.add(
                .login, .warning, "\(mechanism.rawValue) without TLS sends the secret unencrypted",
                fix: "use a SASL_SSL listener")
        }
    }
}
