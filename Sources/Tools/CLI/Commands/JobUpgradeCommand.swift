internal import CommandIO
internal import MillraceBase
internal import MillraceClient
internal import MillraceRuntime
internal import MillraceStreamCore
internal import Operations
internal import Workers

/// `millrace job upgrade`: replaces the executable of a submitted job and keeps its state.
enum JobUpgradeCommand {
    static let command = Command(
        path: ["job", "upgrade"], summary: "Replace a job's executable and keep its state",
        details: """
            Uploads FILE. A worker runs it to compare it with the job's plan and committed state.
            If the edit is unsafe, the command prints the difference and exits with code 1, and
            the old executable keeps running. Otherwise the workers switch to FILE, and the command
            waits until the state is migrated.

            The job keeps its arguments, unless new ones follow --, and its worker, unless --on is
            given. The upgrade is signed like millrace job submit.

            A PySpark program is checked by running it until it waits for its queries, which do
            not process records. Give --python, --conf, --py-files, --requirements, --files and
            --archives again.

              millrace job upgrade top-routes .build/release/TopRoutes --dry-run
            """,
        arguments: [
            Argument("name", "Job name"),
            Argument("file", "New job executable, SQL script or PySpark program"),
            Argument("argument", optional: true, variadic: true, "New job arguments, after --"),
        ],
        flags: [
            Flag("dry-run", "Check the new executable and print the differences; change nothing"),
            Flag(
                "drop-state", .text("STATE"), repeated: true,
                "Discard this state, which the new executable no longer has"),
            Flag(
                "rename-state", .text("OLD=NEW"), repeated: true,
                "Continue the state OLD under the name NEW"),
            Flag(
                "resync",
                "Compute the results of postgres-cdc tables again, as millrace job resync does"),
            Flag("reset-watermark", "Reset the job's watermarks and keep its state"),
            Flag(
                "trust-parameters",
                "Accept operator parameters that cannot be compared with those of an older job"),
            Flag(
                "drop-dependencies",
                "Accept that the job loses its --files, --archives or --requirements"),
            Flag("on", .text("WORKER"), "Run the job only on this worker from now on"),
            JobStateCommands.waitFlag,
            SharedFlags.schemaRegistry,
        ] + SparkCommand.jobFlags + JobFile.dependencyFlags, isClient: true, run: run)

    /// The flags of the executable's `upgrade` command.
    private static func flags(_ invocation: Invocation) throws(CLIError) -> [String] {
        _ = try invocation.pairs("rename-state")
        var flags = [invocation.has("dry-run") ? "--dry-run" : "--defer"]
        for name in ["drop-state", "rename-state"] {
            flags += invocation.all(name).flatMap { ["--\(name)", $0] }
        }
        return flags
            + ["reset-watermark", "resync", "trust-parameters"].filter(invocation.has).map {
                "--\($0)"
            }
    }

    /// The job's record, and the one that replaces it.
    private static func records(
        of job: JobPool.Job, _ file: JobFile, _ arguments: [String], _ pool: JobPool,
        _ invocation: Invocation
    ) throws(CLIError) -> (current: JobRecord, next: JobRecord) {
        let current: JobRecord
        var next: JobRecord
        do throws(PoolError) {
            current = try job.record.get()
            next = try pool.successor(
                of: current, file.executable,
                arguments: file.completed(arguments.isEmpty ? current.arguments : arguments),
                worker: invocation.text("on"), at: JobPoolCommand.milliseconds())
        } catch { throw CLIError(error.description) }
        next.dependencyFlags = file.givenFlags
        let dropped = current.dependencyFlags.filter { !file.givenFlags.contains($0) }
        guard dropped.isEmpty || invocation.has("drop-dependencies") else {
            throw .usage(
                "job \(job.name) runs with --\(dropped.joined(separator: " and --")), "
                    + "which an upgrade does not keep: repeat that, or pass --drop-dependencies")
        }
        return (current, next)
    }

    static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        var flags = try flags(invocation)
        let timeout = JobStateCommands.timeout(invocation)
        let job = try JobView.job(invocation)
        let pool = try JobPoolCommand.pool(invocation)
        let arguments = Array(invocation.arguments.dropFirst(2))
        let file = try JobFile(invocation.argument(1) ?? "", invocation)
        let executable = file.executable
        // A program's bundle has the reset as a setting.
        if executable.isProgram { flags.removeAll { $0 == "--reset-watermark" } }
        if !executable.isProgram {
            try refuseOwnOptions(in: arguments)
        } else if flags.count > 1 {
            throw .usage(
                "\(flags[1]) does not apply to a PySpark program; to start a query with empty "
                    + "state, give it a new checkpointLocation")
        }
        let (current, next) = try records(of: job, file, arguments, pool, invocation)
        // The workers remove a check that is left behind.
        defer {
            try? blocking { () async throws(ClientError) in try await pool.removeCheck(of: next) }
        }
        let check = try blocking { [flags] () async throws(ClientError) in
            try await pool.check(next, executable, flags: flags, within: timeout)
        }
        if invocation.output != .json {
            // The failure repeats the last line.
            let isRepeated = check.output.last.map { check.failure?.hasSuffix($0) == true } ?? false
            for line in check.output.dropLast(isRepeated ? 1 : 0) where !isAboutDeferral(line) {
                Terminal.write(line.escapedForDisplay() + "\n")
            }
        }
        func report(_ result: String, _ sentence: String) {
            invocation.report(
                sentence,
                json: .object([
                    ("name", .text(job.name)), ("executable", .text(next.executable)),
                    ("result", .text(result)), ("output", .list(check.output.map { .text($0) })),
                ]))
        }
        if let failure = check.failure {
            if invocation.output == .json { report("refused", "") }
            let cause = failure.trimmingPrefix("exited with code 1: ")
            throw CLIError("job \(job.name) was not upgraded: \(cause)")
        }
        guard !invocation.has("dry-run") else {
            report("compatible", "\(job.name) can be upgraded. Nothing was changed.")
            return .done
        }
        try deploy(next, replacing: current, pool, invocation)
        if current.processes == 0 {
            report("deferred", "\(job.name) is halted. It is upgraded when you scale it up.")
        } else {
            if invocation.has("resync") { try JobResyncCommand.awaitEnd(of: job.name, invocation) }
            report("upgraded", "Upgraded \(job.name).")
        }
        return .done
    }

    /// Whether a line reports a deferred upgrade. It is hidden because this command performs it.
    private static func isAboutDeferral(_ line: String) -> Bool {
        line.hasSuffix("so there is nothing to upgrade")
            || line == "the next start of this build performs the upgrade"
    }

    /// The executable accepts these options in the check, but not when it then runs the job.
    private static func refuseOwnOptions(in arguments: [String]) throws(CLIError) {
        let own = [
            "--dry-run", "--defer", "--drop-state", "--rename-state", "--reset-watermark",
            "--resync", "--trust-parameters", "--help", "-h",
        ]
        for argument in arguments where own.contains(String(argument.prefix { $0 != "=" })) {
            throw .usage("\(argument) is not a job argument; put options of job upgrade before --")
        }
    }

    /// Switches the workers to the new executable and waits until it has taken over the state.
    private static func deploy(
        _ next: JobRecord, replacing current: JobRecord, _ pool: JobPool, _ invocation: Invocation
    ) throws(CLIError) {
        let control = JobControl(job: next.name, client: try invocation.clientSettings())
        let timeout = JobStateCommands.timeout(invocation)
        let before = try blocking { () async throws(ClientError) in
            next.isProgram ? nil : try await control.summary()
        }
        try JobPoolCommand.change { () async throws(ClientError) in
            try await pool.replace(current, with: next)
        }
        // A worker that restarts would run the check again and repeat its options.
        try? blocking { () async throws(ClientError) in try await pool.removeCheck(of: next) }
        guard next.processes > 0 else { return }
        // Each query of a program takes over its own checkpoint.
        guard !next.isProgram else { return try awaitStart(of: next, "upgraded", pool) }
        do throws(CLIError) {
            try JobStateCommands.perform("the upgrade", of: next.name) {
                () async throws(ClientError) in try await control.waitForUpgrade(timeout: timeout)
            }
        } catch {
            // The old executable can continue only if the state is still its own.
            guard error.exitCode == .failed,
                let after = try blocking(
                    nil, { () async throws(ClientError) in try await control.summary() }),
                after.pending == nil, after.plan == before?.plan
            else { throw error }
            try JobPoolCommand.change { () async throws(ClientError) in
                try await pool.replace(next, with: current)
            }
            throw CLIError("\(error.message); the previous executable runs again")
        }
        try awaitStart(of: next, "upgraded", pool)
    }

    /// Waits until the workers run a changed job.
    static func awaitStart(
        of next: JobRecord, _ change: String, _ pool: JobPool,
        within timeout: Duration = .seconds(45)
    ) throws(CLIError) {
        let verdict = try blocking { () async throws(ClientError) in
            try await pool.verdict(on: next, within: timeout)
        }
        let cause: String?
        switch verdict {
        case .runs, .finished: return
        case .waits: cause = next.worker.map { "worker \($0) is down" } ?? "no worker is running"
        case .refused(let why): cause = why
        case .starts(let why): cause = why
        }
        throw CLIError(
            "job \(next.name) was \(change), but is not running yet"
                + (cause.map { ": \($0)" } ?? "") + "; see millrace job logs",
            .unhealthy)
    }
}
