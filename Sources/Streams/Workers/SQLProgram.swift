internal import Glibc
internal import MillraceBase

/// The `millrace-sql` executable, which creates and runs the bundles of SQL jobs.
package enum SQLProgram {
    /// Its path, beside the running executable.
    package static func path() throws(PoolError) -> String {
        let path = SystemFiles.executableDirectory + "/millrace-sql"
        guard access(path, X_OK) == 0 else {
            throw PoolError(
                "SQL requires \(path): \(errorText(errno)); install it beside millrace, or "
                    + "build it with swift build -c release --product millrace-sql")
        }
        return path
    }
}
