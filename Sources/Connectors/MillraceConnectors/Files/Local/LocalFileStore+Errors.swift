internal import Glibc
internal import MillraceStreams

extension LocalFileStore {
    /// The operation that failed.
    enum Operation: String { case list, read, write }

    /// An error with the path, the cause and the fix.
    func failure(_ operation: Operation, _ path: String, _ code: Int32) -> ConnectorError {
        let cause = "cannot \(operation) \(fullPath(path)): \(String(cString: strerror(code)))"
        guard let fix = fix(operation, code) else {
            return ConnectorError("\(cause); check the file system and the kernel log")
        }
        let mayClear = [ENOSPC, EDQUOT, EMFILE, ENFILE].contains(code)
        return ConnectorError("\(cause); \(fix)", needsAction: !mayClear)
    }

    private func fix(_ operation: Operation, _ code: Int32) -> String? {
        let isolation = getenv("MILLRACE_JOB_ISOLATION").map { String(cString: $0) }
        let account = isolation == "user" ? "group \(getegid())" : "user \(geteuid())"
        return switch code {
        case EACCES where isolation == "landlock":
            "check the permissions of \(account); also, a worker without root hides new entries "
                + "of a directory that contains its own files, so use a subdirectory and create "
                + "it before the job starts"
        case ENOSPC: "the disk is full: free some space, and the job will continue"
        case EDQUOT: "the disk quota is exhausted: free some space or raise the quota"
        case EMFILE, ENFILE: "raise the limit of open files (LimitNOFILE= in the systemd unit)"
        case EROFS, EACCES, EPERM:
            operation == .list
                ? "give \(account) access; a worker's systemd unit hides /home"
                : operation == .write
                    ? "give \(account) write access; on a worker, also add "
                        + "ReadWritePaths=\(root) to its systemd unit"
                    : "give \(account) access; a worker's systemd unit hides /home, and an "
                        + "output directory must be in its ReadWritePaths="
        case ENOENT:
            "create or mount the directory on every host that can run the job; a worker's systemd "
                + "unit has a private /tmp"
        case ENOTDIR, ELOOP:
            "a component of the path is a file or a symbolic link; replace it with a directory"
        case EISDIR: "a directory has this name; remove it"
        case ENAMETOOLONG: "use shorter names or fewer directory levels"
        case EXDEV: "keep \(root) and its subdirectories on one file system"
        case EFBIG: "raise the file size limit of the process or write smaller files"
        default: nil
        }
    }
}
