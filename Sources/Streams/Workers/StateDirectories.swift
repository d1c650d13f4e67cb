internal import Glibc
internal import MillraceBase

/// The directories in which jobs keep local copies of their state, one per job. They survive
/// restarts of processes and of the worker.
package struct StateDirectories: Sendable {
    private let path: String

    /// - Parameter path: An existing directory that only the worker can write to.
    package init(path: String) { self.path = path }

    /// Creates the job's directory if it is missing, and returns its path.
    /// - Parameter owner: The job's user and group; nil for the worker's own.
    package func prepare(
        _ job: String, owner: (user: UInt32, group: UInt32)? = nil
    ) throws(PoolError) -> String {
        let directory = "\(path)/\(job)"
        var status = stat()
        if lstat(directory, &status) == 0, status.st_uid != owner?.user ?? geteuid() {
            let isKept = owner.map {
                Self.give(directory, in: AT_FDCWD, from: status.st_uid, to: $0, depth: 0)
            }
            // The job could not open its files, and can rebuild them.
            if isKept != true { SystemFiles.remove(directory) }
        }
        guard mkdir(directory, 0o700) == 0 || errno == EEXIST,
            owner.map({ lchown(directory, $0.user, $0.group) == 0 }) ?? true
        else { throw PoolError("cannot create \(directory): \(errorText(errno))") }
        return directory
    }

    /// Changes the owner of a tree. It follows no link, and changes only files of the former owner.
    /// A directory comes last, so that an interrupted change is repeated.
    private static func give(
        _ name: String, in parent: Int32, from former: uid_t,
        to owner: (user: UInt32, group: UInt32), depth: Int
    ) -> Bool {
        let file = openat(parent, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
        guard file >= 0 else { return errno == ELOOP && depth > 0 }
        defer { close(file) }
        var status = stat()
        guard fstat(file, &status) == 0, [former, owner.user].contains(status.st_uid), depth < 100
        else { return false }
        let entries = status.st_mode & S_IFMT == S_IFDIR ? (SystemFiles.names(in: file) ?? []) : []
        return entries.allSatisfy { give($0, in: file, from: former, to: owner, depth: depth + 1) }
            && fchown(file, owner.user, owner.group) == 0
    }

    /// Removes the directories of all other jobs.
    package func keep(only jobs: Set<String>) {
        for name in SystemFiles.names(in: path) ?? [] where !jobs.contains(name) {
            SystemFiles.remove("\(path)/\(name)")
        }
    }
}
