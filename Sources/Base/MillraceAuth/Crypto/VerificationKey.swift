internal import CMillraceTLS

/// An RSA or elliptic-curve public key. Each verification loads its own copy into libcrypto, so
/// threads share nothing.
struct VerificationKey: Sendable {
    private enum Material {
        case rsa(modulus: [UInt8], exponent: [UInt8])
        case point([UInt8], curve: String)
    }

    /// The size of a coordinate in bytes, by curve.
    private static let curves = ["P-256": 32, "P-384": 48, "P-521": 66]

    private let material: Material

    /// Nil for RSA.
    var curve: String? { if case .point(_, let curve) = material { curve } else { nil } }

    private init?(_ material: Material) {
        self.material = material
        guard let key = load() else { return nil }
        EVP_PKEY_free(key)
    }

    /// Returns nil unless the modulus has 2,048 to 8,192 bits and the exponent is odd and above 1.
    static func rsa(modulus: [UInt8], exponent: [UInt8]) -> VerificationKey? {
        VerificationKey(.rsa(modulus: modulus, exponent: exponent))
    }

    /// Returns nil for an unsupported curve, or a point that is not on the curve.
    static func ellipticCurve(_ curve: String, x: [UInt8], y: [UInt8]) -> VerificationKey? {
        guard let size = curves[curve], x.count <= size, y.count <= size else { return nil }
        // Some providers omit leading zeros.
        func padded(_ bytes: [UInt8]) -> [UInt8] {
            [UInt8](repeating: 0, count: size - bytes.count) + bytes
        }
        return VerificationKey(.point([4] + padded(x) + padded(y), curve: curve))
    }

    /// Returns an `EVP_PKEY` for the caller to free.
    private func load() -> OpaquePointer? {
        switch material {
        case .rsa(let modulus, let exponent): Self.load(modulus: modulus, exponent: exponent)
        case .point(let point, let curve): Self.load(point: point, curve: curve)
        }
    }

    private static func load(modulus: [UInt8], exponent: [UInt8]) -> OpaquePointer? {
        let n = BN_bin2bn(modulus, Int32(modulus.count), nil)
        let e = BN_bin2bn(exponent, Int32(exponent.count), nil)
        defer { [n, e].forEach(BN_free) }
        guard n != nil, e != nil, (2048...8192).contains(BN_num_bits(n)),
            (2...64).contains(BN_num_bits(e)), BN_is_odd(e) == 1
        else { return nil }
        return load(type: "RSA") {
            OSSL_PARAM_BLD_push_BN($0, constant("n"), n) == 1
                && OSSL_PARAM_BLD_push_BN($0, constant("e"), e) == 1
        }
    }

    private static func load(point: [UInt8], curve: String) -> OpaquePointer? {
        curve.withCString { name in
            point.withUnsafeBytes { point in
                load(type: "EC") {
                    OSSL_PARAM_BLD_push_utf8_string($0, constant("group"), name, 0) == 1
                        && OSSL_PARAM_BLD_push_octet_string(
                            $0, constant("pub"), point.baseAddress, point.count) == 1
                }
            }
        }
    }

    /// libcrypto keeps the addresses of parameter names, so they must be static.
    private static func constant(_ name: StaticString) -> UnsafePointer<CChar> {
        UnsafeRawPointer(name.utf8Start).assumingMemoryBound(to: CChar.self)
    }

    private static func load(
        type: String, _ addParameters: (OpaquePointer) -> Bool
    ) -> OpaquePointer? {
        defer { ERR_clear_error() }
        guard let builder = OSSL_PARAM_BLD_new() else { return nil }
        defer { OSSL_PARAM_BLD_free(builder) }
        guard addParameters(builder), let parameters = OSSL_PARAM_BLD_to_param(builder) else {
            return nil
        }
        defer { OSSL_PARAM_free(parameters) }
        guard let context = EVP_PKEY_CTX_new_from_name(nil, type, nil) else { return nil }
        defer { EVP_PKEY_CTX_free(context) }
        var key: OpaquePointer?
        let publicKey = OSSL_KEYMGMT_SELECT_PUBLIC_KEY | OSSL_KEYMGMT_SELECT_DOMAIN_PARAMETERS
        guard EVP_PKEY_fromdata_init(context) == 1,
            EVP_PKEY_fromdata(context, &key, publicKey, parameters) == 1
        else { return nil }
        return key
    }

    /// Whether a signature in the JWS format is valid for the message.
    func verify(_ signature: [UInt8], of message: [UInt8], with algorithm: JWTAlgorithm) -> Bool {
        // The error queue belongs to the thread, which also serves TLS connections.
        defer { ERR_clear_error() }
        guard algorithm.curve == curve, let encoded = encoded(signature), let key = load() else {
            return false
        }
        defer { EVP_PKEY_free(key) }
        guard let context = EVP_MD_CTX_new() else { return false }
        defer { EVP_MD_CTX_free(context) }
        var options: OpaquePointer?
        guard
            EVP_DigestVerifyInit_ex(context, &options, "SHA\(algorithm.bits)", nil, nil, key, nil)
                == 1
        else { return false }
        if algorithm.scheme == .pss {
            guard EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) > 0,
                EVP_PKEY_CTX_set_rsa_pss_saltlen(options, Int32(algorithm.bits / 8)) > 0
            else { return false }
        }
        return EVP_DigestVerify(context, encoded, encoded.count, message, message.count) == 1
    }

    /// Converts an ECDSA signature from two fixed-size integers to DER.
    private func encoded(_ signature: [UInt8]) -> [UInt8]? {
        guard let curve else { return signature }
        guard let size = Self.curves[curve], signature.count == 2 * size,
            let pair = ECDSA_SIG_new()
        else { return nil }
        defer { ECDSA_SIG_free(pair) }
        let r = BN_bin2bn(Array(signature[..<size]), Int32(size), nil)
        let s = BN_bin2bn(Array(signature[size...]), Int32(size), nil)
        guard ECDSA_SIG_set0(pair, r, s) == 1 else {
            [r, s].forEach(BN_free)
            return nil
        }
        var der = [UInt8](repeating: 0, count: 2 * size + 16)
        let length = der.withUnsafeMutableBufferPointer {
            var cursor = $0.baseAddress
            return i2d_ECDSA_SIG(pair, &cursor)
        }
        return length > 0 ? Array(der[..<Int(length)]) : nil
    }
}
