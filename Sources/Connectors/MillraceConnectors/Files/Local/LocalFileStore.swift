internal import Glibc
internal import MillraceStreams

/// The files under a local directory.
///
/// The directory is looked up by its path for every call, so it can be remounted or restored while
/// a job runs. Readers follow symbolic links. For writers, a link to a directory is a file, so an
/// overwrite removes the link and not its target.
final class LocalFileStore: ManagedFileStore {
    let root: String
    /// When `write` last looked for abandoned temporary files.
    var lastCleanup: ContinuousClock.Instant?
    /// If it is set, the store lists only the file with this name.
    var onlyName: String?

    init(root: String) { self.root = root }

    func list(_ visit: (FileEntry) throws -> Void) throws {
        try list(hidesNames: true, followsLinks: true, where: { _, _ in true }, visit: visit)
    }

    func list(where includes: (String, Bool) -> Bool, visit: (FileEntry) throws -> Void) throws {
        try list(hidesNames: false, followsLinks: false, where: includes, visit: visit)
    }

    func listInput(where includes: (String, Bool) -> Bool, visit: (FileEntry) throws -> Void) throws
    {
        try list(hidesNames: false, followsLinks: true, where: includes, visit: visit)
    }

    private func list(
        hidesNames: Bool, followsLinks: Bool, where includes: (String, Bool) -> Bool,
        visit: (FileEntry) throws -> Void
    ) throws {
        var walk = DirectoryWalk(root: root)
        while let parent = walk.next() {
            let prefix = parent.prefix
            guard let directory = opendir(systemPath(prefix)) else {
                let code = errno
                let wasRemoved = !prefix.isEmpty && (code == ENOENT || code == ENOTDIR)
                if wasRemoved || (prefix == "lost+found/" && code == EACCES) { continue }
                throw failure(.list, prefix, code)
            }
            defer { closedir(directory) }
            try forEachName(in: directory, prefix) { name in
                let isHidden =
                    hidesNames
                    ? name[0] == UInt8(ascii: ".") || name[0] == UInt8(ascii: "_")
                    : strcmp(name, ".") == 0 || strcmp(name, "..") == 0
                guard onlyName.map({ strcmp($0, name) == 0 }) ?? !isHidden else { return }
                let path = prefix + LocalPath.text(of: name)
                guard let (status, isLink) = try status(of: name, in: dirfd(directory), path) else {
                    return
                }
                if status.type == S_IFDIR, followsLinks || !isLink {
                    if includes(path, true) { walk.add(path, status, isLink: isLink, in: parent) }
                } else if status.type == S_IFREG || status.type == S_IFDIR, includes(path, false) {
                    try visit(status.entry(path))
                }
            }
        }
    }

    func entry(_ name: String) throws -> FileEntry? {
        let found = try systemPath(name).withUnsafeBufferPointer { path in
            try path.baseAddress.flatMap { try status(of: $0, in: AT_FDCWD, name)?.status }
        }
        return found?.type == S_IFREG ? found?.entry(name) : nil
    }

    func remove(_ path: String) throws {
        _ = try components(of: path)
        if unlink(systemPath(path)) != 0, errno != ENOENT { throw failure(.write, path, errno) }
    }

    func read(_ file: FileEntry, at offset: Int64, count: Int) throws -> [UInt8]? {
        _ = try components(of: file.path)
        // O_NONBLOCK prevents a hang if a FIFO has replaced the file.
        let descriptor = open(systemPath(file.path), O_RDONLY | O_NONBLOCK | O_CLOEXEC)
        guard descriptor >= 0 else {
            let code = errno
            if code == ENOENT || code == ENOTDIR { return nil }
            throw failure(.read, file.path, code)
        }
        defer { close(descriptor) }
        try checkUnchanged(file, descriptor)
        let wanted = max(0, min(count, Int(file.size - offset)))
        let bytes = try [UInt8](unsafeUninitializedCapacity: wanted) { buffer, filled in
            while filled < wanted, let start = buffer.baseAddress {
                let got = pread(descriptor, start + filled, wanted - filled, Int(offset) + filled)
                if got == 0 { break }
                if got < 0, errno != EINTR { throw failure(.read, file.path, errno) }
                filled += max(got, 0)
            }
        }
        try checkUnchanged(file, descriptor)
        return bytes
    }

    func exists(_ path: String) throws -> Bool {
        _ = try components(of: path)
        var status = stat()
        if stat(fullPath(path), &status) == 0 { return true }
        let code = errno
        if code == ENOENT || code == ENOTDIR { return false }
        throw failure(.read, path, code)
    }

    /// Calls `body` with each name in an open directory.
    func forEachName(
        in directory: OpaquePointer, _ path: String, _ body: (UnsafePointer<CChar>) throws -> Void
    ) throws {
        while true {
            errno = 0
            guard let entry = readdir(directory) else {
                if errno != 0 { throw failure(.list, path, errno) }
                return
            }
            try withUnsafeMutablePointer(to: &entry.pointee.d_name) {
                try body(UnsafeRawPointer($0).assumingMemoryBound(to: CChar.self))
            }
        }
    }

    /// The names in a relative path.
    /// - Throws: if the path could lead out of the directory.
    func components(of path: String) throws -> [String] {
        if let names = LocalPath.components(of: path) { return names }
        throw ConnectorError(
            "\(path.debugDescription) is not a path inside \(root); use a relative path without "
                + "NUL bytes and without empty, '.' or '..' components", needsAction: true)
    }

    /// The path of a file as users see it.
    func fullPath(_ path: String) -> String {
        path.isEmpty || root.utf8.last == UInt8(ascii: "/") ? root + path : root + "/" + path
    }

    /// The path of a listed file, with the original bytes of its name.
    private func systemPath(_ path: String) -> [CChar] {
        (root + "/").utf8CString.dropLast() + LocalPath.bytes(of: path)
    }

    /// The status of a directory entry, or nil if a listing skips it.
    private func status(
        of name: UnsafePointer<CChar>, in directory: Int32, _ path: String
    ) throws -> (status: stat, isLink: Bool)? {
        var status = stat()
        var result = fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW)
        let isLink = result == 0 && status.type == S_IFLNK
        if isLink { result = fstatat(directory, name, &status, 0) }
        guard result == 0 else {
            let code = errno
            if code == ENOENT || code == ELOOP || code == ENOTDIR { return nil }
            throw failure(.read, path, code)
        }
        return (status, isLink)
    }

    private func checkUnchanged(_ file: FileEntry, _ descriptor: Int32) throws {
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { throw failure(.read, file.path, errno) }
        if status.type == S_IFREG, status.st_size == file.size, status.version == file.version {
            return
        }
        throw FileChanged(path: fullPath(file.path))
    }
}

extension stat {
    /// The file type, such as `S_IFREG`.
    var type: mode_t { st_mode & S_IFMT }
    fileprivate var version: String { "\(st_mtim.tv_sec):\(st_mtim.tv_nsec)" }

    fileprivate func entry(_ path: String) -> FileEntry {
        var file = FileEntry(path: path, size: Int64(st_size), version: version)
        file.modified = Int64(st_mtim.tv_sec) &* 1000 &+ Int64(st_mtim.tv_nsec / 1_000_000)
        return file
    }
}
