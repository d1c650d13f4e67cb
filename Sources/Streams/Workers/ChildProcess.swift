internal import CMillrace
internal import Glibc
internal import MillraceBase
internal import MillraceNet
internal import PeerSockets
internal import Synchronization

/// How a job's program is started.
struct ChildPlan: Sendable {
    var program: String
    /// Without the program's name.
    var arguments: [String]
    var environment: [String: String]
    var directory: String
    /// Nil: the worker's own rights.
    var user: JobUser?
    /// Nil without a memory limit.
    var memory: MemoryWatch?
    /// `RLIMIT_DATA` in bytes, or 0. Unlike `memory`, it also counts reserved address space.
    var dataLimit = 0
    var processors: Int
    /// Of the worker's processors, the first that it may use.
    var firstProcessor: Int
    /// The job's key, and the port at which its other processes connect. The program gets both
    /// from the socket that `MILLRACE_JOB_KEY_FD` names.
    var peers: (key: [UInt8], router: PeerRouter)?
}

/// A user of this machine.
struct JobUser: Sendable, Equatable {
    var name: String
    var user: UInt32
    var group: UInt32

    /// - Returns: nil if there is no such user.
    init?(name: String) {
        guard let entry = getpwnam(name) else { return nil }
        self.name = name
        (user, group) = (entry.pointee.pw_uid, entry.pointee.pw_gid)
    }
}

/// A running program of a job. It has a thread of its own, which starts it, takes what it writes,
/// and waits for its end. The kernel kills the program when that thread ends, so also with the
/// worker.
final class ChildProcess: Sendable {
    private enum State {
        /// With the signal that it will get.
        case starting(Int32?)
        case running(Int32)
        /// Its id may be another's by now.
        case ended
    }

    private let state = Mutex(State.starting(nil))

    /// - Parameters:
    ///   - lines: gets what the program writes.
    ///   - ended: is called once, with how it has ended or why it was not started.
    init(
        _ plan: ChildPlan, lines: @escaping @Sendable ([UInt8]) -> Void,
        ended: @escaping @Sendable (ProcessExit) -> Void
    ) {
        do throws(NetError) {
            try WorkerThread.detached(name: "job") { [self] in
                ended(run(plan, lines))
            }
        } catch { ended(.notStarted("\(error)")) }
    }

    /// Nil: it does not run.
    var id: Int32? {
        state.withLock { if case .running(let process) = $0 { process } else { nil } }
    }

    /// Sends a signal to the program.
    func send(_ signal: Int32) {
        state.withLock { state in
            switch state {
            case .starting: state = .starting(signal)
            case .running(let process): kill(process, signal)
            case .ended: break
            }
        }
    }

    private func run(_ plan: ChildPlan, _ lines: ([UInt8]) -> Void) -> ProcessExit {
        var plan = plan
        let handover: (descriptor: Int32, route: UInt64)?
        do { handover = try plan.peers.map { try $0.router.add(key: $0.key) } } catch {
            return .notStarted("cannot pass the job's key: \(error)")
        }
        defer { if let handover { plan.peers?.router.remove(handover.route) } }
        plan.environment["MILLRACE_JOB_KEY_FD"] = handover.map { "\($0.descriptor)" }
        return run(plan, closing: handover?.descriptor, lines)
    }

    /// - Parameter inherited: A descriptor that only the program keeps.
    private func run(_ plan: ChildPlan, closing inherited: Int32?, _ lines: ([UInt8]) -> Void)
        -> ProcessExit
    {
        // No program gets them: each is started without all that this process has open.
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else {
            defer { if let inherited { close(inherited) } }
            return .notStarted("cannot create a pipe: \(errorText(errno))")
        }
        defer { close(ends[0]) }
        let started = Self.start(plan, output: ends[1])
        close(ends[1])
        if let inherited { close(inherited) }
        let id: Int32
        switch started {
        case .success(let process): id = process
        case .failure(let error): return .notStarted("failed to start: \(error)")
        }
        state.withLock { state in
            if case .starting(let signal?) = state { kill(id, signal) }
            state = .running(id)
        }
        plan.memory?.add(id)
        let watch = millrace_process_descriptor(id)
        if watch >= 0 {
            Self.read(ends[0], until: watch, lines)
            close(watch)
        } else {
            // Without it nobody would see the end.
            send(SIGKILL)
        }
        state.withLock { $0 = .ended }
        let status = millrace_end_group(id)
        let signal = status & 0x7F
        if status != 0, plan.memory?.hasReachedLimit(id) == true {
            return .memoryLimit(signal: signal)
        }
        return signal == 0 ? .code(status >> 8 & 0xFF) : .signal(signal)
    }

    private static func start(_ plan: ChildPlan, output: Int32) -> Result<Int32, PoolError> {
        var plan = plan
        plan.environment["MILLRACE_MEMORY_MAX_BYTES"] = plan.memory.map { "\($0.limit)" }
        var words: [UnsafeMutablePointer<CChar>?] = ([plan.program] + plan.arguments)
            .map { strdup($0) }
        var variables: [UnsafeMutablePointer<CChar>?] = plan.environment
            .sorted { $0.key < $1.key }.map { strdup("\($0.key)=\($0.value)") }
        words.append(nil)
        variables.append(nil)
        defer { for text in words + variables { free(text) } }
        var error: Int32 = 0
        var step: UnsafePointer<CChar>?
        let process = plan.program.withCString { program in
            plan.directory.withCString { directory in
                words.withUnsafeBufferPointer { words in
                    variables.withUnsafeBufferPointer { variables in
                        var child = millrace_child()
                        child.program = program
                        child.arguments = words.baseAddress
                        child.environment = variables.baseAddress
                        child.directory = directory
                        child.output = output
                        child.user = plan.user.map { Int64($0.user) } ?? -1
                        child.group = plan.user.map { Int64($0.group) } ?? -1
                        child.memory = UInt64(max(plan.dataLimit, 0))
                        child.processors = Int32(clamping: plan.processors)
                        child.first_processor = Int32(clamping: plan.firstProcessor)
                        return millrace_start_child(&child, &error, &step)
                    }
                }
            }
        }
        guard process < 0 else { return .success(process) }
        let call = step.map { String(cString: $0) } ?? ""
        return .failure(PoolError("\(call): \(errorText(error))"))
    }

    /// Hands on what comes until the program has ended; what others still write then is nobody's.
    private static func read(
        _ output: Int32, until watch: Int32, _ lines: ([UInt8]) -> Void
    ) {
        _ = fcntl(output, F_SETFL, O_NONBLOCK)
        var waiting = [
            pollfd(fd: watch, events: Int16(POLLIN), revents: 0),
            pollfd(fd: output, events: Int16(POLLIN), revents: 0),
        ]
        var bytes = [UInt8](repeating: 0, count: 16 * 1024)
        while true {
            guard poll(&waiting, 2, -1) >= 0 || errno == EINTR else { return }
            let hasEnded = waiting[0].revents != 0
            var taken = 0
            while taken < 1 << 20 {
                let count = Glibc.read(output, &bytes, bytes.count)
                if count == 0 { waiting[1].fd = -1 }
                guard count > 0 else { break }
                lines(Array(bytes[..<count]))
                taken += count
            }
            if hasEnded { return }
        }
    }
}
