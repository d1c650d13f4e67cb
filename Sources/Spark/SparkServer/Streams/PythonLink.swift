@preconcurrency internal import Glibc
internal import MillraceBase
internal import SQLPython
internal import SparkWire

/// The socket between the server and a Python client. _millrace/spark/link.py describes the
/// messages.
struct PythonLink: Sendable {
    let descriptor: Int32

    /// Two connected sockets, which are closed on exec.
    static func pair() throws(SparkError) -> (server: PythonLink, python: PythonLink) {
        var ends: [Int32] = [-1, -1]
        let kind = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
        guard socketpair(AF_UNIX, kind, 0, &ends) == 0 else {
            throw .system("cannot create a socket", errno)
        }
        return (PythonLink(descriptor: ends[0]), PythonLink(descriptor: ends[1]))
    }

    static func describe(_ failure: PythonLauncher.Failure, python: String) -> SparkError {
        switch failure {
        case .setup(let message): SparkError(.python, message)
        case .interpreter(let error): Self.failure(starting: python, error: error)
        }
    }

    private static func failure(starting python: String, error: Int32) -> SparkError {
        let user = getpwuid(geteuid()).map { String(cString: $0.pointee.pw_name) } ?? "\(geteuid())"
        let cause =
            error == EACCES
            ? "the user \(user) may not run it; in a directory that this user can read,"
            : "\(errorText(error));"
        return SparkError(
            .python,
            "cannot start \(python): \(cause) install Python 3 and the "
                + "client (apt install python3-venv; python3 -m venv venv; venv/bin/pip install "
                + "pyspark-client), and select the interpreter with --python")
    }

    /// Repeats this process's command line in a child that inherits this socket and has no standard
    /// input.
    /// - Parameter shielded: signals that the process never receives.
    /// - Returns: its process id, or nil with the cause in `errno`.
    func spawnServer(shielded: [Int32]) -> pid_t? {
        var start = ProcessStart(
            CommandLine.arguments,
            descriptors: [(descriptor, .copy(descriptor)), (STDIN_FILENO, .nothing)])
        start.blockedSignals = shielded
        return start.spawn()
    }

    /// A failed write is not reported: the next read finds that the process has exited.
    func send(_ message: some Collection<UInt8>) {
        _ = SystemFiles.write(Array(message.count.padded(10).utf8) + message, to: descriptor)
    }

    func send(list: [String]) { send(list.joined(separator: "\0").utf8) }

    /// Sends a line that replaces the previous one. It is dropped if the process does not read.
    func offer(fields: [String]) {
        let space = UInt8(ascii: " ")
        let tab = UInt8(ascii: "\t")
        let newline = UInt8(ascii: "\n")
        let printable = fields.map { $0.utf8.map { max($0, space) } }
        let line = Array(printable.joined(separator: [tab])) + [newline]
        _ = Glibc.send(descriptor, line, line.count, Int32(MSG_DONTWAIT | MSG_NOSIGNAL))
    }

    /// - Returns: nil after the timeout, and no bytes if the other side has closed the socket.
    func receive(timeoutMilliseconds: Int32) -> [UInt8]? {
        var entry = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        guard poll(&entry, 1, timeoutMilliseconds) > 0 else { return nil }
        var bytes = [UInt8](repeating: 0, count: 1 << 14)
        let count = read(descriptor, &bytes, bytes.count)
        return Array(bytes.prefix(max(count, 0)))
    }
}
