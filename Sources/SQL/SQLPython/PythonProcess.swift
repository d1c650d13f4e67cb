internal import CMillrace
@preconcurrency internal import Glibc
internal import MillraceBase
internal import SQLEngine
internal import SQLValues

/// A child process that serves function calls. _millrace/functions/channel.py describes the
/// protocol.
final class PythonProcess {
    private static let responseBytesMax = 5 << 28
    /// Half of this process's memory.
    private static let responseBytesFitting = 2 * QuerySettings().resources.memoryBytes
    private static let sqlTimeout =
        environmentVariable("MILLRACE_PYTHON_TIMEOUT").flatMap { Int($0) }
        .map { min(max($0, 1), 86_400) } ?? 60

    /// How many seconds one request may take. As in Spark, a pickled function has no limit.
    private let timeout: Int
    private let isSpark: Bool
    /// When the current request times out.
    private var deadline = ContinuousClock.now
    /// Ends the wait for a response, and kills the process.
    var isCancelled: () -> Bool = { false }
    private let id: pid_t
    /// Sockets, because a write to a pipe raises SIGPIPE if the child has exited.
    private let channel: Int32
    private let lifeline: Int32
    private var status: Int32?

    /// - Parameter role: Replaces that of the runtime's functions. Its requests have no timeout.
    init(_ runtime: PythonRuntime, role: PythonLauncher.Role? = nil) throws(PythonFailure) {
        var data: [Int32] = [-1, -1]
        var life: [Int32] = [-1, -1]
        let kind = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
        defer { for descriptor in [data[1], life[1]] { close(descriptor) } }
        let launcher = PythonLauncher(
            runtime.executable, role: role ?? (runtime.isSpark ? .udf : .sql),
            arguments: runtime.isSpark ? [] : [runtime.directory] + runtime.files)
        let process: pid_t
        do throws(PythonLauncher.Failure) {
            guard socketpair(AF_UNIX, kind, 0, &data) == 0, socketpair(AF_UNIX, kind, 0, &life) == 0
            else { throw .interpreter(errno) }
            process = try launcher.spawn(descriptors: [data[1], life[1]])
        } catch {
            for descriptor in [data[0], life[0]] { close(descriptor) }
            throw Self.describe(error, of: runtime)
        }
        id = process
        channel = data[0]
        lifeline = life[0]
        isSpark = runtime.isSpark
        timeout = runtime.isSpark || role != nil ? Int(Int32.max) : Self.sqlTimeout
    }

    deinit {
        // An idle process exits at the end of its input, and flushes its files on the way.
        close(channel)
        stop(afterMilliseconds: 200)
        close(lifeline)
    }

    /// How the process has ended; nil while it runs.
    var exitFailure: PythonFailure? { status.map { Self.describe(status: $0) } }

    /// Whether an idle process has exited or written something, and so cannot take a request.
    var isBroken: Bool {
        var entry = pollfd(fd: channel, events: Int16(POLLIN), revents: 0)
        return status != nil || poll(&entry, 1, 0) > 0
    }

    func kill() { stop(afterMilliseconds: 0) }

    private static func describe(status: Int32) -> PythonFailure {
        let signal = status & 0x7F
        guard signal != 0 else {
            return PythonFailure("the Python process exited with code \(status >> 8 & 0xFF)")
        }
        // The kernel kills at a cgroup's limit, a worker sends SIGXCPU at its own,
        // and C++ aborts after a failed allocation.
        return PythonFailure(
            "the Python process was killed by signal \(signal)",
            [SIGKILL, SIGXCPU, SIGABRT].contains(signal) ? .memory : .other)
    }

    private static func describe(
        _ failure: PythonLauncher.Failure, of runtime: PythonRuntime
    ) -> PythonFailure {
        switch failure {
        case .setup(let message): return PythonFailure(message)
        case .interpreter(let error):
            let setting = runtime.isSpark ? "--python" : "'python.executable'"
            return PythonFailure(
                "cannot start '\(runtime.executable)': \(errorText(error)); "
                    + "install Python 3, or set \(setting) to an interpreter that this user may run"
            )
        }
    }

    /// Imports a function. Requests refer to the loaded functions by number, starting at 0.
    /// - Parameter types: the tokens of the types that the calls will pass.
    func load(
        _ path: String, types: [String] = []
    ) throws(PythonFailure) -> (signature: PythonSignature, files: [String]) {
        let request = ValueWriter()
        Self.begin(request, "L")
        for byte in ([path] + types).joined(separator: "\0").utf8 { request.append(byte: byte) }
        let parts = try send(request).dropFirst().split(separator: 0).map {
            String(decoding: $0, as: UTF8.self)
        }
        return (PythonSignature(parts.first ?? ""), Array(parts.dropFirst()))
    }

    /// Starts a request, with room for its length.
    static func begin(_ request: ValueWriter, _ operation: Unicode.Scalar) {
        request.reset().append(fixed: UInt32(0))
        request.append(byte: UInt8(ascii: operation))
    }

    /// Sends a request that `begin` has started, and waits for the response.
    func send(_ request: ValueWriter) throws(PythonFailure) -> [UInt8] {
        try post(request)
        return try receive()
    }

    /// Sends a request that `begin` has started.
    func post(_ request: ValueWriter) throws(PythonFailure) {
        guard let length = UInt32(exactly: request.count - 4) else {
            throw PythonFailure("the arguments of one batch exceed 4 GiB")
        }
        UnsafeMutableRawPointer(mutating: request.bytes.baseAddress)?
            .storeBytes(of: length.littleEndian, as: UInt32.self)
        deadline = .now + .seconds(timeout)
        try write(request, until: deadline)
    }

    /// Waits for the response to the last request.
    func receive() throws(PythonFailure) -> [UInt8] {
        let size = try read(4, until: deadline).reversed().reduce(0) { $0 << 8 | Int($1) }
        guard (1...Self.responseBytesMax).contains(size) else {
            kill()
            throw .malformed
        }
        guard !isSpark || size <= Self.responseBytesFitting else {
            kill()
            throw PythonFailure("its results of \(size) bytes do not fit in the server", .memory)
        }
        let response = try read(size, until: deadline)
        let lacksMemory = isSpark && response[0] == UInt8(ascii: "M")
        guard lacksMemory || response[0] == UInt8(ascii: "F") else { return response }
        if lacksMemory { kill() }
        let message = String(decoding: response.dropFirst(), as: UTF8.self)
        throw PythonFailure(message, lacksMemory ? .memory : .other)
    }

    /// Waits until one of several processes of a lane responds or ends.
    /// - Returns: its index.
    static func firstToRespond(_ processes: [PythonProcess]) throws(PythonFailure) -> Int {
        var entries = processes.map { pollfd(fd: $0.channel, events: Int16(POLLIN), revents: 0) }
        while !processes.contains(where: { $0.isCancelled() }) {
            poll(&entries, nfds_t(processes.count), 250)
            if let index = entries.firstIndex(where: { $0.revents != 0 }) { return index }
        }
        throw .cancelled
    }

    private func write(
        _ data: ValueWriter, until deadline: ContinuousClock.Instant
    ) throws(PythonFailure) {
        var done = 0
        while done < data.count {
            let count = Glibc.send(
                channel, data.bytes.baseAddress?.advanced(by: done), data.count - done,
                Int32(MSG_DONTWAIT | MSG_NOSIGNAL))
            if count > 0 { done += count } else { try wait(count, for: POLLOUT, until: deadline) }
        }
    }

    private func read(
        _ size: Int, until deadline: ContinuousClock.Instant
    ) throws(PythonFailure) -> [UInt8] {
        var data = [UInt8](repeating: 0, count: size)
        var done = 0
        while done < size {
            let count = data.withUnsafeMutableBytes {
                recv(channel, $0.baseAddress?.advanced(by: done), size - done, Int32(MSG_DONTWAIT))
            }
            if count > 0 { done += count } else { try wait(count, for: POLLIN, until: deadline) }
        }
        return data
    }

    /// Waits after a system call that returned `result` and moved no data.
    private func wait(
        _ result: Int, for event: Int32, until deadline: ContinuousClock.Instant
    ) throws(PythonFailure) {
        guard result < 0, errno == EAGAIN || errno == EINTR else {
            throw Self.describe(status: stop(afterMilliseconds: 1000))
        }
        guard !isCancelled() else {
            stop(afterMilliseconds: 0)
            throw .cancelled
        }
        guard .now < deadline else {
            stop(afterMilliseconds: 0)
            throw PythonFailure(
                "the Python process did not respond within \(timeout) s and was killed; make the "
                    + "function faster, or add timeouts to its network calls")
        }
        var entry = pollfd(fd: channel, events: Int16(event), revents: 0)
        poll(&entry, 1, 250)
    }

    /// Gives the process time to exit, and then kills its process group.
    /// - Returns: its wait status.
    @discardableResult
    private func stop(afterMilliseconds grace: Int32) -> Int32 {
        if let status { return status }
        var entry = pollfd(fd: millrace_process_descriptor(id), events: Int16(POLLIN), revents: 0)
        poll(&entry, 1, grace)
        close(entry.fd)
        Glibc.kill(id, SIGKILL)
        let result = millrace_end_group(id)
        status = result
        return result
    }
}
