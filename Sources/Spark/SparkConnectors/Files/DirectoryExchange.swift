internal import Glibc
internal import MillraceBase
internal import MillraceConnectors
internal import SparkWire

/// Publishes a staged local directory without losing the files of a concurrent writer.
struct DirectoryExchange {
    private static let lockAttempts = 500
    private static let lockPauseMicroseconds: UInt32 = 10_000
    private static let passesMax = 20

    let staging: StagingDirectory
    let target: String

    /// - Returns: false if the target has files.
    func create() -> Bool {
        guard rename(staging.path, target) == 0 else { return false }
        SystemFiles.sync(directory: target + "/..")
        return true
    }

    /// Keeps two overwrites from both passing their checks. The wait is limited, because any
    /// program can lock the directory.
    func exclusively(_ body: () throws -> Bool) rethrows -> Bool {
        // The staged directory becomes the target before `body` ends.
        let paths: [String] = [staging.path, target]
        let locks = paths.map { open($0, O_RDONLY | O_DIRECTORY | O_CLOEXEC) }.filter { $0 >= 0 }
        defer { for lock in locks { close(lock) } }

        for lock in locks {
            for _ in 0..<Self.lockAttempts {
                guard flock(lock, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK else { break }
                usleep(Self.lockPauseMicroseconds)
            }
        }
        return try body()
    }

    /// Removes the replaced directory, and returns its files that are not old to the target.
    func removeOldFiles(where isOld: (String) -> Bool) throws(SparkError) {
        // A writer that has opened the directory can add files until it is gone.
        for _ in 0..<Self.passesMax where access(staging.path, F_OK) == 0 {
            try drain("", isOld)
        }
    }

    /// - Parameter path: Empty, or starts with a slash.
    private func drain(_ path: String, _ isOld: (String) -> Bool) throws(SparkError) {
        let source = staging.path + path
        var status = stat()
        guard lstat(source, &status) == 0 else { return }

        switch status.st_mode & S_IFMT {
        case S_IFDIR:
            for name in SystemFiles.names(in: source) ?? [] { try drain("\(path)/\(name)", isOld) }
            rmdir(source)
        case S_IFREG where !isOld(path.pathNames.joined(separator: "/")): try restore(path)
        default: unlink(source)
        }
    }

    private func restore(_ path: String) throws(SparkError) {
        var directory = target
        for name in path.pathNames.dropLast() {
            if mkdir("\(directory)/\(name)", 0o777) == 0 { SystemFiles.sync(directory: directory) }
            directory += "/\(name)"
        }

        guard rename(staging.path + path, target + path) == 0 else {
            let cause = errorText(errno)
            throw SparkError(
                .runtime,
                "\(target) was overwritten, but another writer's file \(staging.path + path) "
                    + "cannot be moved there: \(cause); move it within a day")
        }
        SystemFiles.sync(directory: directory)
    }
}
