internal import Glibc
internal import MillraceBase
internal import Synchronization

/// The copies of a job's secrets in the directory of one of its processes.
///
/// The worker may be root, and the job owns the parent directory. So the directory of the copies
/// belongs to the worker, and is only accessed through a descriptor.
package final class SecretCopies: Sendable {
    /// The maximum size of one secret.
    package static let bytesMax = 64 * 1024
    /// The maximum number of secrets of one job.
    package static let countMax = 100

    private struct State {
        /// Nil once the copies are removed.
        var directory: Int32?
        var values: [String: [UInt8]] = [:]
        var problems: Set<String> = []
    }

    /// The directory of the copies.
    package let path: String
    private let source: String?
    private let owner: (user: UInt32, group: UInt32)?
    private let willCopy: @Sendable (String, [UInt8]) -> Void
    private let state: Mutex<State>

    /// Creates an empty directory at `path`.
    /// - Parameters:
    ///   - source: the directory with one file per secret. It does not have to exist.
    ///     Nil if the secrets come from `put`.
    ///   - owner: the job's user and group; nil for the worker's own.
    ///   - willCopy: gets the name and the value of a secret before the job can read it.
    package init(
        of source: String?, at path: String, owner: (user: UInt32, group: UInt32)? = nil,
        willCopy: @escaping @Sendable (String, [UInt8]) -> Void = { _, _ in }
    ) throws(PoolError) {
        let flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC
        let directory = mkdir(path, 0o700) == 0 ? open(path, flags) : -1
        guard directory >= 0 else { throw Self.failure("create", path) }
        var status = stat()
        guard fstat(directory, &status) == 0, status.st_uid == geteuid(),
            fchmod(directory, 0o755) == 0
        else {
            close(directory)
            throw PoolError("cannot create \(path): another process has replaced it")
        }
        self.source = source
        self.path = path
        self.owner = owner
        self.willCopy = willCopy
        state = Mutex(State(directory: directory))
    }

    deinit { remove() }

    /// Copies new and changed secrets, and deletes the copies of secrets that are gone. A secret
    /// that cannot be read keeps its previous copy.
    /// - Returns: the problems that the previous call did not have.
    package func refresh() -> [String] {
        state.withLock { state in
            guard let directory = state.directory, let source else { return [] }
            var problems: Set<String> = []
            do throws(PoolError) {
                for name in Set(try names(in: source)).union(state.values.keys) {
                    do throws(PoolError) {
                        let value = try read("\(source)/\(name)")
                        guard value != state.values[name] else { continue }
                        try write(value, to: name, in: directory)
                        state.values[name] = value
                    } catch { problems.insert(error.description) }
                }
            } catch { problems.insert(error.description) }
            defer { state.problems = problems }
            return problems.subtracting(state.problems).sorted()
        }
    }

    func value(of name: String) -> [UInt8]? { state.withLock { $0.values[name] } }

    /// Writes a secret that the worker holds in memory, unless the copy is current.
    func put(_ value: [UInt8], as name: String) throws(PoolError) {
        try state.withLock { state throws(PoolError) in
            guard let directory = state.directory, value != state.values[name] else { return }
            try write(value, to: name, in: directory)
            state.values[name] = value
        }
    }

    /// Deletes all copies. Later refreshes do nothing.
    package func remove() {
        state.withLock { state in
            guard let directory = state.directory else { return }
            for name in state.values.keys { unlinkat(directory, name, 0) }
            close(directory)
            state = State()
        }
    }

    /// Skips names that start with a dot, such as the `..data` of a Kubernetes volume.
    private func names(in source: String) throws(PoolError) -> [String] {
        guard let all = SystemFiles.names(in: source) else {
            if errno == ENOENT { return [] }
            throw Self.failure("read", source)
        }
        let names = all.filter { $0.utf8.first != UInt8(ascii: ".") }
        guard names.count <= Self.countMax else {
            throw PoolError("\(source) has more than \(Self.countMax) files; remove some")
        }
        return names
    }

    /// - Returns: nil if the secret does not exist or is not a regular file.
    private func read(_ file: String) throws(PoolError) -> [UInt8]? {
        var status = stat()
        let exists = stat(file, &status) == 0
        if exists, status.st_mode & S_IFMT != S_IFREG { return nil }
        guard exists, let value = SystemFiles.read(file, limit: Self.bytesMax + 1, waits: false)
        else {
            if errno == ENOENT { return nil }
            throw Self.failure("read", file)
        }
        guard value.count > Self.bytesMax else { return value }
        throw PoolError("\(file) is too large: a secret has at most \(Self.bytesMax) bytes")
    }

    /// Replaces a copy atomically, or deletes it if `value` is nil.
    private func write(_ value: [UInt8]?, to name: String, in directory: Int32) throws(PoolError) {
        guard let value else {
            guard unlinkat(directory, name, 0) != 0, errno != ENOENT else { return }
            throw Self.failure("delete", "\(path)/\(name)")
        }
        willCopy(name, value)
        let temporary = ".new"
        defer { unlinkat(directory, temporary, 0) }
        let file = openat(directory, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o400)
        guard file >= 0 else { throw Self.failure("write", "\(path)/\(name)") }
        defer { close(file) }
        guard SystemFiles.write(value, to: file),
            owner.map({ fchown(file, $0.user, $0.group) == 0 }) ?? true,
            renameat(directory, temporary, directory, name) == 0
        else { throw Self.failure("write", "\(path)/\(name)") }
    }

    private static func failure(_ verb: String, _ path: String) -> PoolError {
        let cause = errorText(errno)
        return PoolError("cannot \(verb) \(path): \(cause)")
    }
}
