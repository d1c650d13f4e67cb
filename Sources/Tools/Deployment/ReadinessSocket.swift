internal import Glibc
internal import MillraceBase
internal import Server

/// Receives the `READY=1` that one child process sends, as it would to systemd.
///
/// An open port is no proof of a start, because another process may be listening on it.
final class ReadinessSocket {
    /// The value of `NOTIFY_SOCKET` for the child: an abstract address, which leaves no file.
    let name = "@millrace-ready-\(UInt64.random(in: .min ... .max))"
    private let descriptor: Int32

    init() throws(CommandError) {
        descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0, bindToName() else {
            throw CommandError("cannot create a Unix socket: \(errorText(errno))")
        }
    }

    deinit {
        if descriptor >= 0 { close(descriptor) }
    }

    /// Reads the next notification without waiting, and returns whether it reports readiness.
    func receiveReadiness() -> Bool {
        let capacity = 256
        var bytes = [UInt8](repeating: 0, count: capacity)
        let count = recv(descriptor, &bytes, capacity, Int32(MSG_DONTWAIT))
        return count > 0 && bytes.starts(with: "READY=1".utf8)
    }

    private func bindToName() -> Bool {
        let path: [UInt8] = [0] + Array(name.utf8.dropFirst())
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path) }

        let length = socklen_t(MemoryLayout<sa_family_t>.size + path.count)
        return withUnsafePointer(to: address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, length) == 0
            }
        }
    }
}
