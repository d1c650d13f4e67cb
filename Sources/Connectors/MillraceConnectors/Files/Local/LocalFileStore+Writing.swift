internal import Glibc
internal import MillraceBase
internal import MillraceStreams

extension LocalFileStore: StreamingFileStore {
    /// Temporary files are all in the top directory, so that one listing finds the abandoned ones.
    private static let temporaryPrefix = ".millrace-tmp-"
    private static let directoryFlags = O_RDONLY | O_DIRECTORY | O_CLOEXEC

    func write(_ path: String, contents: [UInt8]) throws {
        try write(path) { output in try contents.withUnsafeBytes(output) }
    }

    func write(_ path: String, produce: (FileOutput) throws -> Void) throws {
        _ = try write(path, replaces: true, produce: produce)
    }

    func writeIfAbsent(_ path: String, contents: [UInt8]) throws -> Bool {
        try write(path, replaces: false) { output in try contents.withUnsafeBytes(output) }
    }

    private func write(_ path: String, replaces: Bool, produce: (FileOutput) throws -> Void) throws
        -> Bool
    {
        let names = try components(of: path)
        var directories = [try openRoot()]
        defer { for directory in directories { close(directory) } }
        let top = directories[0]

        let random = (0..<2).map { _ in String(UInt64.random(in: 0 ... .max), radix: 36) }
        let temporary = Self.temporaryPrefix + random.joined()
        let file = try check(
            openat(top, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o666), path)
        defer { close(file) }
        do {
            // The lock marks the file as in use. Not every file system supports it.
            flock(file, LOCK_EX | LOCK_NB)
            removeAbandonedFiles(beside: file)
            try produce {
                if !SystemFiles.write($0, to: file) { throw failure(.write, path, errno) }
            }
            try check(fsync(file), path)
            try descend(&directories, along: names.dropLast(), path)
            let parent = directories[directories.count - 1]
            let name = names[names.count - 1]
            defer { if !replaces { unlinkat(top, temporary, 0) } }
            let result =
                replaces
                ? renameat(top, temporary, parent, name) : linkat(top, temporary, parent, name, 0)
            if result != 0 {
                if errno == EEXIST, !replaces { return false }
                guard errno == ENOENT else { throw failure(.write, path, errno) }
                throw ConnectorError(
                    "cannot write \(fullPath(path)): another process removed its directory or its "
                        + "temporary file; the job will write it again")
            }
        } catch {
            unlinkat(top, temporary, 0)
            throw error
        }
        // Existing directories are included: their creator may have died before its own fsync.
        for directory in directories.reversed() { try sync(directory, path) }
        return true
    }

    func create() throws { close(try openRoot()) }

    /// Opens nested directories below the last of `directories`, and creates the missing ones.
    private func descend(_ directories: inout [Int32], along names: [String], _ path: String) throws
    {
        for name in names {
            let parent = directories[directories.count - 1]
            if mkdirat(parent, name, 0o777) != 0, errno != EEXIST { try check(-1, path) }
            directories.append(
                try check(openat(parent, name, Self.directoryFlags | O_NOFOLLOW), path))
        }
    }

    /// Opens the top directory, and creates it if it is missing. Every write starts here.
    private func openRoot() throws -> Int32 {
        try OutputPlace.check(root)

        let existing = open(root, Self.directoryFlags)
        if existing >= 0 || errno != ENOENT { return try check(existing, "") }
        var path = root.utf8.first == UInt8(ascii: "/") ? "" : "."
        for name in root.utf8.split(separator: UInt8(ascii: "/")) {
            let parentPath = path + "/"
            path = parentPath + String(decoding: name, as: UTF8.self)
            if access(path, F_OK) == 0 { continue }
            if mkdir(path, 0o777) != 0, errno != EEXIST { try check(-1, "") }
            let parent = try check(open(parentPath, Self.directoryFlags), "")
            defer { close(parent) }
            try sync(parent, "")
        }
        return try check(open(root, Self.directoryFlags), "")
    }

    /// Some network file systems cannot sync a directory and return EINVAL.
    private func sync(_ directory: Int32, _ path: String) throws {
        if fsync(directory) != 0, errno != EINVAL { throw failure(.write, path, errno) }
    }

    @discardableResult
    private func check(_ result: Int32, _ path: String) throws -> Int32 {
        guard result >= 0 else { throw failure(.write, path, errno) }
        return result
    }

    /// Removes the temporary files of killed writers, at most every ten minutes. If it removes the
    /// file of a live writer, that writer's rename fails and is retried.
    /// - Parameter new: a file that was just created. It has the time of the file server's clock.
    private func removeAbandonedFiles(beside new: Int32) {
        if let lastCleanup, lastCleanup.duration(to: .now) < .seconds(600) { return }
        lastCleanup = .now
        var now = stat()
        guard fstat(new, &now) == 0, let directory = opendir(root) else { return }
        defer { closedir(directory) }
        try? forEachName(in: directory, "") { name in
            guard strncmp(name, Self.temporaryPrefix, Self.temporaryPrefix.utf8.count) == 0 else {
                return
            }
            let file = openat(
                dirfd(directory), name, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC)
            guard file >= 0 else { return }
            defer { close(file) }
            var status = stat()
            guard fstat(file, &status) == 0 else { return }
            let isFree = flock(file, LOCK_SH | LOCK_NB) == 0
            guard isFree || errno != EWOULDBLOCK else { return }
            // A writer locks its file before the first byte, so a new empty file may be in use.
            if isFree && status.st_size > 0 || now.st_mtim.tv_sec - status.st_mtim.tv_sec > 3600 {
                unlinkat(dirfd(directory), name, 0)
            }
        }
    }
}

extension LocalFileStore: RenamingFileStore {
    func checkPath(_ path: String) throws {
        guard try components(of: path).contains(where: { $0.utf8.count > NAME_MAX }) else { return }
        throw failure(.write, path, ENAMETOOLONG)
    }

    func names(startingWith prefix: String) throws -> [String] {
        guard let directory = opendir(root) else {
            if errno == ENOENT { return [] }
            throw failure(.list, "", errno)
        }
        defer { closedir(directory) }
        var names: [String] = []
        try forEachName(in: directory, "") { name in
            if strncmp(name, prefix, prefix.utf8.count) == 0 { names.append(String(cString: name)) }
        }
        return names
    }

    func rename(_ files: [(name: String, path: String)]) throws -> [String] {
        let top = try openRoot()
        defer { close(top) }
        // The keys are bytes, because equal strings can differ in their Unicode normalization.
        let groups = try Dictionary(grouping: files) { file in
            try components(of: file.path).dropLast().map { Array($0.utf8) }
        }
        var missing: [String] = []
        for group in groups.values {
            var directories = [top]
            defer { for directory in directories.dropFirst() { close(directory) } }
            let first = group[0].path
            try descend(&directories, along: first.pathNames.dropLast(), first)
            let parent = directories[directories.count - 1]
            for (name, path) in group
            where renameat(top, name, parent, path.pathNames.last ?? "") != 0 {
                let code = errno
                guard code == ENOENT, try !exists(name) else { throw failure(.write, path, code) }
                missing.append(path)
            }
            for directory in directories.dropFirst().reversed() { try sync(directory, first) }
        }
        try sync(top, "")
        return missing
    }
}
