internal import Glibc

extension SocketAddress {
    /// Whether a server listens here. It blocks, so use it only for loopback.
    package var acceptsConnections: Bool {
        let descriptor = socket(family, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }

        return withSystemAddress { Glibc.connect(descriptor, $0, $1) } == 0
    }
}
