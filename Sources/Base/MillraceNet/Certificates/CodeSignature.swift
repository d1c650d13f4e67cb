internal import CMillraceTLS

/// A signature by somebody whom an authority has certified for signing code: the extended key usage
/// `codeSigning`.
package struct CodeSignature: Sendable, Equatable {
    /// The signer's certificate chain as PEM, leaf first.
    package var certificates: [UInt8]
    package var signature: [UInt8]

    package init(certificates: [UInt8], signature: [UInt8]) {
        (self.certificates, self.signature) = (certificates, signature)
    }

    /// Signs a text with the certificate and key in these files.
    /// - Throws: why no worker would accept the signature.
    package init(of text: [UInt8], certificate: String, key: String) throws(NetError) {
        try self.init(
            of: text,
            by: try Identity(certificate: .file(certificate), key: .file(key), passwords: []))
    }

    /// Signs a text with a client's certificate; nil if it has none that is valid for signing.
    package init?(of text: [UInt8], ifCertified settings: TLSSettings) throws(NetError) {
        guard let identity = try Identity.of(settings), millrace_x509_signs_code(identity.leaf) == 1
        else { return nil }
        try self.init(of: text, by: identity)
    }

    private init(of text: [UInt8], by identity: Identity) throws(NetError) {
        defer { withExtendedLifetime(identity) {} }
        try Self.checkUsage(identity.leaf)
        var made = [UInt8](repeating: 0, count: Int(max(1, EVP_PKEY_get_size(identity.key))))
        var count = made.count
        guard millrace_sign(identity.key, text, text.count, &made, &count) == 1 else {
            throw .tls("cannot sign with the key of \(identity.name): \(TLSErrors.take())")
        }
        // Signatures are published, and the certificate file may also contain the private key.
        let chain = identity.path + identity.alternatives
        certificates = chain.flatMap { CertificateAuthority.pem(certificate: $0) }
        signature = Array(made[..<count])
    }

    /// Checks that the text was signed, and by whom.
    /// - Parameters:
    ///   - text: what was signed.
    ///   - authority: the trusted CAs.
    ///   - password: of `authority`, if that is a PKCS#12 store.
    ///   - acceptsExpired: whether the periods of validity are ignored.
    /// - Returns: the signer's certificate.
    /// - Throws: why it is not taken.
    package func check(
        _ text: [UInt8], authority: PEMSource, password: String? = nil, acceptsExpired: Bool = false
    ) throws(NetError) -> CertificateDescription {
        let chain = try PEM.certificates(PEM.normalized(certificates), "the signature")
        defer { for certificate in chain { X509_free(certificate) } }
        guard let leaf = chain.first else { throw .tls("the signature includes no certificate") }
        let trusted = try TrustStore(authority, password: password).load()
        defer { withExtendedLifetime(trusted) {} }
        let (links, anchors) = (chain.map(Optional.some), trusted.certificates.map(Optional.some))
        let distrust = millrace_x509_distrust(
            links, Int32(clamping: links.count), anchors, Int32(clamping: anchors.count),
            acceptsExpired ? 1 : 0)
        let signer = CertificateDescription(leaf)
        if let distrust {
            throw .tls("\(signer.subject) is not trusted: \(String(cString: distrust))")
        }
        try Self.checkUsage(leaf)
        let key = X509_get0_pubkey(leaf)
        guard let key, millrace_is_signed(key, text, text.count, signature, signature.count) == 1
        else {
            ERR_clear_error()
            throw .tls("the signature of \(signer.subject) does not match the signed content")
        }
        return signer
    }

    /// Whether workers would take the signature of a certificate's holder.
    package static func isCertified(_ certificate: String) throws(NetError) -> Bool {
        let chain = try KeyMaterial(.file(certificate), as: .certificate)
        defer { withExtendedLifetime(chain) {} }
        return chain.certificates.contains {
            X509_check_ca($0) == 0 && millrace_x509_signs_code($0) == 1
        }
    }

    private static func checkUsage(_ certificate: OpaquePointer) throws(NetError) {
        guard millrace_x509_signs_code(certificate) == 1 else {
            throw .tls(
                "the certificate \(CertificateDescription(certificate).subject) is not valid for "
                    + "code signing: issue one with millrace cert client NAME --submits")
        }
    }
}
