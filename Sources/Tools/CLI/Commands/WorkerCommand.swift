internal import CommandIO
internal import Glibc
internal import MillraceBase
internal import Server
internal import Settings
internal import Workers

/// `millrace worker`: runs jobs of the pool, in this process.
enum WorkerCommand {
    static let command = Command(
        path: ["worker"], summary: "Run a worker, which executes submitted jobs",
        details: """
            Runs a share of the jobs from millrace job submit and logs to standard error. On
            SIGTERM or SIGINT, the worker exits after its job processes have handed over their
            work. SIGHUP reloads the TLS certificates.

              millrace worker --config /etc/millrace/worker.properties
            """,
        flags: [
            Flag("config", short: "c", .file, "Read settings from this worker.properties file"),
            Flag(
                "override", .text("KEY=VALUE"), repeated: true, "Override a setting from the file"),
        ], hasOutput: false, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        ServiceSignals.surviveHangup()
        let settings = try load(invocation)
        let signals = ServiceSignals()
        let systemd = SystemdNotifier()
        let sink = LogSink(level: settings.logLevel, format: settings.logFormat)
        sink.logger("worker").warn(settings: settings.warnings)
        let worker = try attempt { try WorkerProcess(settings, log: sink.logger("worker")) }
        // The worker may start before its cluster, so readiness does not wait for a connection.
        systemd?.send("READY=1")
        let ended = Task.detached { () -> PoolError? in
            do throws(PoolError) { try await worker.run() } catch {
                // Nobody else would wake the main thread.
                kill(getpid(), SIGTERM)
                return error
            }
            return nil
        }
        _ = signals.awaitStop(log: sink.logger("worker"))
        worker.stop()
        // A second signal ends it at once, and with it what runs here.
        signals.unblock()
        let failure = try blocking { await ended.value }
        if let failure { throw CLIError(failure.description) }
        return .done
    }

    private static func load(_ invocation: Invocation) throws(CLIError) -> WorkerSettings {
        try attempt {
            try WorkerSettings(
                file: invocation.text("config").map { try SettingsLoader.file(at: $0) },
                overrides: invocation.all("override"), environment: SettingsLoader.environment())
        }
    }
}
