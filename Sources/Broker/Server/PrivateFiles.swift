internal import Glibc

/// Takes permissions away from files that were created with a wider umask. It changes only files
/// of this user, so a failure leaves nothing to report.
package enum PrivateFiles {
    /// Closes a directory to all users outside its group, unless it is shared like /tmp.
    package static func excludeOthers(from directory: String) {
        var status = stat()
        guard stat(directory, &status) == 0, status.st_uid == geteuid(),
            status.st_mode & S_ISVTX == 0, status.st_mode & 0o007 != 0
        else { return }
        chmod(directory, status.st_mode & 0o7770)
    }

    /// Leaves a file, or a directory with all its contents, to its owner. It follows no link.
    package static func close(_ path: String) {
        var status = stat()
        guard lstat(path, &status) == 0, status.st_uid == geteuid(),
            status.st_mode & S_IFMT != S_IFLNK
        else { return }
        if status.st_mode & 0o077 != 0 { chmod(path, status.st_mode & 0o700) }
        guard status.st_mode & S_IFMT == S_IFDIR else { return }
        for name in (try? LocalFiles.entries(of: path)) ?? [] { close("\(path)/\(name)") }
    }
}
