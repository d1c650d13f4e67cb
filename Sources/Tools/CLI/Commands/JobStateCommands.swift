internal import CommandIO
internal import MillraceBase
internal import MillraceClient
internal import MillraceProtocol
internal import MillraceRuntime
internal import MillraceStreamCore
internal import Operations
internal import Workers

/// Commands that change a job's state. They work for any job, whether it runs on workers or was
/// started directly, and need no executable.
enum JobStateCommands {
    private static let name = Argument("name", "Job name")
    private static let yes = TopicCommand.yes
    static let waitFlag = Flag("wait", .duration, "Wait this long for the result (default: 10m)")

    static let all: [Command] = [
        Command(
            path: ["job", "rescale"], summary: "Change the number of lanes of a job",
            details: """
                A lane is one parallel task of a job. A process of the job pauses the input, copies
                the state to the new lanes and resumes. The job keeps its parameters. To change the
                number of processes, use millrace job scale.

                A PySpark program is restarted, and each of its queries copies its state.

                  millrace job rescale top-routes --lanes 16
                """,
            arguments: [name],
            flags: [
                Flag("lanes", .integer(1...1000), required: true, "Set the number of lanes"),
                waitFlag,
            ], isClient: true, run: rescale),
        Command(
            path: ["job", "savepoint"], summary: "Create, list, restore or delete savepoints",
            details: """
                A savepoint is a named copy of a job's state and input offsets. A running process
                of the job creates and restores it. After a restore, the job processes all input
                since the savepoint again, and repeats that output.

                A PySpark job is halted instead, while this command copies its checkpoints.

                  millrace job savepoint create top-routes before-v2
                  millrace job savepoint list top-routes
                """,
            arguments: [
                Argument("action", choices: actions, "create, list, restore or delete"), name,
                Argument("savepoint", optional: true, "Savepoint name"),
            ], flags: [waitFlag, yes], isClient: true, run: savepoint),
        Command(
            path: ["job", "delete"], summary: "Delete the state of a stopped job",
            details: """
                Deletes the job's state, shuffle, exchange and status topics, its savepoints, and
                the journals, outboxes and checkpoints of its connectors. Its output topics, its
                dashboards and its dead-letter topic are kept. Cancel or stop the job first.

                The command fails if an outbox has records that its sink has not delivered, or a
                journal has records that the job has not processed.

                For the checkpoint of a PySpark query, whose topics are NAME.QUERY.*, pass
                NAME.QUERY. NAME alone deletes the checkpoints of all queries of that program.
                Stop the queries first: the command cannot tell whether they are running.
                """,
            arguments: [name],
            flags: [
                Flag("discard-undelivered", "Also delete undelivered and unprocessed records"),
                yes,
            ], isClient: true, run: delete),
        JobResyncCommand.command,
    ]

    private static let actions = ["create", "list", "restore", "delete"]

    static func timeout(_ invocation: Invocation) -> Duration {
        invocation.duration("wait") ?? .seconds(600)
    }

    /// Runs a request of `JobControl`, which reports a refusal as a settings error.
    static func perform(
        _ what: String, of job: String,
        _ body: @escaping @Sendable () async throws(ClientError) -> Void
    ) throws(CLIError) {
        let failure = try blocking { () async throws(ClientError) -> CLIError? in
            do throws(ClientError) {
                try await body()
                return nil
            } catch .settings(let cause) {
                return CLIError("\(what) of job \(job) failed: \(cause)")
            } catch .timedOut {
                return CLIError(
                    "\(what) of job \(job) did not finish in time and may still be pending; see "
                        + "millrace job progress and millrace job logs", .unreachable)
            }
        }
        if let failure { throw failure }
    }

    /// - Throws: if the job has never run.
    static func control(
        of job: String, _ invocation: Invocation
    ) throws(CLIError) -> JobControl {
        guard let lanes = try JobProgressCommand.lanes(of: job, invocation) else {
            throw CLIError("no job named \"\(job)\" has run on this cluster")
        }
        guard lanes.first?.query == nil else {
            throw CLIError("job \(job) is a PySpark program; submit it before you rescale it")
        }
        return JobControl(job: job, client: try invocation.clientSettings())
    }

    private static func isRunning(_ job: String, _ invocation: Invocation) throws(CLIError) -> Bool
    {
        let admin = try invocation.connect()
        return try blocking { () async throws(ClientError) in
            try await admin.describeGroup(job)?.members.isEmpty == false
        }
    }

    /// Asks the job's processes to perform an action and waits for the result.
    static func request(
        _ action: JobRequest.Action, _ what: String, of job: String, _ invocation: Invocation
    ) throws(CLIError) {
        let control = try control(of: job, invocation)
        let timeout = timeout(invocation)
        if try !isRunning(job, invocation) {
            Terminal.warning("no process of job \(job) is running; \(what) waits until one starts")
        }
        // The request stays in effect if the wait fails or is interrupted.
        JobPoolCommand.record(String(what.trimmingPrefix("the ")), of: job, invocation)
        try perform(what, of: job) { () async throws(ClientError) in
            try await control.wait(for: try await control.submit(action), timeout: timeout)
        }
    }

    private static func rescale(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let job = invocation.argument(0) ?? ""
        let lanes = invocation.integer("lanes") ?? 1
        if let record = try program(job, invocation) {
            try rescale(record, lanes: lanes, invocation)
        } else {
            try request(.rescale(lanes: Int32(lanes)), "the rescale", of: job, invocation)
        }
        invocation.report(
            "Rescaled \(job) to \(counted(lanes, "lane")).",
            json: .object([("name", .text(job)), ("lanes", JSONValue(lanes))]))
        return .done
    }

    /// The job's definition if it is a submitted PySpark program.
    static func program(
        _ job: String, _ invocation: Invocation
    ) throws(CLIError) -> JobRecord? {
        let pool = try JobPoolCommand.pool(invocation)
        return try blocking { () async throws(ClientError) -> JobRecord? in
            do throws(ClientError) {
                guard case .found(.success(let record)) = try await pool.find(job) else {
                    return nil
                }
                return record.isProgram ? record : nil
            } catch {
                // The owner of a job that was started directly needs no access to the pool.
                if case .refused(.topicAuthorizationFailed, _) = error { return nil }
                throw error
            }
        }
    }

    private static func rescale(
        _ record: JobRecord, lanes: Int, _ invocation: Invocation
    ) throws(CLIError) {
        let pool = try JobPoolCommand.pool(invocation)
        let now = SystemClock.milliseconds()
        let result = try blocking { () async throws(ClientError) in
            try await pool.rescale(record, lanes: lanes, at: now)
        }
        switch result {
        case .failure(let error): throw CLIError(error.description)
        case .success(let next) where next.processes == 0 || next.isFinished == true:
            Terminal.warning("job \(next.name) is not running; it copies its state when it starts")
        case .success(let next):
            try JobUpgradeCommand.awaitStart(
                of: next, "restarted", pool, within: timeout(invocation))
        }
    }

    private static func savepoint(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let action = invocation.argument(0) ?? ""
        let job = invocation.argument(1) ?? ""
        guard actions.contains(action) else {
            throw .usage("ACTION must be create, list, restore or delete, not \"\(action)\"")
        }
        let isProgram = try JobProgressCommand.lanes(of: job, invocation)?.first?.query != nil
        let program = isProgram ? try ProgramSavepointCommand(job: job, invocation) : nil
        if action == "list" { return try listSavepoints(of: job, program, invocation) }
        guard let name = invocation.argument(2) else {
            throw .usage("job savepoint \(action) requires a savepoint name after the job name")
        }
        switch (action, program) {
        case ("create", let program?): try program.create(name)
        case ("restore", let program?): try program.restore(name)
        case (_, let program?): try program.delete(name)
        case ("create", nil):
            try request(.savepoint(name: name), "the savepoint", of: job, invocation)
        case ("restore", nil):
            try invocation.confirm("Reset job \(job) to \(name) and repeat its output since then?")
            try request(.restore(name: name), "the restore", of: job, invocation)
        default:
            let control = try control(of: job, invocation)
            try invocation.confirm("Delete savepoint \(name) of job \(job)?")
            try perform("deleting a savepoint", of: job) { () async throws(ClientError) in
                try await control.deleteSavepoint(name)
            }
        }
        if isProgram || action == "delete" {
            JobPoolCommand.record("savepoint \(action)", of: job, invocation)
        }
        invocation.report(
            "\(action.prefix(1).uppercased())\(action.dropFirst())d savepoint \(name) of \(job).",
            json: .object([("name", .text(job)), ("savepoint", .text(name))]))
        return .done
    }

    private static func listSavepoints(
        of job: String, _ program: ProgramSavepointCommand?, _ invocation: Invocation
    ) throws(CLIError) -> ExitCode {
        let all: [(name: String, createdAt: Timestamp, lanes: Int32, plan: String)]
        if let program {
            all = program.list().map { ($0.name, $0.createdAt, $0.lanes, $0.plan) }
        } else {
            let control = try control(of: job, invocation)
            all = try blocking { () async throws(ClientError) in try await control.savepoints() }
                .map { ($0.name, $0.createdAt, $0.lanes, $0.plan) }
        }
        invocation.show(
            Listing(
                columns: [
                    Column("SAVEPOINT"), Column("CREATED"), Column("LANES", right: true),
                    Column("PLAN"),
                ], rows: all.map { [$0.name, $0.createdAt.rfc3339, "\($0.lanes)", $0.plan] },
                json: .list(
                    all.map {
                        .object([
                            ("name", .text($0.name)),
                            ("created_at", JSONValue($0.createdAt.rawValue)),
                            ("lanes", JSONValue($0.lanes)), ("plan", .text($0.plan)),
                        ])
                    })))
        return .done
    }

    /// Refuses outboxes and journals whose records exist nowhere else.
    private static func requireDelivered(
        _ topics: [String], of job: String, _ invocation: Invocation
    ) throws(CLIError) {
        let pool = try JobPoolCommand.pool(invocation)
        let outboxes = topics.filter { $0.hasPrefix("\(job).out.") }
        for topic in outboxes + topics.filter({ $0.hasPrefix("\(job).in.") }) {
            let hasRecords = try blocking("topic \(topic)") { () async throws(ClientError) in
                try await pool.hasUnreadRecords(in: topic, of: job)
            }
            guard hasRecords else { continue }
            let problem =
                outboxes.contains(topic)
                ? "outbox \(topic) has records that its sink has not delivered"
                : "journal \(topic) has records that the job has not processed"
            throw CLIError(
                "\(problem); run job \(job) until millrace job describe shows no backlog, or pass "
                    + "--discard-undelivered")
        }
    }

    /// Refuses a submitted job, and the checkpoint of a query that one runs.
    private static func requireUnused(_ job: String, _ invocation: Invocation) throws(CLIError) {
        let submitted = try JobView.jobs(invocation).map(\.name)
        guard !submitted.contains(job) else {
            throw CLIError("job \(job) is still submitted; run millrace job cancel \(job) first")
        }
        guard let owner = QueryTopics(owning: "\(job).triggers")?.name, submitted.contains(owner),
            let queries = try JobProgressCommand.lanes(of: owner, invocation),
            queries.contains(where: { $0.query?.checkpoint == job && $0.isComplete != true })
        else { return }
        throw CLIError(
            "job \(owner) is using the checkpoint \(job); run millrace job scale \(owner) 0 or "
                + "millrace job cancel \(owner) first")
    }

    private static func delete(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let job = invocation.argument(0) ?? ""
        try requireUnused(job, invocation)
        let queryTopics = try checkpointTopics(of: job, invocation)
        // A PySpark job owns the topics of its queries, and its exchange and status topics.
        let lanes = try JobProgressCommand.lanes(of: job, invocation)
        let names = try topicNames(invocation)
        let exchange = names.filter { $0 == "\(job).exchange" }
        let log = names.filter { $0 == JobTopics(job).log }
        let hasQueries =
            lanes?.first?.query != nil || !queryTopics.isEmpty && lanes?.isEmpty != false
        let isBatch = lanes == nil && !exchange.isEmpty ? try wasProgram(job, invocation) : false
        if hasQueries || isBatch {
            let status = lanes == nil ? [] : [JobTopics(job).status]
            return try delete(exchange + queryTopics + log + status, of: job, invocation)
        }
        if lanes == nil, !log.isEmpty { return try delete(log, of: job, invocation) }

        let control = try control(of: job, invocation)
        guard try !isRunning(job, invocation) else {
            throw CLIError("job \(job) still has running processes; stop them and try again")
        }
        let summary = try blocking { () async throws(ClientError) in try await control.summary() }
        // The status topic lists the others, so it goes last and a failed command can be repeated.
        let status = JobTopics(job).status
        let topics = (summary?.topics ?? []).filter { $0 != status }.sorted() + log + [status]
        if !invocation.has("discard-undelivered") {
            try requireDelivered(topics, of: job, invocation)
        }
        let pool = try JobPoolCommand.pool(invocation)
        // Deleting a job does not require the right to read its checkpoints.
        let advice = try? blocking { () async throws(ClientError) in
            try await pool.sourceCleanup(of: job)
        }
        let result = try delete(topics, of: job, invocation)
        for text in advice ?? [] { Terminal.warning(text) }
        return result
    }

    /// Whether a recently cancelled job was a PySpark program. A batch program has no status topic.
    private static func wasProgram(_ job: String, _ invocation: Invocation) throws(CLIError) -> Bool
    {
        let pool = try JobPoolCommand.pool(invocation)
        return try blocking { () async throws(ClientError) in try await pool.cancelledJobs() }
            .contains { $0.name == job && (try? $0.record.get())?.isProgram == true }
    }

    private static func topicNames(_ invocation: Invocation) throws(CLIError) -> [String] {
        let admin = try invocation.connect()
        return try blocking { () async throws(ClientError) in try await admin.listTopics() }
            .compactMap(\.name)
    }

    /// The topics of one Spark query, or of all queries and savepoints of a program. Each state
    /// topic comes before the triggers topic that describes it.
    private static func checkpointTopics(
        of name: String, _ invocation: Invocation
    ) throws(CLIError) -> [String] {
        try topicNames(invocation).filter { topic in
            QueryTopics(owning: topic).map { $0.job == name || $0.name == name }
                ?? topic.hasPrefix(ProgramSavepoint.topicPrefix(of: name))
        }.sorted()
    }

    private static func delete(
        _ topics: [String], of job: String, _ invocation: Invocation
    ) throws(CLIError) -> ExitCode {
        try invocation.confirm("Delete the topics \(topics.joined(separator: ", "))?")
        let admin = try invocation.connect()
        JobPoolCommand.record("delete", of: job, invocation)
        for topic in topics {
            try blocking("topic \(topic)") { () async throws(ClientError) in
                do throws(ClientError) {
                    try await admin.deleteTopic(topic)
                } catch .refused(.unknownTopicOrPartition, _) {}
            }
        }
        // Retention waits for the positions in these groups. If they stay, they expire later.
        for group in Set([job] + topics.compactMap { QueryTopics(owning: $0)?.job }) {
            try? blocking { () async throws(ClientError) in try await admin.deleteGroup(group) }
        }
        let pool = try JobPoolCommand.pool(invocation)
        // The entry also expires by itself.
        try? blocking { () async throws(ClientError) in try await pool.forgetCancelled(job) }
        invocation.report(
            "Deleted the state of \(job).",
            json: .object([("name", .text(job)), ("topics", .list(topics.map { .text($0) }))]))
        return .done
    }
}
