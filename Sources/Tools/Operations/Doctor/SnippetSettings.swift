internal import MillraceAuth
internal import MillraceClient
internal import MillraceNet

/// A client's settings without their secrets, in the terms that other clients share.
struct SnippetSettings {
    /// The trusted CAs.
    enum Trust {
        case system
        case file(String)
        /// For formats that not every client reads. Certificates are public.
        case text(String)
    }

    /// The client certificate.
    enum Identity {
        /// `isPlainPKCS8` is whether Java reads the key. Java 17 fails on keys that
        /// OpenSSL encrypts with its default algorithm.
        case pem(certificate: String, key: String, isPlainPKCS8: Bool)
        case pkcs12(String)
        /// Inline, or in a format that other clients do not read.
        case other
    }

    let servers: [String]
    let securityProtocol: String
    /// Nil without TLS.
    private(set) var trust: Trust?
    private(set) var identity: Identity?
    private(set) var hasKeyPassword = false
    let verifiesHostname: Bool
    let mechanism: SASLMechanism?
    /// Nil for a token.
    let user: String?

    var isDelegationToken: Bool { user == nil && mechanism != nil && mechanism != .oauthBearer }

    init(_ settings: ClientSettings) {
        servers = settings.bootstrap.map(\.description)
        securityProtocol =
            (settings.sasl == nil ? "" : "SASL_") + (settings.tls == nil ? "PLAINTEXT" : "SSL")
        verifiesHostname = settings.tls?.verifiesHostname ?? true
        mechanism = settings.sasl?.mechanism
        user = settings.sasl?.user
        guard let tls = settings.tls else { return }
        trust = Self.trust(tls)
        guard let chain = tls.certificateChain, let key = tls.key else { return }
        hasKeyPassword = tls.keyPassword != nil || tls.keyStorePassword != nil
        switch (chain, KeyFileFormat(of: chain), key, KeyFileFormat(of: key)) {
        case (.file(let chain), .pem(let chainLabels), .file(let key), .pem(let labels))
        where chainLabels.contains("CERTIFICATE"):
            // The command line's one password may belong to the trust store.
            if labels.contains("PRIVATE KEY") { hasKeyPassword = false }
            identity = .pem(
                certificate: Self.absolute(chain), key: Self.absolute(key),
                isPlainPKCS8: labels.contains("PRIVATE KEY"))
        case (.file(let store), .pkcs12, _, _) where chain == key:
            identity = .pkcs12(Self.absolute(store))
        default: identity = .other
        }
    }

    private static func trust(_ tls: TLSSettings) -> Trust {
        guard let store = tls.trustStore else { return .system }
        guard case .file(let path) = store.source else {
            return .text(String(decoding: (try? store.pem()) ?? [], as: UTF8.self))
        }
        guard KeyFileFormat(of: store.source) != .pem(labels: ["CERTIFICATE"]),
            let pem = try? store.pem()
        else { return .file(absolute(path)) }
        return .text(String(decoding: pem, as: UTF8.self))
    }

    /// Keeps symbolic links, which are how mounted certificates are rotated.
    private static func absolute(_ path: String) -> String {
        guard path.utf8.first != UInt8(ascii: "/") else { return path }
        return SystemFiles.workingDirectory.map { "\($0)/\(path)" } ?? path
    }
}
