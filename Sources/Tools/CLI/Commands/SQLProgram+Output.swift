internal import CommandIO
internal import Glibc
internal import MillraceBase
internal import Workers

extension SQLProgram {
    /// Runs `millrace-sql`, which prints its own errors and warnings.
    /// - Parameter failure: The message if it exits with an error.
    static func output(of arguments: [String], failure: String) throws(CLIError) -> [UInt8] {
        let program = try attempt(path)
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else {
            throw CLIError("cannot create a pipe: \(errorText(errno))")
        }
        defer { close(ends[0]) }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        let start = ProcessStart(
            [program] + arguments, descriptors: [(STDOUT_FILENO, .copy(ends[1]))])
        let spawned = start.spawn()
        close(ends[1])
        guard let process = spawned else {
            throw CLIError("cannot run \(program): \(errorText(errno))")
        }

        let output = SystemFiles.read(from: ends[0]) ?? []
        let status = ProcessStart.wait(for: process) ?? 0
        guard status & 0x7F == 0 else {
            throw CLIError("\(program) was killed by signal \(status & 0x7F)")
        }
        guard status == 0 else {
            throw CLIError(failure, ExitCode(rawValue: status >> 8 & 0xFF) ?? .failed)
        }
        return output
    }
}
