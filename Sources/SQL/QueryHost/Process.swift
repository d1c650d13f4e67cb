internal import Dispatch
internal import Glibc
internal import MillraceBase
internal import SQLLanguage
internal import SQLValues
internal import Synchronization

/// Why a statement or the program stops.
package struct HostError: Error {
    /// Empty if there is nothing to report.
    package var message: String
    package var exitCode: Int32
    /// Whether the message starts with a script's name and position.
    package var isLocated = false

    package init(_ message: String, exitCode: Int32 = 1) {
        self.message = message
        self.exitCode = exitCode
    }

    package static let interrupted = HostError("", exitCode: 130)
    /// The reader of standard output has exited, as `head` does.
    package static let closedPipe = HostError("", exitCode: 141)

    package static func usage(_ message: String) -> HostError { HostError(message, exitCode: 64) }

    /// An error for a failed system call.
    package static func system(_ action: String) -> HostError {
        HostError("\(action): \(errorText(errno))")
    }
}

/// Turns Ctrl-C and SIGTERM into a flag that loops check.
package enum Interrupt {
    private static let flag = Atomic<Bool>(false)
    private static let terminated = Atomic<Bool>(false)
    private static let thread = Atomic<pthread_t>(0)

    package static var isSet: Bool { flag.load(ordering: .relaxed) }
    /// Whether the signal was SIGTERM, which also ends a prompt.
    package static var endsProcess: Bool { terminated.load(ordering: .relaxed) }

    package static func clear() { flag.store(false, ordering: .relaxed) }

    package static func check() throws(HostError) { if isSet { throw .interrupted } }

    /// Installs the handler. It interrupts the system calls of the calling thread. A second signal
    /// before `clear` ends the process.
    package static func watch() {
        thread.store(pthread_self(), ordering: .relaxed)
        clear()
        terminated.store(false, ordering: .relaxed)
        var action = sigaction()
        action.__sigaction_handler.sa_handler = { number in
            let target = Interrupt.thread.load(ordering: .relaxed)
            guard pthread_self() == target else { return _ = pthread_kill(target, number) }
            if number == SIGTERM { Interrupt.terminated.store(true, ordering: .relaxed) }
            if Interrupt.flag.exchange(true, ordering: .relaxed) { _exit(130) }
        }
        for number in [SIGINT, SIGTERM] { sigaction(number, &action, nil) }
    }
}

/// Runs `body` on a thread whose stack is large enough for any script, and waits for it.
package func onLargeStack(_ body: @escaping @Sendable () -> Void) {
    let finished = DispatchSemaphore(value: 0)
    let status = startThread("millrace-sql", stackBytes: SQLLimits.stackBytes) {
        body()
        finished.signal()
    }
    guard status == 0 else {
        errno = status
        Console.report(.system("cannot start a thread"))
        _exit(1)
    }
    finished.wait()
}

/// A number with its noun, such as `1 row` or `2 rows`.
package func counted(_ count: Int, _ noun: String) -> String {
    "\(count) \(noun)\(count == 1 ? "" : "s")"
}
