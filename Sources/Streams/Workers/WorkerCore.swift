package import MillraceBase

/// What a worker decides: which processes run here, when they are started, and how they are ended.
/// It does nothing itself: events and the time go in, effects come out.
///
/// A process that ends by itself is started again, after pauses that grow while it keeps failing.
/// When what a job runs is changed, its old processes here end before new ones begin.
package struct WorkerCore {
    /// A started process, by a number that is used once.
    package typealias ProcessNumber = Int

    package enum Event {
        /// Everybody who lives, this worker too.
        case workers([String])
        /// All jobs that there are; later `job` tells what changes.
        case jobs([String: JobEntry])
        /// Nil: it is gone.
        case job(String, JobEntry?)
        /// The executable of that hash lies here, or why it does not.
        case fetched(String, PoolError?)
        /// A process has ended, or could not be started; how, in a few words.
        case ended(ProcessNumber, String)
        /// Like `ended`, for a cause that another worker may not have.
        case cannotStart(ProcessNumber, String)
        case prepared(ProcessNumber, failure: String?)
        /// A process has done its work and is not restarted. Only a check finishes with a failure.
        case finished(ProcessNumber, failure: String?)
        /// The processes that run a source that cannot replay.
        case sticky(Set<ProcessNumber>)
        case stop
        /// After `stop`: the brokers are unreachable, so the processes cannot hand over.
        case clusterLost
        case tick
    }

    package enum Effect: Equatable {
        /// Answered by `fetched`.
        case fetch(JobRecord)
        /// Starts a process that prepares a bundle. Answered by `prepared`, once.
        case prepare(ProcessNumber, JobRecord)
        /// Answered by `ended`, once.
        case start(ProcessNumber, JobRecord)
        /// Like `start`, for a process of a PySpark job other than its driver.
        case startExecutor(ProcessNumber, JobRecord)
        /// Asks the process to hand over what it has, and to end.
        case end(ProcessNumber)
        case kill(ProcessNumber)
        /// No job needs the executable of that hash any more.
        case discard(String)
        /// After `stop`: no process is left.
        case stopped
    }

    /// What stands under a job's name.
    package enum JobEntry: Equatable, Sendable {
        case accepted(JobRecord)
        /// Nothing of it runs; why.
        case refused(String)
    }

    package struct Settings: Sendable {
        /// Before the first new start; doubled with each failure.
        package var pause: Duration = .milliseconds(500)
        package var pauseMax: Duration = .seconds(60)
        /// A process that ran so long was all right: the next pause is the first again.
        package var goodAfter: Duration = .seconds(60)
        /// How long a process may take to end.
        package var patience: Duration = .seconds(30)
        package init() {}
    }

    struct Process {
        let job: String
        let record: JobRecord
        let since: Instant
        var isExecutor = false
        var isPreparation = false
        /// It was asked to end; from then on it is killed.
        var killAt: Instant?
        var isKilled = false

        var isDriver: Bool { record.hasExecutors && !isExecutor && !isPreparation }
    }

    struct JobState {
        var entry: JobEntry
        var readiness: JobReadiness
        var failures = 0
        var restarts = 0
        var notBefore = Instant.zero
        /// Nothing was done yet since `notBefore`.
        var isPausing = false
        var trouble: String?
        /// Processes that have finished here.
        var finished = 0
        /// Unexpected exits since the job last ran stably.
        var crashes = 0
        /// How long the last process that crashed had run.
        var lifetime = Duration.zero

        init(entry: JobEntry) { (self.entry, readiness) = (entry, JobReadiness(entry)) }
    }

    /// This many unexpected exits without a stable run in between are a crash loop.
    static let crashLoopLength = 3

    let name: String
    private let settings: Settings
    private(set) var workers: [String] = []
    private var hasJobs = false
    private(set) var jobs: [String: JobState] = [:]
    private(set) var processes: [ProcessNumber: Process] = [:]
    /// The keys of `processes` by job, in ascending order, without preparations.
    private(set) var numbers: [String: [ProcessNumber]] = [:]
    private var lastNumber = 0
    /// The last of their job's processes to be stopped.
    private(set) var sticky: Set<ProcessNumber> = []
    /// By hash; true: it lies here.
    private var executables: [String: Bool] = [:]
    private(set) var isStopping = false
    private var isStopped = false

    /// - Parameter name: as `workers` has it.
    package init(name: String, settings: Settings = Settings()) {
        (self.name, self.settings) = (name, settings)
    }

    package mutating func step(_ event: Event, at now: Instant, into effects: inout [Effect]) {
        switch event {
        case .workers(let living):
            // Without this one the list is older than its membership, or it was taken for dead: it
            // goes on until it is told who does its work.
            if living.contains(name) { workers = living }
        case .jobs(let all):
            for gone in jobs.keys where all[gone] == nil { jobs[gone] = nil }
            for (job, entry) in all { note(job, entry) }
            hasJobs = true
        case .job(let job, let entry):
            if let entry { note(job, entry) } else { jobs[job] = nil }
        case .fetched(let hash, let problem): fetched(hash, problem, at: now)
        case .ended(let number, let how): ended(number, how, at: now)
        case .cannotStart(let number, let how): ended(number, how, at: now, dependsOnHost: true)
        case .prepared(let number, let failure): prepared(number, failure: failure, at: now)
        case .finished(let number, _) where processes[number]?.isExecutor == true:
            ended(number, "exited with code 0", at: now)
        case .finished(let number, let failure): finished(number, failure: failure)
        case .sticky(let numbers): sticky = numbers
        case .stop: isStopping = true
        case .clusterLost:
            for number in processes.keys where isStopping { processes[number]?.killAt = now }
        case .tick: break
        }
        settle(at: now, into: &effects)
    }

    private mutating func note(_ job: String, _ entry: JobEntry) {
        guard var state = jobs[job] else {
            jobs[job] = JobState(entry: entry)
            return
        }
        if case .accepted(let old) = state.entry, case .accepted(let new) = entry,
            new.runsTheSame(as: old)
        {
            state.entry = entry
            // `job scale` runs a finished job again.
            if new.processes != old.processes || old.isFinished == true && new.isFinished != true {
                state.finished = 0
            }
        } else {
            let failure = state.readiness.returnAt == nil ? state.readiness.startFailure : nil
            state = JobState(entry: entry)
            // A rescale does not move the job back to a worker that it has left.
            if case .accepted(let new) = entry, new.failsOn.contains(name), share(of: new) == 0 {
                state.readiness.startFailure = failure
            }
        }
        jobs[job] = state
    }

    private mutating func fetched(_ hash: String, _ problem: PoolError?, at now: Instant) {
        executables[hash] = problem == nil ? true : nil
        for (job, state) in jobs {
            guard case .accepted(let record) = state.entry, record.executable == hash else {
                continue
            }
            if let problem, record.isBundle {
                jobs[job]?.readiness.fail("\(problem)", of: record, at: now, settings)
            } else if let problem {
                fail(job, "\(problem)", at: now)
            } else {
                jobs[job]?.trouble = nil
            }
        }
    }

    private mutating func prepared(_ number: ProcessNumber, failure: String?, at now: Instant) {
        guard let process = remove(number) else { return }
        if let failure {
            jobs[process.job]?.readiness.fail(failure, of: process.record, at: now, settings)
        } else {
            jobs[process.job]?.readiness.succeed()
        }
    }

    /// Forgets a process.
    /// - Returns: nil if the process was asked to exit, or its job has changed.
    private mutating func remove(_ number: ProcessNumber) -> Process? {
        guard let process = processes.removeValue(forKey: number) else { return nil }
        numbers[process.job]?.removeAll { $0 == number }
        if numbers[process.job]?.isEmpty == true { numbers[process.job] = nil }
        guard process.killAt == nil, case .accepted(let record)? = jobs[process.job]?.entry,
            record.runsTheSame(as: process.record)
        else { return nil }
        return process
    }

    private mutating func ended(
        _ number: ProcessNumber, _ how: String, at now: Instant, dependsOnHost: Bool = false
    ) {
        guard let process = remove(number), var state = jobs[process.job] else { return }
        state.readiness.startFailure = dependsOnHost ? how : nil
        // The interpreter or its packages may have changed.
        if process.record.isBundle, state.readiness.phase == .ready {
            state.readiness.phase = .pending
        }
        state.lifetime = now - process.since
        if state.lifetime >= settings.goodAfter { state.failures = 0 }
        if now >= state.notBefore { state.crashes += 1 }
        if !dependsOnHost, state.crashes >= Self.crashLoopLength,
            workers.count(where: process.record.mayRun) > 1
        {
            state.readiness.leave(after: how, at: now, settings)
        }
        state.restarts += 1
        jobs[process.job] = state
        fail(process.job, process.isExecutor ? "executor: \(how)" : how, at: now)
    }

    private mutating func finished(_ number: ProcessNumber, failure: String?) {
        guard let job = remove(number)?.job else { return }
        jobs[job]?.finished += 1
        jobs[job]?.trouble = failure
        jobs[job]?.readiness.startFailure = nil
        jobs[job]?.crashes = 0
    }

    /// When a job that has crashed counts as stable again: its newest process must outlive the one
    /// that crashed by a wide margin, since running out of memory can take minutes each time.
    private func stableAt(_ job: String, _ state: JobState) -> Instant? {
        guard state.crashes > 0, !state.isPausing,
            let since = numbers[job]?.compactMap({ processes[$0]?.since }).max()
        else { return nil }
        return since + min(max(settings.goodAfter, state.lifetime * 2), settings.goodAfter * 10)
    }

    private mutating func fail(_ job: String, _ why: String, at now: Instant) {
        guard var state = jobs[job] else { return }
        state.trouble = why
        // Those that fail together are one failure.
        if now >= state.notBefore {
            let pause = settings.pause * (1 << min(state.failures, 20))
            state.notBefore = now + min(pause, settings.pauseMax)
            state.failures += 1
            state.isPausing = true
        }
        jobs[job] = state
    }

    // MARK: what is to be done

    private mutating func settle(at now: Instant, into effects: inout [Effect]) {
        guard !isStopped else { return }
        for (job, state) in jobs where state.isPausing && now >= state.notBefore {
            jobs[job]?.isPausing = false
        }
        for (job, state) in jobs where now >= stableAt(job, state) ?? .distantFuture {
            jobs[job]?.crashes = 0
            jobs[job]?.readiness.allowReturn(isStable: true)
        }
        for (job, state) in jobs where now >= state.readiness.returnAt ?? .distantFuture {
            jobs[job]?.readiness.allowReturn()
            if case .accepted(let record) = state.entry, share(of: record) == 0 {
                jobs[job]?.crashes = 0
                jobs[job]?.failures = 0
            }
        }
        for (job, state) in jobs where now >= state.readiness.retryAt ?? .distantFuture {
            jobs[job]?.readiness.retryAt = nil
        }
        if isStopping {
            for number in processes.keys.sorted() { end(number, at: now, into: &effects) }
        } else if hasJobs, !workers.isEmpty {
            for job in Set(jobs.keys).union(numbers.keys).sorted() {
                settle(job, at: now, into: &effects)
            }
            let obsolete = processes.filter {
                $1.isPreparation && jobs[$1.job]?.readiness.phase != .preparing($0)
            }
            for number in obsolete.keys.sorted() { end(number, at: now, into: &effects) }
            let inUse = executablesInUse
            for (hash, isHere) in executables.sorted(by: { $0.key < $1.key })
            where isHere && !inUse.contains(hash) {
                executables[hash] = nil
                effects.append(.discard(hash))
            }
        }
        for (number, process) in processes.sorted(by: { $0.key < $1.key }) {
            guard let killAt = process.killAt, now >= killAt, !process.isKilled else { continue }
            processes[number]?.isKilled = true
            effects.append(.kill(number))
        }
        if isStopping, processes.isEmpty {
            isStopped = true
            effects.append(.stopped)
        }
    }

    private mutating func settle(_ job: String, at now: Instant, into effects: inout [Effect]) {
        let own = numbers[job, default: []].compactMap { number in
            processes[number].map { (key: number, value: $0) }
        }
        guard case .accepted(let record)? = jobs[job]?.entry else {
            for (number, _) in own { end(number, at: now, into: &effects) }
            return
        }
        let old = own.filter { !$0.value.record.runsTheSame(as: record) }
        for (number, _) in old { end(number, at: now, into: &effects) }
        let current = own.filter {
            $0.value.killAt == nil && $0.value.record.runsTheSame(as: record)
        }
        // For each process to start, whether it is an executor.
        var missing: [Bool] = []
        let (main, executors) = wanted(of: record, finished: jobs[job]?.finished ?? 0)
        for (isExecutor, count) in [(false, main), (true, executors)] {
            let ordered = current.filter { $0.value.isExecutor == isExecutor }.map(\.key)
                .sorted { sticky.contains($0) && !sticky.contains($1) }
            for number in ordered.dropFirst(count) { end(number, at: now, into: &effects) }
            missing += repeatElement(isExecutor, count: max(count - ordered.count, 0))
        }
        // A driver that is still exiting holds the local state.
        if own.contains(where: \.value.isDriver) { missing.removeAll { !$0 } }
        prepare(job, record, at: now, into: &effects)
        guard !missing.isEmpty, old.isEmpty, let state = jobs[job], now >= state.notBefore,
            state.readiness.phase == .ready, hasExecutable(of: record, into: &effects)
        else { return }
        for isExecutor in missing {
            lastNumber += 1
            processes[lastNumber] = Process(
                job: job, record: record, since: now, isExecutor: isExecutor)
            numbers[job, default: []].append(lastNumber)
            effects.append(
                isExecutor ? .startExecutor(lastNumber, record) : .start(lastNumber, record))
        }
    }

    /// Starts the preparation of a bundle if it is due, also on a standby worker.
    private mutating func prepare(
        _ job: String, _ record: JobRecord, at now: Instant, into effects: inout [Effect]
    ) {
        guard let readiness = jobs[job]?.readiness, readiness.phase == .pending,
            readiness.retryAt == nil, isCandidate(for: record),
            hasExecutable(of: record, into: &effects)
        else { return }
        lastNumber += 1
        processes[lastNumber] = Process(job: job, record: record, since: now, isPreparation: true)
        jobs[job]?.readiness.phase = .preparing(lastNumber)
        effects.append(.prepare(lastNumber, record))
    }

    /// Whether the job should run, and this worker may run it.
    func isCandidate(for record: JobRecord) -> Bool {
        record.processes > 0 && record.isFinished != true && record.mayRun(on: name)
    }

    /// Whether the executable is here. If not, this starts its download.
    private mutating func hasExecutable(of record: JobRecord, into effects: inout [Effect]) -> Bool
    {
        if let isHere = executables[record.executable] { return isHere }
        executables[record.executable] = false
        effects.append(.fetch(record))
        return false
    }

    /// How many executors and how many other processes of a job should run here.
    private func wanted(of record: JobRecord, finished: Int) -> (main: Int, executors: Int) {
        guard record.isFinished != true else { return (0, 0) }
        guard let placement = ProgramPlacement(record, workers: workers) else {
            return (max(share(of: record) - finished, 0), 0)
        }
        let drivers = placement.driver == name ? 1 : 0
        return finished > 0 ? (0, 0) : (drivers, placement.share(of: name) - drivers)
    }

    func share(of record: JobRecord) -> Int {
        guard record.mayRun(on: name) else { return 0 }
        if let placement = ProgramPlacement(record, workers: workers) {
            return placement.share(of: name)
        }
        return Placement.share(of: name, in: record, workers: workers)
    }

    private mutating func end(
        _ number: ProcessNumber, at now: Instant, into effects: inout [Effect]
    ) {
        guard processes[number]?.killAt == nil else { return }
        processes[number]?.killAt = now + settings.patience
        effects.append(.end(number))
    }

    /// When `tick` is next needed.
    package var deadline: Instant {
        guard !isStopped else { return .distantFuture }
        var next = Instant.distantFuture
        for process in processes.values where !process.isKilled {
            next = min(next, process.killAt ?? .distantFuture)
        }
        guard !isStopping else { return next }
        for state in jobs.values where state.isPausing { next = min(next, state.notBefore) }
        for (job, state) in jobs { next = min(next, stableAt(job, state) ?? .distantFuture) }
        for state in jobs.values { next = min(next, state.readiness.retryAt ?? .distantFuture) }
        for state in jobs.values { next = min(next, state.readiness.returnAt ?? .distantFuture) }
        return next
    }
}
