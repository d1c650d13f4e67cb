internal import CommandIO
internal import MillraceClient
internal import Workers

/// `millrace job upgrade` and `job rollback`: replace the version of a job and keep its state.
enum JobUpgradeCommand {
    static let command = Command(
        path: ["job", "upgrade"], summary: "Replace a job's executable and keep its state",
        details: """
            Uploads FILE. A worker runs it to compare it with the job's plan and committed state.
            If the edit is unsafe, the command prints the difference and exits with code 1, and
            the old executable keeps running. Otherwise the workers switch to FILE, and the command
            waits until it works. If it fails, the job is rolled back, and the exit code is 1.

            The job keeps the arguments, settings, files and worker that the command does not
            replace. The command prints what changes. It is signed like millrace job submit.

            A PySpark program is checked by running it. Nothing is written through Spark's API,
            but the program's own Python code does run.

              millrace job upgrade top-routes .build/release/TopRoutes --dry-run
            """,
        arguments: [
            Argument("name", "Job name"),
            Argument("file", "New job executable, SQL script or PySpark program"),
            Argument("argument", optional: true, variadic: true, "New job arguments, after --"),
        ],
        flags: sharedFlags + [
            Flag("reset-watermark", "Reset the job's watermarks and keep its state"),
            Flag(
                "trust-parameters",
                "Accept operator parameters that cannot be compared with those of an older job"),
            Flag("unset", .text("KEY"), repeated: true, "Remove this setting of a PySpark job"),
            Flag(
                "drop-dependencies",
                "Remove the --files, --archives and --requirements that are not given again"),
            Flag("reset", "Keep only the state: no arguments, settings, files or --on"),
            Flag("on", .text("WORKER"), "Run the job only on this worker from now on"),
            SharedFlags.schemaRegistry,
        ] + SparkCommand.jobFlags + JobFile.dependencyFlags, isClient: true, run: run)

    static let rollback = Command(
        path: ["job", "rollback"], summary: "Return a job to its previous version",
        details: """
            Upgrades the job to the program, arguments, settings and files that it had before its
            last upgrade. It continues from its current state, and the command is refused if that
            version cannot. A second rollback undoes the first.

              millrace job rollback top-routes
            """,
        arguments: [Argument("name", "Job name")], flags: sharedFlags, isClient: true,
        run: runRollback)

    private static let sharedFlags = [
        Flag("dry-run", "Only check the version and print the differences"),
        Flag(
            "drop-state", .text("STATE"), repeated: true,
            "Discard this state, which the new executable no longer has"),
        Flag(
            "rename-state", .text("OLD=NEW"), repeated: true,
            "Continue the state OLD under the name NEW"),
        Flag(
            "resync",
            "Compute the results of postgres-cdc tables again, as millrace job resync does"),
        Flag("no-rollback", "Keep the version even if it fails"),
        JobStateCommands.waitFlag,
    ]

    static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let change = try VersionChange(.upgrade, invocation)
        defer { change.downloads.remove() }

        let given = Array(invocation.arguments.dropFirst(2))
        try attempt { try JobRecord.refusePasswords(in: given) }
        if !change.current.isProgram { try refuseOwnOptions(in: given) }

        let old = invocation.has("reset") ? nil : change.current
        let arguments = given.isEmpty ? old?.arguments ?? [] : given
        let worker = invocation.text("on") ?? old?.worker
        let keepsParts =
            old?.isBundle == true || arguments != given || worker != invocation.text("on")
        let signs = keepsParts ? try change.maySign(partsOf: change.current) : true

        let bundle = try change.currentBundle()
        let file = try JobFile(
            invocation.argument(1) ?? "", invocation, name: change.current.name, previous: bundle)
        let version = file.record(
            name: change.current.name, arguments: arguments, processes: 0, worker: worker)
        return try change.run(to: version, file.executable, signs: signs)
    }

    private static func runRollback(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let change = try VersionChange(.rollback, invocation)
        defer { change.downloads.remove() }

        guard let previous = change.current.previous else {
            throw CLIError(
                "job \(change.current.name) has no previous version; run millrace job upgrade "
                    + "with the file that it should run")
        }
        let signs = try change.maySign(partsOf: previous)
        return try change.run(to: previous, change.downloads.executable(of: previous), signs: signs)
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
