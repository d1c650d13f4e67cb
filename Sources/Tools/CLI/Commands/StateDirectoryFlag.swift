internal import CommandIO
internal import Glibc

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
        guard let path = given ?? getenv(variable).map({ String(cString: $0) }), !path.isEmpty
        else { return }
        func failure(_ code: Int32) -> CLIError {
            .usage(
                "cannot use \(path) as the state directory: \(String(cString: strerror(code))); "
                    + "choose another with \(given == nil ? variable : "--state-dir")")
        }
        for end in path.indices.dropFirst().filter({ path[$0] == "/" }) + [path.endIndex] {
            let part = String(path[..<end])
            guard access(part, F_OK) != 0, mkdir(part, 0o700) != 0, errno != EEXIST else {
                continue
            }
            throw failure(errno)
        }
        guard access(path + "/.", W_OK | X_OK) == 0, let absolute = realpath(path, nil) else {
            throw failure(errno)
        }
        defer { free(absolute) }
        setenv(variable, absolute, 1)
    }
}
