@preconcurrency internal import Glibc
internal import MillraceBase
internal import QueryHost
internal import SparkWire
internal import Synchronization

/// Runs the check of `job upgrade` for an edited program that `job submit` has deployed.
///
/// Only a run that sees all queries can tell a new unnamed query from an edited one. Other failures
/// of the check are ignored, because the program reports them itself and loses nothing by them.
final class ResubmissionCheck: Sendable {
    /// The variables that give this process its role and its state.
    private static let ownVariables = [
        "MILLRACE_SPARK_LINK", "MILLRACE_JOB_ROLE", "MILLRACE_JOB_PROCESSES", "MILLRACE_STATE_DIR",
    ]

    private let directory: String
    private let result = Mutex<Result<Void, SparkError>?>(nil)

    /// - Parameter directory: Where the check unpacks its own copy of the bundle.
    init(directory: String) { self.directory = directory }

    /// Runs the check once, and repeats its refusal in later calls.
    func requireUnambiguousQueries() throws(SparkError) {
        let outcome = result.withLock { result in
            let outcome = result ?? Result { () throws(SparkError) in try run() }
            result = outcome
            return outcome
        }
        try outcome.get()
    }

    private func run() throws(SparkError) {
        Console.note(
            "the program has changed, so a second run of it matches its queries with their "
                + "checkpoints; that run writes nothing through Spark's API")

        let log = directory + ".log"
        let process = try spawn(writingErrorsTo: log)
        let status = ProcessStart.wait(for: process) ?? 0
        guard status != 0 else { return }

        if let refusal = Self.lastRefusal(in: log) { throw SparkError(.analysis, refusal) }
        let signalNumber = status & 0x7f
        if signalNumber != 0 { throw Self.failure("it was killed by signal \(signalNumber)") }
    }

    /// Repeats this process's `spark-job BUNDLE run ...` with `upgrade`.
    private func spawn(writingErrorsTo log: String) throws(SparkError) -> pid_t {
        guard mkdir(directory, 0o700) == 0 else {
            throw Self.failure("\(directory): \(errorText(errno))")
        }

        let own = CommandLine.arguments
        var words = ["env", "-C", directory] + Self.ownVariables.flatMap { ["-u", $0] }
        words += own.prefix(3) + ["upgrade"] + own.dropFirst(4)
        var start = ProcessStart(
            words,
            descriptors: [
                (STDOUT_FILENO, .nothing), (STDERR_FILENO, .file(log, flags: O_WRONLY | O_CREAT)),
            ])
        // The server blocks the signals that end a program.
        start.blockedSignals = []
        guard let process = start.spawn() else { throw Self.failure(errorText(errno)) }
        return process
    }

    private static func lastRefusal(in log: String) -> String? {
        SystemFiles.lines(of: log).reversed().lazy
            .compactMap { $0.firstMatch(of: /\[AMBIGUOUS_CHECKPOINT\].*/).map { String($0.0) } }
            .first
    }

    private static func failure(_ cause: String) -> SparkError {
        SparkError(
            .runtime,
            "cannot check the edited program (\(cause)); deploy it with millrace job upgrade")
    }
}
