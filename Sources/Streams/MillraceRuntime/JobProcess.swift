internal import MillraceBase
public import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore
package import MillraceStreams
internal import Synchronization

/// How a process takes part in a job.
public struct JobOptions: Sendable {
    /// The job's cluster.
    public var client: ClientSettings
    /// The number of lanes of a new job; nil means one for each partition of its largest topic, at
    /// most 8. Only a rescale changes it later.
    public var lanes: Int32?
    /// How long the process may be frozen or unreachable before its lanes move to other processes.
    /// Nil selects 2 seconds, or 10 seconds if the broker refuses that.
    public var sessionTimeout: Duration?
    /// The time from one commit to the next. Unless it is set, a lane that has caught up commits
    /// sooner, within a CPU budget.
    public var interval: Duration = .milliseconds(100) { didSet { isIntervalSet = true } }
    private var isIntervalSet = false
    /// Whether a lane that has caught up commits as soon as possible, with a larger CPU budget.
    /// A busy lane still uses `interval`, as does a job with per-batch operators.
    public var isIntervalAutomatic = false
    /// Whether the job stops at the end of its input, after it has closed all windows.
    public var stopsAtEnd = false
    /// The directory for local copies of the state; nil selects the default.
    public var stateDirectory: String?
    /// The directory with one file for each secret of the job's connectors.
    public var secretsDirectory: String?
    /// The output topics that are created with `cleanup.policy=compact` if they are missing.
    package var compactedTopics: Set<String> = []

    /// A job on that cluster.
    public init(client: ClientSettings) { self.client = client }

    var pace: CommitPace {
        stopsAtEnd ? .fixed : isIntervalAutomatic ? .fastest : isIntervalSet ? .fixed : .economical
    }
}

/// Why a job does not run any more.
public struct JobFailure: Error, Sendable, CustomStringConvertible {
    /// One line: what, where, how to mend it.
    public let description: String
    init(_ description: String) { self.description = description }

    /// Whether a broker refused the login or denied a request. Lanes report failures as text.
    package var isAccessDenied: Bool {
        let codes = [
            "_AUTHORIZATION_FAILED", "SASL_AUTHENTICATION_FAILED", "UNSUPPORTED_SASL_MECHANISM",
            "ILLEGAL_SASL_STATE",
        ]
        return codes.contains { description.contains($0) }
    }
}

/// One of the processes that run a job. The group of the job's name gives each its lanes; any of
/// them may die.
public final class JobProcess: Sendable {
    enum Event: Sendable {
        case lanes(LaneAssignment)
        case lane(LaneReport)
        case connector(RunningConnectors.ID, ConnectorReport)
        /// The unread records of journal and outbox partitions.
        case backlogs([NamedPartition: Int64])
        case lost(ClientError)
        /// Why a resync has not finished.
        case resyncDelayed(String)
        case tended(JobUpkeep.Findings)
        case tick
        case stop
    }

    private let plan: Plan
    private let options: JobOptions
    private let log: Log
    /// Posts to the events of the lanes that run now.
    private let post = Mutex<AsyncStream<Event>.Continuation?>(nil)
    private let isStopped = Atomic<Bool>(false)

    /// - Parameter log: where lines about the job go.
    package init(_ plan: Plan, _ options: JobOptions, log: Log) {
        (self.plan, self.options, self.log) = (plan, options, log)
    }

    /// Ends the process's part in the job: its lanes commit what they have begun, and others take
    /// them over. `run` returns.
    public func stop() {
        isStopped.store(true, ordering: .relaxed)
        post.withLock { _ = $0?.yield(.stop) }
    }

    /// Takes part until `stop`.
    /// - Throws: why the job cannot go on before somebody has mended it.
    public func run() async throws(JobFailure) {
        let failure: String?
        do throws(ClientError) {
            let admin = try await Admin.open(options.client)
            failure = try await run(admin)
            await admin.close()
        } catch { failure = "\(error)" }
        guard let failure else { return }
        let isDenied = failure.contains("_AUTHORIZATION_FAILED")
        throw JobFailure(isDenied ? "\(failure); \(grantAdvice)" : failure)
    }

    private var grantAdvice: String {
        func flags(_ flag: String, _ topics: [String]) -> String {
            topics.filter { !$0.hasPrefix("\(plan.job).") }.map { " --\(flag) \($0)" }.joined()
        }
        return "for a job on a worker, run: millrace acl grant --job \(plan.job)"
            + flags("input", plan.inputTopics) + flags("output", plan.outputTopics)
    }

    /// Runs the job's lanes, again after every upgrade, rescale or savepoint that leaves this
    /// build in charge.
    private func run(_ admin: Admin) async throws(ClientError) -> String? {
        let setup = JobSetup(plan, options, admin: admin, log: log)
        for warning in plan.warnings { log.warn(warning) }
        while let inputs = try await inputs(setup) {
            let end = try await setup.withLedger { ledger throws(ClientError) in
                try await setup.claimIfNew(inputs, in: ledger)
                return try await run(setup, ledger)
            }
            guard end.isSuperseded else { return end.failure }
        }
        return nil
    }

    /// Runs the lanes of one revision of the job.
    private func run(
        _ setup: JobSetup, _ ledger: JobLedger
    ) async throws(ClientError) -> RunningJob.End {
        try setup.checkLanes(await ledger.history)
        let reconciler = JobReconciler(setup: setup, ledger: ledger) {
            self.isStopped.load(ordering: .relaxed)
        }
        guard let history = try await reconciler.reconcile(), let claim = history.claim else {
            return RunningJob.End()
        }
        var end: RunningJob.End
        do throws(ClientError) {
            if let why = try await setup.problem(withOwnedTopics: claim.ownedTopics) {
                throw .settings(why)
            }
            let watch = JobWatch(setup: setup, ledger: ledger, revision: history.revision)
            end = try await runLanes(setup.running(claim), claim, watch)
        } catch { end = RunningJob.End(failure: "\(error)") }
        // Sealed lanes and deleted topics are expected if the job has moved on.
        if end.failure != nil,
            (try? await setup.admin.isMissing(JobTopics(plan.job).status)) == false,
            let now = try? await ledger.refresh()
        {
            end.isSuperseded = now.revision != history.revision
        }
        return end
    }

    private func runLanes(
        _ setup: JobSetup, _ claim: JobClaim, _ watch: JobWatch
    ) async throws(ClientError) -> RunningJob.End {
        let (events, post) = AsyncStream<Event>.makeStream()
        self.post.withLock { $0 = post }
        func findLayout() async throws(ClientError) -> JobLayout? {
            guard let inputs = try await inputs(setup) else { return nil }
            return try await setup.prepare(inputs, claim)
        }
        guard let layout = try await findLayout() else { return RunningJob.End() }
        log.info(
            "job \(plan.job) started",
            ["plan": "\(plan.fingerprint)", "lanes": LogValue(layout.lanes)])
        var job = try await RunningJob(
            setup, options, layout, watch, log: log, post: { post.yield($0) },
            findLayout: findLayout)
        let member = try await join(
            layout.topics.state, LocalState(plan, options, layout, log: log), post)
        let ticker = Task {
            while !Task.isCancelled {
                try? await Task.sleep(for: .seconds(1))
                post.yield(.tick)
            }
        }
        var end: RunningJob.End?
        for await event in events {
            do throws(ClientError) { end = try await job.take(event) } catch {
                end = RunningJob.End(failure: "\(error)")
            }
            if end != nil { break }
        }
        ticker.cancel()
        // Stop the lanes first, so that their next owners find them committed.
        await job.close()
        _ = await member.ask { driver, done in driver.leave { done(()) } }
        member.stop()
        return end ?? RunningJob.End()
    }

    /// Waits for the topics that the job reads.
    /// - Returns: nil if the process was stopped meanwhile.
    private func inputs(_ setup: JobSetup) async throws(ClientError) -> JobInputs? {
        var told: String?
        try await setup.prepareJournals()
        while !isStopped.load(ordering: .relaxed) {
            let inputs = try await setup.inputs()
            guard let missing = inputs.missing else { return inputs }
            if told != missing { try await tellMissing(missing, setup) }
            told = missing
            // Nobody cancels the task; a stop is seen a second later at most.
            try? await Task.sleep(for: .seconds(1))
        }
        return nil
    }

    /// Whoever runs lane 0 later says otherwise.
    private func tellMissing(_ topic: String, _ setup: JobSetup) async throws(ClientError) {
        let why = "waiting for input topic \(topic), which does not exist"
        log.warn(why)
        try await setup.makeStatus()
        var status = try await StatusWriter(plan.job, options.client)
        await status.write(LaneStatus(lane: 0), stoppedBy: why)
        await status.close()
    }

    private func join(
        _ topic: String, _ state: LocalState, _ post: AsyncStream<Event>.Continuation
    ) async throws(ClientError) -> ClientThread<MemberDriver> {
        let settings = GroupSettings(job: plan.job, sessionTimeout: options.sessionTimeout)
        let client = options.client
        let seed = UInt64.random(in: .min ... .max)
        let thread = try await ClientThread<MemberDriver>.start(name: "member") {
            [log] loop throws(ClientError) in
            MemberDriver(
                try Router(loop, client), settings, sticky: state.membership, seed: seed,
                report: { post.yield(.lanes($0)) }, fail: { post.yield(.lost($0)) },
                onFallback: {
                    log.info(
                        "the broker refused the default session timeout; using a longer one",
                        ["session.ms": LogValue($0)])
                })
        }
        thread.post { $0.join(topic) }
        return thread
    }
}
