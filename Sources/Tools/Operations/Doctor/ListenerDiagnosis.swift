internal import MillraceClient
internal import MillraceNet

/// Explains why a `ListenerProbe` got no Kafka response, with further probes if necessary.
struct ListenerDiagnosis {
    /// The fix for a password that is sent to a listener without SASL.
    static let useLoginPort =
        "use the port of a SASL listener (9095 after millrace cluster init; millrace "
        + "local status lists those of a local cluster)"

    let address: BrokerAddress
    let tls: TLSSettings?
    /// The subject of this client's certificate, if it has one.
    let clientSubject: String?
    /// Whether this client has a password or a token.
    let hasLogin: Bool
    /// For the additional probe.
    let budget: TimeBudget

    func explain(_ outcome: ListenerProbe.Outcome) async -> DoctorFailure {
        if case .connectFailed(let error) = outcome.reason { return unreachable("\(error)") }
        guard let tls else {
            let secure = await probeWithoutVerification()
            guard secure.isOpen || Self.tlsError(secure)?.contains("alert") == true else {
                return notKafka(outcome)
            }
            return DoctorFailure(
                .tls, "the listener at \(address) uses TLS, but this client uses plaintext",
                fix: "pass --ca FILE with the cluster's CA certificate, or --tls for a public CA")
        }
        if case .handshakeFailed(let failure) = outcome.reason, let error = failure.verifyError {
            return untrusted(error, chain: await probeWithoutVerification().chain, tls)
        }
        if let failure = unmapped(outcome) ?? rejection(outcome, tls) { return failure }
        guard !outcome.isOpen,
            await ListenerProbe.run(address, tls: nil, within: budget).servesClients != nil
        else { return notKafka(outcome) }
        return DoctorFailure(
            .tls, "the listener at \(address) uses plaintext, but this client uses TLS",
            fix: "use the port of a TLS listener, or remove --tls, --ca, --cert and the ssl.* "
                + "settings to connect without encryption")
    }

    /// Reads the server's certificates. Its result never counts as a passed check.
    private func probeWithoutVerification() async -> ListenerProbe.Outcome {
        var settings = tls ?? TLSSettings()
        settings.verifiesPeer = false
        guard let context = try? TLSContextHolder(settings, role: .client) else { return .init() }
        return await ListenerProbe.run(address, tls: context, within: budget)
    }

    private static func tlsError(_ outcome: ListenerProbe.Outcome) -> String? {
        switch outcome.reason {
        case .handshakeFailed(let failure): failure.reason
        case .tlsError(let reason): reason
        default: nil
        }
    }

    private func unreachable(_ cause: String) -> DoctorFailure {
        DoctorFailure(
            .connection, "cannot connect to \(address): \(cause)",
            fix: "check that the node is running, that its listeners setting includes this "
                + "address and port, and that no firewall blocks it", .unreachable)
    }

    private func notKafka(_ outcome: ListenerProbe.Outcome) -> DoctorFailure {
        guard outcome.reason == .timedOut else {
            let cause = Self.tlsError(outcome).map { " (TLS: \($0))" } ?? ""
            return DoctorFailure(
                .connection, "\(address) accepts connections but sends no Kafka response\(cause)",
                fix: "use the port of a client listener, not an HTTP port; if the port is right, "
                    + "check any proxy in front of it and the node's connection limits",
                .unreachable)
        }
        guard outcome.isOpen else {
            var failure = unreachable(tls == nil ? "timed out" : "no TLS handshake in time")
            failure.fix += "; raise --timeout on a slow network"
            return failure
        }
        return DoctorFailure(
            .connection, "\(address) accepts connections but does not respond",
            fix: "check that this is the port of a client listener and that the node is not "
                + "frozen or overloaded; raise --timeout on a slow network", .unreachable)
    }

    /// A node closes the connection without an alert if it cannot map a certificate to a principal.
    private func unmapped(_ outcome: ListenerProbe.Outcome) -> DoctorFailure? {
        guard let clientSubject, outcome.isOpen, outcome.reason != .timedOut,
            Self.tlsError(outcome)?.contains("alert") != true
        else { return nil }
        return DoctorFailure(
            .tls,
            "\(address) probably rejected the client certificate \(clientSubject): it closed the "
                + "connection after the handshake, as a node does if no rule in "
                + "ssl.principal.mapping.rules maps the subject",
            fix: "add a rule for this subject on the nodes, or pass --cert FILE and --key FILE "
                + "with a mapped certificate from a trusted CA; if the node's log has no "
                + "audit.login failure, check that this is the port of a client listener", .denied)
    }

    /// The fix for a listener that requires a client certificate. A client with a login has the
    /// wrong port, unless a SASL listener requires both.
    private var identityFix: String {
        let certificate =
            "pass --cert FILE and --key FILE with a valid client certificate from a CA that the "
            + "listener trusts (millrace cert client NAME creates one)"
        if hasLogin { return "\(Self.useLoginPort); to use this port, \(certificate)" }
        if clientSubject != nil { return certificate }
        return "\(certificate); with a password, \(Self.useLoginPort)"
    }

    /// The server ended the TLS session. The texts are OpenSSL's names of the alerts.
    private func rejection(_ outcome: ListenerProbe.Outcome, _ tls: TLSSettings) -> DoctorFailure? {
        let alert = Self.tlsError(outcome) ?? "connection closed after the handshake"
        let hasCertificate = tls.certificateChain != nil
        if alert.contains("alert protocol version") || alert.contains("unsupported protocol") {
            return DoctorFailure(
                .tls, "\(address) and this client have no TLS version in common",
                fix: "allow TLSv1.2 or TLSv1.3 on both sides in ssl.enabled.protocols")
        }
        if alert.contains("alert handshake failure") {
            // TLS 1.2 has no separate alert for a missing certificate.
            return DoctorFailure(
                .tls,
                "\(address) rejected the handshake: it requires a client certificate, or there is "
                    + "no cipher suite in common", fix: "\(identityFix), or check ssl.cipher.suites"
            )
        }
        // In TLS 1.3 the rejection follows the handshake, and a reset can discard its alert.
        let wasReset = if case .socketError = outcome.reason { outcome.isOpen } else { false }
        let isAboutCertificate = alert.contains("certificate") || alert.contains("unknown ca")
        guard isAboutCertificate || wasReset || outcome.isOpen && alert.contains("alert") else {
            return nil
        }
        let verb = hasCertificate ? "rejected the" : "requires a"
        return DoctorFailure(
            .tls, "\(address) \(wasReset ? "probably " : "")\(verb) client certificate (\(alert))",
            fix: identityFix, .denied)
    }

    private func untrusted(
        _ error: String, chain: [CertificateDescription], _ tls: TLSSettings
    ) -> DoctorFailure {
        let now = SystemClock.milliseconds() / 1000
        let subject = "the certificate of \(address)"
        let clock = "this host's clock (\(Timestamp(now * 1000).rfc3339))"
        if error.contains("expired") {
            let detail = chain.first { $0.notAfter < now }
                .map { "\($0.subject) was valid until \($0.validUntil)" }
            return DoctorFailure(
                .tls, "\(subject) or its CA has expired: \(detail ?? error)",
                fix: "renew the certificate (millrace cert renew), or correct \(clock)")
        }
        if error.contains("not yet valid") {
            let detail = chain.first { $0.notBefore > now }
                .map { "\($0.subject) is valid from \($0.validFrom)" }
            return DoctorFailure(
                .tls, "\(subject) or its CA is not yet valid: \(detail ?? error)",
                fix: "correct \(clock) or the clock of the host that issued the certificate")
        }
        if error.contains("mismatch") {
            let names = chain.first.map { ($0.dnsNames + $0.ipAddresses).prefix(20) }
            let detail = names.map { $0.isEmpty ? "no names" : $0.joined(separator: ", ") }
            return DoctorFailure(
                .tls,
                "\(subject) does not include the name \(address.host)"
                    + (detail.map { "; it includes \($0)" } ?? ""),
                fix: "connect to and advertise a name that the certificate includes, or issue a "
                    + "certificate that includes \(address.host)")
        }
        guard !error.contains("purpose") else {
            return DoctorFailure(
                .tls, "\(subject) is not a server certificate: \(error)",
                fix: "give the node a certificate with the extended key usage serverAuth")
        }
        let store = tls.trusted.map { "\($0)" } ?? "the system's CAs"
        let issuer = chain.last.map { "; its chain ends at the issuer \($0.issuer)" } ?? ""
        return DoctorFailure(
            .tls, "\(subject) is not trusted by \(store): \(error)\(issuer)",
            fix: "pass --ca FILE with the certificate of that CA; if it is an intermediate CA, add "
                + "its certificate to the node's certificate file")
    }
}
