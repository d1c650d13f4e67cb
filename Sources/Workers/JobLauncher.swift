internal import MillraceBase

/// Starts job processes with their arguments, environment and directories.
struct JobLauncher {
    let settings: WorkerSettings
    let user: JobUser?
    let executables: ExecutableFolder
    let states: StateDirectories
    let log: Log
    let post: @Sendable (WorkerProcess.Event) -> Void

    /// Starts a process. Its exit is posted once, also if it cannot start.
    func start(_ number: Int, _ record: JobRecord, output tail: LogTail) -> ChildProcess? {
        let folder: JobFolder
        var state: String?
        do throws(PoolError) {
            if record.check == nil {
                state = try states.prepare(record.name, owner: user.map { ($0.user, $0.group) })
            }
            folder = try JobFolder("\(settings.directory)/run/\(record.key)-\(number)", for: user)
        } catch {
            post(.ended(number, "\(error)"))
            return nil
        }
        log.info("starting job process", ["job": "\(record.key)", "process": LogValue(number)])
        let (log, post, memoryMax) = (log, post, settings.memoryMax)
        var plan = plan(number, record, folder)
        // Executables of older versions reject flags that they do not know.
        plan.environment["MILLRACE_STATE_DIR"] = state
        return ChildProcess(plan, lines: { tail.add($0, of: number) }) { exit in
            folder.remove()
            let how = tail.end(of: number, exit, memoryMax: memoryMax)
            log.info(
                "job process exited",
                ["job": "\(record.key)", "process": LogValue(number), "how": "\(how)"])
            if exit == .code(0), record.check != nil || record.stopsAtEnd {
                post(.finished(number, failure: nil))
            } else {
                post(record.check == nil ? .ended(number, how) : .finished(number, failure: how))
            }
        }
    }

    private func plan(_ number: Int, _ record: JobRecord, _ folder: JobFolder) -> ChildPlan {
        var arguments =
            (record.check.map { ["upgrade"] + $0 } ?? ["run"]) + ["--name", record.name]
        var environment = [
            "PATH": "/usr/local/bin:/usr/bin:/bin", "LANG": "C.UTF-8", "HOME": folder.path,
            "TMPDIR": folder.path, "MILLRACE_BOOTSTRAP_SERVER": settings.bootstrap,
            "SWIFT_BACKTRACE": ExitCause.backtraceSettings,
        ]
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
        return ChildPlan(
            program: executables.file(record.executable), arguments: arguments + record.arguments,
            environment: environment, directory: folder.path, user: user,
            memoryMax: settings.memoryMax, processors: settings.processors,
            firstProcessor: number * settings.processors)
    }
}
