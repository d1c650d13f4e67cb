internal import Glibc

/// A job process's end of a socket pair with its worker. The first message is the job's key of 32
/// bytes and the text `ROUTE PORT HOST`. Each later one carries a connection.
package struct PeerHandover: Sendable {
    /// `cmsghdr` and its data, with the padding of `CMSG_SPACE`.
    private struct Rights {
        var length = MemoryLayout<cmsghdr>.size + 4
        var level = SOL_SOCKET
        var kind = Int32(SCM_RIGHTS)
        var descriptor: Int32 = -1
        var padding: Int32 = 0
    }

    private static let keyBytes = 32

    package let key: [UInt8]
    /// Where other processes reach this one.
    package let host: String
    package let port: UInt16
    package let route: UInt64
    private let descriptor: Int32

    /// Reads the first message.
    package init?(descriptor: Int32) {
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        var bytes = [UInt8](repeating: 0, count: 512)
        let count = read(descriptor, &bytes, 512)
        guard count > Self.keyBytes else { return nil }
        let text = String(decoding: bytes[Self.keyBytes..<count], as: UTF8.self)
        let words = text.split(separator: " ")
        guard words.count == 3, let route = UInt64(words[0]), let port = UInt16(words[1]) else {
            return nil
        }
        key = Array(bytes[..<Self.keyBytes])
        host = String(words[2])
        self.port = port
        self.route = route
        self.descriptor = descriptor
    }

    /// Waits for the next connection.
    /// - Returns: nil when the worker has gone.
    package func accept() -> PeerSocket? {
        while true {
            var rights = Rights()
            let count = Self.transfer(&rights) { recvmsg(descriptor, $0, Int32(MSG_CMSG_CLOEXEC)) }
            if count == 0 || count < 0 && errno != EINTR { return nil }
            if rights.descriptor >= 0 { return PeerSocket(rights.descriptor) }
        }
    }

    static func makePair(key: [UInt8], route: UInt64, host: String, port: UInt16) throws(PeerError)
        -> (worker: Int32, process: Int32)
    {
        var ends: [Int32] = [-1, -1]
        let kind = Int32(SOCK_SEQPACKET.rawValue | SOCK_CLOEXEC.rawValue)
        guard socketpair(AF_UNIX, kind, 0, &ends) == 0 else { throw PeerError(code: errno) }
        defer { close(ends[1]) }
        // The worker takes nothing from a job.
        shutdown(ends[0], Int32(SHUT_RD))
        let first = key + Array("\(route) \(port) \(host)".utf8)
        // Starting the program overwrites the descriptors below 4.
        let process =
            write(ends[0], first, first.count) > 0 ? fcntl(ends[1], F_DUPFD_CLOEXEC, 4) : -1
        guard process >= 0 else {
            defer { close(ends[0]) }
            throw PeerError(code: errno)
        }
        return (ends[0], process)
    }

    /// Never waits. A process that takes no connections loses this one.
    static func pass(_ connection: Int32, over handover: Int32) {
        var rights = Rights(descriptor: connection)
        _ = transfer(&rights) { sendmsg(handover, $0, Int32(MSG_DONTWAIT | MSG_NOSIGNAL)) }
    }

    /// Calls `body` with a message of one byte and the rights.
    private static func transfer(
        _ rights: inout Rights, _ body: (UnsafeMutablePointer<msghdr>) -> Int
    ) -> Int {
        var byte: UInt8 = 0
        return withUnsafeMutableBytes(of: &byte) { data in
            var vector = iovec(iov_base: data.baseAddress, iov_len: 1)
            return withUnsafeMutablePointer(to: &vector) { vector in
                withUnsafeMutableBytes(of: &rights) { control in
                    var message = msghdr()
                    message.msg_iov = vector
                    message.msg_iovlen = 1
                    message.msg_control = control.baseAddress
                    message.msg_controllen = control.count
                    return body(&message)
                }
            }
        }
    }
}
