internal import Glibc

/// Sends state changes to systemd's `NOTIFY_SOCKET`, as described in sd_notify(3).
package struct SystemdNotifier: Sendable {
    /// A file system path, or an abstract name that starts with a zero byte.
    private let path: [UInt8]

    /// Removes the variable, so that child processes do not inherit it. Call it before starting
    /// any thread. Returns nil if the variable does not name a Unix socket.
    package init?() {
        guard let value = getenv("NOTIFY_SOCKET") else { return nil }
        var path = Array(String(cString: value).utf8)
        unsetenv("NOTIFY_SOCKET")
        if path.first == UInt8(ascii: "@") { path[0] = 0 }
        guard path.first == 0 || path.first == UInt8(ascii: "/"),
            path.count < MemoryLayout.size(ofValue: sockaddr_un().sun_path)
        else { return nil }
        self.path = path
    }

    /// Sends newline-separated assignments. Blocks for at most a second; ignores failures.
    package func send(_ state: String) {
        let descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return }
        defer { close(descriptor) }
        var timeout = timeval(tv_sec: 1, tv_usec: 0)
        setsockopt(
            descriptor, SOL_SOCKET, SO_SNDTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path) }
        let length = socklen_t(MemoryLayout<sa_family_t>.size + path.count)
        withUnsafePointer(to: address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                _ = sendto(descriptor, state, state.utf8.count, Int32(MSG_NOSIGNAL), $0, length)
            }
        }
    }
}
