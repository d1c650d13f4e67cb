internal import CMillraceTLS

/// Random bytes and comparison of secrets, from libcrypto.
package enum Crypto {
    /// Returns bytes from the secure random generator.
    package static func randomBytes(_ count: Int) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        let status = RAND_bytes(&bytes, Int32(count))
        precondition(status == 1, "libcrypto has no source of random bytes")
        return bytes
    }

    /// Compares in a time that depends only on the lengths.
    package static func equal(_ a: [UInt8], _ b: [UInt8]) -> Bool {
        a.count == b.count && CRYPTO_memcmp(a, b, a.count) == 0
    }
}

// These libcrypto functions fail only without memory. Continuing with zeros would not be safe.
extension ScramHash {
    /// Returns nil for a mechanism other than SCRAM.
    package init?(_ mechanism: SASLMechanism) {
        guard let hash = Self.allCases.first(where: { $0.mechanism == mechanism }) else {
            return nil
        }
        self = hash
    }

    /// The size of a digest in bytes.
    package var length: Int { self == .sha256 ? 32 : 64 }

    private var function: OpaquePointer? { self == .sha256 ? EVP_sha256() : EVP_sha512() }

    package func digest(_ data: [UInt8]) -> [UInt8] {
        var result = [UInt8](repeating: 0, count: length)
        let status = EVP_Digest(data, data.count, &result, nil, function, nil)
        precondition(status == 1, "libcrypto failed to compute a digest")
        return result
    }

    package func hmac(key: [UInt8], _ data: [UInt8]) -> [UInt8] {
        var result = [UInt8](repeating: 0, count: length)
        let succeeded = HMAC(function, key, Int32(key.count), data, data.count, &result, nil) != nil
        precondition(succeeded, "libcrypto failed to compute an HMAC")
        return result
    }

    /// PBKDF2, called `Hi` in RFC 5802. It takes milliseconds.
    package func saltedPassword(_ password: [UInt8], salt: [UInt8], iterations: Int32) -> [UInt8] {
        var result = [UInt8](repeating: 0, count: length)
        let status = PKCS5_PBKDF2_HMAC(
            password.map(CChar.init(truncatingIfNeeded:)), Int32(password.count), salt,
            Int32(salt.count), max(1, iterations), function, Int32(length), &result)
        precondition(status == 1, "libcrypto failed to derive a key")
        return result
    }
}
