internal import Glibc

/// Tests a directory by allocating a file. Unlike the free space, this also reflects quotas and a
/// lack of inodes.
package enum DiskProbe {
    /// - Returns: The system's error code, or nil if the directory has room for `bytes`.
    package static func failure(in directory: String, bytes: Int) -> Int32? {
        var path = Array("\(directory)/.space-XXXXXX".utf8CString)
        let file = mkstemp(&path)
        guard file >= 0 else { return errno }
        defer { close(file) }
        unlink(path)

        let code = posix_fallocate(file, 0, bytes)
        return code == 0 ? nil : code
    }

    /// Whether the directory lacks room for `bytes`.
    package static func isFull(_ directory: String, bytes: Int) -> Bool {
        // Root can also allocate the blocks that the file system denies to other users.
        var space = statvfs()
        if statvfs(directory, &space) == 0, space.f_blocks > 0,
            Double(space.f_bavail) * Double(space.f_frsize) < Double(bytes)
        {
            return true
        }
        return [ENOSPC, EDQUOT].contains(failure(in: directory, bytes: bytes))
    }
}
