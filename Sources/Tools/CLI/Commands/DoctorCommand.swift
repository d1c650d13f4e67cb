internal import CommandIO
internal import Dispatch
internal import Glibc
internal import MillraceClient
internal import Operations

/// `millrace doctor`: checks a cluster from this host.
enum DoctorCommand {
    static let command = Command(
        path: ["doctor"], summary: "Check that a client on this host can use a cluster",
        details: """
            Checks name resolution, every bootstrap and advertised address, TLS, the login, the
            brokers' clocks and a group coordinator. It writes one record to each broker and reads
            it back, in a scratch topic that it deletes afterwards. It also warns if workers
            cannot reach each other's port.

            Prints the first failure with its fix, or settings for kafka-python, librdkafka and
            Java. The settings read secrets from environment variables. --timeout bounds the whole
            run. The exit code is 3 if an address is unreachable, 4 if a login or a permission is
            refused, and 2 if another check fails.
            """,
        flags: [
            Flag(
                "topic", .text("NAME"),
                "Write the test records to this existing topic, where they stay and consumers see "
                    + "them (default: a scratch topic)"),
            Flag(
                "group", .text("NAME"),
                "Check the coordinator of this group, without joining it (default: an unused group)"
            ),
        ], isClient: true, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let deadline = ContinuousClock.now + invocation.timeout
        for name in ["topic", "group"] where invocation.text(name) == "" {
            throw .usage("--\(name) requires a name")
        }
        let settings = try settings(invocation)
        var doctor = Doctor(settings: settings, timeout: max(.zero, deadline - .now))
        doctor.topic = invocation.text("topic")
        doctor.group = invocation.text("group")
        let isText = invocation.output != .json
        Interrupt.watch()
        // If the terminal closes, the run continues and deletes its scratch topic.
        signal(SIGHUP, SIG_IGN)
        let report = try perform { [doctor] in
            await doctor.run(isInterrupted: { Interrupt.isSet }) { if isText { write($0) } }
        }
        if !isText {
            invocation.write(report.json)
        } else if !report.snippets.isEmpty {
            Terminal.write("\nNo check failed. Settings for other clients:\n")
            for snippet in report.snippets { Terminal.write("\n" + snippet.code) }
        }
        guard !report.isInterrupted else { return .interrupted }
        switch report.failureKind {
        case nil: return .done
        case .invalid: return .usage
        case .unreachable: return .unreachable
        case .denied: return .denied
        case .failed, .rejected, .notFound: return .unhealthy
        }
    }

    /// Reads the settings within the timeout: a password file can be a pipe without a writer.
    private static func settings(_ invocation: Invocation) throws(CLIError) -> ClientSettings {
        let watchdog = DispatchWorkItem {
            Terminal.error(
                "timed out reading a settings or password file: check the connection flags")
            _exit(ExitCode.unreachable.rawValue)
        }
        let milliseconds = max(100, Int(invocation.timeout.milliseconds))
        DispatchQueue.global().asyncAfter(
            deadline: .now() + .milliseconds(milliseconds), execute: watchdog)
        defer { watchdog.cancel() }
        return try invocation.clientSettings()
    }

    /// Ignores write errors. `Terminal.write` exits at a closed pipe, which would leave the scratch
    /// topic behind. A finding's texts are already escaped.
    static func write(_ finding: DoctorFinding) {
        func line(_ status: String, _ label: String, _ text: String) -> String {
            let columns = [(status, 9), (label, 13)].map { word, width in
                word + String(repeating: " ", count: max(1, width - word.count))
            }
            return columns.joined() + text + "\n"
        }
        let status = finding.status == .failed ? "FAILED" : finding.status.rawValue
        let text =
            line(status, finding.check.rawValue, finding.message)
            + (finding.fix.map { line("", "fix:", $0) } ?? "")
        _ = Glibc.write(STDOUT_FILENO, text, text.utf8.count)
    }
}
