internal import CMillraceHTTP
internal import Glibc
internal import MillraceBase

/// Rejects Kafka and TLS clients on a plaintext HTTP port. Server thread only.
///
/// libevent would wait for the end of a request line, and the client would only see a timeout.
final class HTTPProtocolCheck {
    private let log: Log

    init(log: Log) { self.log = log }

    /// Checks the first byte that `stream` receives. This object must outlive the stream.
    func watch(_ stream: OpaquePointer) {
        evbuffer_add_cb(
            bufferevent_get_input(stream), Self.received, Unmanaged.passUnretained(self).toOpaque())
    }

    private static let received: evbuffer_cb_func = { input, _, context in
        var first: UInt8 = 0
        guard let input, let context, evbuffer_copyout(input, &first, 1) == 1 else { return }
        evbuffer_remove_cb(input, HTTPProtocolCheck.received, context)
        Unmanaged<HTTPProtocolCheck>.fromOpaque(context).takeUnretainedValue().check(first, input)
    }

    /// A Kafka request starts with the high byte of its size, a TLS handshake with 22.
    private func check(_ first: UInt8, _ input: OpaquePointer) {
        guard first == 0 || first == 22 else { return }
        let advice =
            first == 0
            ? "a Kafka client connected to the HTTP port: give it the address of a Kafka listener"
            : "a TLS client connected to the HTTP port, which has no TLS: use http://, or give a "
                + "Kafka client the address of a Kafka listener"
        log.warn(advice, code: "http.protocol", about: "\(first)")
        // With a line end, libevent rejects the request at once and closes the connection. The
        // buffer accepts data here, because the callback runs during a read.
        evbuffer_add(input, "\n", 1)
    }
}
