internal import Glibc
internal import Synchronization

/// Starts a thread that nobody waits for. Its stack never counts toward `RLIMIT_DATA`, so it can
/// have the size that deeply nested expressions need.
/// - Parameter name: At most 15 bytes are shown.
/// - Returns: 0, or the error number.
package func startThread(
    _ name: String, stackBytes: Int, _ body: @escaping @Sendable () -> Void
) -> Int32 {
    guard let stack = ThreadStack(bytes: stackBytes) else { return ENOMEM }

    var attributes = pthread_attr_t()
    pthread_attr_init(&attributes)
    defer { pthread_attr_destroy(&attributes) }
    stack.assign(to: &attributes)

    var thread = pthread_t()
    let start = Unmanaged.passRetained(ThreadStart(name: name, stack: stack, body: body))
    let error = pthread_create(
        &thread, &attributes,
        { argument in
            if let argument { ThreadStart.run(argument).releaseAfterExit() }
            return nil
        }, start.toOpaque())

    if error != 0 {
        start.release()
        stack.unmap()
    }
    return error
}

/// What a new thread gets through its argument.
private final class ThreadStart {
    private typealias SetName = @convention(c) (pthread_t, UnsafePointer<CChar>) -> Int32

    private let name: String
    private let stack: ThreadStack
    private let body: () -> Void

    init(name: String, stack: ThreadStack, body: @escaping () -> Void) {
        self.name = name
        self.stack = stack
        self.body = body
    }

    /// Runs a retained instance, and releases it.
    static func run(_ argument: UnsafeMutableRawPointer) -> ThreadStack {
        let start = Unmanaged<ThreadStart>.fromOpaque(argument).takeRetainedValue()

        // The Glibc module does not declare GNU extensions.
        if let symbol = dlsym(nil, "pthread_setname_np") {
            let setName = unsafeBitCast(symbol, to: SetName.self)
            _ = setName(pthread_self(), String(start.name.prefix(15)))
        }

        start.body()
        return start.stack
    }
}

/// A mapping that grows down, which the kernel exempts from `RLIMIT_DATA`, above a guard area.
private struct ThreadStack: Sendable {
    /// A multiple of every page size.
    private static let guardBytes = 64 << 10
    private static let lastEnded = Mutex<(thread: pthread_t, stack: ThreadStack)?>(nil)

    /// The start of the guard area.
    private let address: Int
    private let bytes: Int

    init?(bytes: Int) {
        let flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE
        guard let whole = mmap(nil, Self.guardBytes + bytes, PROT_NONE, flags, -1, 0),
            whole != MAP_FAILED
        else { return nil }
        self.address = Int(bitPattern: whole)
        self.bytes = bytes

        let lowest = whole + Self.guardBytes
        let stackFlags = flags | MAP_FIXED | MAP_GROWSDOWN
        guard mmap(lowest, bytes, PROT_READ | PROT_WRITE, stackFlags, -1, 0) == lowest else {
            unmap()
            return nil
        }
        madvise(lowest, bytes, MADV_NOHUGEPAGE)
    }

    func assign(to attributes: inout pthread_attr_t) {
        guard let lowest = UnsafeMutableRawPointer(bitPattern: address + Self.guardBytes) else {
            return
        }
        pthread_attr_setstack(&attributes, lowest, bytes)
    }

    func unmap() {
        munmap(UnsafeMutableRawPointer(bitPattern: address), Self.guardBytes + bytes)
    }

    /// A thread cannot unmap its own stack, so each unmaps that of the thread that ended before it.
    func releaseAfterExit() {
        let previous = Self.lastEnded.withLock { last in
            defer { last = (pthread_self(), self) }
            return last
        }
        guard let previous else { return }

        pthread_join(previous.thread, nil)
        previous.stack.unmap()
    }
}
