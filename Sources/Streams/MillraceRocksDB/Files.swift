internal import Glibc
internal import MillraceBase
internal import MillraceStreams

/// The file system operations of a state directory.
enum Files {
    static func exists(_ path: String) -> Bool {
        var status = stat()
        return lstat(path, &status) == 0
    }

    /// New directories are private to the user: state may be confidential.
    static func createDirectories(_ path: String) throws(StateCopyError) {
        guard !SystemFiles.createDirectories(path) else { return }
        throw .system("cannot create the state directory \(path)", errno)
    }

    /// Asks the kernel to read a file into the page cache.
    static func prefetch(_ path: String) {
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return }
        defer { close(file) }
        // One request reads no more than the device's readahead, which is 128 KiB by default.
        let step = 128 << 10
        for start in stride(from: 0, to: lseek(file, 0, SEEK_END), by: step) {
            _ = posix_fadvise(file, start, step, POSIX_FADV_WILLNEED)
        }
    }

    /// Removes a file or a directory tree. Symbolic links are not followed.
    static func remove(_ path: String) throws(StateCopyError) {
        guard SystemFiles.remove(path) else { throw .system("cannot remove \(path)", errno) }
    }
}

extension StateCopyError {
    private static let fullDisk = [ENOSPC, EDQUOT, EFBIG]
    private static let exhaustion = [EMFILE, ENFILE, ENOMEM]

    /// A worker chooses the state directories of its jobs.
    private static var otherDirectory: String {
        getenv("MILLRACE_WORKER").map {
            "change millrace.worker.dir of worker \(String(cString: $0))"
        } ?? "choose another --state-dir"
    }

    static func system(_ failure: String, _ code: Int32) -> StateCopyError {
        let cause = "\(failure): \(String(cString: strerror(code)))"
        guard !fullDisk.contains(code) else { return diskFull(cause) }
        return StateCopyError(
            description: "\(cause); fix this or \(otherDirectory)", isDamage: false)
    }

    /// Classifies an error of RocksDB, whose C API reports only text. A lack of resources leaves
    /// the files consistent. Anything else counts as damage.
    static func rocksDB(_ message: String, at path: String) -> StateCopyError {
        func mentions(_ code: Int32) -> Bool { strstr(message, strerror(code)) != nil }
        let cause = "RocksDB failed in \(path): \(message)"
        guard !fullDisk.contains(where: mentions) else { return diskFull(cause) }
        return StateCopyError(description: cause, isDamage: !exhaustion.contains(where: mentions))
    }

    private static func diskFull(_ cause: String) -> StateCopyError {
        StateCopyError(
            description: "the state disk is full; free space or \(otherDirectory) (\(cause))",
            isDamage: false)
    }
}
