internal import Glibc
internal import MillraceAuth
internal import MillraceBase

/// The secret that all workers share. Each job gets a key that is derived from it.
package struct PoolKey: Sendable {
    static let setting = "millrace.worker.pool.key.file"
    /// Gives all workers of a cluster the same key.
    static let command = "millrace cluster pool-key --dir DIRECTORY"
    private static let lengths = 32...4096

    private let bytes: [UInt8]

    /// Reads the key. White space around it is ignored.
    /// - Parameter jobUser: The user and group of jobs; nil if they run as the worker's user.
    package init(path: String, jobUser: (user: UInt32, group: UInt32)?) throws(PoolError) {
        let file = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)
        var status = stat()
        var buffer = [UInt8](repeating: 0, count: Self.lengths.upperBound + 1)
        let isOpen = file >= 0 && fstat(file, &status) == 0
        let count = isOpen ? read(file, &buffer, Self.lengths.upperBound + 1) : -1
        let code = errno
        if file >= 0 { close(file) }
        guard count >= 0 else {
            throw PoolError(
                "\(Self.setting): cannot read \(path): \(errorText(code)); copy the file "
                    + "from another worker, or run \(Self.command)")
        }
        if let jobUser,
            status.st_mode & S_IROTH != 0 || status.st_uid == jobUser.user
                || status.st_mode & S_IRGRP != 0 && status.st_gid == jobUser.group
        {
            throw PoolError(
                "\(Self.setting): jobs can read \(path); run chown root \(path) and chmod 600 "
                    + path)
        }
        let space = Array(" \t\r\n".utf8)
        var key = buffer[..<count].drop(while: space.contains)
        while let last = key.last, space.contains(last) { key.removeLast() }
        guard Self.lengths.contains(key.count), Self.lengths.contains(count) else {
            throw PoolError(
                "\(Self.setting): \(path) must contain a random key of \(Self.lengths.lowerBound) "
                    + "to \(Self.lengths.upperBound) characters; create one with \(Self.command)")
        }
        bytes = Array(key)
    }

    /// The 32 bytes with which the processes of a job encrypt their messages.
    package func key(ofJob name: String) -> [UInt8] {
        ScramHash.sha256.hmac(key: bytes, Array(name.utf8))
    }

    /// A public name for the key. It is no part of a job's key, because no job's name has a space.
    package var fingerprint: String { key(ofJob: "pool key").prefix(4).hexText }
}
