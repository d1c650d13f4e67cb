internal import CMillraceCodecs

/// Detects compressed payloads that our decoders read but Kafka's Java client cannot.
///
/// One such batch would block every Java consumer of its partition, so the broker re-encodes it on
/// produce. The decoders stay lenient because existing logs may contain such batches. The checks
/// read only frame and block headers.
enum PortableFraming {
    private static let lz4Magic: UInt32 = 0x184D_2204
    private static let zstdMagic: UInt32 = 0xFD2F_B528

    /// Whether the Java client can read `payload`, which must already have been decompressed
    /// successfully with `codec`.
    static func check(_ payload: UnsafeRawBufferPointer, codec: CompressionCodec) -> Bool {
        switch codec {
        case .none, .gzip: true
        case .snappy: checkSnappy(payload)
        case .lz4: checkLZ4(payload)
        case .zstd: checkZstd(payload)
        }
    }

    /// Java reads exactly one frame, with independent, non-empty blocks and no dictionary id.
    private static func checkLZ4(_ payload: UnsafeRawBufferPointer) -> Bool {
        guard payload.count > 4, littleEndian(payload, at: 0) == lz4Magic else { return false }
        let flags = payload[4]
        // Version 1 (bits 7 and 6), independent blocks (5), reserved (1), dictionary id (0).
        guard flags & 0b1110_0011 == 0b0110_0000 else { return false }
        let blockChecksumBytes = flags & 0x10 == 0 ? 0 : 4
        let contentSizeBytes = flags & 0x08 == 0 ? 0 : 8
        let contentChecksumBytes = flags & 0x04 == 0 ? 0 : 4
        var position = 7 + contentSizeBytes
        while let header = littleEndian(payload, at: position) {
            position += 4
            if header == 0 { return position + contentChecksumBytes == payload.count }
            // An empty block is a stored block of no bytes or a compressed block of one byte. Java
            // takes either for the end of the data.
            if header == 0x8000_0000 || header == 1 { return false }
            position += Int(header & 0x7FFF_FFFF) + blockChecksumBytes
        }
        return false
    }

    /// snappy-java rejects a stream header whose version is below 1.
    private static func checkSnappy(_ payload: UnsafeRawBufferPointer) -> Bool {
        guard Snappy.hasXerialHeader(payload) else { return true }
        return Int32(bigEndian: payload.loadUnaligned(fromByteOffset: 8, as: Int32.self)) >= 1
    }

    /// A streaming decoder rejects a window above 128 MiB. libzstd skips that check when a whole
    /// frame fits into the output buffer, so the result would depend on the reader's buffer size.
    private static func checkZstd(_ payload: UnsafeRawBufferPointer) -> Bool {
        let largestWindowDescriptor: UInt8 = (27 - 10) << 3
        var rest = payload
        while !rest.isEmpty {
            guard rest.count > 5, littleEndian(rest, at: 0) == zstdMagic else { return false }
            let hasWindowDescriptor = rest[4] & 0x20 == 0
            if hasWindowDescriptor, rest[5] > largestWindowDescriptor { return false }
            let size = ZSTD_findFrameCompressedSize(rest.baseAddress, rest.count)
            guard ZSTD_isError(size) == 0 else { return false }
            rest = UnsafeRawBufferPointer(rebasing: rest[size...])
        }
        return true
    }

    private static func littleEndian(_ bytes: UnsafeRawBufferPointer, at offset: Int) -> UInt32? {
        guard offset + 4 <= bytes.count else { return nil }
        return UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
    }
}
