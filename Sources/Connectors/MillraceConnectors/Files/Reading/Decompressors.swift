internal import CMillraceBzip2
internal import CMillraceCodecs
internal import MillraceBase
internal import MillraceStreams

/// Decompresses a file that can consist of several streams, such as the members of gzip.
protocol Decompressor: AnyObject {
    /// Whether the input so far ends with a whole stream, and all its output was taken.
    var isBetweenStreams: Bool { get }

    /// Makes as much progress as one call of the library does.
    /// - Throws: `CorruptStream` for damaged input.
    func step(_ input: TextBytes, into output: UnsafeMutableBufferPointer<UInt8>) throws
        -> (used: Int, written: Int)
}

/// Thrown by a `Decompressor`.
struct CorruptStream: Error {
    let cause: String
}

extension FileCompression {
    /// The content decides before the name.
    static func of(head: [UInt8], path: String) throws(BadFile) -> FileCompression? {
        if let signed = FileCompression(head: head) { return signed }

        guard let named = FileCompression(path: path) else { return nil }
        guard named.hasSignature(head) == nil else {
            throw BadFile(
                "the name ends in \(named.suffix), but the content is not \(named.name); replace, "
                    + "rename or remove the file")
        }
        return named
    }

    func makeDecompressor() throws -> any Decompressor {
        switch self {
        case .gzip, .deflate: try ZlibDecompressor()
        case .bzip2: Bzip2Decompressor()
        case .zstd: ZstdDecompressor()
        case .lz4Frames: LZ4FrameDecompressor()
        case .hadoopSnappy, .hadoopLZ4: HadoopBlockDecompressor(isSnappy: self == .hadoopSnappy)
        }
    }
}

/// Reads gzip, and the zlib streams of Hadoop's default codec.
final class ZlibDecompressor: Decompressor {
    /// zlib keeps the stream's address, so it must not move.
    private let stream = UnsafeMutablePointer<z_stream>.allocate(capacity: 1)
    private(set) var isBetweenStreams = false

    /// The default accepts the headers of gzip and zlib. A negative value means no header.
    init(windowBits: Int32 = MAX_WBITS + 32) throws {
        stream.initialize(to: z_stream())
        let size = Int32(MemoryLayout<z_stream>.size)
        guard inflateInit2_(stream, windowBits, ZLIB_VERSION, size) == Z_OK else {
            throw ConnectorError("zlib could not allocate memory")
        }
    }

    deinit {
        inflateEnd(stream)
        stream.deallocate()
    }

    func step(_ input: TextBytes, into output: UnsafeMutableBufferPointer<UInt8>) throws
        -> (used: Int, written: Int)
    {
        if isBetweenStreams {
            // Tape and block devices pad files with zeros.
            guard input.first != 0 else { return (input.prefix { $0 == 0 }.count, 0) }
            inflateReset(stream)
        }

        stream.pointee.next_in = UnsafeMutablePointer(mutating: input.baseAddress)
        stream.pointee.avail_in = UInt32(input.count)
        stream.pointee.next_out = output.baseAddress
        stream.pointee.avail_out = UInt32(output.count)
        let status = inflate(stream, Z_NO_FLUSH)
        guard status != Z_MEM_ERROR else { throw ConnectorError("zlib could not allocate memory") }
        guard status == Z_OK || status == Z_STREAM_END || status == Z_BUF_ERROR else {
            throw CorruptStream(
                cause: stream.pointee.msg.map { String(cString: $0) } ?? "zlib error \(status)")
        }

        isBetweenStreams = status == Z_STREAM_END
        return (
            input.count - Int(stream.pointee.avail_in), output.count - Int(stream.pointee.avail_out)
        )
    }
}

/// Reads bzip2.
final class Bzip2Decompressor: Decompressor {
    /// The library keeps the stream's address, so it must not move.
    private let stream = UnsafeMutablePointer<bz_stream>.allocate(capacity: 1)
    private(set) var isBetweenStreams = true

    init() { stream.initialize(to: bz_stream()) }

    deinit {
        BZ2_bzDecompressEnd(stream)
        stream.deallocate()
    }

    func step(_ input: TextBytes, into output: UnsafeMutableBufferPointer<UInt8>) throws
        -> (used: Int, written: Int)
    {
        func characters(_ bytes: UnsafeRawPointer?) -> UnsafeMutablePointer<CChar>? {
            UnsafeMutableRawPointer(mutating: bytes)?.assumingMemoryBound(to: CChar.self)
        }
        var status = isBetweenStreams ? BZ2_bzDecompressInit(stream, 0, 0) : BZ_OK
        stream.pointee.next_in = characters(input.baseAddress)
        stream.pointee.avail_in = UInt32(input.count)
        stream.pointee.next_out = characters(output.baseAddress)
        stream.pointee.avail_out = UInt32(output.count)
        if status == BZ_OK { status = BZ2_bzDecompress(stream) }
        guard status != BZ_MEM_ERROR else {
            throw ConnectorError("bzip2 could not allocate memory")
        }
        guard status >= BZ_OK else { throw CorruptStream(cause: "bzip2 error \(status)") }

        isBetweenStreams = status == BZ_STREAM_END
        if isBetweenStreams { BZ2_bzDecompressEnd(stream) }
        return (
            input.count - Int(stream.pointee.avail_in), output.count - Int(stream.pointee.avail_out)
        )
    }
}

/// Reads the frames of Zstandard.
final class ZstdDecompressor: Decompressor {
    private let context = ZSTD_createDCtx()
    private(set) var isBetweenStreams = false

    deinit { ZSTD_freeDCtx(context) }

    func step(_ input: TextBytes, into output: UnsafeMutableBufferPointer<UInt8>) throws
        -> (used: Int, written: Int)
    {
        var source = ZSTD_inBuffer(src: input.baseAddress, size: input.count, pos: 0)
        var target = ZSTD_outBuffer(dst: output.baseAddress, size: output.count, pos: 0)
        let status = ZSTD_decompressStream(context, &target, &source)
        guard ZSTD_isError(status) == 0 else {
            throw CorruptStream(cause: String(cString: ZSTD_getErrorName(status)))
        }

        isBetweenStreams = status == 0
        return (source.pos, target.pos)
    }
}

/// Reads the frames that the program `lz4` writes.
final class LZ4FrameDecompressor: Decompressor {
    private var context: OpaquePointer?
    private(set) var isBetweenStreams = false

    init() { LZ4F_createDecompressionContext(&context, UInt32(LZ4F_VERSION)) }

    deinit { LZ4F_freeDecompressionContext(context) }

    func step(_ input: TextBytes, into output: UnsafeMutableBufferPointer<UInt8>) throws
        -> (used: Int, written: Int)
    {
        var used = input.count
        var written = output.count
        let status = LZ4F_decompress(
            context, output.baseAddress, &written, input.baseAddress, &used, nil)
        guard LZ4F_isError(status) == 0 else {
            throw CorruptStream(cause: String(cString: LZ4F_getErrorName(status)))
        }

        isBetweenStreams = status == 0
        return (used, written)
    }
}

/// Reads Hadoop's Snappy and LZ4 files. A block is the length of its text, and then compressed
/// parts with their own lengths. Each length has four bytes, big-endian.
final class HadoopBlockDecompressor: Decompressor {
    private enum Expected {
        case blockLength, partLength
        case part(Int)
    }

    /// The limit for a part, before and after compression. Hadoop's default is 256 KiB.
    private static let partBytesMax = 64 << 20

    private let isSnappy: Bool
    private var expected = Expected.blockLength
    /// What has arrived of the expected bytes.
    private var collected: [UInt8] = []
    /// The text that the block's next parts must give.
    private var blockRest = 0
    private var text: ArraySlice<UInt8> = []

    init(isSnappy: Bool) { self.isSnappy = isSnappy }

    var isBetweenStreams: Bool { blockRest == 0 && collected.isEmpty && text.isEmpty }

    func step(_ input: TextBytes, into output: UnsafeMutableBufferPointer<UInt8>) throws
        -> (used: Int, written: Int)
    {
        guard text.isEmpty else {
            let written = output.update(fromContentsOf: text.prefix(output.count))
            text = text.dropFirst(written)
            return (0, written)
        }

        let wanted = if case .part(let count) = expected { count } else { 4 }
        let used = min(wanted - collected.count, input.count)
        collected += input.part(0, used)
        if collected.count == wanted {
            try advance()
            collected.removeAll(keepingCapacity: true)
        }
        return (used, 0)
    }

    private func advance() throws {
        let length = collected.prefix(4).reduce(0) { $0 << 8 | Int($1) }
        switch expected {
        case .blockLength: blockRest = length
        case .partLength:
            guard (1...Self.partBytesMax).contains(length) else {
                throw CorruptStream(cause: "it is not in Hadoop's block format")
            }
            return expected = .part(length)
        case .part:
            text = try decompressPart()[...]
            blockRest -= text.count
        }
        expected = blockRest == 0 ? .blockLength : .partLength
    }

    private func decompressPart() throws -> [UInt8] {
        let capacity = min(blockRest, Self.partBytesMax)
        return try [UInt8](unsafeUninitializedCapacity: capacity) { output, count in
            var size = capacity
            if !isSnappy {
                let stored = Int32(collected.count)
                size = Int(LZ4_decompress_safe(collected, output.baseAddress, stored, Int32(size)))
            } else if snappy_uncompress(collected, collected.count, output.baseAddress, &size)
                != SNAPPY_OK
            {
                size = -1
            }
            guard size >= 0 else { throw CorruptStream(cause: "a block cannot be decompressed") }
            count = size
        }
    }
}
