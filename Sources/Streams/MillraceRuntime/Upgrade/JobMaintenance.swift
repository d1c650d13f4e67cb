package import MillraceBase
internal import MillraceClient
package import MillraceClientCore
internal import MillraceStreamCore
package import MillraceStreams

/// The commands of a job's executable that change the job without running it. Each returns the
/// lines to print, and throws `.settings` if it is refused.
package struct JobMaintenance {
    /// How far an upgrade goes.
    package enum Mode: Sendable {
        /// Only check the build.
        case dryRun
        /// Check the build, and leave the upgrade to its next start.
        case deferred
        case now
    }

    /// What an upgrade or a restore may do with the state; see `UpgradeOptions`.
    package struct Edits: Equatable, Sendable {
        package var dropped: [String] = []
        package var renamed: [String: String] = [:]
        package var resetsWatermark = false
        package var trustsParameters = false
        package var resyncs = false

        package init() {}

        fileprivate var options: UpgradeOptions {
            var options = UpgradeOptions()
            options.dropped = dropped
            options.renamed = renamed
            options.resetsWatermark = resetsWatermark
            options.trustsParameters = trustsParameters
            options.resyncs = resyncs ? true : nil
            return options
        }
    }

    private let plan: Plan
    private let options: JobOptions
    private let log: Log
    private var control: JobControl { JobControl(job: plan.job, client: options.client) }

    package init(_ plan: Plan, _ options: JobOptions, log: Log) {
        self.plan = plan
        self.options = options
        self.log = log
    }

    package func upgrade(_ mode: Mode, _ edits: Edits) async throws(ClientError) -> [String] {
        try await withSetup { setup throws(ClientError) in
            let hasState = try await !setup.admin.generations(of: plan.job).isEmpty
            let hasStatus = try await !setup.admin.isMissing(JobTopics(plan.job).status)
            let nothing = ["job \(plan.job) has not run yet, so there is nothing to upgrade"]
            guard hasStatus || hasState && mode != .dryRun else {
                guard hasState else { return nothing }
                throw .settings(JobSetup.statusIsLost(of: plan.job))
            }
            return try await setup.withLedger { ledger throws(ClientError) in
                if hasState, mode != .dryRun { try await setup.recoverClaim(in: ledger) }
                guard let claim = await ledger.history.claim else { return nothing }
                try setup.checkLanes(await ledger.history)
                return try await upgrade(claim, mode, edits.options, setup, ledger)
            }
        }
    }

    private func upgrade(
        _ claim: JobClaim, _ mode: Mode, _ edits: UpgradeOptions, _ setup: JobSetup,
        _ ledger: JobLedger
    ) async throws(ClientError) -> [String] {
        var lines: [String]
        do {
            let compatibility = try Compatibility(of: plan, setup.manifest, with: claim, edits)
            lines = compatibility.changes
            if let missing = try await setup.inputs(includingJournals: false).missing {
                throw ClientError.settings("input topic \(missing) does not exist; create it first")
            }
            lines += try await setup.checkConnectors()
            if mode != .now {
                let didConvert = try await setup.check(compatibility).copier.didConvert
                let copies = didConvert || compatibility.needsCopy
                lines.append(
                    "this build can continue job \(plan.job); its state "
                        + (copies ? "will be rewritten" : "stays in place"))
            }
        } catch { throw error as? ClientError ?? .settings("\(error)") }
        guard mode != .dryRun else { return lines }
        let request = JobRequest(
            id: randomName(), .upgrade, build: setup.manifest.digest, options: edits)
        guard mode == .now else {
            try await ledger.append(.requested(request: request))
            return lines + ["the next start of this build performs the upgrade"]
        }
        try await perform(request, setup, ledger)
        return lines + ["job \(plan.job) was upgraded to plan \(plan.fingerprint)"]
    }

    package func rescale(lanes: Int32) async throws(ClientError) -> [String] {
        try await perform(.rescale(lanes: lanes))
        return ["job \(plan.job) has \(lanes) lanes"]
    }

    package func createSavepoint(_ name: String) async throws(ClientError) -> [String] {
        try await perform(.savepoint(name: name))
        return ["savepoint \(name) of job \(plan.job) was created"]
    }

    package func restore(_ name: String, _ edits: Edits) async throws(ClientError) -> [String] {
        try await perform(.restore(name: name), edits.options)
        return ["job \(plan.job) was restored from savepoint \(name)"]
    }

    package func deleteSavepoint(_ name: String) async throws(ClientError) -> [String] {
        try await control.deleteSavepoint(name)
        return ["savepoint \(name) of job \(plan.job) was deleted"]
    }

    package func listSavepoints() async throws(ClientError) -> [String] {
        let savepoints = try await control.savepoints()
        guard !savepoints.isEmpty else { return ["job \(plan.job) has no savepoints"] }
        return savepoints.map {
            "\($0.name)  \($0.createdAt.rfc3339)  \($0.lanes) lanes  plan \($0.plan)"
        }
    }

    /// - Parameter edits: set if the request makes this build the job's current one.
    private func perform(
        _ action: JobRequest.Action, _ edits: UpgradeOptions? = nil
    ) async throws(ClientError) {
        try await withSetup { setup throws(ClientError) in
            guard try await !setup.admin.isMissing(JobTopics(plan.job).status) else {
                throw .settings(JobHistory.hasNeverRun(plan.job))
            }
            try await setup.withLedger { ledger throws(ClientError) in
                let history = await ledger.history
                if let problem = history.problem(with: action, of: plan.job) {
                    throw .settings(problem)
                }
                let claim = history.claim
                let isCurrent =
                    claim?.manifest.map { $0 == setup.manifest }
                    ?? (claim?.plan == plan.fingerprint)
                guard isCurrent || edits != nil else {
                    throw .settings(
                        "job '\(plan.job)' runs another build; use that build for the \(action), "
                            + "or run `upgrade` first")
                }
                let request = JobRequest(
                    id: randomName(), action, build: edits.map { _ in setup.manifest.digest },
                    options: edits ?? UpgradeOptions())
                try await perform(request, setup, ledger)
            }
        }
    }

    private func perform(
        _ request: JobRequest, _ setup: JobSetup, _ ledger: JobLedger
    ) async throws(ClientError) {
        try await ledger.append(.requested(request: request))
        _ = try await JobReconciler(setup: setup, ledger: ledger) { false }.reconcile(
            until: request.id)
    }

    private func withSetup<Value>(
        _ body: (JobSetup) async throws(ClientError) -> Value
    ) async throws(ClientError) -> Value {
        try await Admin.open(options.client).use { admin throws(ClientError) in
            try await body(JobSetup(plan, options, admin: admin, log: log))
        }
    }
}
