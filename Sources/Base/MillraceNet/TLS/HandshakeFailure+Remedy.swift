extension HandshakeFailure {
    /// What mends it, for whoever reads the log on this side; nil where the cause says enough.
    package var remedy: String? {
        if let verifyError { return Self.remedy(forCertificate: verifyError) }
        return Self.remedy(for: reason)
    }

    /// - Parameter error: why the peer's certificate was refused here, in OpenSSL's words.
    private static func remedy(forCertificate error: String) -> String {
        if error.contains("expired") {
            return "renew the peer's certificate, or correct the system clock"
        }
        if error.contains("not yet valid") { return "check the system clocks of both hosts" }
        if error.contains("mismatch") {
            return "issue a certificate that includes the host name, or advertise a name that the "
                + "certificate includes"
        }
        if error.contains("purpose") {
            return "this listener accepts only node certificates (extended key usage serverAuth): "
                + "connect clients to a client listener"
        }
        return "use a certificate issued by a CA that this side trusts (ssl.truststore.*, "
            + "millrace.ssl.ca.file)"
    }

    /// What OpenSSL says of a peer, and what it means. Alerts come from the other side: it refused
    /// our certificate.
    private static let remedies: [(words: String, remedy: String)] = [
        (
            "did not return a certificate",
            "this listener requires a client certificate from a trusted CA: configure one on the "
                + "peer, or connect it to a client listener"
        ),
        (
            "certificate required",
            "the peer requires a client certificate: set millrace.ssl.certificate.file and "
                + "millrace.ssl.key.file"
        ),
        (
            "alert unknown ca",
            "the peer does not trust the CA that issued the local certificate: use certificates "
                + "from the same CA on both sides"
        ),
        ("certificate expired", "the peer rejected the local certificate as expired: renew it"),
        ("alert bad certificate", "the peer rejected the local certificate: check the peer's log"),
        (
            "alert certificate unknown",
            "the peer rejected the local certificate: check the peer's trust store"
        ),
        ("wrong version number", "the peer is not using TLS: set its security protocol to SSL"),
        (
            "http request",
            "a browser or probe sent plain HTTP to this TLS port: use the HTTP port instead"
        ),
    ]

    /// The same for TLS that ended after the handshake, as it does under TLS 1.3 where the other
    /// side refuses our certificate.
    package static func remedy(for reason: String) -> String? {
        remedies.first { reason.contains($0.words) }?.remedy
    }
}
