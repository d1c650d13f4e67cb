internal import CMillraceTLS
internal import MillraceBase

/// SHA-256 of bytes that come in pieces.
package final class SHA256Digest {
    private let context: OpaquePointer?

    package init() {
        context = EVP_MD_CTX_new()
        EVP_DigestInit_ex(context, EVP_sha256(), nil)
    }

    deinit { EVP_MD_CTX_free(context) }

    package func add(_ bytes: UnsafeRawBufferPointer) {
        EVP_DigestUpdate(context, bytes.baseAddress, bytes.count)
    }

    /// The digest of all that was added, in hexadecimal. Nothing may be added afterwards.
    package func finish() -> String {
        var digest = [UInt8](repeating: 0, count: 32)
        var count: UInt32 = 0
        EVP_DigestFinal_ex(context, &digest, &count)
        return digest.hexText
    }

    /// The digest of some bytes, in hexadecimal.
    package static func of(_ bytes: [UInt8]) -> String {
        let digest = SHA256Digest()
        bytes.withUnsafeBytes { digest.add($0) }
        return digest.finish()
    }
}
