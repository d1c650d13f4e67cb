@preconcurrency internal import Glibc
internal import MillraceBase
internal import MillraceClient
internal import SQLValues
internal import SparkWire

/// The one-node log inside a checkpoint's directory.
///
/// `millrace checkpoint-log` serves it in a child process. That ends when its socket closes, so it
/// never outlives this process.
final class EmbeddedLog: Sendable {
    private struct State {
        /// Open while the child runs.
        var channel: Int32?
        var login: (port: Substring, password: Substring)?
        var failure: String?
        var isClosing = false
    }

    /// Readers of files skip a name with an underscore.
    private static let directoryName = "_millrace-log"

    private let checkpoint: String
    private let mustExist: Bool
    private let onFailure: @Sendable () -> Void
    private let state = Monitor(State())

    /// - Parameter onFailure: Is called if the running log ends before `close`.
    init(in location: CheckpointLocation, onFailure: @escaping @Sendable () -> Void) {
        checkpoint = location.name
        mustExist = location.file.cluster != nil
        self.onFailure = onFailure
    }

    /// A name that differs between the copies of a checkpoint; nil if it has no log.
    static func identity(in checkpoint: String) -> String? {
        var status = stat()
        let path = "\(checkpoint)/\(directoryName)/data/meta.properties"
        guard stat(path, &status) == 0 else { return nil }
        return "\(status.st_ctim.tv_sec)-\(status.st_ctim.tv_nsec)-\(status.st_ino)"
    }

    /// Why the log has ended.
    var failure: SparkError? { state.read(\.failure).map(error) }

    /// Starts the log, and waits until it serves.
    func start() throws -> ClientSettings {
        if mustExist, Self.identity(in: checkpoint) == nil, errno == ENOENT {
            throw error(
                "its directory \(Self.directoryName) is missing or incomplete; copy the whole "
                    + "checkpoint, or to start over, delete \(checkpoint)")
        }

        let (process, channel) = try spawn()
        state.update { $0.channel = channel }
        let code = startThread("checkpoint-log", stackBytes: 256 << 10) { [self] in
            watch(process, channel)
        }
        if code != 0 {
            shutdown(channel, Int32(SHUT_WR))
            watch(process, channel)
            throw systemError("cannot start a thread", code)
        }

        state.wait { $0.login != nil || $0.channel == nil ? () : nil }
        guard let login = state.read(\.login) else { throw failure ?? error("it was closed") }

        let security = [
            "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
            "sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule required "
                + "username=\"query\" password=\"\(login.password)\";",
        ]
        return try ClientSettings(
            servers: "127.0.0.1:\(login.port)", properties: security, flags: ConnectionFlags())
    }

    /// Returns when the directory can be copied, deleted or opened again.
    func close() {
        state.update {
            $0.isClosing = true
            if let channel = $0.channel { shutdown(channel, Int32(SHUT_WR)) }
        }
        state.wait { $0.channel == nil ? () : nil }
    }

    /// Reads the child's lines until it exits.
    private func watch(_ process: pid_t, _ channel: Int32) {
        var cause = "the process of its log has ended; start the query again to continue"
        while let line = Self.readLine(channel) {
            let words = line.split(separator: " ")
            if words.count == 3, words[0] == "ready" {
                state.update { $0.login = (words[1], words[2]) }
            } else {
                cause = line
            }
        }
        ProcessStart.wait(for: process)

        let wasRunning = state.update { state in
            Glibc.close(channel)
            state.channel = nil
            if !state.isClosing { state.failure = cause }
            return state.login != nil && !state.isClosing
        }
        if wasRunning { onFailure() }
    }

    private static func readLine(_ channel: Int32) -> String? {
        var line: [UInt8] = []
        while true {
            var byte: UInt8 = 0
            let count = read(channel, &byte, 1)
            if count < 0, errno == EINTR { continue }
            guard count == 1 else { return nil }
            guard byte != UInt8(ascii: "\n") else { return String(decoding: line, as: UTF8.self) }
            line.append(byte)
        }
    }

    private func spawn() throws(SparkError) -> (process: pid_t, channel: Int32) {
        var ends: [Int32] = [-1, -1]
        guard
            socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends) == 0
        else { throw systemError("cannot create a socket", errno) }
        defer { Glibc.close(ends[1]) }

        let program = Self.program
        let start = ProcessStart(
            [program, "checkpoint-log", "--dir=\(checkpoint)/\(Self.directoryName)"],
            descriptors: [(STDIN_FILENO, .copy(ends[1])), (STDOUT_FILENO, .copy(ends[1]))])
        guard let process = start.spawn() else {
            let code = errno
            Glibc.close(ends[0])
            throw systemError("cannot start \(program)", code)
        }
        return (process, ends[0])
    }

    /// The `millrace` beside this executable, which an upgrade may have replaced.
    private static var program: String { SystemFiles.executableDirectory + "/millrace" }

    private func systemError(_ action: String, _ code: Int32) -> SparkError {
        error("\(action): \(errorText(code))")
    }

    private func error(_ cause: String) -> SparkError {
        SparkError(.runtime, "cannot use the checkpoint \(checkpoint): \(cause)")
    }
}
