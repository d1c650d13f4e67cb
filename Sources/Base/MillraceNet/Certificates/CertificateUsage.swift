internal import CMillraceTLS

/// What a certificate's extended key usage allows.
package enum CertificateUsage: Sendable {
    /// It lists `serverAuth`.
    case server
    /// It lists other purposes only.
    case clientOnly
    /// The certificate has no such extension.
    case unrestricted

    init(_ certificate: OpaquePointer) {
        if X509_get_extension_flags(certificate) & UInt32(EXFLAG_XKUSAGE) == 0 {
            self = .unrestricted
        } else if X509_get_extended_key_usage(certificate) & UInt32(XKU_SSL_SERVER) != 0 {
            self = .server
        } else {
            self = .clientOnly
        }
    }
}
