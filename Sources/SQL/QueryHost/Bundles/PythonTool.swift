internal import Glibc
internal import MillraceBase
package import SQLPython

/// Runs the Python roles that check or unpack a job's files. They need only the standard library.
package enum PythonTool {
    /// The exit status of a role after it has printed an error.
    private static let failedStatus: Int32 = 3

    /// Runs a role in the job's interpreter, or else in `python3`. After the role has printed an
    /// error, this throws one without a message.
    /// - Returns: false if no interpreter can run it.
    package static func run(
        _ role: PythonLauncher.Role, _ arguments: [String], with python: String
    ) throws(HostError) -> Bool {
        for interpreter in python == "python3" ? [python] : [python, "python3"] {
            let process: pid_t
            do {
                process = try PythonLauncher(interpreter, role: role, arguments: arguments).spawn()
            } catch {
                if case .setup(let message) = error { throw HostError(message) }
                continue
            }
            let status = ProcessStart.wait(for: process) ?? 0
            if status == failedStatus << 8 { throw HostError("") }
            if status == 0 { return true }
        }
        return false
    }
}
