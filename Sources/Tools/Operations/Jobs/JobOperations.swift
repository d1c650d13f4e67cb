internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreamCore
package import Workers

/// The result of `job list`.
package struct JobList: Sendable {
    /// Sorted by name.
    package let jobs: [JobDescription]

    package var json: JSONValue { .list(jobs.map { .object($0.summary) }) }
}

/// The result of `job scale` or `job cancel`.
package struct JobChange: Sendable {
    package let name: String
    /// The number of processes before and after `job scale`; nil for `job cancel`.
    package let processes: (before: Int, after: Int)?
    package let isDryRun: Bool
    /// Why some of the processes will not run or have no work.
    package var warnings: [String] = []

    package var json: JSONValue {
        var members: [(String, JSONValue)] = [("name", .text(name))]
        if let processes {
            members.append(("processes", JSONValue(processes.after)))
            members.append(("previous_processes", JSONValue(processes.before)))
        }
        return .object(members + [("dry_run", .boolean(isDryRun))])
    }
}

extension ClusterOperations {
    /// Lists the submitted jobs. Lanes are read only for running jobs. If a job's lanes cannot be
    /// read at once, its `trouble` gives the cause.
    package func listJobs(includingCancelled: Bool = false) async throws(OperationError) -> JobList
    {
        let pool = try await jobPool()
        let jobs = try await Self.jobs(in: pool, includingCancelled: includingCancelled)
        let running = jobs.filter { $0.running > 0 }.map(\.name)
        var lanes: [String: Result<[LaneStatus], OperationError>] = [:]
        if !running.isEmpty {
            let quick = try await openWithShortTimeout()
            let results = await Self.readConcurrently(running) { job async throws(OperationError) in
                try await quick.requireStatusLeader(of: job)
                return try await Self.lanes(of: job, in: JobPool(quick.settings, quick.admin))
            }
            await quick.admin.close()
            for (job, result) in zip(running, results) { lanes[job] = result }
        }
        let described = jobs.map { job -> JobDescription in
            switch lanes[job.name] ?? .success([]) {
            case .success(let lanes): return JobDescription(job, lanes: lanes)
            case .failure(let error):
                return JobDescription(job, lanes: [], lanesError: error.message)
            }
        }
        return JobList(jobs: described)
    }

    /// Returns a submitted job with the status of its workers and lanes.
    package func describeJob(_ name: String, includingCancelled: Bool = false)
        async throws(OperationError) -> JobDescription
    {
        let pool = try await jobPool()
        let job = try await Self.job(name, in: pool, includingCancelled: includingCancelled)
        if case .failure(let error) = job.record {
            throw OperationError("cannot read the definition of job \(job.name): \(error)")
        }
        var described: JobDescription
        do throws(OperationError) {
            described = JobDescription(job, lanes: try await Self.lanes(of: name, in: pool))
        } catch {
            guard error.kind == .denied else { throw error }
            described = JobDescription(job, lanes: [], lanesError: error.message)
        }
        if let record = described.record { described.source = await source(of: record, in: pool) }
        described.job.reports = await Self.addingLines(to: job.reports, of: name, in: pool)

        if described.state == .stalled, described.concerns.waitsForCluster {
            // A submitter may lack the permission to check the cluster.
            let problems = (try? await clusterHealth(checksJobs: false).problems) ?? []
            let problem = problems.first { $0.kind == .diskFull } ?? problems.first
            described.clusterProblem = problem?.what ?? "run millrace cluster health"
        }
        return described
    }

    /// Returns a submitted job without its lanes.
    package func findJob(_ name: String) async throws(OperationError) -> JobPool.Job {
        try await Self.job(name, in: try await jobPool())
    }

    /// Sets the number of a job's processes. This needs no signing key: the job keeps its
    /// signature, which does not cover that number.
    package func scaleJob(
        _ name: String, to processes: Int, dryRun: Bool
    ) async throws(OperationError) -> JobChange {
        guard (0...JobRecord.processesMax).contains(processes) else {
            throw OperationError(
                "the number of processes must be 0 to \(JobRecord.processesMax), not \(processes)",
                .invalid)
        }
        let pool = try await jobPool()
        var record: JobRecord
        switch try await Self.record(of: name, in: pool) {
        case .success(let found): record = found
        case .failure(let error): throw OperationError(error.description, .rejected)
        }
        let before = record.processes
        record.processes = processes
        let scaled = record
        let warnings = try await request { () async throws(ClientError) in
            try await pool.warnings(about: scaled)
        }
        if !dryRun {
            try await Self.changeJob { () async throws(ClientError) in
                try await pool.scale(name, to: processes)
            }
        }
        return JobChange(
            name: name, processes: (before, processes), isDryRun: dryRun, warnings: warnings)
    }

    /// Stops a job and removes it from the workers, also if its definition is unreadable. This
    /// needs no signing key.
    package func cancelJob(_ name: String, dryRun: Bool) async throws(OperationError) -> JobChange {
        let pool = try await jobPool()
        _ = try await Self.record(of: name, in: pool)
        if !dryRun {
            // The entry is hidden while the job exists. Its failure must not keep the job running.
            if let job = try? await Self.job(name, in: pool) {
                try? await pool.noteCancelled(job, at: SystemClock.milliseconds())
            }
            try await Self.changeJob { () async throws(ClientError) in try await pool.cancel(name) }
        }
        return JobChange(name: name, processes: nil, isDryRun: dryRun)
    }

    func jobPool() async throws(OperationError) -> JobPool {
        JobPool(
            try await request { () async throws(ClientError) in try await readerSettings() }, admin)
    }

    /// Throws if a job's status topic exists and has no leader, instead of waiting for one.
    private func requireStatusLeader(of job: String) async throws(OperationError) {
        let name = JobTopics(job).status
        let topics = try await request { () async throws(ClientError) in
            try await admin.describeTopics([name])
        }
        guard topics.flatMap(\.partitions).contains(where: { $0.leaderId < 0 }) else { return }
        throw OperationError(
            "topic \(name) has no leader; run millrace cluster health for details", .unreachable)
    }

    static func jobs(
        in pool: JobPool, includingCancelled: Bool = false
    ) async throws(OperationError) -> [JobPool.Job] {
        try await request { () async throws(ClientError) in
            let jobs = try await pool.jobs()
            guard includingCancelled else { return jobs }
            let names = Set(jobs.map(\.name))
            let cancelled = try await pool.cancelledJobs().filter { !names.contains($0.name) }
            return (jobs + cancelled).sorted { $0.name < $1.name }
        }
    }

    static func job(
        _ name: String, in pool: JobPool, includingCancelled: Bool = false
    ) async throws(OperationError) -> JobPool.Job {
        let jobs = try await jobs(in: pool, includingCancelled: includingCancelled)
        guard let job = jobs.first(where: { $0.name == name }) else {
            try await request { () async throws(ClientError) in
                try await pool.requireAccess(to: name)
            }
            throw OperationError(
                "job \"\(name)\" not found" + NearestName.hint(name, in: jobs.map(\.name)),
                .notFound)
        }
        return job
    }

    static func lanes(
        of job: String, in pool: JobPool
    ) async throws(OperationError) -> [LaneStatus] {
        try await request { () async throws(ClientError) in try await pool.lanes(of: job) } ?? []
    }

    /// A job's definition, or why it cannot be read.
    private static func record(
        of name: String, in pool: JobPool
    ) async throws(OperationError) -> Result<JobRecord, PoolError> {
        switch try await request(nil, { () async throws(ClientError) in try await pool.find(name) })
        {
        case .found(let record): return record
        case .missing(let error):
            try await request { () async throws(ClientError) in
                try await pool.requireAccess(to: name)
            }
            throw OperationError(error.description, .notFound)
        }
    }

    static func changeJob(
        _ body: @escaping () async throws(ClientError) -> PoolError?
    ) async throws(OperationError) {
        if let refusal = try await request(nil, body) {
            throw OperationError(refusal.description, .rejected)
        }
    }
}
