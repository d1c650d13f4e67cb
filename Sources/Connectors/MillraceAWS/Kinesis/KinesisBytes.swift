internal import CMillraceTLS
internal import MillraceStreams

/// Base64 and MD5, through OpenSSL.
enum KinesisBytes {
    static func base64(_ bytes: [UInt8]) -> String {
        String(unsafeUninitializedCapacity: (bytes.count + 2) / 3 * 4 + 1) { text in
            Int(EVP_EncodeBlock(text.baseAddress, bytes, Int32(bytes.count)))
        }
    }

    /// Returns nil if the text is not base64.
    static func decode(base64: String) -> [UInt8]? {
        var text = base64
        return text.withUTF8 { text in
            if text.isEmpty { return [] }
            // OpenSSL decodes the padding as zero bytes.
            let padding = text.suffix(2).count { $0 == UInt8(ascii: "=") }
            var count = 0
            let bytes = [UInt8](unsafeUninitializedCapacity: text.count / 4 * 3 + 3) {
                count = Int(EVP_DecodeBlock($0.baseAddress, text.baseAddress, Int32(text.count)))
                $1 = max(count - padding, 0)
            }
            return count < padding ? nil : bytes
        }
    }

    /// The digest as a big-endian number, which is how Kinesis derives a hash key.
    static func md5(_ bytes: ArraySlice<UInt8>) throws -> UInt128 {
        var digest = [UInt8](repeating: 0, count: 16)
        let status = bytes.withUnsafeBytes {
            EVP_Digest($0.baseAddress, $0.count, &digest, nil, EVP_md5(), nil)
        }
        guard status == 1 else {
            ERR_clear_error()
            throw ConnectorError(
                "cannot read a KPL aggregate: OpenSSL does not provide MD5; enable its default "
                    + "provider", needsAction: true)
        }
        return number(bigEndian: digest[...])
    }

    static func number(bigEndian bytes: ArraySlice<UInt8>) -> UInt128 {
        bytes.reduce(0) { $0 << 8 | UInt128($1) }
    }
}
