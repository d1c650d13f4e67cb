internal import CMillraceTLS
internal import MillraceAuth
internal import MillraceStreamCore
internal import MillraceStreams
internal import SparkWire

/// Encrypts and authenticates the records of the exchange topic with AES-256-GCM.
///
/// A record is the format's version, the sender, 8 zero bytes, the sequence, the encrypted content
/// and the tag. Each sender has its own key, so a sequence is never used twice as a nonce. One
/// thread at a time can use it.
final class HeartbeatSeal {
    typealias Envelope = ExchangeEndpoint.Envelope

    private static let version: UInt8 = 1
    private static let ciphersMax = 1024
    private static let headerBytes = 25
    private static let nonceBytes = 12
    private static let tagBytes = 16

    /// The job's key, which the worker derives from the pool key.
    private let key: [UInt8]
    /// By the start of the header. Deriving a key costs more than encrypting a small record.
    private var ciphers: [[UInt8]: OpaquePointer] = [:]

    init(key: [UInt8]) { self.key = key }

    deinit { ciphers.values.forEach(EVP_CIPHER_CTX_free) }

    func seal(_ content: [UInt8], in envelope: Envelope) throws(SparkError) -> [UInt8] {
        var header = [Self.version]
        for number in [envelope.sender, 0, envelope.sequence] {
            withUnsafeBytes(of: number.bigEndian) { header += $0 }
        }
        var isSealed = false
        let count = header.count + content.count + Self.tagBytes
        let record = [UInt8](unsafeUninitializedCapacity: count) { record, length in
            _ = record.initialize(fromContentsOf: header)
            guard let output = record.baseAddress?.advanced(by: header.count) else { return }
            isSealed = content.withUnsafeBufferPointer {
                run(encrypts: true, header, $0, to: output, tag: output + $0.count)
            }
            length = isSealed ? count : 0
        }
        guard isSealed else {
            throw SparkError(.runtime, "OpenSSL cannot encrypt with AES-256-GCM; check openssl.cnf")
        }
        return record
    }

    /// - Returns: nil unless a holder of the key has written exactly this record.
    func open(_ record: Bytes) -> (envelope: Envelope, content: [UInt8])? {
        let count = record.count - Self.headerBytes - Self.tagBytes
        guard count >= 0, record[0] == Self.version else { return nil }
        let header = Array(record.prefix(Self.headerBytes))
        var tag = Array(record.suffix(Self.tagBytes))
        var isAuthentic = false
        let content = [UInt8](unsafeUninitializedCapacity: count + 1) { content, length in
            guard let output = content.baseAddress else { return }
            let input = Bytes(rebasing: record.dropFirst(header.count).prefix(count))
            isAuthentic = run(encrypts: false, header, input, to: output, tag: &tag)
            length = isAuthentic ? count : 0
        }
        guard isAuthentic else { return nil }
        let numbers = [1, 17].map {
            header[$0..<$0 + 8].reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        }
        return (Envelope(sender: numbers[0], sequence: numbers[1]), content)
    }

    /// A context with the key of one sender.
    private func cipher(for sender: [UInt8]) -> OpaquePointer? {
        if let known = ciphers[sender] { return known }
        // Forged records can name any number of senders.
        if ciphers.count >= Self.ciphersMax {
            ciphers.values.forEach(EVP_CIPHER_CTX_free)
            ciphers = [:]
        }
        let own = ScramHash.sha256.hmac(key: key, Array("exchange".utf8) + sender)
        guard let context = EVP_CIPHER_CTX_new() else { return nil }
        guard EVP_CipherInit_ex(context, EVP_aes_256_gcm(), nil, own, nil, 1) == 1 else {
            EVP_CIPHER_CTX_free(context)
            return nil
        }
        ciphers[sender] = context
        return context
    }

    private func run(
        encrypts: Bool, _ header: [UInt8], _ input: Bytes, to output: UnsafeMutablePointer<UInt8>,
        tag: UnsafeMutablePointer<UInt8>
    ) -> Bool {
        guard let context = cipher(for: Array(header.dropLast(8))),
            let count = Int32(exactly: input.count)
        else { return false }
        let nonce = Array(header.suffix(Self.nonceBytes))
        var length: Int32 = 0
        func useTag(_ command: Int32) -> Bool {
            EVP_CIPHER_CTX_ctrl(context, command, Int32(Self.tagBytes), tag) == 1
        }
        guard EVP_CipherInit_ex(context, nil, nil, nil, nonce, encrypts ? 1 : 0) == 1,
            EVP_CipherUpdate(context, nil, &length, header, Int32(header.count)) == 1,
            count == 0 || EVP_CipherUpdate(context, output, &length, input.baseAddress, count) == 1,
            encrypts || useTag(EVP_CTRL_AEAD_SET_TAG),
            EVP_CipherFinal_ex(context, output + input.count, &length) == 1
        else { return false }
        return !encrypts || useTag(EVP_CTRL_AEAD_GET_TAG)
    }
}
