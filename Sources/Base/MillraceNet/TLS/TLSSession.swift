internal import CMillraceTLS
internal import Glibc

/// TLS of one connection: an `SSL` whose BIO is the loop's buffers for ciphertext, so that bytes go
/// from the socket to libssl and back without a memory BIO between.
///
/// Owned by its connection; an operation reads from and writes to the loop's `millrace_tls_io`,
/// which the connection fills before and empties after.
final class TLSSession {
    enum Outcome {
        case bytes(Int)
        /// More ciphertext is needed.
        case wouldBlock
        /// The peer said that nothing more comes.
        case closed
        case failed(String)
    }

    enum Handshake {
        case wouldBlock
        case done
        case failed(String)
    }

    /// One kind of BIO for the process; it is only read after it was made.
    private nonisolated(unsafe) static let method = millrace_tls_bio_method()

    private let ssl: OpaquePointer

    /// - Parameters:
    ///   - serverName: for a client, the host or address that it connects to.
    init?(
        _ context: TLSContext, io: UnsafeMutablePointer<millrace_tls_io>, serverName: String?
    ) {
        guard let method = Self.method, let ssl = SSL_new(context.pointer) else { return nil }
        self.ssl = ssl
        guard let bio = BIO_new(method) else { return nil }
        BIO_set_data(bio, io)
        // The session owns the BIO; one reference serves both directions.
        SSL_set_bio(ssl, bio, bio)
        switch context.role {
        case .server: SSL_set_accept_state(ssl)
        case .client:
            SSL_set_connect_state(ssl)
            guard let serverName else { return }
            guard ServerName.expect(serverName, in: ssl, verifies: context.verifiesHostname) else {
                return nil
            }
        }
    }

    deinit { SSL_free(ssl) }

    func read(into buffer: UnsafeMutableRawBufferPointer) -> Outcome {
        TLSErrors.discard()
        return outcome(SSL_read(ssl, buffer.baseAddress, Int32(clamping: buffer.count)))
    }

    /// Whether the last `read` left a part of its record. Read-ahead is off, so libssl holds no
    /// other complete record.
    var hasPlaintext: Bool { SSL_pending(ssl) > 0 }

    func write(_ bytes: UnsafeRawBufferPointer) -> Outcome {
        TLSErrors.discard()
        return outcome(SSL_write(ssl, bytes.baseAddress, Int32(clamping: bytes.count)))
    }

    private func outcome(_ result: Int32) -> Outcome {
        guard result <= 0 else { return .bytes(Int(result)) }
        switch SSL_get_error(ssl, result) {
        case SSL_ERROR_WANT_READ, SSL_ERROR_WANT_WRITE: return .wouldBlock
        case SSL_ERROR_ZERO_RETURN: return .closed
        default: return .failed(TLSErrors.take())
        }
    }

    /// Goes on with the handshake.
    /// - Parameter drain: sends what libssl has made; whether all of it left.
    func handshake(_ drain: () -> Bool) -> Handshake {
        while true {
            ERR_clear_error()
            let result = SSL_do_handshake(ssl)
            let error = result == 1 ? 0 : SSL_get_error(ssl, result)
            let reason =
                error == SSL_ERROR_SSL || error == SSL_ERROR_SYSCALL ? TLSErrors.take() : ""
            let drained = drain()
            switch error {
            case 0: return .done
            case SSL_ERROR_WANT_READ: return .wouldBlock
            case SSL_ERROR_WANT_WRITE:
                // A long certificate chain fills the buffer several times.
                guard drained else { return .wouldBlock }
            default: return .failed(reason)
            }
        }
    }

    /// Says to the peer that nothing more comes.
    func shutdown() {
        ERR_clear_error()
        _ = SSL_shutdown(ssl)
    }

    /// What was agreed on; after the handshake.
    func info() -> TLSInfo {
        TLSInfo(
            version: version, cipher: cipher ?? "", serverName: serverName,
            peerSubject: peerSubject(X509Text.name), peerJavaSubject: peerSubject(JavaName.text),
            peerUsage: peerUsage(), peerCertificate: peerCertificate(),
            resumed: SSL_session_reused(ssl) == 1)
    }

    /// What is known about a handshake that failed.
    func failure(peer: SocketAddress, reason: String) -> HandshakeFailure {
        let verified = SSL_get_verify_result(ssl)
        return HandshakeFailure(
            peer: "\(peer)", serverName: serverName, version: version, cipher: cipher,
            verifyError: verified == Int(X509_V_OK)
                ? nil : String(cString: X509_verify_cert_error_string(verified)),
            reason: reason)
    }

    /// The certificates that a server sent, leaf first.
    func peerChain() -> [CertificateDescription] {
        let stack = SSL_get_peer_cert_chain(ssl)
        return (0..<max(0, OPENSSL_sk_num(stack))).compactMap { index in
            OpaquePointer(OPENSSL_sk_value(stack, index)).map { CertificateDescription($0) }
        }
    }

    private var version: String { String(cString: SSL_get_version(ssl)) }

    private var cipher: String? {
        guard let cipher = SSL_get_current_cipher(ssl) ?? SSL_get_pending_cipher(ssl) else {
            return nil
        }
        return String(cString: SSL_CIPHER_get_name(cipher))
    }

    private var serverName: String? {
        SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name).map { String(cString: $0) }
    }

    private func peerUsage() -> CertificateUsage? {
        guard let certificate = SSL_get1_peer_certificate(ssl) else { return nil }
        defer { X509_free(certificate) }
        return CertificateUsage(certificate)
    }

    private func peerCertificate() -> CertificateDescription? {
        guard SSL_is_server(ssl) == 1 else { return nil }
        return SSL_get0_peer_certificate(ssl).map { CertificateDescription($0) }
    }

    private func peerSubject(_ spell: (OpaquePointer?) -> String?) -> String? {
        guard let certificate = SSL_get1_peer_certificate(ssl) else { return nil }
        defer { X509_free(certificate) }
        return spell(X509_get_subject_name(certificate))
    }
}

extension Connection {
    /// The certificates that the server of an outgoing connection sent, leaf first.
    package var peerChain: [CertificateDescription] { session?.peerChain() ?? [] }
}

/// OpenSSL's errors of this thread as text.
enum TLSErrors {
    /// Empties the queue, as `SSL_get_error` requires. The queue is almost always empty, and
    /// checking that is much cheaper than clearing its 16 slots.
    static func discard() {
        if ERR_peek_error() != 0 { ERR_clear_error() }
    }

    /// The first error's reason; empties the queue.
    static func take() -> String {
        let code = ERR_peek_error()
        defer { ERR_clear_error() }
        guard code != 0 else { return "the connection closed unexpectedly" }
        guard let text = ERR_reason_error_string(code) else { return "error \(code)" }
        return String(cString: text)
    }
}
