internal import CMillraceTLS

/// Certificates, keys and rules of TLS, ready for connections. Immutable and shared by all loops.
///
/// Unchecked: an `SSL_CTX` counts its references atomically and locks what it changes by itself
/// (ticket keys, the certificate store's cache); we change nothing after the initialiser, and
/// `SSL_new` is documented as safe from several threads.
package final class TLSContext: @unchecked Sendable {
    package enum Role: Sendable { case server, client }

    /// The `SSL_CTX`, valid as long as this is.
    package let pointer: OpaquePointer
    let role: Role
    let verifiesHostname: Bool
    /// What our own certificate says; nil for a client without one.
    package let certificate: CertificateDescription?
    /// The verification of our own chain; nil for a client without one.
    package let chain: ChainCheck?

    /// Reads certificates and keys and checks that they fit, are valid now, and can be used.
    package init(_ settings: TLSSettings, role: Role) throws(NetError) {
        try settings.checkPathsAreNotThePassword()
        let method = role == .server ? TLS_server_method() : TLS_client_method()
        guard let pointer = SSL_CTX_new(method) else {
            throw .tls("cannot create a TLS context: \(TLSErrors.take())")
        }
        do {
            millrace_tls_context_defaults(pointer)
            try Self.setProtocols(pointer, settings)
            let identity = try Self.identity(settings, role)
            let trusted = try settings.trustStore?.load()
            defer { withExtendedLifetime((identity, trusted)) {} }
            chain = try identity.map { identity throws(NetError) in
                try ChainCheck(identity, trusted: trusted?.certificates ?? [], role: role)
            }
            certificate = try identity.map { identity throws(NetError) in
                try Self.setIdentity(pointer, identity, names: settings.ownNames)
            }
            try Self.setTrust(pointer, trusted, settings, role)
        } catch {
            SSL_CTX_free(pointer)
            throw error
        }
        self.pointer = pointer
        self.role = role
        verifiesHostname = settings.verifiesHostname && settings.verifiesPeer
    }

    deinit { SSL_CTX_free(pointer) }

    // MARK: protocols

    private static func setProtocols(
        _ pointer: OpaquePointer, _ settings: TLSSettings
    ) throws(NetError) {
        var versions = settings.versions
        if !settings.cipherSuites.isEmpty {
            let suites = try setSuites(pointer, settings.cipherSuites)
            if !suites.tls13 { versions.remove(.tls13) }
            if !suites.tls12 { versions.remove(.tls12) }
        }
        guard !versions.isEmpty else {
            throw .tls(
                "no TLS version is usable: ssl.cipher.suites must include a suite for a version "
                    + "in ssl.enabled.protocols")
        }
        let lowest = versions.contains(.tls12) ? TLS1_2_VERSION : TLS1_3_VERSION
        let highest = versions.contains(.tls13) ? TLS1_3_VERSION : TLS1_2_VERSION
        guard millrace_tls_set_versions(pointer, lowest, highest) == 1 else {
            throw .tls("ssl.enabled.protocols: \(TLSErrors.take())")
        }
    }

    /// Suites of TLS 1.3 are set apart from the others; names may be IANA's or OpenSSL's.
    private static func setSuites(
        _ pointer: OpaquePointer, _ names: [String]
    ) throws(NetError) -> (tls12: Bool, tls13: Bool) {
        var new: [String] = []
        var old: [String] = []
        for name in names {
            if name.hasPrefix("TLS_"), !name.contains("_WITH_") {
                new.append(name)
                continue
            }
            let converted = OPENSSL_cipher_name(name).map { String(cString: $0) }
            old.append(converted == nil || converted == "(NONE)" ? name : converted ?? name)
        }
        if !new.isEmpty, SSL_CTX_set_ciphersuites(pointer, new.joined(separator: ":")) != 1 {
            throw .tls(
                "ssl.cipher.suites: OpenSSL supports none of "
                    + "\(SecretText.redacted(new.joined(separator: ", ")))")
        }
        if !old.isEmpty, SSL_CTX_set_cipher_list(pointer, old.joined(separator: ":")) != 1 {
            throw .tls(
                "ssl.cipher.suites: OpenSSL supports none of "
                    + "\(SecretText.redacted(old.joined(separator: ", ")))")
        }
        return (!old.isEmpty, !new.isEmpty)
    }

    // MARK: our certificate

    private static func identity(
        _ settings: TLSSettings, _ role: Role
    ) throws(NetError) -> Identity? {
        if let identity = try Identity.of(settings) { return identity }
        guard settings.certificateChain == nil else {
            throw .tls(
                "a TLS certificate is configured without its private key: configure the key too")
        }
        guard role == .client, settings.key == nil else {
            throw .tls("TLS requires a certificate: set ssl.keystore.location")
        }
        return nil
    }

    private static func setIdentity(
        _ pointer: OpaquePointer, _ identity: Identity, names: [String]
    ) throws(NetError) -> CertificateDescription {
        let description = CertificateDescription(identity.leaf)
        if let name = description.namesNotCovered(of: names).first {
            throw .tls(
                "the certificate \(description.subject) in \(identity.name) does not "
                    + "include \(name), which other nodes use to reach this node: issue a "
                    + "certificate that includes it, or change advertised.listeners")
        }
        let what = "the certificate file \(identity.name)"
        guard SSL_CTX_use_certificate(pointer, identity.leaf) == 1,
            SSL_CTX_use_PrivateKey(pointer, identity.key) == 1
        else { throw .tls("cannot use \(what): \(TLSErrors.take())") }
        for certificate in identity.path.dropFirst() + identity.alternatives {
            guard millrace_tls_add_chain_certificate(pointer, certificate) == 1 else {
                throw .tls("cannot use the chain in \(what): \(TLSErrors.take())")
            }
        }
        return description
    }

    // MARK: whom we trust

    private static func setTrust(
        _ pointer: OpaquePointer, _ trusted: KeyMaterial?, _ settings: TLSSettings, _ role: Role
    ) throws(NetError) {
        var mode = SSL_VERIFY_NONE
        switch role {
        case .client: if settings.verifiesPeer { mode = SSL_VERIFY_PEER }
        case .server:
            switch settings.clientAuth {
            case .none: break
            case .requested: mode = SSL_VERIFY_PEER
            case .required: mode = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
            }
        }
        SSL_CTX_set_verify(pointer, mode, nil)
        if settings.isForServers {
            X509_VERIFY_PARAM_set_purpose(SSL_CTX_get0_param(pointer), X509_PURPOSE_SSL_SERVER)
        }
        // Sessions of one listener are not resumed at another with other rules.
        var sessionContext: [UInt8] = Array("millrace".utf8)
        _ = SSL_CTX_set_session_id_context(pointer, &sessionContext, 8)
        guard let trusted else {
            guard role == .client || mode == SSL_VERIFY_NONE else {
                throw .tls(
                    "ssl.client.auth=\(settings.clientAuth.rawValue) requires a trust store: set "
                        + "millrace.ssl.ca.file or ssl.truststore.location")
            }
            if role == .client { SSL_CTX_set_default_verify_paths(pointer) }
            return
        }
        let what = "the trust store \(trusted.name)"
        let store = SSL_CTX_get_cert_store(pointer)
        // As in Java, each certificate of the store is trusted, not only roots.
        X509_STORE_set_flags(store, UInt(X509_V_FLAG_PARTIAL_CHAIN))
        for certificate in trusted.certificates {
            guard X509_STORE_add_cert(store, certificate) == 1 else {
                throw .tls("cannot use \(what): \(TLSErrors.take())")
            }
            if role == .server, mode != SSL_VERIFY_NONE {
                SSL_CTX_add_client_CA(pointer, certificate)
            }
        }
    }
}
