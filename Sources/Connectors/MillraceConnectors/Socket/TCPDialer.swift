internal import CMillrace
internal import Glibc
internal import MillraceBase
internal import MillraceStreams

/// Opens a TCP connection to the first address of a host that accepts one.
struct TCPDialer {
    private static let timeout = Duration.seconds(10)

    let source: SocketSource
    let context: ConnectorContext

    /// Returns a non-blocking socket with keepalive probes.
    func connect() throws(ConnectorError) -> Int32 {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let status = getaddrinfo(source.host, "\(source.port)", &hints, &list)
        guard status == 0, let list else {
            throw ConnectorError(
                "cannot resolve \(source.host): \(String(cString: gai_strerror(status))); check "
                    + "the host name", needsAction: status != EAI_AGAIN)
        }
        defer { freeaddrinfo(list) }
        var cause: Int32 = 0
        for entry in sequence(first: list, next: { $0.pointee.ai_next }) {
            let socket = millrace_stream_socket(entry.pointee.ai_family)
            let code = socket < 0 ? errno : connect(socket, to: entry.pointee)
            if code == 0 { return socket }
            if socket >= 0 { close(socket) }
            // A refusal is more informative than an address family that this host lacks.
            if cause != ECONNREFUSED { cause = code }
        }
        throw ConnectorError(
            "cannot connect to \(source.address): \(errorText(cause)); check the host and "
                + "port, or start a server there, for example with nc -lk \(source.port)",
            needsAction: true)
    }

    /// Returns 0 or an error number.
    private func connect(_ socket: Int32, to address: addrinfo) -> Int32 {
        // Detects a server that has disappeared within about a minute.
        guard millrace_set_keep_alive(socket, 30, 0) == 0 else { return errno }
        if Glibc.connect(socket, address.ai_addr, address.ai_addrlen) != 0, errno != EINPROGRESS {
            return errno
        }
        let deadline = ContinuousClock.now + Self.timeout
        while !waitForDescriptor(socket, toBe: POLLOUT, timeout: .milliseconds(100)) {
            if context.isCancelled { return ECANCELED }
            if .now >= deadline { return ETIMEDOUT }
        }
        let code = millrace_socket_error(socket)
        return code == 0 && isConnectedToItself(socket, address) ? ECONNREFUSED : code
    }

    /// Without a listener, Linux connects a socket to itself if it picks the server's port as the
    /// local port.
    private func isConnectedToItself(_ socket: Int32, _ address: addrinfo) -> Bool {
        var local = sockaddr_storage()
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        return withUnsafeMutablePointer(to: &local) { storage in
            storage.withMemoryRebound(to: sockaddr.self, capacity: 1) { local in
                getsockname(socket, local, &length) == 0 && length == address.ai_addrlen
                    && memcmp(local, address.ai_addr, Int(length)) == 0
            }
        }
    }
}

/// Returns whether the descriptor became ready or failed within the timeout.
func waitForDescriptor(_ descriptor: Int32, toBe events: Int32, timeout: Duration) -> Bool {
    var entry = pollfd(fd: descriptor, events: Int16(events), revents: 0)
    let milliseconds = min(max(timeout, .zero), .seconds(60)) / .milliseconds(1)
    return poll(&entry, 1, Int32(milliseconds.rounded(.up))) > 0
}
