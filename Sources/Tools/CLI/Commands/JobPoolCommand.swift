internal import CommandIO
internal import MillraceBase
internal import MillraceClient
internal import Operations
internal import Workers

/// `millrace job`: jobs that the workers run.
enum JobPoolCommand {
    private static let name = Argument("name", "Job name")
    private static let cancelled = Flag("all", "Include jobs cancelled in the last 7 days")

    static let all: [Command] = [
        Command(
            path: ["job", "submit"], summary: "Submit a job to the workers",
            details: """
                Uploads the executable FILE. Arguments after -- are passed to the job. They are
                stored as plain text, so a URL with a password is refused: use a secret instead.

                A FILE that ends in .sql is a script with an INSERT or a statement set. It is
                validated first, and uploaded with its Python files.

                A FILE that ends in .py is a PySpark program. Its syntax is checked, and it is
                uploaded with --py-files and --conf. It runs once, in the interpreter that --python
                names on the worker, and the job finishes when the program ends. With --processes,
                that process is the driver, and the others are executors that share its lanes.

                Programs and scripts take --requirements, --files and --archives. The upload may
                have 512 MiB in total. Every worker builds a cached virtual environment from the
                requirements, and the command waits for that. It names the workers that cannot
                start the job; the job runs on the others.

                The job is signed with --key if --cert allows job signing (see millrace cert client
                --submits). Workers require a signature unless they are configured to run unsigned
                jobs.

                If the job rejects its arguments, or still fails to start after 15 seconds, the
                command prints the cause and exits with code 2. The job remains submitted.

                  millrace job submit totals.sql
                  millrace job submit app.py --py-files helpers.py -- --topic orders
                  millrace job submit app.py --requirements requirements.txt --files model.pkl
                  millrace job submit .build/release/WordCount --processes 2 -- --lanes 4
                  millrace job submit .build/release/UserSessions -- --param gap=10m --until-end
                """,
            arguments: [
                Argument("file", "Job executable, SQL script or PySpark program"),
                Argument("argument", optional: true, variadic: true, "Job arguments, after --"),
            ],
            flags: [
                Flag("name", .text("NAME"), "Set the job name (default: the file name)"),
                Flag(
                    "processes", .integer(0...JobRecord.processesMax),
                    "Run N processes in total across all workers (default: 1)"),
                Flag("on", .text("WORKER"), "Run the job only on this worker (default: any)"),
                Flag("no-wait", "Return without waiting for the job to start"),
                SharedFlags.schemaRegistry,
            ] + SparkCommand.jobFlags + JobFile.dependencyFlags, isClient: true, run: submit),
        Command(
            path: ["job", "list"], summary: "List submitted jobs", flags: [cancelled],
            isClient: true, run: JobView.list),
        Command(
            path: ["job", "describe"], summary: "Show a job's status on each worker",
            details: "Also shows the job's connectors, its progress, and its script or program.",
            arguments: [name], flags: [cancelled], isClient: true, run: JobView.describe),
        JobLogsCommand.command,
        JobSignCommand.command,
        Command(
            path: ["job", "scale"], summary: "Change the number of processes of a job",
            details: """
                A finished job starts again. To change its lanes, use millrace job rescale.

                A PySpark program restarts only if it goes from one process to several, or back.
                """,
            arguments: [name, Argument("processes", "Number of processes; 0 halts the job")],
            flags: [TopicCommand.dryRun], isClient: true, run: scale),
        Command(
            path: ["job", "cancel"], summary: "Stop a job and remove it from the workers",
            details: """
                The job's processes commit their current batches before they exit. The job's topics
                are kept, so a job that is submitted under the same name resumes from the last
                checkpoint.
                """,
            arguments: [name], flags: [TopicCommand.dryRun], isClient: true, run: cancel),
    ]

    static func pool(_ invocation: Invocation) throws(CLIError) -> JobPool {
        JobPool(try invocation.clientSettings(), try invocation.connect())
            .recording(invocation.command.path.last ?? "")
    }

    /// Adds a change of a job's state to the audit trail.
    static func record(_ action: String, of job: String, _ invocation: Invocation) {
        // The owner of a job that was started directly has no access to the pool.
        guard let pool = try? pool(invocation).recording(action) else { return }
        try? blocking { () async throws(ClientError) in try await pool.recordChange(of: job) }
    }

    /// Runs what may be refused.
    static func change(
        _ body: @escaping @Sendable () async throws(ClientError) -> PoolError?
    ) throws(CLIError) {
        if let refusal = try blocking(nil, body) { throw CLIError(refusal.description) }
    }

    static func submit(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let path = invocation.argument(0) ?? ""
        let arguments = Array(invocation.arguments.dropFirst())
        try attempt { try JobRecord.refusePasswords(in: arguments) }
        let file = try JobFile(
            path, invocation, arguments: arguments, name: invocation.text("name"))
        let record = file.record(
            name: invocation.text("name") ?? file.defaultName, arguments: arguments,
            processes: invocation.integer("processes") ?? 1, worker: invocation.text("on"))
        if let problem = record.problem { throw CLIError(problem) }
        let pool = try pool(invocation)
        if !invocation.has("no-wait") {
            try change { () async throws(ClientError) in
                try await pool.awaitWorker(of: record, within: .seconds(8))
            }
        }
        let executable = file.executable
        try change { () async throws(ClientError) in try await pool.submit(record, executable) }
        if record.hasDependencies, !invocation.has("no-wait"), invocation.output != .json {
            Terminal.note("Uploaded \(record.name). Waiting for the workers to prepare it.")
        }
        let verdict =
            invocation.has("no-wait")
            ? nil
            : try blocking { () async throws(ClientError) in
                try await pool.verdict(on: record, within: .seconds(15))
            }
        if case .refused(let why)? = verdict {
            _ = try blocking { () async throws(ClientError) in try await pool.cancel(record.name) }
            throw CLIError("the workers rejected job \(record.name): \(why)")
        }
        // The job is submitted, also if the warnings cannot be read.
        let placed = try? blocking { () async throws(ClientError) in
            try await placement(of: record, after: verdict, in: pool)
        }
        for warning in placed?.warnings ?? [] { Terminal.warning(warning.escapedForDisplay()) }
        let workers = placed?.workers ?? []
        invocation.report(
            "Submitted \(record.name), \(processes(record.processes))"
                + told(verdict, record, workers: workers),
            json: .object([
                ("name", .text(record.name)), ("executable", .text(record.executable)),
                ("processes", JSONValue(record.processes)), ("on", JSONValue(record.worker)),
                ("workers", .list(workers.map { .text($0) })),
            ]))
        if case .starts(_?)? = verdict { return .unhealthy }
        return .done
    }

    /// The workers of a new job, and warnings about the others.
    private static func placement(
        of record: JobRecord, after verdict: JobPool.Verdict?, in pool: JobPool
    ) async throws(ClientError) -> (workers: [String], warnings: [String]) {
        var warnings: [String] = []
        if case .runs? = verdict {
            warnings = try await pool.awaitPreparations(of: record, within: .seconds(30)).map {
                "worker \($0) is still preparing the job; see millrace job describe \(record.name)"
            }
        }
        let job = try await pool.jobs().first { $0.name == record.name }
        warnings += try await pool.warnings(about: (try? job?.record.get()) ?? record)
        guard verdict != nil, let job else { return ([], warnings) }
        return (job.workerNames, job.startWarnings + warnings)
    }

    /// What is said behind the job's name.
    private static func told(
        _ verdict: JobPool.Verdict?, _ record: JobRecord, workers: [String]
    ) -> String {
        let place = workers.isEmpty ? "" : " on \(workers.joined(separator: ", "))"
        return switch verdict {
        case nil, .refused?: "."
        case .runs(let workers)?:
            workers.isEmpty ? "." : ": running on \(workers.joined(separator: ", "))."
        case .finished?: ". The job has finished."
        case .waits?:
            record.worker.map { ". Worker \($0) is not running; the job waits for it." }
                ?? ". No worker is running; start one with millrace worker."
        case .starts(let why)?:
            "\(place). The job is not running yet"
                + (why.map { ": \($0.escapedForDisplay())" } ?? "")
                + ". See millrace job describe and millrace job logs."
        }
    }

    private static func processes(_ count: Int) -> String {
        count == 1 ? "1 process" : "\(count) processes"
    }

    private static func scale(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let name = invocation.argument(0) ?? ""
        guard let count = invocation.argument(1).flatMap({ Int($0) }),
            (0...JobRecord.processesMax).contains(count)
        else {
            throw .usage("PROCESSES must be a number from 0 to \(JobRecord.processesMax)")
        }
        let (cluster, isDry) = (try invocation.operations(), invocation.has("dry-run"))
        let change = try perform { () async throws(OperationError) in
            try await cluster.scaleJob(name, to: count, dryRun: isDry)
        }
        for warning in change.warnings { Terminal.warning(warning.escapedForDisplay()) }
        invocation.report(
            "\(isDry ? "Would scale" : "Scaled") \(name) to \(processes(count)).",
            json: change.json)
        return .done
    }

    private static func cancel(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let name = invocation.argument(0) ?? ""
        let (cluster, isDry) = (try invocation.operations(), invocation.has("dry-run"))
        let change = try perform { () async throws(OperationError) in
            try await cluster.cancelJob(name, dryRun: isDry)
        }
        invocation.report("\(isDry ? "Would cancel" : "Cancelled") \(name).", json: change.json)
        return .done
    }
}
