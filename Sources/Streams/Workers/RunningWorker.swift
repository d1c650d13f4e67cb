internal import Glibc
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore

/// What a worker holds while it works; used by one task.
struct RunningWorker {
    private let settings: WorkerSettings
    /// The worker's name in the group.
    private let identity: String
    private var launcher: JobLauncher
    private let client: ClientSettings
    private let admin: Admin
    private let pages: WorkerPages
    private let lanes: LaneMetrics
    private let log: Log
    private let post: @Sendable (WorkerProcess.Event) -> Void
    private let executables: ExecutableFolder
    /// Downloads run one at a time, and each passes its index to the next.
    private var lastDownload: Task<PieceIndex, Never>?
    private var core: WorkerCore
    /// The states that the metrics show.
    private var shown: [String: JobHere] = [:]
    private var reports: JobReports
    private var producer: Producer?
    private var membership: Membership?
    /// Leaves the group after `stop`.
    private var leaving: Task<Void, Never>?
    /// When it is tried again to become a member.
    private var joinAt: Instant?
    /// Without an event, ticks before this time skip the jobs.
    private var reviewAt = Instant.zero
    private var round = 0
    private var children: [Int: LaunchedProcess] = [:]
    private var preparations: [Int: (record: JobRecord, process: ChildProcess?)] = [:]
    /// The Python environment of each prepared bundle that has requirements, by its hash and
    /// its job.
    private var environments: [String: [String: String]] = [:]
    private var expireEnvironmentsAt = Instant.zero
    private let jobLogin: JobLogin?
    /// Processes that wait for their token.
    private var starting: [Int: (record: JobRecord, isExecutor: Bool)] = [:]
    private var refreshSecretsAt = Instant.zero
    private var outputs: JobOutputs
    /// By job; those that can be read.
    private var records: [String: JobRecord] = [:]
    /// When this worker clears up for all; nil: another one does it.
    private var cleanAt: Instant?
    private var cleaner = PoolCleaner()
    /// The keys of all records in the jobs topic; nil until the topic has been read.
    private var keys: Set<String>?
    /// Jobs whose record a task is trying to update.
    private var marking: Set<String> = []
    /// The processes that run a source that cannot replay.
    private var sticky: Set<Int> = []

    init(
        _ settings: WorkerSettings, identity: String, user: JobUser?, port: WorkerPort?,
        memory: MemoryWatch?, client: ClientSettings, admin: Admin, pages: WorkerPages,
        lanes: LaneMetrics, log: Log, post: @escaping @Sendable (WorkerProcess.Event) -> Void
    ) {
        (self.settings, self.client, self.admin) = (settings, client, admin)
        (self.pages, self.lanes, self.log, self.post) = (pages, lanes, log, post)
        self.identity = identity
        executables = ExecutableFolder(path: "\(settings.directory)/executables")
        jobLogin = JobLogin(settings, worker: client)
        launcher = JobLauncher(
            settings: settings, client: client, jobLogin: jobLogin,
            users: user.map { JobUsers(account: $0, directory: settings.directory) },
            port: port, memory: memory, executables: executables,
            states: StateDirectories(path: "\(settings.directory)/state"),
            environments: PythonEnvironments(path: "\(settings.directory)/environments"), log: log,
            post: post)
        outputs = JobOutputs(.init(client: client, admin: admin, login: jobLogin, log: log))
        core = WorkerCore(name: identity)
        reports = JobReports(worker: identity)
    }

    mutating func start() async throws(ClientError) {
        var compressed = ProducerSettings()
        compressed.codec = .gzip
        producer = try await Producer.open(client, compressed)
        try await join()
    }

    private mutating func join() async throws(ClientError) {
        joinAt = nil
        let post = post
        membership = try await Membership(client) { post(.member($0)) }
    }

    /// Returns the work that is left once all processes have ended.
    mutating func closing() -> @Sendable () async -> Void {
        let now = SystemClock.now()
        let last = reports.records(
            [:], at: now.instant, now.timestamp, submitted: { _ in nil }, lines: { _ in nil })
        return { [producer, leaving, outputs] in
            // What cannot be told any more is cleared up by the others.
            try? await producer?.enqueue(last)
            await producer?.close()
            await outputs.finish()
            await leaving?.value
        }
    }

    /// - Returns: whether it has stopped.
    mutating func take(_ event: WorkerProcess.Event) async -> Bool {
        switch event {
        case .jobs(.all(let all)):
            (records, keys) = ([:], Set(all.keys))
            removeUnusedFiles()
            let entries = all.map { ($0.key, entry($0.key, $0.value)) }
            let isDone = await step(.jobs(Dictionary(uniqueKeysWithValues: entries)))
            executables.keep(only: core.executablesInUse)
            return isDone
        case .jobs(.changed(let job, let record)):
            records[job] = nil
            pages.showSignature(of: job, expiring: nil)
            if record == nil { keys?.remove(job) } else { keys?.insert(job) }
            removeUnusedFiles()
            return await step(.job(job, record.map { entry(job, $0) }))
        case .member(.changed(let isFirst)):
            launcher.port?.checkSoon()
            if isFirst, cleanAt == nil { copySharedPieces() }
            cleanAt = isFirst ? cleanAt ?? SystemClock.instant() + settings.cleaningInterval : nil
            askForWorkers()
        case .member(.lost(let error)):
            log.error("cannot join the worker group; retrying", ["cause": "\(error)"])
            joinAt = SystemClock.instant() + .seconds(5)
        case .workers(let number, let living) where number == round:
            log.info(
                "worker group membership changed", ["living": "\(living.joined(separator: " "))"])
            return await step(.workers(living))
        case .workers: break
        case .fetched(let hash, let problem): return await step(.fetched(hash, problem))
        case .token(let number, let result): received(result, for: number)
        case .tokenReplaced(let number): children[number]?.refresh(log: log)
        case .ended(let number, let how): return await exited(number, .ended(number, how))
        case .cannotStart(let number, let how):
            return await exited(number, .cannotStart(number, how))
        case .finished(let number, let failure):
            return await exited(number, .finished(number, failure: failure))
        case .prepared(let number, let environment, let failure):
            if let record = preparations.removeValue(forKey: number)?.record, let environment {
                environments[record.executable, default: [:]][record.name] = environment
            }
            return await step(.prepared(number, failure: failure))
        case .marked(let job): marking.remove(job)
        case .cleaned(let cleaner):
            self.cleaner = cleaner
            if cleanAt != nil { cleanAt = SystemClock.instant() + settings.cleaningInterval }
        case .tick: return await tick()
        case .stop:
            // The others begin while what runs here hands over.
            leaving = leaving ?? Task { [membership] in await membership?.leave() }
            (membership, joinAt) = (nil, nil)
            if await step(.stop) { return true }
            watchForClusterLoss()
        case .clusterLost:
            log.warn("no broker responds, so the job processes are killed without a handover")
            return await step(.clusterLost)
        }
        return false
    }

    private mutating func exited(_ number: Int, _ event: WorkerCore.Event) async -> Bool {
        children[number] = nil
        removeUnusedFiles()
        return await step(event)
    }

    /// Posts `clusterLost` once no broker has responded for 5 seconds.
    private func watchForClusterLoss() {
        Task { [admin = admin.limited(to: .seconds(2)), post] in
            var respondedAt = ContinuousClock.now
            while .now < respondedAt + .seconds(5) {
                if (try? await admin.describeCluster()) != nil { respondedAt = .now }
                try? await Task.sleep(for: .milliseconds(500))
            }
            post(.clusterLost)
        }
    }

    private mutating func tick() async -> Bool {
        let now = SystemClock.now()
        if let joinAt, now.instant >= joinAt, leaving == nil {
            await membership?.leave()
            membership = nil
            do throws(ClientError) { try await join() } catch {
                self.joinAt = now.instant + .seconds(5)
            }
        }
        outputs.store(for: keys ?? [])
        guard now.instant >= min(reviewAt, core.deadline) else { return false }
        reviewAt = now.instant + .seconds(1)

        clean(at: now.instant)
        refreshSecrets(at: now.instant)
        let states = core.states
        markFinishedJobs(states)
        rollBackFailedUpgrades(states, at: now.timestamp.rawValue)
        claimDrivers()
        recordReadiness()
        expireEnvironments(at: now.instant)
        if states != shown {
            defer { shown = states }
            pages.show(
                states.filter { !JobRecord.isCheckKey($0.key) && !$0.value.isStandby },
                gone: shown.filter { !JobRecord.isCheckKey($0.key) && !$0.value.isStandby }.keys)
        }
        let running = children.values.filter { !JobRecord.isCheckKey($0.job) }.compactMap { child in
            child.process.id.map { (child.job, $0) }
        }
        // The worker itself has no access to a job's status topic.
        var logins: [String: ClientSettings] = [:]
        for (_, child) in children.sorted(by: { $0.key < $1.key }) {
            logins[child.job] = child.login.flatMap { jobLogin?.client(token: $0.token) }
        }
        lanes.follow(Dictionary(grouping: running, by: \.0).mapValues { $0.map(\.1) }, as: logins)
        let due = reports.records(
            states, at: now.instant, now.timestamp, submitted: { records[$0]?.submitted },
            lines: outputs.takeChanged)
        if !due.isEmpty, let producer {
            // What is lost of it is told again with the next change.
            try? await producer.enqueue(due)
        }
        if await keepStickySources(at: now.timestamp) { return true }
        return core.deadline <= now.instant ? await step(.tick) : false
    }

    private mutating func refreshSecrets(at now: Instant) {
        guard now >= refreshSecretsAt else { return }
        refreshSecretsAt = now + .seconds(1)
        for child in children.values { child.refresh(log: log) }
    }

    /// Removes the state directories of cancelled jobs once their processes have exited.
    private mutating func removeUnusedFiles() {
        guard let keys else { return }
        let used = keys.union(children.values.map(\.job))
        launcher.states.keep(only: used)
        outputs.keep(only: used)
    }

    /// Records in the jobs topic that a job has finished, so that no worker starts it again.
    private mutating func markFinishedJobs(_ states: [String: JobHere]) {
        for (job, state) in states where state.finished != nil {
            guard let record = records[job], record.check == nil, record.isFinished != true,
                state.running == 0 || record.hasExecutors, marking.insert(job).inserted
            else { continue }
            let (pool, post) = (JobPool(client, admin), post)
            Task {
                // Gives the reports time to arrive. After an error, the next tick tries again.
                try? await Task.sleep(for: .seconds(1))
                try? await pool.markFinishedIfDone(record)
                post(.marked(job))
            }
        }
    }

    private mutating func rollBackFailedUpgrades(_ states: [String: JobHere], at now: Int64) {
        for (job, state) in states {
            // A version whose signature has expired would not run either.
            guard let record = records[job], let cause = record.upgradeFailure(in: state, at: now),
                var restored = record.undone(at: now),
                (try? JobTrust(settings).check(restored)) != nil, marking.insert(job).inserted
            else { continue }

            log.warn("rolling back a failed upgrade", about: job, ["job": "\(job)"])
            restored.rollbackCause = cause
            update(record) { [restored] in _ = try await $0.replace(record, with: restored) }
        }
    }

    /// Records in the jobs topic which drivers run here, so that no other worker takes them over.
    private mutating func claimDrivers() {
        for record in core.jobsToClaim where marking.insert(record.key).inserted {
            update(record) { [identity] in try await $0.claimDriver(of: record, for: identity) }
        }
    }

    /// Records in the jobs topic which jobs this worker can start, so that the others move.
    private mutating func recordReadiness() {
        for (record, fitness) in core.readinessToRecord where marking.insert(record.key).inserted {
            if let cause = core.states[record.key]?.obstacle {
                log.warn(
                    "this worker cannot start the job", code: "worker.start", about: record.key,
                    ["job": "\(record.key)", "cause": "\(cause)"])
            }
            update(record) { [identity, living = core.workers] in
                try await $0.setReadiness(fitness, of: identity, for: record, living: living)
            }
        }
    }

    /// Changes a record in the background, and then posts `marked`.
    private func update(
        _ record: JobRecord, _ change: @escaping @Sendable (JobPool) async throws -> Void
    ) {
        Task { [pool = JobPool(client, admin), post] in
            try? await change(pool)
            // Gives the new record time to arrive. After an error, a later tick tries again.
            try? await Task.sleep(for: .seconds(1))
            post(.marked(record.key))
        }
    }

    /// Deletes the Python environments that no job has used for six cleaning intervals.
    private mutating func expireEnvironments(at now: Instant) {
        guard now >= expireEnvironmentsAt, keys != nil, preparations.isEmpty else { return }
        expireEnvironmentsAt = now + settings.cleaningInterval
        let bundles = core.executablesInUse
        let jobs = Set(records.values.map(\.name))
        environments = environments.filter { bundles.contains($0.key) }
            .mapValues { $0.filter { jobs.contains($0.key) } }
        let used = Set(environments.values.flatMap(\.values))
            .union(children.values.compactMap(\.environment))
        let expired = launcher.environments.expire(
            keeping: used, for: settings.cleaningInterval * 6, at: now)
        if !expired.isEmpty { Task { for path in expired { SystemFiles.remove(path) } } }
    }

    /// Reports the processes with a source that cannot replay to the state machine, and marks their
    /// jobs in the jobs topic, so that no other worker takes them over.
    /// - Returns: whether the worker has stopped.
    private mutating func keepStickySources(at time: Timestamp) async -> Bool {
        let found = children.filter { _, child in
            child.process.id.map { lanes.runsStickySource($0, of: child.job) } ?? false
        }
        if Set(found.keys) != sticky {
            sticky = Set(found.keys)
            if await step(.sticky(sticky)) { return true }
        }
        for record in core.jobsToMarkSticky where marking.insert(record.key).inserted {
            update(record) { try await $0.markSticky(record, since: time.rawValue) }
        }
        return false
    }

    private func copySharedPieces() {
        guard let producer else { return }
        Task { [client, admin] in
            while true {
                do throws(ClientError) {
                    return try await SharedPieces.copyForOwners(client, admin, with: producer)
                } catch {
                    guard error.isRetriable else { return }
                    try? await Task.sleep(for: .seconds(10))
                }
            }
        }
    }

    /// Has what no job needs any more removed, if it is time.
    private mutating func clean(at now: Instant) {
        guard let cleanAt, now >= cleanAt, let producer else { return }
        self.cleanAt = .distantFuture
        let (client, admin, log, post, before) = (client, admin, log, post, cleaner)
        Task {
            var cleaner = before
            do throws(ClientError) {
                try await cleaner.clean(client, admin, with: producer)
                try await JobPool(client, admin)
                    .removeAbandonedChecks(at: SystemClock.milliseconds())
            } catch { log.warn("cannot clean up the worker pool's topics", ["cause": "\(error)"]) }
            post(.cleaned(cleaner))
        }
    }

    /// Asks the group's coordinator until it answers.
    private mutating func askForWorkers() {
        round += 1
        let (round, admin, post) = (round, admin, post)
        Task {
            while true {
                do throws(ClientError) {
                    return post(.workers(round, try await Membership.members(admin)))
                } catch .closed { return } catch {
                    // Nobody cancels the task: it ends with the client.
                    try? await Task.sleep(for: .milliseconds(300))
                }
            }
        }
    }

    /// What a record means for this worker.
    private mutating func entry(_ job: String, _ bytes: [UInt8]) -> WorkerCore.JobEntry {
        do throws(PoolError) {
            let record = try JobRecord(bytes, key: job)
            records[job] = record
            if record.check == nil, !settings.allowsUnsigned {
                pages.showSignature(of: job, expiring: record.signatureExpiry)
            }
            try JobTrust(settings).check(record)
            guard !record.isAbandoned(at: SystemClock.milliseconds()) else {
                throw PoolError("the upgrade check is over a day old; check the hosts' clocks")
            }
            if record.hasExecutors, record.mayRun(on: identity), launcher.port == nil {
                log.warn(
                    "this worker has no pool key, so it runs no executor of the job",
                    code: "worker.key", about: job,
                    ["job": "\(job)", "fix": "\(PoolKey.command)"])
            }
            return .accepted(record)
        } catch {
            log.warn("job rejected", about: job, ["job": "\(job)", "cause": "\(error)"])
            return .refused("\(error)")
        }
    }

    private mutating func step(_ event: WorkerCore.Event) async -> Bool {
        reviewAt = .zero
        var effects: [WorkerCore.Effect] = []
        core.step(event, at: SystemClock.instant(), into: &effects)
        for effect in effects {
            switch effect {
            case .fetch(let record): fetch(record)
            case .prepare(let number, let record):
                let tail = outputs.tail(for: record)
                preparations[number] = (record, launcher.prepare(number, record, output: tail))
            case .start(let number, let record): launch(number, record, isExecutor: false)
            case .startExecutor(let number, let record): launch(number, record, isExecutor: true)
            case .end(let number):
                if starting.removeValue(forKey: number) != nil { post(.ended(number, "stopped")) }
                children[number]?.process.send(SIGTERM)
                preparations[number]?.process?.send(SIGKILL)
            case .kill(let number): children[number]?.process.send(SIGKILL)
            case .discard(let hash): unlink(executables.file(hash))
            case .stopped: return true
            }
        }
        return false
    }

    private mutating func fetch(_ record: JobRecord) {
        let (executables, client, post, previous) = (executables, client, post, lastDownload)
        lastDownload = Task {
            let isHere = executables.contains(record.executable)
            if isHere { post(.fetched(record.executable, nil)) }
            var index = await previous?.value ?? PieceIndex()
            guard !isHere else { return index }
            let problem = await executables.fetch(record, client, index: &index)
            post(.fetched(record.executable, problem))
            return index
        }
    }

    /// Starts a process, after creating its token if it needs one.
    private mutating func launch(_ number: Int, _ record: JobRecord, isExecutor: Bool) {
        guard jobLogin?.applies(to: record) == true else {
            return start(number, record, nil, isExecutor: isExecutor)
        }
        starting[number] = (record, isExecutor)
        let (admin, log, post) = (admin, log, post)
        Task {
            do throws(PoolError) {
                let token = try await JobToken(job: record.name, admin: admin, log: log) {
                    post(.tokenReplaced(number))
                }
                post(.token(number, .success(token)))
            } catch { post(.token(number, .failure(error))) }
        }
    }

    private mutating func received(_ result: Result<JobToken, PoolError>, for number: Int) {
        switch (starting.removeValue(forKey: number), result) {
        case (let process?, .success(let token)):
            start(number, process.record, token, isExecutor: process.isExecutor)
        case (nil, .success(let token)): token.revoke()
        case (let process?, .failure(let error)):
            let record = process.record
            log.warn(
                "cannot start a job without a token", code: "worker.token", about: record.key,
                ["job": "\(record.key)", "cause": "\(error)"])
            post(.ended(number, "\(error)"))
        case (nil, .failure): break
        }
    }

    private mutating func start(
        _ number: Int, _ record: JobRecord, _ token: JobToken?, isExecutor: Bool
    ) {
        let tail = outputs.tail(for: record)
        tail.forgetEndedWarning()
        children[number] = launcher.start(
            number, record, isExecutor: isExecutor, token: token,
            environment: environments[record.executable]?[record.name], output: tail)
    }
}
