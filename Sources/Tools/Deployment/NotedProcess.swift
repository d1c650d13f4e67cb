internal import Glibc
internal import MillraceBase

/// A process whose id stands in a file.
struct NotedProcess {
    let file: String
    /// Stands in its command line: ids are used again.
    let argument: String

    /// Nil if it does not run.
    var id: Int32? {
        guard let noted, DetachedProcess.isAlive(noted, argument: argument) else { return nil }
        return noted
    }

    private var noted: Int32? {
        SystemFiles.text(of: file)?.split(whereSeparator: \.isWhitespace).first
            .flatMap { Int32($0) }
    }

    /// The file goes with the stop or the kill of a process, and stays when it dies by itself.
    var isNoted: Bool { access(file, F_OK) == 0 }

    /// Between the spawn and the exec of a child its command line is not its own yet.
    var isStarting: Bool {
        guard let noted else { return false }
        var status: Int32 = 0
        return waitpid(noted, &status, WNOHANG) == 0
    }
}
