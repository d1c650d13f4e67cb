internal import Glibc
internal import MillraceClient
internal import MillraceStreamCore
internal import Workers

/// What `millrace job` shows of the jobs.
enum JobView {
    private static func jobs(_ invocation: Invocation) throws(CLIError) -> [JobPool.Job] {
        let pool = try JobPoolCommand.pool(invocation)
        return try blocking { () async throws(ClientError) in try await pool.jobs() }
    }

    private static func job(_ invocation: Invocation) throws(CLIError) -> JobPool.Job {
        let name = invocation.argument(0) ?? ""
        let jobs = try jobs(invocation)
        guard let job = jobs.first(where: { $0.name == name }) else {
            throw CLIError(
                "job \"\(name)\" not found" + NearestName.hint(name, in: jobs.map(\.name)))
        }
        return job
    }

    static func list(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let jobs = try jobs(invocation)
        invocation.show(
            Listing(
                columns: [
                    Column("JOB"), Column("STATE"), Column("PROCESSES", right: true),
                    Column("RESTARTS", right: true), Column("WORKERS"),
                    Column("EXECUTABLE", wide: true), Column("ERROR"),
                ],
                rows: jobs.map { job in
                    let record = try? job.record.get()
                    return [
                        job.name, state(job), "\(job.running)/\(record?.processes ?? 0)",
                        "\(job.restarts)", workers(job).joined(separator: ","),
                        record?.executable ?? "", trouble(job) ?? "",
                    ]
                }, json: .list(jobs.map { json($0) })))
        return .done
    }

    static func describe(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let job = try job(invocation)
        if case .failure(let error) = job.record {
            throw CLIError("cannot read the definition of job \(job.name): \(error)")
        }
        let lanes = try JobProgressCommand.lanes(of: job.name, invocation) ?? []
        invocation.show(
            Listing(
                columns: [
                    Column("JOB"), Column("WORKER"), Column("PROCESSES", right: true),
                    Column("RESTARTS", right: true), Column("ERROR"),
                ],
                rows: job.reports.map { report in
                    [
                        job.name, report.workerName,
                        "\(report.state.running)/\(report.state.wanted)",
                        "\(report.state.restarts)", report.state.trouble ?? "",
                    ]
                }, json: json(job, lanes)))
        if invocation.output != .json, !lanes.isEmpty {
            Terminal.write("\n")
            invocation.show(JobProgressCommand.listing(lanes))
        }
        // What lanes of a job that does not run have told is of the past.
        let isWell =
            switch state(job) {
            case "running": lanes.allSatisfy { $0.stoppedBy == nil }
            case "halted": true
            default: false
            }
        return isWell ? .done : .unhealthy
    }

    static func logs(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        /// By worker: how many lines were shown, or are older.
        var seen: [String: Int] = [:]
        while true {
            let job = try job(invocation)
            if invocation.output == .json {
                invocation.write(.list(job.reports.map(json)))
                return .done
            }
            for report in job.reports {
                // Anybody may have written the numbers.
                let new = Int128(report.written) - Int128(seen[report.worker, default: 0])
                show(report, report.lines.suffix(max(Int(clamping: new), 0)))
                seen[report.worker] = report.written
            }
            guard invocation.has("follow") else { return .done }
            sleep(1)
        }
    }

    private static func show(_ report: JobReport, _ lines: ArraySlice<String>) {
        for line in lines {
            // Whatever a job writes, it does not change the terminal.
            let shown = line.unicodeScalars.map { scalar in
                scalar.value < 0x20 && scalar != "\t" || (0x7F...0x9F).contains(scalar.value)
                    ? "\u{FFFD}" : scalar
            }
            Terminal.write("\(report.workerName): \(String(String.UnicodeScalarView(shown)))\n")
        }
    }

    private static func state(_ job: JobPool.Job) -> String {
        guard case .success(let record) = job.record else { return "unreadable" }
        if job.reports.contains(where: \.state.isRefused) { return "refused" }
        if record.processes == 0 { return job.running == 0 ? "halted" : "halting" }
        if job.running >= record.processes { return "running" }
        return trouble(job) == nil ? "starting" : "failing"
    }

    private static func trouble(_ job: JobPool.Job) -> String? {
        if case .failure(let error) = job.record { return error.description }
        return job.trouble
    }

    private static func workers(_ job: JobPool.Job) -> [String] {
        job.reports.filter { $0.state.running > 0 }.map(\.workerName)
    }

    private static func json(_ job: JobPool.Job, _ lanes: [LaneStatus]? = nil) -> JSONValue {
        let record = try? job.record.get()
        var values: [(String, JSONValue)] = [
            ("name", .text(job.name)), ("state", .text(state(job))),
            ("processes", JSONValue(record?.processes ?? 0)), ("running", JSONValue(job.running)),
            ("restarts", JSONValue(job.restarts)),
            ("executable", JSONValue(record?.executable)),
            ("arguments", .list((record?.arguments ?? []).map { .text($0) })),
            ("trouble", JSONValue(trouble(job))), ("workers", .list(job.reports.map(json))),
        ]
        if let lanes { values.append(("lanes", .list(lanes.map(JobProgressCommand.json)))) }
        return .object(values)
    }

    private static func json(_ report: JobReport) -> JSONValue {
        .object([
            ("name", .text(report.workerName)), ("processes", JSONValue(report.state.wanted)),
            ("running", JSONValue(report.state.running)),
            ("restarts", JSONValue(report.state.restarts)),
            ("trouble", JSONValue(report.state.trouble)),
            ("lines", .list(report.lines.map { .text($0) })),
        ])
    }
}
