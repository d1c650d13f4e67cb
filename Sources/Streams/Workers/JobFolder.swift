internal import Glibc
internal import MillraceBase

/// The folder of one process of a job: where it begins, and may leave what it likes.
struct JobFolder: Sendable {
    let path: String

    /// For files that the process writes and reads back.
    var scratch: String { "\(path)/scratch" }

    /// The job's executable or bundle, at a path that the process can read.
    let executable: String

    /// Makes a new one, which is the process's own.
    /// - Parameter stored: The worker's copy of the executable, which other users cannot reach.
    init(_ path: String, for user: JobUser?, executable stored: String) throws(PoolError) {
        self.path = path
        let links = "\(path)/executables"
        // Other jobs may see this path. With the hash, one could run the worker's copy as its own.
        executable = "\(links)/job"
        // What an earlier run of the worker has left.
        SystemFiles.remove(path)
        // The user gets the folder last, and so cannot replace `scratch` by a link before.
        func give(_ path: String) -> Bool {
            user.map { chown(path, $0.user, $0.group) == 0 } ?? true
        }
        guard mkdir(path, 0o700) == 0, mkdir(scratch, 0o700) == 0,
            mkdir(links, 0o700) == 0, link(stored, executable) == 0, give(links),
            give(scratch), give(path)
        else { throw PoolError("cannot create \(path): \(errorText(errno))") }
    }

    func remove() { SystemFiles.remove(path) }

    /// - Throws: if the user cannot enter the folder, which is not his, because of one above it.
    static func checkWay(to path: String, for user: JobUser) throws(PoolError) {
        var partial = ""
        for part in path.split(separator: "/") {
            partial += "/" + part
            var status = stat()
            guard stat(partial, &status) == 0, status.st_mode & S_IXOTH == 0 else { continue }
            throw PoolError(
                "the job user \(user.name) cannot access \(partial): change its permissions or "
                    + "choose another millrace.worker.dir")
        }
    }

    /// Makes a folder that other users may pass through, with its parents.
    static func makeShared(_ path: String) throws(PoolError) {
        guard SystemFiles.createDirectories(path, mode: 0o755) else {
            throw PoolError("cannot create the directory \(path): \(errorText(errno))")
        }
        guard access(path, W_OK) == 0, chmod(path, 0o755) == 0 else {
            throw PoolError(
                "cannot use \(path): \(errorText(errno)); the worker's user must own it")
        }
    }
}
