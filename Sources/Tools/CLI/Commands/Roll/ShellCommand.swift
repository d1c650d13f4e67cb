internal import Glibc
internal import MillraceBase

/// Runs an operator's command with `/bin/sh`.
enum ShellCommand {
    /// The command's output goes to standard error, so that `-o json` stays valid.
    /// - Returns: How the command failed; nil if it succeeded.
    static func run(_ command: String) -> String? {
        run(program: "/bin/sh", ["-c", command], output: STDERR_FILENO)
    }

    /// Runs a program without a shell, and returns the same.
    static func run(program: String, _ arguments: [String], output: Int32) -> String? {
        var start = ProcessStart(
            [program] + arguments, descriptors: [(STDOUT_FILENO, .copy(output))])
        // This process ignores SIGPIPE, which would break the command's pipelines.
        start.defaultSignals = [SIGPIPE]
        guard let process = start.spawn() else { return "could not start: \(errorText(errno))" }
        guard let status = ProcessStart.wait(for: process) else {
            return "was lost: \(errorText(errno))"
        }
        if status & 0x7F != 0 { return "was killed by signal \(status & 0x7F)" }
        return status == 0 ? nil : "exited with code \(status >> 8)"
    }
}
