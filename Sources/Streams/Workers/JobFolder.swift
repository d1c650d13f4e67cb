internal import Glibc
internal import MillraceNet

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
        Self.remove(path)
        // The user gets the folder last, and so cannot replace `scratch` by a link before.
        func give(_ path: String) -> Bool {
            user.map { chown(path, $0.user, $0.group) == 0 } ?? true
        }
        guard mkdir(path, 0o700) == 0, mkdir(scratch, 0o700) == 0,
            mkdir(links, 0o700) == 0, link(stored, executable) == 0, give(links),
            give(scratch), give(path)
        else { throw PoolError("cannot create \(path): \(NetError.text(of: errno))") }
    }

    func remove() { Self.remove(path) }

    /// Removes a folder with all that is in it. Programs that may still run there cannot lead this
    /// elsewhere: it goes from folder to folder by descriptors, and through no link.
    static func remove(_ path: String) {
        guard let slash = path.lastIndex(of: "/") else { return }
        let parent = open(String(path[..<slash]), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard parent >= 0 else { return }
        defer { close(parent) }
        remove(String(path[path.index(after: slash)...]), in: parent, depth: 0)
    }

    private static func remove(_ name: String, in parent: Int32, depth: Int) {
        guard unlinkat(parent, name, 0) != 0, errno != ENOENT, depth < 100 else { return }
        let folder = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard folder >= 0 else { return }
        // Only root can empty a read-only directory.
        if geteuid() != 0 { fchmod(folder, 0o700) }
        for child in names(in: folder) { remove(child, in: folder, depth: depth + 1) }
        close(folder)
        unlinkat(parent, name, AT_REMOVEDIR)
    }

    /// The entries of a directory; none if it cannot be read.
    static func names(in path: String) -> [String] { names(opendir(path)) }

    static func names(in descriptor: Int32) -> [String] {
        let copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 0)
        let stream = fdopendir(copy)
        if stream == nil { close(copy) }
        return names(stream)
    }

    private static func names(_ stream: OpaquePointer?) -> [String] {
        guard let stream else { return [] }
        defer { closedir(stream) }
        var names: [String] = []
        while let entry = readdir(stream) {
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names
    }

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
        var partial = ""
        for part in path.split(separator: "/") {
            partial += "/" + part
            guard mkdir(partial, 0o755) != 0, errno != EEXIST else { continue }
            throw PoolError("cannot create the directory \(partial): \(NetError.text(of: errno))")
        }
        guard access(path, W_OK) == 0, chmod(path, 0o755) == 0 else {
            throw PoolError(
                "cannot use \(path): \(NetError.text(of: errno)); the worker's user must own it")
        }
    }
}
