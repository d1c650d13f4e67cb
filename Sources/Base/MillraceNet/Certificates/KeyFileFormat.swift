internal import CMillraceTLS

/// The format of a certificate or key file, as far as other TLS clients can read it.
package enum KeyFileFormat: Equatable, Sendable {
    /// Standard PEM with these block labels, such as `CERTIFICATE`.
    case pem(labels: Set<String>)
    case pkcs12
    /// DER, PEM that needs repair, inline text, or an unreadable file.
    case other

    package init(of source: PEMSource) {
        self = .other
        guard case .file = source, let bytes = try? PEM.bytes(of: source, "the key") else { return }
        var store: OpaquePointer?
        bytes.withUnsafeBufferPointer { buffer in
            var cursor = buffer.baseAddress
            store = d2i_PKCS12(nil, &cursor, buffer.count)
        }
        ERR_clear_error()
        if let store {
            PKCS12_free(store)
            self = .pkcs12
        } else if !bytes.starts(with: [0xEF, 0xBB, 0xBF]) {
            let blocks = PEM.blocks(bytes.filter { $0 != UInt8(ascii: "\r") })
            if !blocks.isEmpty { self = .pem(labels: Set(blocks.map(\.label))) }
        }
    }
}
