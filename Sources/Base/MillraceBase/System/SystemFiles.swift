internal import Glibc

/// Whole files, directories and paths of this host. A function that returns nil or false leaves
/// the cause in `errno`.
package enum SystemFiles {
    /// Reads a file to its end, or its first `limit` bytes.
    /// - Parameter waits: Whether a named pipe is read when its writer comes, rather than now.
    package static func read(_ path: String, limit: Int = .max, waits: Bool = true) -> [UInt8]? {
        let file = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | (waits ? 0 : O_NONBLOCK))
        guard file >= 0 else { return nil }
        defer { close(file) }
        return read(from: file, limit: limit)
    }

    package static func read(from file: Int32, limit: Int = .max) -> [UInt8]? {
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: min(limit, 1 << 16)) { piece in
            var bytes: [UInt8] = []
            while bytes.count < limit {
                let count = Glibc.read(
                    file, piece.baseAddress, min(piece.count, limit - bytes.count))
                if count == 0 { break }
                if count > 0 { bytes += piece[..<count] } else if errno != EINTR { return nil }
            }
            return bytes
        }
    }

    /// The text of a file that Millrace or the kernel wrote.
    package static func text(of path: String, limit: Int = .max) -> String? {
        read(path, limit: limit).map { String(decoding: $0, as: UTF8.self) }
    }

    /// The lines of such a file that are not empty; none if it cannot be read.
    package static func lines(of path: String) -> [String] {
        read(path)?.split(separator: 10).map { String(decoding: $0, as: UTF8.self) } ?? []
    }

    /// Writes all bytes, and waits for a slow reader.
    package static func write(_ bytes: UnsafeRawBufferPointer, to file: Int32) -> Bool {
        var done = 0
        while done < bytes.count, let start = bytes.baseAddress {
            let count = Glibc.write(file, start + done, bytes.count - done)
            if count >= 0 {
                done += count
            } else if errno == EAGAIN {
                var entry = pollfd(fd: file, events: Int16(POLLOUT), revents: 0)
                poll(&entry, 1, -1)
            } else if errno != EINTR {
                return false
            }
        }
        return true
    }

    package static func write(_ bytes: [UInt8], to file: Int32) -> Bool {
        bytes.withUnsafeBytes { write($0, to: file) }
    }

    /// Writes a file that must not exist yet, unless it `replaces` one. It is not synced.
    package static func create(
        _ path: String, with bytes: some Sequence<UInt8>, mode: UInt32 = 0o600,
        replaces: Bool = false
    ) -> Bool {
        let file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | (replaces ? O_TRUNC : O_EXCL), mode)
        guard file >= 0 else { return false }

        let isWritten =
            bytes.withContiguousStorageIfAvailable { write(UnsafeRawBufferPointer($0), to: file) }
            ?? write(Array(bytes), to: file)
        return close(file) == 0 && isWritten
    }

    /// The entries of a directory, without `.` and `..`, in no particular order.
    package static func names(in path: String, limit: Int = .max) -> [String]? {
        names(opendir(path), limit: limit)
    }

    package static func names(in descriptor: Int32) -> [String]? {
        let copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 0)
        let stream = fdopendir(copy)
        if stream == nil { close(copy) }
        return names(stream, limit: .max)
    }

    private static func names(_ stream: OpaquePointer?, limit: Int) -> [String]? {
        guard let stream else { return nil }
        defer { closedir(stream) }

        var names: [String] = []
        // An entry is only as long as its name, so the field must not be copied.
        while names.count < limit, let field = readdir(stream)?.pointer(to: \.d_name) {
            let name = String(cString: UnsafeRawPointer(field).assumingMemoryBound(to: CChar.self))
            if name != ".", name != ".." { names.append(name) }
        }
        return names
    }

    /// Creates a directory and its missing parents.
    @discardableResult
    package static func createDirectories(_ path: String, mode: UInt32 = 0o700) -> Bool {
        var partial = path.utf8.first == UInt8(ascii: "/") ? "" : "."
        for name in path.utf8.split(separator: UInt8(ascii: "/")) {
            partial += "/" + String(decoding: name, as: UTF8.self)
            guard access(partial, F_OK) == 0 || mkdir(partial, mode) == 0 || errno == EEXIST else {
                return false
            }
        }
        return true
    }

    /// Creates a private directory whose path starts with `prefix`, and returns that path.
    package static func createTemporaryDirectory(prefix: String) -> String? {
        var template = Array("\(prefix)XXXXXX".utf8CString)
        return template.withUnsafeMutableBufferPointer { text in
            text.baseAddress.flatMap { mkdtemp($0) }.map { String(cString: $0) }
        }
    }

    /// Removes a file, or a directory with all that can be removed in it. Programs that may still
    /// run there cannot lead this elsewhere: it descends by descriptors, and through no link.
    /// - Returns: whether the path is gone.
    @discardableResult
    package static func remove(_ path: String) -> Bool {
        remove(path, in: AT_FDCWD, depth: 0)
    }

    private static func remove(_ name: String, in parent: Int32, depth: Int) -> Bool {
        guard unlinkat(parent, name, 0) != 0, errno != ENOENT else { return true }
        guard depth < 100 else { return false }

        let cause = errno
        let folder = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard folder >= 0 else {
            if errno == ENOTDIR { errno = cause }
            return false
        }
        // Only root can empty a read-only directory.
        if geteuid() != 0 { fchmod(folder, 0o700) }
        for child in names(in: folder) ?? [] { _ = remove(child, in: folder, depth: depth + 1) }
        close(folder)
        return unlinkat(parent, name, AT_REMOVEDIR) == 0
    }

    /// Makes the entries of a directory durable, if its file system can.
    package static func sync(directory: String) {
        let descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { return }
        fsync(descriptor)
        close(descriptor)
    }

    /// The absolute path without links and dots; nil if it does not exist.
    package static func resolved(_ path: String) -> String? { taking(realpath(path, nil)) }

    package static var workingDirectory: String? { taking(getcwd(nil, 0)) }

    package static func target(ofLink path: String) -> String? {
        var bytes = [UInt8](repeating: 0, count: Int(PATH_MAX))
        let count = readlink(path, &bytes, Int(PATH_MAX))
        return count < 0 ? nil : String(decoding: bytes[..<count], as: UTF8.self)
    }

    /// The directory of this executable, even if an upgrade has replaced the file.
    package static var executableDirectory: String {
        let path = target(ofLink: "/proc/self/exe") ?? ""
        return String(path[..<(path.utf8.lastIndex(of: UInt8(ascii: "/")) ?? path.startIndex)])
    }

    private static func taking(_ text: UnsafeMutablePointer<CChar>?) -> String? {
        defer { free(text) }
        return text.map { String(cString: $0) }
    }
}
