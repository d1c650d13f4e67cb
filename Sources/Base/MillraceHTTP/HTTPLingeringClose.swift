internal import CMillraceHTTP
internal import Glibc

/// Discards the input of closed connections for a short time. Server thread only.
///
/// Closing a socket with unread input resets the connection. A client that is still sending an
/// oversized body would then see a network error instead of the 413 response.
final class HTTPLingeringClose {
    private static let socketsMax = 16
    private static let duration = Duration.seconds(2)

    private let base: OpaquePointer
    private var deadlines: [Int32: ContinuousClock.Instant] = [:]

    init(base: OpaquePointer) { self.base = base }

    /// Keeps a duplicate of a socket that libevent is about to close.
    func add(_ socket: Int32) {
        guard deadlines.count < Self.socketsMax else { return }
        let duplicate = fcntl(socket, F_DUPFD_CLOEXEC, 0)
        guard duplicate >= 0 else { return }
        shutdown(duplicate, Int32(SHUT_WR))
        deadlines[duplicate] = ContinuousClock.now + Self.duration
        discard(duplicate)
    }

    func closeAll() {
        for socket in deadlines.keys { close(socket) }
        deadlines = [:]
    }

    private func discard(_ socket: Int32) {
        guard let deadline = deadlines[socket] else { return }
        let count = withUnsafeTemporaryAllocation(byteCount: 65536, alignment: 1) {
            recv(socket, $0.baseAddress, $0.count, Int32(MSG_DONTWAIT))
        }
        let isOpen = count > 0 || count < 0 && errno == EAGAIN
        if isOpen, ContinuousClock.now < deadline, awaitInput(socket) { return }
        deadlines[socket] = nil
        close(socket)
    }

    private func awaitInput(_ socket: Int32) -> Bool {
        var timeout = timeval(tv_sec: 1, tv_usec: 0)
        let status = event_base_once(
            base, socket, Int16(EV_READ),
            { socket, _, context in
                guard let context else { return }
                Unmanaged<HTTPLingeringClose>.fromOpaque(context).takeUnretainedValue()
                    .discard(socket)
            }, Unmanaged.passUnretained(self).toOpaque(), &timeout)
        return status == 0
    }
}
