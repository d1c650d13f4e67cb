internal import Glibc
internal import MillraceNet

/// Runs an operator's command with `/bin/sh`.
enum ShellCommand {
    /// The command's output goes to standard error, so that `-o json` stays valid.
    /// - Returns: How the command failed; nil if it succeeded.
    static func run(_ command: String) -> String? {
        run(program: "/bin/sh", ["-c", command], output: STDERR_FILENO)
    }

    /// Runs a program without a shell, and returns the same.
    static func run(program: String, _ arguments: [String], output: Int32) -> String? {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO)
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        // This process ignores SIGPIPE, which would break the command's pipelines.
        var signals = sigset_t()
        sigemptyset(&signals)
        sigaddset(&signals, SIGPIPE)
        posix_spawnattr_setsigdefault(&attributes, &signals)
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGDEF))
        let words: [UnsafeMutablePointer<CChar>?] = ([program] + arguments).map { strdup($0) }
        defer { for word in words { free(word) } }
        var process: pid_t = 0
        let error = posix_spawn(&process, program, &actions, &attributes, words + [nil], environ)
        guard error == 0 else { return "could not start: \(NetError.text(of: error))" }
        var status: Int32 = 0
        while waitpid(process, &status, 0) < 0 {
            guard errno == EINTR else { return "was lost: \(NetError.text(of: errno))" }
        }
        if status & 0x7F != 0 { return "was killed by signal \(status & 0x7F)" }
        return status == 0 ? nil : "exited with code \(status >> 8)"
    }
}
