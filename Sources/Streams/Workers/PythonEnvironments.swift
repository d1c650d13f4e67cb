internal import Glibc
internal import MillraceBase

/// The virtual environments of `--requirements`, each named by its job and a hash of its inputs.
/// Jobs share none, because a build runs the job's code and can contain its private packages.
///
/// The job user builds one in its own directory; see _millrace/jobs/environment.py. The worker
/// then takes it over, makes it read-only and renames it, so an environment here is complete.
struct PythonEnvironments: Sendable {
    /// Starts the line of output in which a preparation names its environment.
    static let linePrefix = "millrace: environment "

    let path: String
    private var unusedSince: [String: Instant] = [:]

    init(path: String) { self.path = path }

    /// Creates the directory of a job's environments, and returns its path.
    func prepare(_ job: String, for user: JobUser?) throws(PoolError) -> String {
        let directory = "\(path)/\(job)"
        try JobFolder.makeShared(directory)
        for name in SystemFiles.names(in: directory) ?? [] where !name.hasPrefix(".") {
            _ = Self.reserve("\(directory)/\(name)", for: user)
        }
        return directory
    }

    /// Lets no other user enter an environment.
    private static func reserve(_ environment: String, for user: JobUser?) -> Bool {
        chmod(environment, 0o500) == 0
            && user.map { lchown(environment, $0.user, $0.group) == 0 } ?? true
    }

    /// Moves a new environment into the cache. If another build was faster, that one is kept.
    /// - Parameters:
    ///   - folder: The preparation's directory. It has no environment if the cache had one.
    ///   - user: The job user, or nil for the worker's own.
    func adopt(
        _ name: String, of job: String, from folder: String, builtBy user: JobUser?
    ) throws(PoolError) {
        let path = "\(path)/\(job)"
        guard name.utf8.count == 32, [UInt8](hexText: name) != nil else {
            throw PoolError("'\(name.prefix(80))' is not a valid name of a Python environment")
        }
        let target = "\(path)/\(name)"
        let partial = "\(path)/.\(UInt64.random(in: 0 ... .max))"
        guard access(target, F_OK) != 0 else { return }
        defer { SystemFiles.remove(partial) }
        let builder = user?.user ?? geteuid()
        let isStored =
            rename("\(folder)/environment", partial) == 0
            && Self.seal(partial, in: AT_FDCWD, builder: builder, depth: 0)
            && Self.reserve(partial, for: user)
            && (rename(partial, target) == 0 || errno == ENOTEMPTY || errno == EEXIST)
        guard isStored else {
            throw PoolError(
                "cannot store the Python environment in \(path): \(errorText(errno)); "
                    + "check the free space and the permissions of millrace.worker.dir")
        }
    }

    /// Gives a tree to the worker's user, read-only. It follows no link, and changes only files
    /// of the builder. A directory is sealed before its entries, which then cannot be replaced.
    private static func seal(_ name: String, in parent: Int32, builder: uid_t, depth: Int) -> Bool {
        let file = openat(parent, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
        guard file >= 0 else { return errno == ELOOP && depth > 0 }
        defer { close(file) }
        var status = stat()
        guard fstat(file, &status) == 0 else { return false }
        guard status.st_uid == builder, depth < 100 else {
            errno = EPERM
            return false
        }
        let isDirectory = status.st_mode & S_IFMT == S_IFDIR
        let mode: mode_t = isDirectory || status.st_mode & S_IXUSR != 0 ? 0o555 : 0o444
        guard fchown(file, geteuid(), getegid()) == 0, fchmod(file, mode) == 0 else { return false }
        return !isDirectory
            || (SystemFiles.names(in: file) ?? []).allSatisfy {
                seal($0, in: file, builder: builder, depth: depth + 1)
            }
    }

    /// Renames the environments that have been unused for `retention`, and what an interruption
    /// has left. Do not call it during a preparation.
    /// - Returns: the paths to delete.
    mutating func expire(
        keeping used: Set<String>, for retention: Duration, at now: Instant
    ) -> [String] {
        let jobs = (SystemFiles.names(in: path) ?? []).filter { rmdir("\(path)/\($0)") != 0 }
        let unused = jobs.flatMap { job in
            (SystemFiles.names(in: "\(path)/\(job)") ?? []).map { "\(job)/\($0)" }
        }.filter { !used.contains($0) }
        unusedSince = Dictionary(uniqueKeysWithValues: unused.map { ($0, unusedSince[$0] ?? now) })
        return unusedSince.filter { now - $0.value >= retention }.keys.compactMap { name in
            let directory = "\(path)/\(name.prefix { $0 != "/" })"
            let discarded = "\(directory)/.\(UInt64.random(in: 0 ... .max))"
            chmod(directory, 0o755)
            return rename("\(path)/\(name)", discarded) == 0 ? discarded : nil
        }
    }
}
