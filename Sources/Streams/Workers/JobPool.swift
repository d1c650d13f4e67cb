internal import MillraceBase
package import MillraceClient
package import MillraceClientCore
internal import MillraceNet
internal import MillraceProtocol
package import MillraceStreamCore

/// The pool as a person sees it: what runs, and what shall run.
package struct JobPool: Sendable {
    /// A job with what the living workers tell of it.
    package struct Job: Sendable {
        package var name: String
        /// Or why it cannot be read.
        package var record: Result<JobRecord, PoolError>
        package var reports: [JobReport]
        /// The reports of workers on which the job is not placed.
        package var standbys: [JobReport] = []
        /// Why no worker can start the job.
        package var startFailure: String?
        /// Why the job avoids some workers, or runs an earlier version.
        package var startWarnings: [String] = []
        /// The worker that `--on` names, if it is not running.
        package var absentWorker: String?
        /// Whether any worker is connected to the cluster.
        package var hasWorkers = true
        /// In milliseconds since 1970; nil unless the job is cancelled.
        package var cancelledAt: Int64?
        /// Nil unless the job has executors.
        package var placement: ProgramPlacement?

        /// Whether the job should run, but no worker that may run it is connected.
        package var lacksWorker: Bool {
            guard case .success(let record) = record else { return false }
            return record.processes > 0 && record.isFinished != true
                && (!hasWorkers || absentWorker != nil)
        }

        package var running: Int { reports.sum(of: \.state.running) }
        package var restarts: Int { reports.sum(of: \.state.restarts) }
        /// What was last wrong with it.
        package var trouble: String? {
            startFailure ?? reports.first { $0.worker == placement?.driver }?.state.trouble
                ?? reports.compactMap(\.state.trouble).first
        }
        /// The names of the workers that run the job, or else of those that should.
        package var workerNames: [String] {
            reports.filter { running > 0 ? $0.state.running > 0 : $0.state.wanted > 0 }
                .map(\.workerName)
        }
        package var isCrashLooping: Bool { reports.contains { $0.state.isCrashLooping == true } }
        /// The cause of an unexpected exit after which the job has not run stably yet.
        package var recentCrash: String? {
            reports.first { $0.state.hasCrashed == true }?.state.trouble
        }
        package var finished: Int { reports.sum { $0.state.finished ?? 0 } }
    }

    /// What the workers make of a job that was submitted.
    package enum Verdict: Sendable, Equatable {
        /// All its processes run, on these.
        case runs([String])
        /// It has already reached the end of its input.
        case finished
        /// All workers have rejected it.
        case refused(String)
        /// Nobody lives who could run it.
        case waits
        /// Not all run yet; what was last wrong.
        case starts(String?)
    }

    /// The result of looking up a job's definition.
    package enum Lookup: Sendable {
        /// The definition, or why it cannot be read.
        case found(Result<JobRecord, PoolError>)
        case missing(PoolError)
    }

    let client: ClientSettings
    let admin: Admin
    /// The name of its changes in the audit trail.
    var action = "update"

    package init(_ client: ClientSettings, _ admin: Admin) {
        (self.client, self.admin) = (client, admin)
    }

    /// The workers that live, by name.
    package func workers() async throws(ClientError) -> [String] {
        try await Membership.members(admin)
    }

    /// All jobs, by name.
    package func jobs() async throws(ClientError) -> [Job] {
        let all = try await TopicReading.newest(of: PoolTopics.jobs, client, admin) ?? [:]
        guard !all.isEmpty else { return [] }
        let living = try await workers()
        let reports = try await reports(of: living)
        let jobs = all.filter { !JobRecord.isCheckKey($0.key) }
        return jobs.sorted { $0.key < $1.key }.map { name, bytes in
            var job = Job(name: name, record: Self.read(bytes, name), reports: reports[name] ?? [])
            guard case .success(let record) = job.record else { return job }
            job.absentWorker = living.contains(where: record.mayRun) ? nil : record.worker
            job.hasWorkers = !living.isEmpty
            let obstacles = StartObstacles(
                job.reports.filter { $0.submitted == record.submitted },
                living: living.filter(record.mayRun))
            job.startFailure = job.running == 0 ? obstacles.failure : nil
            job.startWarnings = obstacles.warnings + record.rollbackWarnings
            job.standbys = job.reports.filter(\.state.isStandby)
            job.reports.removeAll(where: \.state.isStandby)
            job.placement = ProgramPlacement(record, workers: living)
            return job
        }
    }

    /// Reads a job's definition without the reports of the workers.
    package func find(_ name: String) async throws(ClientError) -> Lookup {
        let all = try await TopicReading.newest(of: PoolTopics.jobs, client, admin) ?? [:]
        return all[name].map { .found(Self.read($0, name)) } ?? .missing(Self.unknown(name, all))
    }

    /// Waits for the worker that `--on` names, which may have been started a moment ago.
    /// - Returns: an error if the worker is not running after `timeout`.
    package func awaitWorker(
        of record: JobRecord, within timeout: Duration
    ) async throws(ClientError) -> PoolError? {
        guard let worker = record.worker else { return nil }
        let end = ContinuousClock.now + timeout
        while true {
            let living = try await workers()
            if living.map(Placement.name(of:)).contains(worker) { return nil }
            guard .now < end else {
                let names = Set(living.map { $0.prefix { $0 != "@" } }).sorted()
                return PoolError(
                    "worker '\(worker)' is unknown or not running; running workers: "
                        + (names.isEmpty ? "none" : names.joined(separator: ", ")))
            }
            guard (try? await Task.sleep(for: .milliseconds(250))) != nil else { throw .closed }
        }
    }

    /// What the lanes of a job tell of themselves, whoever runs them; nil if there is no such job.
    package func lanes(of job: String) async throws(ClientError) -> [LaneStatus]? {
        let topic = JobTopics(job).status
        guard let told = try await TopicReading.newest(of: topic, client, admin) else { return nil }
        // What cannot be read is another version's.
        return told.filter { Int32($0.key) != nil }.values
            .compactMap { try? LaneStatus.read($0) }.sorted { $0.lane < $1.lane }
            .map { stored in
                var report = stored
                let heartbeat = try? told[LaneHeartbeat.key(report.lane)].map(LaneHeartbeat.read)
                heartbeat?.renew(&report)

                guard let query = report.query, let bytes = told[QueryOutline.key(report.lane)],
                    let outline = try? QueryOutline.read(bytes),
                    (outline.name, outline.submitted) == (query.name, query.submitted)
                else { return report }
                var outlined = report
                outlined.query?.outline = outline
                return outlined
            }
    }

    /// How to release what other systems retain for a job's sources, such as replication slots.
    package func sourceCleanup(of job: String) async throws(ClientError) -> [String] {
        let entries = try await TopicReading.newest(of: "\(job).connectors", client, admin) ?? [:]
        let suffix = "/\(SourceMachine.cleanupEntry)"
        let texts = entries.filter { $0.key.drop { $0 != "/" } == suffix }.map { key, text in
            // A reader stores its own text if that depends on its checkpoint.
            let own = entries["\(key.dropLast(suffix.count))/reader\(suffix)"]
            return String(decoding: own ?? text, as: UTF8.self)
        }
        return Set(texts).sorted()
    }

    /// The stored history of a job's lanes, in no order.
    package func samples(of job: String) async throws(ClientError) -> [LaneSample] {
        let told = try await TopicReading.newest(of: JobTopics(job).status, client, admin) ?? [:]
        return told.filter { $0.key.hasPrefix(LaneSample.keyPrefix) }.values
            .compactMap { try? LaneSample.read($0) }
    }

    /// What these workers tell, by job.
    func reports(of living: [String]) async throws(ClientError) -> [String: [JobReport]] {
        let status = try await TopicReading.newest(of: PoolTopics.status, client, admin) ?? [:]
        var reports: [String: [JobReport]] = [:]
        for (key, bytes) in status.sorted(by: { $0.key < $1.key }) {
            // The brokers authorize a report by its key, so it must not be about another job.
            guard let report: JobReport = try? PoolJSON.read(bytes), living.contains(report.worker),
                key == "\(report.job)/\(report.worker)"
            else { continue }
            reports[report.job, default: []].append(report)
        }
        return reports
    }

    static func read(_ bytes: [UInt8], _ name: String) -> Result<JobRecord, PoolError> {
        Result { () throws(PoolError) in try JobRecord(bytes, key: name) }
    }

    /// Gives a job to the workers, signed with the client's own key if that is certified for it.
    /// - Returns: why it is not taken.
    package func submit(
        _ record: JobRecord, _ executable: Executable
    ) async throws(ClientError) -> PoolError? {
        var record = record
        do throws(NetError) { try sign(&record) } catch { return PoolError("\(error)") }
        if let problem = record.problem { return PoolError(problem) }
        let bytes: [UInt8]
        do throws(PoolError) {
            try JobRecord.refusePasswords(in: record.arguments)
            bytes = try PoolJSON.bytes(record)
        } catch { return error }
        return try await asOwner(of: record.name) { () async throws(ClientError) in
            try await recording("submit").store(record, bytes, executable)
        }
    }

    private func store(
        _ record: JobRecord, _ bytes: [UInt8], _ executable: Executable
    ) async throws(ClientError) -> PoolError? {
        try await PoolTopics.make(admin)
        let there = try await TopicReading.newest(of: PoolTopics.jobs, client, admin) ?? [:]
        if there[record.name] != nil { return Self.taken(record.name) }
        let first = try await executable.send(to: client, for: record.name)
        // Another one may have been quicker.
        let problem = try await change(record.name) { there in
            there[record.name] == nil ? .success(bytes) : .failure(Self.taken(record.name))
        }
        if let problem { return problem }
        // A worker that clears up may have read the topic just before the executable came, when no
        // job named it, and have removed it just after. The job is taken, whatever goes wrong here.
        if (try? await executable.isWhole(in: client, for: record.name, from: first)) == false {
            _ = try? await executable.send(to: client, for: record.name)
        }
        return nil
    }

    private static func taken(_ name: String) -> PoolError {
        PoolError(
            "job '\(name)' already exists: cancel it first, or choose another name with --name")
    }

    func sign(_ record: inout JobRecord) throws(NetError) {
        guard let tls = client.tls,
            let made = try CodeSignature(of: record.statement, ifCertified: tls)
        else { return }
        record.certificate = String(decoding: made.certificates, as: UTF8.self)
        record.signature = made.signature.hexText
    }

    /// Waits until the workers have made up their mind about a job that was just submitted.
    package func verdict(
        on record: JobRecord, within timeout: Duration
    ) async throws(ClientError) -> Verdict {
        var end = ContinuousClock.now + timeout
        let preparedBy = ContinuousClock.now + Self.preparationTimeMax
        // Workers that were just started are not in their group yet.
        let emptyUntil = ContinuousClock.now + min(timeout, .seconds(5))
        var verdict = Verdict.waits
        var runningSince: ContinuousClock.Instant?
        repeat {
            let living = try await workers().filter(record.mayRun)
            let placed = record.hasExecutors ? try await stored(record) : nil
            let placement = ProgramPlacement(placed ?? record, workers: living)
            let candidates = placement?.members ?? living
            let everyReport = try await reports(of: living)[record.name, default: []]
            let all = everyReport.filter { candidates.contains($0.worker) }
            // What is told of an earlier job of that name is not about this one.
            let reports = all.filter { $0.submitted == record.submitted }
            let current = everyReport.filter { $0.submitted == record.submitted }
            if let failure = StartObstacles(current, living: living).failure {
                return .starts(failure)
            }
            if record.hasDependencies,
                reports.contains(where: { $0.state.isPreparing == true && $0.state.wanted > 0 })
            {
                end = min(.now + timeout, preparedBy)
            }
            // The job is about to leave the workers that cannot start it.
            verdict = Self.verdict(
                on: record, candidates, reports.filter { $0.state.obstacle == nil },
                processes: placement?.processes ?? record.processes)
            switch verdict {
            case .runs where record.isProgram:
                // Python loads for a while before the program can fail.
                let lanes = try? await lanes(of: record.name)
                if lanes?.contains(where: { $0.hasStarted(for: record) }) == true { return verdict }
            case .starts(_?) where record.isProgram: return verdict
            case .runs:
                // A process that rejects its arguments also runs for a moment.
                runningSince = runningSince ?? .now
                if let runningSince, .now >= runningSince + .milliseconds(500) { return verdict }
            case .finished, .refused: return verdict
            case .waits: if ContinuousClock.now >= emptyUntil { return verdict }
            case .starts(let why):
                runningSince = nil
                // A usage error is the same after every restart.
                if why?.hasPrefix("exited with code 64") == true { return verdict }
            }
            // Cancelled: the last verdict stands.
            guard (try? await Task.sleep(for: .milliseconds(250))) != nil else { break }
        } while ContinuousClock.now < end
        return verdict
    }

    private static func verdict(
        on record: JobRecord, _ living: [String], _ reports: [JobReport], processes: Int
    ) -> Verdict {
        guard !living.isEmpty else { return .waits }
        let troubles = reports.compactMap(\.state.trouble)
        if reports.count(where: \.state.isRefused) == living.count {
            return .refused(troubles.first ?? "")
        }
        let running = reports.filter { $0.state.running > 0 }
        let finished = reports.sum { $0.state.finished ?? 0 }
        if record.hasExecutors, finished > 0 { return .finished }
        guard running.sum(of: \.state.running) + finished >= processes, troubles.isEmpty else {
            return .starts(troubles.first)
        }
        return running.isEmpty && finished > 0 ? .finished : .runs(running.map(\.workerName))
    }

    /// Marks a job as finished if its driver or all its processes have finished.
    func markFinishedIfDone(_ record: JobRecord) async throws(ClientError) {
        let states = try await reports(of: try await workers())[record.name, default: []]
            .filter { $0.submitted == record.submitted }.map(\.state)
        let count = states.sum(of: { $0.finished ?? 0 })
        let isDone = count >= record.processes && states.allSatisfy { $0.running == 0 }
        guard record.hasExecutors ? count > 0 : isDone else { return }
        var finished = record
        finished.isFinished = true
        // A refusal means that the job was changed or another worker was faster.
        _ = try await update(record.name) { $0 == record ? finished : nil }
    }

    /// Records that a job has a source that cannot replay, unless the job has changed.
    func markSticky(_ record: JobRecord, since time: Int64) async throws(ClientError) {
        var marked = record
        marked.stickySince = time
        _ = try await update(record.name) { $0 == record ? marked : nil }
    }

    /// Replaces a job's record.
    /// - Parameter edit: Returns nil if the current record is not the expected one.
    func update(
        _ name: String, _ edit: (JobRecord) -> JobRecord?
    ) async throws(ClientError) -> PoolError? {
        try await change(name) { there in
            guard let bytes = there[name] else { return .failure(Self.unknown(name, there)) }
            do throws(PoolError) {
                guard let record = edit(try JobRecord(bytes, key: name)) else {
                    throw PoolError("job '\(name)' was changed by another command: try again")
                }
                if let problem = record.problem { throw PoolError(problem) }
                return .success(try PoolJSON.bytes(record))
            } catch { return .failure(error) }
        }
    }

    /// Changes the number of processes of a job. A finished job runs again.
    package func scale(_ name: String, to processes: Int) async throws(ClientError) -> PoolError? {
        try await recording("scale").update(name) { current in
            var record = current
            (record.processes, record.isFinished) = (processes, nil)
            return record
        }
    }

    /// Ends a job: its processes hand over what they have and end.
    package func cancel(_ name: String) async throws(ClientError) -> PoolError? {
        try await recording("cancel").change(name) { there in
            there[name] == nil ? .failure(Self.unknown(name, there)) : .success(nil)
        }
    }

    static func unknown(_ name: String, _ there: [String: [UInt8]]) -> PoolError {
        let names = there.keys.filter { !JobRecord.isCheckKey($0) }.sorted().joined(separator: ", ")
        return PoolError(
            "job '\(name)' does not exist" + (names.isEmpty ? "" : "; existing jobs: \(names)"))
    }

    // MARK: changes

    /// What becomes of a job's record, nil: it goes; or why it stays as it is.
    typealias Change = ([String: [UInt8]]) -> Result<[UInt8]?, PoolError>

    /// Changes the record of a job, by what stands there. Nobody else changes it meanwhile: each
    /// job has a transactional id, so that whoever comes later ends what is under way (KIP-98).
    /// That one begins anew, and finds what the other has written.
    /// - Returns: why it stays as it is.
    func change(
        _ name: String, _ decide: Change
    ) async throws(ClientError) -> PoolError? {
        for attempt in 1...12 {
            do throws(ClientError) { return try await tryChange(name, decide) } catch {
                guard case .refused(let code, _) = error, Self.overtaken.contains(code) else {
                    throw error
                }
            }
            // The other one needs a moment.
            let pause = Duration.milliseconds(Int.random(in: 50...min(100 << attempt, 5000)))
            guard (try? await Task.sleep(for: pause)) != nil else { throw .closed }
        }
        return PoolError("job '\(name)' was not changed because of concurrent updates: try again")
    }

    /// What a producer is told once another one has its transactional id.
    private static let overtaken: Set<ErrorCode> = [
        .producerFenced, .invalidProducerEpoch, .invalidTxnState, .transactionAbortable,
    ]

    private func tryChange(
        _ name: String, _ decide: Change
    ) async throws(ClientError) -> PoolError? {
        var settings = ProducerSettings()
        settings.transactionalID = "\(PoolTopics.jobs)/\(name)"
        // Workers hear of no change while one is left open by somebody who died.
        settings.transactionTimeoutMs = 5000
        settings.linger = .zero
        let producer = try await Producer.open(client, settings)
        do throws(ClientError) {
            let there = try await TopicReading.newest(of: PoolTopics.jobs, client, admin) ?? [:]
            var refusal: PoolError?
            switch decide(there) {
            case .failure(let why): refusal = why
            case .success(let value):
                try await producer.beginTransaction()
                _ = try await producer.send(definition(value, key: name))
                try await producer.commitTransaction()
            }
            await producer.close()
            return refusal
        } catch {
            await producer.close()
            throw error
        }
    }
}
