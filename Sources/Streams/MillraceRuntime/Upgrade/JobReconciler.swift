internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams

/// Brings a job to the point where this build can run it: upgrades it if the build is new, and
/// performs pending requests, including those that another process has left unfinished.
struct JobReconciler {
    /// An attempt without a heartbeat for so long is taken over. Taking over a live attempt only
    /// wastes its work.
    private static let heartbeatTimeout: Duration = .seconds(6)
    /// How often a request is tried in a row while the cluster fails.
    private static let triesMax = 10

    let setup: JobSetup
    let ledger: JobLedger
    let isStopped: @Sendable () -> Bool
    private let owner = randomName()
    private var job: String { setup.plan.job }

    /// - Parameter awaited: return as soon as this request is done.
    /// - Returns: the history at that point; nil if the process was stopped.
    /// - Throws: `.settings` if the build is refused or the awaited request fails.
    func reconcile(until awaited: String? = nil) async throws(ClientError) -> JobHistory? {
        // A request that names this build decides whether the build may run.
        var own = awaited
        var tries = 0
        while !isStopped() {
            let history = await ledger.history
            let outcome = own.flatMap { history.outcomes[$0] }
            if case .failed(let cause) = outcome { throw .settings(cause) }
            let step = history.step(of: job, for: setup.manifest)
            guard let claim = history.claim else { throw .settings(JobHistory.hasNeverRun(job)) }
            if step == .run || awaited != nil && outcome != nil {
                await cleanUp(history)
                return history
            }
            switch step {
            case .run: break
            case .refuse(let why): throw .settings(why)
            case .describe: own = try await describe(claim, history) ?? own
            case .propose: own = try await propose(claim, history)
            case .perform(let request):
                if own == nil, request.build != nil, claim.manifest != setup.manifest {
                    own = request.id
                }
                do throws(ClientError) { try await perform(request, claim, history) } catch {
                    tries += 1
                    guard error.endsLifeOnly, tries < Self.triesMax else { throw error }
                    setup.log.warn("the \(request.action) will be retried", ["cause": "\(error)"])
                    try? await Task.sleep(for: .seconds(1))
                }
            }
        }
        return nil
    }

    private func perform(
        _ request: JobRequest, _ claim: JobClaim, _ history: JobHistory
    ) async throws(ClientError) {
        guard await mayStart(after: history) else { return }
        try await JobTransition(
            setup: setup, ledger: ledger, history: history, current: claim, request: request,
            owner: owner, isStopped: isStopped
        ).perform()
        switch await ledger.history.outcomes[request.id] {
        case .done: setup.log.info("the \(request.action) is complete")
        case .failed(let cause) where request.build == nil:
            setup.log.warn("the \(request.action) failed", ["cause": "\(cause)"])
        default: break
        }
    }

    /// Waits while another process works on an attempt.
    /// - Returns: false if the history has changed meanwhile.
    private func mayStart(after history: JobHistory) async -> Bool {
        guard let attempt = history.attempt, attempt.owner != owner else { return true }
        setup.log.info("waiting for another process to finish the \(attempt.request.action)")
        var heartbeats = history.heartbeats
        var limit = ContinuousClock.now + Self.heartbeatTimeout
        while .now < limit {
            try? await Task.sleep(for: .milliseconds(50))
            let now = await ledger.history
            guard now.revision == history.revision, !isStopped() else { return false }
            if now.heartbeats != heartbeats {
                heartbeats = now.heartbeats
                limit = .now + Self.heartbeatTimeout
            }
        }
        return true
    }

    /// Requests the upgrade to this build, with no options.
    /// - Returns: the request's ID.
    private func propose(
        _ claim: JobClaim, _ history: JobHistory
    ) async throws(ClientError) -> String {
        _ = try await setup.generation(of: claim)
        let changes: [String]
        do {
            changes = try Compatibility(
                of: setup.plan, setup.manifest, with: claim, UpgradeOptions()
            ).changes
        } catch { throw .settings("\(error)") }
        setup.log.info(
            "upgrading job \(job) to this build", ["changes": "\(changes.joined(separator: "; "))"])
        // Processes of one build that start together make the same request.
        let build = setup.manifest.digest
        let request = JobRequest(id: "\(build)-\(history.outcomes.count)", .upgrade, build: build)
        try await ledger.append(.requested(request: request))
        return request.id
    }

    /// Records this build's manifest for a job that has the same fingerprint and no manifest. The
    /// lanes are not sealed, so older versions can still run the job.
    /// - Returns: the ID of an upgrade request, if the stored values must be converted.
    private func describe(
        _ claim: JobClaim, _ history: JobHistory
    ) async throws(ClientError) -> String? {
        var needsCopy: Bool
        do {
            let compatibility = try Compatibility(
                of: setup.plan, setup.manifest, with: claim, UpgradeOptions())
            needsCopy = compatibility.needsCopy
            if !needsCopy { needsCopy = try await setup.check(compatibility).copier.didConvert }
        } catch { throw error as? ClientError ?? .settings("\(error)") }
        if needsCopy { return try await propose(claim, history) }
        try await ledger.append(.described(manifest: setup.manifest, revision: history.revision))
        return nil
    }

    private func cleanUp(_ history: JobHistory) async {
        do throws(ClientError) {
            try await setup.admin.deleteObsoleteTopics(of: job, history)
        } catch {
            setup.log.warn(
                "cannot delete the topics of an earlier generation; the next start tries again",
                ["cause": "\(error)"])
        }
    }
}

/// Tells a running process when it must stop its lanes and reconcile again.
struct JobWatch {
    let setup: JobSetup
    let ledger: JobLedger
    let revision: Int

    /// Whether another process has reported that the source connectors have caught up.
    var areSourcesRead: Bool {
        get async {
            await ledger.followLanes()
            return await ledger.areSourcesRead
        }
    }

    var isSuperseded: Bool {
        get async {
            let history = await ledger.history
            guard history.revision == revision else { return true }
            // A starting process or the `upgrade` command performs upgrades.
            return history.requests.contains { $0.action != .upgrade }
                && history.step(of: setup.plan.job, for: setup.manifest) != .run
        }
    }
}
