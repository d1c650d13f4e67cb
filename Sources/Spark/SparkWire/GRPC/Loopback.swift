internal import CMillrace
internal import Glibc
internal import MillraceBase

/// Opens listening sockets on the addresses of `localhost`.
enum Loopback {
    /// Listens on one port of 127.0.0.1 and, if the host has IPv6, of ::1. A client may choose
    /// either address, so another process on one of them would receive the token.
    static func listen(on requested: Int) throws(SparkError) -> (sockets: [Int32], port: Int) {
        guard let number = UInt16(exactly: requested) else {
            throw SparkError(.illegalArgument, "port \(requested) is not between 0 and 65535")
        }
        var error: Int32 = 0
        for _ in 0..<(number == 0 ? 20 : 1) {
            var address = sockaddr_in()
            address.sin_family = sa_family_t(AF_INET)
            address.sin_port = number.bigEndian
            address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
            guard let first = open(AF_INET, at: &address, error: &error) else { break }
            var address6 = sockaddr_in6()
            address6.sin6_family = sa_family_t(AF_INET6)
            address6.sin6_port = address.sin_port
            address6.sin6_addr = in6addr_loopback
            let second = open(AF_INET6, at: &address6, error: &error)
            if second != nil || error == EAFNOSUPPORT || error == EADDRNOTAVAIL {
                return ([first, second].compactMap { $0 }, Int(address.sin_port.bigEndian))
            }
            close(first)
        }
        var failure = SparkError.system("cannot listen on localhost:\(requested)", error)
        failure.message += "; choose another port with --port, or 0 for a free one"
        throw failure
    }

    /// - Parameter address: receives the port that was bound.
    private static func open<Address>(
        _ family: Int32, at address: inout Address, error: inout Int32
    ) -> Int32? {
        let socket = millrace_stream_socket(family)
        var length = socklen_t(MemoryLayout<Address>.size)
        let isListening = withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                socket >= 0 && millrace_set_reuse_address(socket) == 0
                    && bind(socket, $0, length) == 0 && Glibc.listen(socket, 128) == 0
                    && getsockname(socket, $0, &length) == 0
            }
        }
        if isListening { return socket }
        error = errno
        if socket >= 0 { close(socket) }
        return nil
    }
}

extension SparkError {
    package static func system(_ failure: String, _ code: Int32) -> SparkError {
        SparkError(.runtime, "\(failure): \(errorText(code))")
    }
}
