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

    /// Signs a text.
    /// - Parameters:
    ///   - certificate: a PEM file with the signer's chain.
    ///   - key: a PEM file with its private key.
    /// - Throws: why nobody would take the signature.
    package init(of text: [UInt8], certificate: String, key: String) throws(NetError) {
        let pem = try PEM.read(.file(certificate), "the certificate file")
        let chain = try PEM.certificates(pem, certificate)
        defer { for certificate in chain { X509_free(certificate) } }
        guard let leaf = chain.first else {
            throw .tls("\(certificate) contains no PEM certificate")
        }
        try Self.checkUsage(leaf)
        let secret = try PEM.key(try PEM.read(.file(key), "the key file"), password: nil, key)
        defer { EVP_PKEY_free(secret) }
        guard X509_check_private_key(leaf, secret) == 1 else {
            ERR_clear_error()
            throw .tls("the private key in \(key) does not match the certificate in \(certificate)")
        }
        var made = [UInt8](repeating: 0, count: 1024)
        var count = made.count
        guard millrace_sign(secret, text, text.count, &made, &count) == 1 else {
            throw .tls("cannot sign with the key in \(key): \(TLSErrors.take())")
        }
        // Signatures are published, and the certificate file may also contain the private key.
        certificates = chain.flatMap { CertificateAuthority.pem(certificate: $0) }
        signature = Array(made[..<count])
    }

    /// Checks that the text was signed, and by whom.
    /// - Parameter authority: whose certificates are trusted.
    /// - Returns: the signer's certificate.
    /// - Throws: why it is not taken.
    package func check(
        _ text: [UInt8], authority: PEMSource
    ) throws(NetError) -> CertificateDescription {
        let chain = try PEM.certificates(PEM.normalized(certificates), "the signature")
        defer { for certificate in chain { X509_free(certificate) } }
        guard let leaf = chain.first else { throw .tls("the signature includes no certificate") }
        let what = PEM.describe(authority)
        let trusted = try PEM.certificates(try PEM.read(authority, "the trust store"), what)
        defer { for certificate in trusted { X509_free(certificate) } }
        let (links, anchors) = (chain.map(Optional.some), trusted.map(Optional.some))
        let distrust = millrace_x509_distrust(
            links, Int32(clamping: links.count), anchors, Int32(clamping: anchors.count))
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
        let chain = try PEM.certificates(
            try PEM.read(.file(certificate), "the certificate file"), certificate)
        defer { for certificate in chain { X509_free(certificate) } }
        return chain.first.map { millrace_x509_signs_code($0) == 1 } ?? false
    }

    private static func checkUsage(_ certificate: OpaquePointer) throws(NetError) {
        guard millrace_x509_signs_code(certificate) == 1 else {
            throw .tls(
                "the certificate \(CertificateDescription(certificate).subject) is not valid for "
                    + "code signing: issue one with millrace cert client NAME --submits")
        }
    }
}
