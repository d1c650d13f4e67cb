internal import CMillraceTLS
internal import Glibc
internal import MillraceBase

/// A TLS 1.3 connection between two processes of a job. Both ends prove that they have the job's
/// key, which is the pre-shared key, so neither needs a certificate. One thread at a time uses it.
package final class PeerStream {
    private static let bufferBytes = 128 << 10
    /// Needs no lock: it never changes after `makeContext`, and `SSL_new` is thread-safe.
    private nonisolated(unsafe) static let context = makeContext()

    package let socket: PeerSocket
    private let key: [UInt8]
    private let session: OpaquePointer

    /// Connects to the process with this route, through its worker's port.
    package convenience init(over socket: PeerSocket, route: UInt64, key: [UInt8]) throws(PeerError)
    {
        let preamble = PeerRouter.preamble(for: route)
        guard send(socket.descriptor, preamble, preamble.count, Int32(MSG_NOSIGNAL)) > 0 else {
            throw PeerError(code: errno)
        }
        try self.init(socket, key: key)
        // No CA is trusted, so a server that offers a certificate instead is refused.
        SSL_set_verify(session, SSL_VERIFY_PEER, nil)
        try shakeHands(SSL_connect)
    }

    /// Accepts a connection that the worker has passed on.
    package convenience init(accepting socket: PeerSocket, key: [UInt8]) throws(PeerError) {
        try self.init(socket, key: key)
        try shakeHands(SSL_accept)
    }

    private init(_ socket: PeerSocket, key: [UInt8]) throws(PeerError) {
        guard let context = Self.context, let session = SSL_new(context) else {
            throw PeerError("OpenSSL cannot start TLS 1.3; check openssl.cnf")
        }
        self.socket = socket
        self.key = key
        self.session = session
        SSL_set_ex_data(session, 0, Unmanaged.passUnretained(self).toOpaque())

        // Without the buffer, each record of 16 KiB would be a system call.
        let buffer = BIO_new(BIO_f_buffer())
        BIO_int_ctrl(buffer, BIO_C_SET_BUFF_SIZE, Self.bufferBytes, 1)
        SSL_set0_wbio(session, BIO_push(buffer, BIO_new_socket(socket.descriptor, BIO_NOCLOSE)))
        SSL_set0_rbio(session, BIO_new_socket(socket.descriptor, BIO_NOCLOSE))
        SSL_set_read_ahead(session, 1)
        SSL_set_default_read_buffer_len(session, Self.bufferBytes)
    }

    deinit { SSL_free(session) }

    private static func makeContext() -> OpaquePointer? {
        guard let context = SSL_CTX_new(TLS_method()),
            millrace_tls_set_versions(context, TLS1_3_VERSION, TLS1_3_VERSION) == 1,
            SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256") == 1
        else { return nil }
        SSL_CTX_set_num_tickets(context, 0)
        SSL_CTX_set_psk_client_callback(context) { session, _, identity, room, key, keyRoom in
            guard let identity, room > 3 else { return 0 }
            strcpy(identity, "job")
            return PeerStream.copyKey(of: session, to: key, room: keyRoom)
        }
        SSL_CTX_set_psk_server_callback(context) { session, _, key, keyRoom in
            PeerStream.copyKey(of: session, to: key, room: keyRoom)
        }
        return context
    }

    private static func copyKey(
        of session: OpaquePointer?, to target: UnsafeMutablePointer<UInt8>?, room: UInt32
    ) -> UInt32 {
        guard let owner = SSL_get_ex_data(session, 0), let target else { return 0 }
        let key = Unmanaged<PeerStream>.fromOpaque(owner).takeUnretainedValue().key
        guard key.count <= room else { return 0 }
        target.update(from: key, count: key.count)
        return UInt32(key.count)
    }

    private func shakeHands(_ step: (OpaquePointer?) -> Int32) throws(PeerError) {
        try call { step(session) }
        guard SSL_session_reused(session) == 1 else {
            throw PeerError("the other end does not have the job's key")
        }
        socket.setTimeout(seconds: 0)
    }

    /// Repeats a call of OpenSSL that a signal has interrupted.
    private func call(_ body: () -> Int32) throws(PeerError) {
        repeat {
            errno = 0
            if body() == 1 { return }
        } while errno == EINTR
        let code = errno
        defer { ERR_clear_error() }
        guard code == 0 else { throw PeerError(code: code) }
        let reason = ERR_reason_error_string(ERR_peek_error()).map { String(cString: $0) }
        guard let reason, !reason.contains("eof") else { throw PeerError(code: ECONNRESET) }
        throw PeerError("TLS: \(reason)")
    }

    /// May keep the end back until `flush`.
    package func write(_ bytes: [UInt8]) throws(PeerError) {
        var count = 0
        try call { SSL_write_ex(session, bytes, bytes.count, &count) }
    }

    package func flush() throws(PeerError) {
        try call { Int32(BIO_ctrl(SSL_get_wbio(session), BIO_CTRL_FLUSH, 0, nil)) }
    }

    /// Waits until the buffer is full.
    package func read(into buffer: UnsafeMutableRawBufferPointer) throws(PeerError) {
        guard let start = buffer.baseAddress else { return }
        var filled = 0
        while filled < buffer.count {
            var count = 0
            try call { SSL_read_ex(session, start + filled, buffer.count - filled, &count) }
            filled += count
        }
    }

    /// Whether bytes have arrived that `read` has not returned.
    package var hasUnread: Bool { SSL_has_pending(session) == 1 }
}
