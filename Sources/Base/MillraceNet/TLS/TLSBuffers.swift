internal import CMillraceTLS

/// The buffers that a loop's TLS connections share.
final class TLSBuffers {
    let io: UnsafeMutablePointer<millrace_tls_io>
    /// Ciphertext from the socket.
    let sealedIn: UnsafeMutableRawBufferPointer
    /// Ciphertext to the socket: a full scratch buffer as records, and what TLS itself says.
    let sealedOut = UnsafeMutableRawBufferPointer.allocate(byteCount: 80 * 1024, alignment: 64)
    /// Plaintext to be sent.
    let scratch = UnsafeMutableRawBufferPointer.allocate(byteCount: 64 * 1024, alignment: 64)

    /// - Parameter plaintextBytes: the size of the buffer that received records are decrypted into.
    init(plaintextBytes: Int) {
        // That buffer must also hold a record of 16 KiB that began in the previous read.
        sealedIn = .allocate(byteCount: plaintextBytes - 32 * 1024, alignment: 64)
        io = .allocate(capacity: 1)
        io.initialize(to: millrace_tls_io())
        io.pointee.out = sealedOut.baseAddress?.assumingMemoryBound(to: UInt8.self)
        io.pointee.out_capacity = sealedOut.count
    }

    /// Before a session works: so many bytes of ciphertext have come from its socket. Whatever
    /// another session left, unread or unsent, is not for this one and its peer.
    func begin(received count: Int = 0) {
        io.pointee.in = UnsafePointer(sealedIn.baseAddress?.assumingMemoryBound(to: UInt8.self))
        io.pointee.in_length = count
        io.pointee.out_length = 0
    }

    deinit {
        io.deallocate()
        sealedIn.deallocate()
        sealedOut.deallocate()
        scratch.deallocate()
    }
}
