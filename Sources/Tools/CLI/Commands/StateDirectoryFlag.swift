internal import CommandIO
internal import Glibc
internal import MillraceBase

/// `--state-dir` of the commands that run queries in `millrace-sql`, which reads the variable.
enum StateDirectoryFlag {
    private static let variable = "MILLRACE_STATE_DIR"

    static let flag = Flag(
        "state-dir", .directory,
        "Keep the data that does not fit in memory in this directory (default: \(variable), then "
            + "~/.cache/millrace)")

    /// Creates and checks the chosen directory now, because a query may first need it hours later.
    static func apply(_ invocation: Invocation) throws(CLIError) {
        let given = invocation.text("state-dir")
        guard given != "" else { throw .usage("--state-dir requires a directory") }
        guard let path = given ?? environmentVariable(variable) else { return }
        guard SystemFiles.createDirectories(path), access(path + "/.", W_OK | X_OK) == 0,
            let absolute = SystemFiles.resolved(path)
        else {
            throw .usage(
                "cannot use \(path) as the state directory: \(errorText(errno)); "
                    + "choose another with \(given == nil ? variable : "--state-dir")")
        }
        setenv(variable, absolute, 1)
    }
}
