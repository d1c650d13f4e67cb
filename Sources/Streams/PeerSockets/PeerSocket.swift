internal import CMillrace
internal import Glibc
internal import MillraceBase
package import MillraceNet

/// Why a connection between two workers has failed.
package struct PeerError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }

    /// - Parameter code: The error number of a call on a blocking socket.
    init(code: Int32) {
        description = errorText([EAGAIN, EINPROGRESS].contains(code) ? ETIMEDOUT : code)
    }
}

/// A blocking TCP socket between two workers.
package final class PeerSocket: Sendable {
    /// For connecting, and for each step of a handshake.
    package static let setupSeconds = 3
    /// The kernel gives up on a connection whose other end is silent for this long.
    private static let silenceMs: Int32 = 8000

    let descriptor: Int32

    /// Takes the descriptor over.
    init(_ descriptor: Int32) {
        self.descriptor = descriptor
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        _ = fcntl(descriptor, F_SETFL, 0)
        _ = millrace_set_no_delay(descriptor)
        _ = millrace_set_keep_alive(descriptor, 3, Self.silenceMs)
        setTimeout(seconds: Self.setupSeconds)
    }

    deinit { close(descriptor) }

    /// Connects to the first address of the host that accepts.
    package static func connect(to host: String, port: UInt16) throws(PeerError) -> PeerSocket {
        let addresses: [SocketAddress]
        do { addresses = try Resolver.resolve(host: host, port: port) } catch {
            throw PeerError("\(error)")
        }
        var code = EHOSTUNREACH
        for address in addresses {
            let descriptor = millrace_stream_socket(address.family)
            guard descriptor >= 0 else { throw PeerError(code: errno) }
            let socket = PeerSocket(descriptor)
            if address.withSystemAddress({ Glibc.connect(descriptor, $0, $1) }) == 0 {
                return socket
            }
            code = errno
        }
        throw PeerError(code: code)
    }

    /// The address from which this host would reach another. It sends nothing.
    package static func sourceAddress(towards target: SocketAddress) -> String? {
        let kind = Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue)
        let descriptor = socket(target.family, kind, 0)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }

        guard target.withSystemAddress({ Glibc.connect(descriptor, $0, $1) }) == 0 else {
            return nil
        }
        return "\(SocketAddress.local(of: descriptor).ip)"
    }

    /// - Parameter seconds: 0 waits without a limit.
    func setTimeout(seconds: Int) {
        var time = timeval(tv_sec: seconds, tv_usec: 0)
        for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
            setsockopt(descriptor, SOL_SOCKET, option, &time, socklen_t(MemoryLayout<timeval>.size))
        }
    }

    /// Makes every call on the socket fail, also one that waits in another thread.
    package func interrupt() { shutdown(descriptor, Int32(SHUT_RDWR)) }

    /// For a socket that only sends: throws if the other end has closed it or has vanished.
    package func checkOpen() throws(PeerError) {
        var byte: UInt8 = 0
        let count = recv(descriptor, &byte, 1, Int32(MSG_DONTWAIT))
        guard count >= 0 || errno != EAGAIN else { return }
        throw PeerError(code: count < 0 ? errno : ECONNRESET)
    }
}
