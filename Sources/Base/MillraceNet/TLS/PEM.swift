internal import CMillraceTLS
internal import Glibc
internal import MillraceBase

/// PEM texts: where they come from, and what OpenSSL's reader does not take but Kafka does (base64
/// in one line, or broken at spaces, as it stands in a properties file).
enum PEM {
    /// More than any chain or trust store.
    static let bytesMax = 4 * 1024 * 1024

    /// One `-----BEGIN` block.
    struct Block {
        var label: String
        /// The whole block as it stands in the text.
        var text: [UInt8]
        /// The decoded body; empty if it is not valid base64.
        var der: [UInt8]
    }

    static func bytes(of source: PEMSource, _ what: String) throws(NetError) -> [UInt8] {
        switch source {
        case .inline(let text): return Array(text.utf8)
        case .file(let path):
            guard let bytes = SystemFiles.read(path, limit: bytesMax + 1) else {
                let cause = errorText(errno)
                guard PEMSource.printable(path) == path else { throw notAPath(what) }
                throw .tls("cannot read \(what) \(path): \(cause)")
            }
            guard bytes.count > bytesMax else { return bytes }
            throw .tls(
                "\(path) is too large for a certificate or key file: the limit is \(bytesMax) bytes"
            )
        }
    }

    /// The name by which an error calls a source.
    static func describe(_ source: PEMSource) -> String {
        switch source {
        case .inline: "(inline PEM)"
        case .file(let path): PEMSource.printable(path)
        }
    }

    private static func notAPath(_ what: String) -> NetError {
        .tls(
            "cannot read \(what): its path looks like PEM or base64 text and is not shown; give "
                + "the path of a file (a node also takes PEM text in ssl.keystore.key, "
                + "ssl.keystore.certificate.chain and ssl.truststore.certificates)")
    }

    /// Breaks the base64 of each block at 64 columns. Blocks with headers stay as they are.
    static func normalized(_ bytes: [UInt8]) -> [UInt8] {
        let dashes = Array("-----".utf8)
        var result: [UInt8] = []
        result.reserveCapacity(bytes.count + 64)
        var index = 0
        while let begin = find(Array("-----BEGIN ".utf8), in: bytes, from: index),
            let bodyStart = find(dashes, in: bytes, from: begin + 11).map({ $0 + 5 }),
            let bodyEnd = find(Array("-----END ".utf8), in: bytes, from: bodyStart),
            let end = find(dashes, in: bytes, from: bodyEnd + 9).map({ $0 + 5 })
        {
            result.append(contentsOf: bytes[begin..<bodyStart])
            result.append(UInt8(ascii: "\n"))
            let body = bytes[bodyStart..<bodyEnd]
            if body.contains(UInt8(ascii: ":")) {
                result.append(contentsOf: body.drop { $0 <= 0x20 })
            } else {
                var column = 0
                for byte in body where byte > 0x20 {
                    result.append(byte)
                    column += 1
                    if column % 64 == 0 { result.append(UInt8(ascii: "\n")) }
                }
                if column % 64 != 0 { result.append(UInt8(ascii: "\n")) }
            }
            result.append(contentsOf: bytes[bodyEnd..<end])
            result.append(UInt8(ascii: "\n"))
            index = end
        }
        return result
    }

    private static func find(_ text: [UInt8], in bytes: [UInt8], from: Int) -> Int? {
        guard from <= bytes.count else { return nil }
        var index = from
        while index + text.count <= bytes.count {
            if bytes[index] == text[0], bytes[index..<index + text.count].elementsEqual(text) {
                return index
            }
            index += 1
        }
        return nil
    }

    /// The certificates of a text, in their order; the caller frees them.
    static func certificates(_ pem: [UInt8], _ what: String) throws(NetError) -> [OpaquePointer] {
        var found: [OpaquePointer] = []
        var failure: String?
        pem.withUnsafeBytes { bytes in
            guard let bio = millrace_pem_reader(bytes.baseAddress, Int32(clamping: bytes.count))
            else { return }
            defer { BIO_free(bio) }
            ERR_clear_error()
            while let certificate = millrace_pem_next_certificate(bio) {
                found.append(certificate)
            }
            if millrace_error_is_no_start_line(ERR_peek_last_error()) == 0 {
                failure = TLSErrors.take()
            }
            ERR_clear_error()
        }
        if let failure {
            for certificate in found { X509_free(certificate) }
            throw .tls("\(what) contains an invalid certificate: \(failure)")
        }
        return found
    }

    static func hasKey(_ bytes: [UInt8]) -> Bool {
        find(Array("PRIVATE KEY-----".utf8), in: bytes, from: 0) != nil
    }

    /// The blocks of a normalized text.
    static func blocks(_ pem: [UInt8]) -> [Block] {
        var blocks: [Block] = []
        var lines: [ArraySlice<UInt8>] = []
        for line in pem.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false) {
            if line.starts(with: "-----BEGIN ".utf8) { lines = [] }
            lines.append(line)
            guard line.starts(with: "-----END ".utf8), let first = lines.first else { continue }
            blocks.append(
                Block(
                    label: String(decoding: first.dropFirst(11).dropLast(5), as: UTF8.self),
                    text: lines.flatMap { $0 + [UInt8(ascii: "\n")] },
                    der: Base64.decode(Array(lines.dropFirst().dropLast().joined())) ?? []))
        }
        return blocks
    }
}
