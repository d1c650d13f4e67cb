internal import CMillraceTLS
internal import MillraceBase

/// The certificates and private keys of one file or setting. The format is detected from the
/// content: PEM, DER, PKCS#7 or PKCS#12.
package final class KeyMaterial {
    /// What a source is read for.
    enum Role: String {
        case certificate = "the certificate file"
        case key = "the key file"
        case trust = "the trust store"
    }

    /// `X509`s in file order, valid as long as this object is.
    private(set) var certificates: [OpaquePointer] = []
    /// `EVP_PKEY`s, valid as long as this object is. Only the role `key` reads them.
    private(set) var keys: [OpaquePointer] = []
    /// The source, for messages.
    let name: String
    private let role: Role
    private let passwords: [String]

    /// Whether a file can serve as both certificate and key.
    package static func mayHoldKey(_ path: String) -> Bool {
        guard let bytes = try? PEM.bytes(of: .file(path), "the key") else { return false }
        if PEM.hasKey(bytes) || isJavaStore(bytes) { return true }
        guard let store = decode(bytes, with: d2i_PKCS12) else { return false }
        PKCS12_free(store)
        return true
    }

    /// - Parameter passwords: tried in turn on an encrypted store or key.
    /// - Throws: also if the source has nothing for its role.
    init(_ source: PEMSource, as role: Role, passwords: [String?] = []) throws(NetError) {
        name = PEM.describe(source)
        self.role = role
        self.passwords = passwords.compactMap { $0 }
        defer { ERR_clear_error() }
        let bytes = try PEM.bytes(of: source, role.rawValue)
        guard !Self.isJavaStore(bytes) else {
            throw .tls(
                "\(role.rawValue) \(name) is in Java's JKS or JCEKS format, which is not "
                    + "supported; convert it: keytool -importkeystore -srckeystore \(name) "
                    + "-destkeystore \(name).p12 -deststoretype PKCS12")
        }
        if let store = Self.decode(bytes, with: d2i_PKCS12) {
            defer { PKCS12_free(store) }
            try read(store: store)
        } else if !(role == .key ? try readKey(der: bytes) : readCertificates(der: bytes)) {
            if let encoding = TextEncoding.utf8.advice(forHead: bytes), encoding.hasPrefix("UTF-16")
            {
                throw .tls("\(name) is not UTF-8; convert it with `iconv -f \(encoding) -t UTF-8`")
            }
            try read(text: String(decoding: bytes, as: UTF8.self))
        }
        if role == .key, keys.isEmpty {
            throw .tls("\(name) contains no private key in PEM, DER or PKCS#12 format")
        }
        if role != .key, certificates.isEmpty {
            throw .tls("\(name) contains no certificate in PEM, DER, PKCS#7 or PKCS#12 format")
        }
    }

    deinit {
        for certificate in certificates { X509_free(certificate) }
        for key in keys { EVP_PKEY_free(key) }
    }

    private static func isJavaStore(_ bytes: [UInt8]) -> Bool {
        bytes.starts(with: [0xFE, 0xED, 0xFE, 0xED])
            || bytes.starts(with: [0xCE, 0xCE, 0xCE, 0xCE])
    }

    /// Calls one of OpenSSL's `d2i` functions. The caller frees the result.
    private static func decode(
        _ bytes: [UInt8],
        with function: (
            UnsafeMutablePointer<OpaquePointer?>?, UnsafeMutablePointer<UnsafePointer<UInt8>?>?, Int
        ) -> OpaquePointer?
    ) -> OpaquePointer? {
        // Every supported structure is an ASN.1 sequence.
        guard bytes.first == 0x30 else { return nil }
        defer { ERR_clear_error() }
        return bytes.withUnsafeBufferPointer { buffer in
            var cursor = buffer.baseAddress
            return function(nil, &cursor, buffer.count)
        }
    }

    /// Frees an `OPENSSL_STACK` and returns its elements.
    private static func drain(_ stack: OpaquePointer?) -> [OpaquePointer] {
        defer { OPENSSL_sk_free(stack) }
        return (0..<max(0, OPENSSL_sk_num(stack))).compactMap {
            OpaquePointer(OPENSSL_sk_value(stack, $0))
        }
    }

    // MARK: PEM and DER

    private func read(text: String) throws(NetError) {
        let what = "\(role.rawValue) \(name)"
        // A file that is still being written would otherwise lose its last certificate unnoticed.
        guard text.ranges(of: "-----BEGIN ").count <= text.ranges(of: "-----END ").count else {
            throw .tls("\(what) is truncated: a PEM block has no END line; copy the file again")
        }
        let pem = PEM.normalized(Array(text.utf8))
        if role == .key {
            for block in PEM.blocks(pem) where block.label.hasSuffix("PRIVATE KEY") {
                if block.label == "ENCRYPTED PRIVATE KEY", try readKey(der: block.der) { continue }
                keys.append(try readKey(pem: block.text))
            }
            return
        }
        // Some CAs label a PKCS#7 bundle as a certificate.
        let labels = ["CERTIFICATE", "X509 CERTIFICATE", "PKCS7", "CMS"]
        for block in PEM.blocks(pem) where labels.contains(block.label) {
            guard readCertificates(der: block.der) else {
                throw .tls("\(what) contains an invalid certificate: copy the file again")
            }
        }
    }

    /// Reads a bundle, or certificates that follow each other.
    private func readCertificates(der: [UInt8]) -> Bool {
        guard der.first == 0x30 else { return false }
        let stack = OPENSSL_sk_new_null()
        let isBundle = millrace_pkcs7_read(der, der.count, stack) == 1
        certificates += Self.drain(stack)
        if isBundle { return true }
        let before = certificates.count
        der.withUnsafeBufferPointer { buffer in
            guard let start = buffer.baseAddress else { return }
            var cursor: UnsafePointer<UInt8>? = start
            while let next = cursor, let found = d2i_X509(nil, &cursor, der.count - (next - start))
            {
                certificates.append(found)
            }
        }
        return certificates.count > before
    }

    private func readKey(der: [UInt8]) throws(NetError) -> Bool {
        guard let encrypted = Self.decode(der, with: d2i_X509_SIG) else {
            guard let key = Self.decode(der, with: d2i_AutoPrivateKey) else { return false }
            keys.append(key)
            return true
        }
        defer { X509_SIG_free(encrypted) }
        let key = LegacyCiphers.with { library in
            firstKey { millrace_pkcs8_decrypt(encrypted, $0, library) }
        }
        guard let key else { throw passwordError("the private key in \(name)") }
        keys.append(key)
        return true
    }

    private func readKey(pem: [UInt8]) throws(NetError) -> OpaquePointer {
        ERR_clear_error()
        let count = Int32(clamping: pem.count)
        if let key = firstKey({ millrace_pem_read_key(pem, count, $0) }) { return key }
        guard !String(decoding: pem, as: UTF8.self).contains("Proc-Type:") else {
            throw passwordError("the private key in \(name)")
        }
        throw .tls("cannot parse the private key in \(name): \(TLSErrors.take())")
    }

    private func firstKey(_ decrypt: (String) -> OpaquePointer?) -> OpaquePointer? {
        for password in passwords + [""] { if let key = decrypt(password) { return key } }
        return nil
    }

    // MARK: PKCS#12

    private func read(store: OpaquePointer) throws(NetError) {
        let hasMAC = PKCS12_mac_present(store) == 1
        // An empty password and no password derive different keys.
        let matching = (passwords + ["", nil]).filter { password in
            !hasMAC || Self.withText(password) { PKCS12_verify_mac(store, $0, -1) == 1 }
        }
        let what = "the PKCS#12 store \(name)"
        guard !matching.isEmpty else { throw passwordError(what, isStore: true) }
        let isRead = LegacyCiphers.with { library in
            matching.contains { read(store: store, password: $0, library) }
        }
        if isRead { return }
        guard hasMAC else { throw passwordError(what, isStore: true) }
        throw .tls(
            "cannot decrypt an entry of \(what): set ssl.key.password if its key has a separate "
                + "password, or export the store again with AES encryption")
    }

    private func read(store: OpaquePointer, password: String?, _ library: OpaquePointer?) -> Bool {
        let foundCertificates = OPENSSL_sk_new_null()
        let foundKeys = OPENSSL_sk_new_null()
        let isRead = Self.withText(password) { password in
            Self.withText(passwords.last) { keyPassword in
                millrace_pkcs12_read(
                    store, password, keyPassword, library, foundCertificates,
                    role == .key ? foundKeys : nil) == 1
            }
        }
        let newCertificates = Self.drain(foundCertificates)
        let newKeys = Self.drain(foundKeys)
        guard isRead else {
            for certificate in newCertificates { X509_free(certificate) }
            for key in newKeys { EVP_PKEY_free(key) }
            return false
        }
        certificates = newCertificates
        keys = newKeys
        return true
    }

    private static func withText(_ text: String?, _ body: (UnsafePointer<CChar>?) -> Bool) -> Bool {
        guard let text else { return body(nil) }
        return text.withCString(body)
    }

    private func passwordError(_ what: String, isStore: Bool = false) -> NetError {
        let store = role == .trust ? "ssl.truststore.password" : "ssl.keystore.password"
        let setting = "\(isStore ? store : "ssl.key.password") (or the key password file)"
        return .tls(
            passwords.isEmpty
                ? "\(what) is encrypted: set \(isStore ? store : "ssl.key.password"), or give "
                    + "a command --key-password-file "
                    + "(for the console's HTTPS key, --http-key-password-file)"
                : "cannot decrypt \(what): check \(setting)")
    }
}

/// RC2 and DES, which older tools use for key stores. They are loaded into a private library
/// context, so TLS never sees them.
private enum LegacyCiphers {
    static func with<Value>(_ body: (_ library: OpaquePointer?) -> Value) -> Value {
        guard let library = OSSL_LIB_CTX_new() else { return body(nil) }
        let names: [String] = ["default", "legacy"]
        let providers = names.compactMap { OSSL_PROVIDER_load(library, $0) }
        defer {
            for provider in providers { OSSL_PROVIDER_unload(provider) }
            OSSL_LIB_CTX_free(library)
        }
        return body(library)
    }
}
