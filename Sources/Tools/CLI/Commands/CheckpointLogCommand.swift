internal import CommandIO
internal import Glibc
internal import MillraceAuth
internal import MillraceBase
internal import Server
internal import Synchronization

/// `millrace checkpoint-log`: the one-node log inside a PySpark checkpoint, for `EmbeddedLog`.
///
/// It prints `ready PORT PASSWORD`, and serves until its input closes. Any other line is the cause
/// of a failure.
enum CheckpointLogCommand {
    /// The node's first error message since it was last seen serving.
    private final class FirstError: Sendable {
        let text = Mutex<String?>(nil)
    }

    static let command = Command(
        path: ["checkpoint-log"], summary: "Serve the log of a PySpark checkpoint",
        flags: [Flag("dir", .directory, required: true, "Keep the log in this directory")],
        hasOutput: false, isHidden: true, run: run)

    /// The node of a program that was just killed needs a moment to stop.
    private static let lockTime = Duration.seconds(10)

    /// A small journal and frequent compaction keep the log near the size of the state.
    private static let fixedSettings = """
        node.id=1
        millrace.storage.format=true
        millrace.http.listener=
        millrace.shards=1
        millrace.disk.threads=2
        millrace.disk.min.free.bytes=0
        millrace.commit.marker.retention.ms=60000
        listeners=SASL_PLAINTEXT://127.0.0.1:0
        inter.broker.listener.name=SASL_PLAINTEXT
        sasl.enabled.mechanisms=PLAIN
        connections.max.idle.ms=-1
        millrace.journal.file.bytes=1048576
        log.roll.ms=600000
        log.index.size.max.bytes=262144
        log.segment.delete.delay.ms=0
        log.cleaner.backoff.ms=1000
        metadata.log.max.record.bytes.between.snapshots=262144
        transaction.state.log.num.partitions=1
        transaction.state.log.replication.factor=1
        transaction.state.log.min.isr=1
        transaction.state.log.segment.bytes=1048576
        """

    private static func run(_ invocation: Invocation) -> ExitCode {
        // A service manager signals all processes at once, but the query still has to commit.
        for number in [SIGTERM, SIGINT, SIGHUP] { signal(number, SIG_IGN) }
        setsid()

        // Paths through the working directory never lead into a new checkpoint of the same name.
        let directory = invocation.text("dir") ?? "."
        let process = SystemFiles.resolved("/proc/self") ?? "/proc/self"
        let root = "\(process)/cwd"

        do {
            try enter(directory)
            try serve(root)
            return .done
        } catch {
            Terminal.write(error.description.replacing(root, with: directory) + "\n")
            return .failed
        }
    }

    /// Makes the directory private, and locks it until the process exits.
    private static func enter(_ directory: String) throws(CommandError) {
        func failure() -> CommandError {
            CommandError(
                "cannot write \(directory): \(errorText(errno)); check its owner, "
                    + "and the free space of its disk")
        }

        umask(0o077)
        guard mkdir(directory, 0o700) == 0 || errno == EEXIST, chdir(directory) == 0 else {
            throw failure()
        }
        // A copy can have other permissions. Some file systems have none.
        chmod(".", 0o700)

        let lock = open("lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard lock >= 0 else { throw failure() }

        let deadline = ContinuousClock.now + lockTime
        while lockf(lock, F_TLOCK, 0) != 0 {
            guard errno == EAGAIN || errno == EACCES else { throw failure() }
            guard .now < deadline else {
                throw CommandError(
                    "another process is using it; stop that process, or give each query its own "
                        + "checkpointLocation")
            }
            poll(nil, 0, 20)
        }
    }

    private static func serve(_ root: String) throws(CommandError) {
        let password = Crypto.randomBytes(24).map { String($0, radix: 16) }.joined()
        let own = [
            "log.dirs=\(root)/data",
            "listener.name.sasl_plaintext.plain.sasl.jaas.config="
                + "org.apache.kafka.common.security.plain.PlainLoginModule required "
                + "user_query=\"\(password)\";",
        ]
        let settings = try SettingsLoader.load(
            path: nil, environment: [:],
            overrides: fixedSettings.split(separator: "\n").map(String.init) + own)

        let firstError = FirstError()
        let sink = LogSink(level: .error, format: .text) { line in
            let text = String(decoding: line.prefix { $0 != 10 }, as: UTF8.self)
            firstError.text.withLock { $0 = $0 ?? text }
        }
        let node = try NodeProcess(settings, version: Millrace.version, sink: sink)
        defer { _ = node.stop() }

        guard try wait(for: node, firstError, untilServing: true) else { return }
        Terminal.write("ready \(node.listeners[0].port) \(password)\n")
        _ = try wait(for: node, firstError, untilServing: false)
    }

    /// - Returns: false once the input has closed.
    /// - Throws: if the node has reported an error, and does not recover.
    private static func wait(
        for node: NodeProcess, _ firstError: FirstError, untilServing: Bool
    ) throws(CommandError) -> Bool {
        let timeout = Duration.seconds(untilServing ? 10 : 2)
        var healthyAt = ContinuousClock.now
        var input = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)

        while poll(&input, 1, untilServing ? 2 : 1000) <= 0 {
            let cause = firstError.text.withLock { $0 }
            let isServing = node.isServing
            if isServing, cause != nil { firstError.text.withLock { $0 = nil } }
            if isServing, untilServing { return true }
            if isServing || cause == nil { healthyAt = .now }

            if let cause, .now - healthyAt > timeout {
                throw CommandError(
                    "\(cause); check the disk and its free space, and start the query again")
            }
        }
        return false
    }
}
