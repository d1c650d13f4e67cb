internal import CommandIO
internal import MillraceBase
internal import MillraceClient
internal import MillraceStreamCore
internal import Workers

/// `millrace job savepoint` for a PySpark job. The job is halted while `millrace-sql` copies the
/// checkpoints of its queries.
struct ProgramSavepointCommand {
    /// A savepoint is nil if its creation was interrupted.
    private let savepoints: [String: ProgramSavepoint?]
    private let job: String
    private let pool: JobPool
    private let invocation: Invocation

    init(job: String, _ invocation: Invocation) throws(CLIError) {
        let pool = try JobPoolCommand.pool(invocation)
        savepoints = try blocking { () async throws(ClientError) in
            try await pool.savepoints(ofProgram: job)
        }
        self.job = job
        self.pool = pool
        self.invocation = invocation
    }

    /// The complete savepoints, oldest first. It warns of the others.
    func list() -> [ProgramSavepoint] {
        for name in savepoints.keys.sorted() { incompleteness(of: name).map(Terminal.warning) }
        return savepoints.values.compactMap { $0 }.sorted { $0.createdAt < $1.createdAt }
    }

    func create(_ name: String) throws(CLIError) {
        try check(.savepoint(name: name))
        let processes = try halt()
        let result = Result { () throws(CLIError) in
            try copy("create", name, failure: "savepoint \(name) was not created")
        }
        if let processes { _ = try resume(processes) }
        try result.get()
    }

    func restore(_ name: String) throws(CLIError) {
        try check(.restore(name: name))
        try invocation.confirm("Reset job \(job) to \(name) and repeat its output since then?")
        let processes = try halt()
        // After a failure, only some of the queries may have been reset.
        try copy(
            "restore", name,
            failure: "savepoint \(name) was not restored, and job \(job) is not running; repeat "
                + "this command, and then start the job")
        guard let processes else {
            return Terminal.warning(
                "job \(job) is not running; it continues from \(name) after `millrace job scale "
                    + "\(job) 1` or a new submit")
        }
        try JobUpgradeCommand.awaitStart(of: try resume(processes), "restored", pool)
    }

    func delete(_ name: String) throws(CLIError) {
        if savepoints[name] == nil { try check(.restore(name: name)) }
        try invocation.confirm("Delete savepoint \(name) of job \(job)?")
        let admin = try invocation.connect()
        let topic = ProgramSavepoint.topicPrefix(of: job) + name
        try blocking("topic \(topic)") { () async throws(ClientError) in
            try await admin.deleteTopic(topic)
        }
    }

    private func incompleteness(of name: String) -> String? {
        guard savepoints[name] == .some(nil) else { return nil }
        return "savepoint '\(name)' is incomplete; unless it is still being created, run "
            + "`millrace job savepoint delete \(job) \(name)`"
    }

    private func check(_ action: JobRequest.Action) throws(CLIError) {
        switch action {
        case .savepoint(let name), .restore(let name):
            if let problem = incompleteness(of: name) { throw CLIError(problem) }
        case .upgrade, .rescale, .resync, .finishResync: break
        }
        if let problem = action.problem(of: job, savepoints: savepoints.keys.sorted()) {
            throw CLIError(problem)
        }
    }

    private func copy(_ action: String, _ name: String, failure: String) throws(CLIError) {
        let words = ["spark-savepoint", action, job, name]
        _ = try SQLProgram.output(of: words + invocation.sqlConnectionArguments(), failure: failure)
    }

    /// Waits until no process of the job runs.
    /// - Returns: the job's previous number of processes, if this command has halted it.
    private func halt() throws(CLIError) -> Int? {
        let record = try JobStateCommands.program(job, invocation)
        let isRunning = record.map { $0.processes > 0 && $0.isFinished != true } ?? false
        if isRunning, let record {
            Terminal.warning(
                "job \(job) is halted during the copy; if this command is interrupted, resume "
                    + "it with `millrace job scale \(job) \(record.processes)`")
        }
        let timeout = JobStateCommands.timeout(invocation)
        try JobPoolCommand.change { [pool, job] () async throws(ClientError) in
            if isRunning, let refusal = try await pool.scale(job, to: 0) { return refusal }
            try await pool.awaitExit(of: job, within: timeout)
            return nil
        }
        return isRunning ? record?.processes : nil
    }

    private func resume(_ processes: Int) throws(CLIError) -> JobRecord {
        let now = SystemClock.milliseconds()
        return try blocking { [pool, job] () async throws(ClientError) in
            try await pool.resume(job, processes: processes, at: now)
        }.mapError { CLIError($0.description) }.get()
    }
}
