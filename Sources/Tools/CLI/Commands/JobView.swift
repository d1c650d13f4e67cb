internal import CommandIO
internal import MillraceBase
internal import MillraceClient
internal import MillraceStreamCore
internal import Operations
internal import Workers

/// What `millrace job` shows of the jobs.
enum JobView {
    static func jobs(_ invocation: Invocation) throws(CLIError) -> [JobPool.Job] {
        let pool = try JobPoolCommand.pool(invocation)
        return try blocking { () async throws(ClientError) in try await pool.jobs() }
    }

    static func job(_ invocation: Invocation) throws(CLIError) -> JobPool.Job {
        let (name, cluster) = (invocation.argument(0) ?? "", try invocation.operations())
        return try perform { () async throws(OperationError) in try await cluster.findJob(name) }
    }

    static func list(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let (cluster, all) = (try invocation.operations(), invocation.has("all"))
        let list = try perform { () async throws(OperationError) in
            try await cluster.listJobs(includingCancelled: all)
        }
        invocation.show(
            Listing(
                columns: [
                    Column("JOB"), Column("STATE"), Column("PROCESSES", right: true),
                    Column("RESTARTS", right: true), Column("WORKERS"),
                    Column("EXECUTABLE", wide: true), Column("ERROR"),
                ], rows: list.jobs.map(row), json: list.json))
        return .done
    }

    private static func row(_ described: JobDescription) -> [String] {
        let (job, record) = (described.job, described.record)
        let restart = job.recentCrash.map { _ in "recovered from a failure; see job describe" }
        let warning = described.warnings.first ?? described.health.missingRecords ?? restart
        return [
            job.name, described.state.rawValue, "\(job.running)/\(record?.processes ?? 0)",
            "\(job.restarts)", job.workerNames.joined(separator: ","), record?.executable ?? "",
            described.trouble ?? warning.map { "warning: \($0)" } ?? "",
        ]
    }

    static func describe(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let (name, cluster) = (invocation.argument(0) ?? "", try invocation.operations())
        let all = invocation.has("all")
        let described = try perform { () async throws(OperationError) in
            try await cluster.describeJob(name, includingCancelled: all)
        }
        let (job, state) = (described.job, described.state.rawValue)
        let stall = described.state == .stalled ? described.trouble : nil
        var rows = job.reports.map { report in
            [
                job.name, report.workerName, "\(report.state.running)/\(report.state.wanted)",
                "\(report.state.restarts)", state, stall ?? report.state.trouble ?? "",
            ]
        }
        rows += job.standbys.map { report in
            [
                job.name, report.workerName, "0/0", "\(report.state.restarts)",
                JobDescription.state(ofStandby: report), report.state.obstacle ?? "",
            ]
        }
        if let worker = job.absentWorker, let record = described.record {
            let (processes, error) = ("0/\(record.processes)", described.trouble ?? "")
            rows.append([job.name, worker, processes, "0", state, error])
        }
        invocation.show(
            Listing(
                columns: [
                    Column("JOB"), Column("WORKER"), Column("PROCESSES", right: true),
                    Column("RESTARTS", right: true), Column("STATE"), Column("ERROR"),
                ], rows: rows, json: described.json))
        let warnings =
            described.workerWarnings + [described.health.missingRecords].compactMap(\.self)
        // The table has the other start warnings.
        let unlisted =
            warnings.filter { !job.startWarnings.contains($0) }
            + (described.record?.rollbackWarnings ?? [])
        let notes =
            (job.driverWorker.map { ["The driver runs on \($0)."] } ?? [])
            + (described.bottleneck.map { ["More workers cannot speed up \($0)."] } ?? [])
            + unlisted.map { "Warning: \($0)" }
        if invocation.output != .json, !invocation.has("no-headers"), !notes.isEmpty {
            Terminal.write("\n" + notes.map { $0.escapedForDisplay() + "\n" }.joined())
        }
        if invocation.output != .json, !described.lanes.isEmpty {
            Terminal.write("\n")
            JobProgressCommand.show(described.lanes, invocation, isFailing: described.isFailing)
        }
        if invocation.output != .json, let source = described.source {
            let heading = "\(source.file)\(source.isTruncated ? " (truncated)" : ""):"
            let text = source.text.escapedForDisplay(keepingLayout: true)
            Terminal.write("\n\(heading.escapedForDisplay())\n\(text)")
            if text.last != "\n" { Terminal.write("\n") }
        }
        return described.isHealthy ? .done : .unhealthy
    }
}
