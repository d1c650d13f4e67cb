internal import CMillraceTLS
internal import MillraceStreams

/// MD5, through OpenSSL.
enum KinesisBytes {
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
