internal import MillraceBase
internal import MillraceClient
internal import MillraceConfig
internal import MillraceNet
internal import PeerSockets

/// A process that the worker has started.
struct LaunchedProcess {
    /// The key of the job's record.
    let job: String
    let process: ChildProcess
    /// The name of the process's Python environment, if the job has requirements.
    let environment: String?
    /// Nil for the upgrade check of an executable or a script, which opens no connector.
    let secrets: SecretCopies?
    /// Nil if the process does not log in with a token.
    let login: (token: JobToken, copy: SecretCopies)?

    static let tokenFileName = "token"

    /// Gives the process its current token and secrets.
    func refresh(log: Log) {
        Self.refresh(secrets, of: job, log: log)
        guard let login else { return }
        do throws(PoolError) {
            try login.copy.put(login.token.fileContents, as: Self.tokenFileName)
        } catch {
            log.warn(
                "cannot write a job's new token", code: "worker.token", about: job,
                ["job": "\(job)", "cause": "\(error)"])
        }
    }

    /// Brings the process's copies of its secrets up to date, and logs new problems.
    static func refresh(_ secrets: SecretCopies?, of job: String, log: Log) {
        for problem in secrets?.refresh() ?? [] {
            log.warn(
                "cannot copy a secret of a job; any previous copy stays in use",
                code: "worker.secret", ["job": "\(job)", "cause": "\(problem)"])
        }
    }
}

/// Starts job processes with their arguments, environment and directories.
struct JobLauncher {
    let settings: WorkerSettings
    /// The worker's own connection settings.
    let client: ClientSettings
    let jobLogin: JobLogin?
    /// Nil if jobs run as the worker's user.
    let users: JobUsers?
    /// Nil without a pool key.
    let port: WorkerPort?
    let memory: MemoryWatch?
    let executables: ExecutableFolder
    let states: StateDirectories
    var environments: PythonEnvironments
    let log: Log
    let post: @Sendable (WorkerProcess.Event) -> Void

    /// Starts a process. Its exit is posted once, also if it cannot start.
    func start(
        _ number: Int, _ record: JobRecord, isExecutor: Bool, token: JobToken?,
        environment: String?, output tail: LogTail
    ) -> LaunchedProcess? {
        var login: (token: JobToken, copy: SecretCopies)?
        let folder: JobFolder
        let secrets: SecretCopies?
        var state: String?
        var command: [String] = []
        let user: JobUser?
        let path = runPath(number, record)
        do throws(PoolError) {
            try requireDiskSpace()
            try requireIsolation(of: record)
            if record.isBundle {
                command = [try sqlProgram(), record.isProgram ? "spark-job" : "job-run"]
            }
            user = try users?.user(of: record.name)
            let owner = user.map { (user: $0.user, group: $0.group) }
            folder = try self.folder(number, record, for: user)
            if record.check == nil { state = try states.prepare(record.name, owner: owner) }
            // The check of an upgrade needs secrets too, because it connects to the job's tables.
            let source = "\(settings.secretsDirectory)/\(record.name)"
            secrets = try SecretCopies(of: source, at: "\(path)/secrets", owner: owner) {
                if $0 != Self.unverifiedVariable { tail.hide($1) }
            }
            if let token {
                let copy = try SecretCopies(of: nil, at: "\(path)/login", owner: owner) {
                    tail.hide($1)
                }
                try copy.put(token.fileContents, as: LaunchedProcess.tokenFileName)
                login = (token, copy)
            }
        } catch {
            token?.revoke()
            SystemFiles.remove(path)
            // Unlike other obstacles, a full disk is checked again.
            let isFull = Self.diskProblem(of: settings) != nil
            post(isFull ? .ended(number, "\(error)") : .cannotStart(number, "\(error)"))
            return nil
        }
        log.info("starting job process", ["job": "\(record.key)", "process": LogValue(number)])
        var plan = plan(number, record, folder, command: command + [folder.executable])
        plan.user = user
        // Executables of older versions reject flags that they do not know.
        plan.environment["MILLRACE_STATE_DIR"] = state
        plan.environment["MILLRACE_JOB_ENVIRONMENT"] = environment.map {
            "\(environments.path)/\($0)"
        }
        plan.environment["MILLRACE_SECRETS_DIR"] = secrets?.path
        plan.environment["MILLRACE_SECRETS_ORIGIN"] = "\(settings.secretsDirectory)/\(record.name)"
        if record.hasExecutors { addRole(to: &plan, of: record, isExecutor: isExecutor) }
        if let copy = login?.copy, let jobLogin {
            let file = "\(copy.path)/\(LaunchedProcess.tokenFileName)"
            plan.environment.merge(jobLogin.environment(tokenFile: file)) { $1 }
        }
        LaunchedProcess.refresh(secrets, of: record.key, log: log)
        plan.environment[Self.unverifiedVariable] = unverifiedDatabases(secrets)
        let python = plan.environment["MILLRACE_JOB_ENVIRONMENT"]
        plan = isolated(plan, allowing: [folder.path, state, python])
        let process = run(plan, as: number, of: record, output: tail) {
            token?.revoke()
            secrets?.remove()
            folder.remove()
        }
        return LaunchedProcess(
            job: record.key, process: process, environment: environment, secrets: secrets,
            login: login)
    }

    /// - Parameter cleanUp: Runs before the exit is posted.
    private func run(
        _ plan: ChildPlan, as number: Int, of record: JobRecord, output tail: LogTail,
        cleanUp: @escaping @Sendable () -> Void
    ) -> ChildProcess {
        let kernelKills = ExitCause.kernelKills()
        return ChildProcess(plan, lines: { tail.add($0, of: number) }) {
            [log, post, settings] exit in
            var context = ExitCause.Context(
                memoryMax: settings.memoryMax, isProgram: record.isProgram,
                hasKernelKilled: ExitCause.kernelKills() > kernelKills)
            if !exit.isOrderly { context.diskProblem = Self.diskProblem(of: settings) }

            cleanUp()
            let how = tail.end(of: number, exit, in: context)
            log.info(
                "job process exited",
                ["job": "\(record.key)", "process": LogValue(number), "how": "\(how)"])
            post(Self.event(for: exit, how, of: number, record))
        }
    }

    private func runPath(_ number: Int, _ record: JobRecord) -> String {
        "\(settings.directory)/run/\(record.key)-\(number)"
    }

    func folder(
        _ number: Int, _ record: JobRecord, for user: JobUser?
    ) throws(PoolError) -> JobFolder {
        try JobFolder(
            runPath(number, record), for: user, executable: executables.file(record.executable))
    }

    private static let unverifiedVariable = "MILLRACE_UNVERIFIED_DATABASES"

    /// The hosts that the worker lists, and those in the job's secret of the variable's name.
    private func unverifiedDatabases(_ secrets: SecretCopies?) -> String? {
        let lists = [
            settings.unverifiedDatabases, ProcessEnvironment.variables()[Self.unverifiedVariable],
            secrets?.value(of: Self.unverifiedVariable).map { String(decoding: $0, as: UTF8.self) },
        ]
        let hosts = lists.flatMap { $0?.split { $0.isWhitespace || $0 == "\u{FEFF}" } ?? [] }
        return hosts.isEmpty ? nil : hosts.joined(separator: ",")
    }

    private func addRole(to plan: inout ChildPlan, of record: JobRecord, isExecutor: Bool) {
        plan.environment["MILLRACE_JOB_PROCESSES"] = "\(record.processes)"
        plan.environment["MILLRACE_JOB_ROLE"] = isExecutor ? "executor" : "driver"
        plan.peers = port.map { ($0.poolKey.key(ofJob: record.name), $0.router) }
    }

    /// What the exit of a process means for its job.
    private static func event(
        for exit: ProcessExit, _ how: String, of number: Int, _ record: JobRecord
    ) -> WorkerProcess.Event {
        if exit == .code(0), record.check != nil || record.stopsAtEnd {
            return .finished(number, failure: nil)
        }
        if ExitCause.dependsOnHost(exit, how, hasExecutors: record.hasExecutors) {
            return .cannotStart(number, how)
        }
        return record.check == nil ? .ended(number, how) : .finished(number, failure: how)
    }

    /// Nil unless the worker's directory lacks the space that any job needs.
    private static func diskProblem(of settings: WorkerSettings) -> String? {
        guard DiskProbe.isFull(settings.directory, bytes: 4 << 20) else { return nil }
        return "the disk of \(settings.directory) on worker \(settings.name) is full; free space "
            + "there, or change millrace.worker.dir"
    }

    func requireDiskSpace() throws(PoolError) {
        if let problem = Self.diskProblem(of: settings) { throw PoolError(problem) }
    }

    func sqlProgram() throws(PoolError) -> String {
        let path = try SQLProgram.path()
        guard let user = users?.account, (try? JobFolder.checkWay(to: path, for: user)) == nil
        else { return path }
        throw PoolError(
            "the job user \(user.name) cannot access \(path): install millrace and millrace-sql in "
                + "a directory that all users can read")
    }

    /// The variables of every process that works in `folder`.
    func variables(in folder: JobFolder) -> [String: String] {
        let own = ProcessEnvironment.variables()
        // A job finds the worker's Python. A relative entry would refer to the job's directory.
        let inherited = (own["PATH"] ?? "").split(separator: ":").filter { $0.hasPrefix("/") }
        let standard: [Substring] = ["/usr/local/bin", "/usr/bin", "/bin"]
        let path = inherited + standard.filter { !inherited.contains($0) }
        var variables = [
            "PATH": path.joined(separator: ":"), "LANG": "C.UTF-8", "HOME": folder.path,
            "TMPDIR": folder.path, "SWIFT_BACKTRACE": ExitCause.backtraceSettings,
            "MILLRACE_WORKER": settings.name,
        ]
        // A job's user id has no account in which libraries could find a name.
        for name in ["USER", "LOGNAME", "PGUSER", "HADOOP_USER_NAME"] {
            variables[name] = users?.account.name
        }
        variables["MILLRACE_PYTHON_ASSETS"] = own["MILLRACE_PYTHON_ASSETS"]
        return variables
    }

    private func plan(
        _ number: Int, _ record: JobRecord, _ folder: JobFolder, command: [String]
    ) -> ChildPlan {
        var arguments =
            (record.check.map { ["upgrade"] + $0 } ?? ["run"]) + ["--name", record.name]
        var environment = variables(in: folder)
        environment["MILLRACE_BOOTSTRAP_SERVER"] = client.knownServers
        environment["MILLRACE_SCRATCH_DIR"] = folder.scratch
        environment[OutputRules.variable] = OutputRules.text(
            for: record, in: folder, workerDirectory: settings.directory)
        if record.worker != nil { environment["MILLRACE_JOB_PINNED"] = "true" }
        if settings.usesServiceAccount {
            environment["MILLRACE_GCP_SERVICE_ACCOUNT"] = "true"
            environment["GCE_METADATA_HOST"] = ProcessEnvironment.variables()["GCE_METADATA_HOST"]
        }
        if settings.hasTLS {
            let files = settings.ofJobs
            if let authority = files.authority {
                environment["MILLRACE_CA"] = authority
            } else {
                arguments.append("--tls")
            }
            if let certificate = files.certificate, let key = files.key {
                arguments += ["--cert", certificate, "--key", key]
            }
        }
        if record.isProgram {
            arguments += record.lanes.map { ["--lanes", "\($0)"] } ?? []
            if record.previous != nil { arguments += ["--upgraded", "true"] }
            arguments += ["--submitted", "\(record.submitted)", "--"]
        }
        return ChildPlan(
            program: command[0], arguments: command.dropFirst() + arguments + record.arguments,
            environment: environment, directory: folder.path,
            memory: memory, processors: settings.processors,
            firstProcessor: number * settings.processors)
    }
}
