internal import CMillrace
internal import Glibc

/// How to start a child process. It inherits what is not set here.
package struct ProcessStart {
    /// What becomes one of the child's descriptors.
    package enum Source {
        /// Copying a descriptor onto itself keeps it open across exec.
        case copy(Int32)
        case file(String, flags: Int32)

        package static var nothing: Source { .file("/dev/null", flags: O_RDWR) }
    }

    /// The program, which is searched in `PATH` unless it has a slash, and its arguments.
    private let words: [String]
    /// Assigned in this order.
    package var descriptors: [(number: Int32, source: Source)]
    /// Whether descriptors from 3 on are closed.
    package var closesOthers = false
    /// As `NAME=value`.
    package var environment: [String]?
    package var blockedSignals: [Int32]?
    /// Signals that this process may ignore, and the child must not.
    package var defaultSignals: [Int32] = []
    package var hasOwnGroup = false
    package var hasOwnSession = false

    package init(_ words: [String], descriptors: [(number: Int32, source: Source)]) {
        self.words = words
        self.descriptors = descriptors
    }

    /// - Returns: the process id, or nil with the cause in `errno`.
    package func spawn() -> Int32? {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        for (number, source) in descriptors {
            switch source {
            case .copy(let original): posix_spawn_file_actions_adddup2(&actions, original, number)
            case .file(let path, let flags):
                posix_spawn_file_actions_addopen(&actions, number, path, flags, 0o600)
            }
        }
        if closesOthers { millrace_spawn_close_from(&actions, 3) }

        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        posix_spawnattr_setsigmask(&attributes, [Self.set(blockedSignals ?? [])])
        posix_spawnattr_setsigdefault(&attributes, [Self.set(defaultSignals)])
        var flags = POSIX_SPAWN_SETSIGDEF
        if blockedSignals != nil { flags |= POSIX_SPAWN_SETSIGMASK }
        if hasOwnGroup { flags |= POSIX_SPAWN_SETPGROUP }
        // POSIX_SPAWN_SETSID, which the C headers hide from Swift.
        if hasOwnSession { flags |= 0x80 }
        posix_spawnattr_setflags(&attributes, Int16(flags))

        let arguments = words.map { strdup($0) }
        let variables = environment?.map { strdup($0) }
        var process: pid_t = 0
        func run(_ variables: UnsafePointer<UnsafeMutablePointer<CChar>?>) -> Int32 {
            posix_spawnp(&process, words[0], &actions, &attributes, arguments + [nil], variables)
        }
        let error = variables.map { run($0 + [nil]) } ?? run(environ)

        for text in arguments + (variables ?? []) { free(text) }
        posix_spawn_file_actions_destroy(&actions)
        posix_spawnattr_destroy(&attributes)
        errno = error
        return error == 0 ? process : nil
    }

    /// Waits for a child's end, and returns the status of `waitpid`; nil if there is no such child.
    @discardableResult
    package static func wait(for process: Int32) -> Int32? {
        var status: Int32 = 0
        while waitpid(process, &status, 0) < 0 { if errno != EINTR { return nil } }
        return status
    }

    private static func set(_ signals: [Int32]) -> sigset_t {
        var set = sigset_t()
        sigemptyset(&set)
        for number in signals { sigaddset(&set, number) }
        return set
    }
}
