internal import CMillraceCodecs
internal import MillraceBase

/// Decompresses the pages of a column chunk.
final class PageCodec {
    private enum Kind: Int {
        case uncompressed = 0, snappy = 1, gzip = 2, hadoopLZ4 = 5, zstd = 6, lz4 = 7
    }

    private let kind: Kind
    private let zstd: OpaquePointer?

    init(_ code: Int, column: String) throws {
        guard let kind = Kind(rawValue: code) else {
            let name = [3: "LZO", 4: "Brotli"][code] ?? "the unknown codec \(code)"
            throw BadFile(
                "the column '\(column)' is compressed with \(name), which is not supported; write "
                    + "the file with Snappy, zstd, gzip or LZ4")
        }
        self.kind = kind
        zstd = kind == .zstd ? ZSTD_createDCtx() : nil
    }

    deinit { ZSTD_freeDCtx(zstd) }

    var isCompressed: Bool { kind != .uncompressed }

    /// An upper bound of the bytes that one stored byte can stand for.
    var ratioMax: Int {
        switch kind {
        case .uncompressed: 1
        case .snappy: 32
        case .hadoopLZ4, .lz4: 256
        case .gzip: 1040
        case .zstd: 1 << 16
        }
    }

    /// Fills all of `output`. Both buffers are smaller than 2 GiB.
    func decompress(_ input: UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer)
        throws
    {
        guard !output.isEmpty else { return }
        var size = output.count
        switch kind {
        case .uncompressed:
            if input.count == size { output.copyMemory(from: input) } else { size = 0 }
        case .snappy:
            let status = snappy_uncompress(
                input.baseAddress, input.count, output.baseAddress, &size)
            if status != SNAPPY_OK { size = 0 }
        case .gzip: size = Self.gunzip(input, into: output)
        case .lz4: size = Self.lz4(input, into: output)
        // Old versions of Arrow wrote plain blocks under this codec.
        case .hadoopLZ4:
            size = (try? Self.framedLZ4(input, into: output)) ?? Self.lz4(input, into: output)
        case .zstd:
            size =
                zstd.map {
                    ZSTD_decompressDCtx(
                        $0, output.baseAddress, size, input.baseAddress, input.count)
                } ?? 0
        }
        guard size == output.count else {
            throw ParquetDamage("it does not decompress (\(kind)) to its \(output.count) bytes")
        }
    }

    private static func lz4(
        _ input: UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer
    ) -> Int {
        Int(
            LZ4_decompress_safe(
                input.baseAddress, output.baseAddress, Int32(input.count), Int32(output.count)))
    }

    /// Each of Hadoop's frames has its decompressed size, and then blocks with their stored sizes.
    private static func framedLZ4(
        _ input: UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer
    ) throws -> Int? {
        var reader = ByteReader(input)
        var size = 0
        while !reader.isAtEnd {
            let end = size + Int(try reader.readUInt32())
            guard end <= output.count else { return nil }
            while size < end {
                let block = try reader.readSlice(Int(try reader.readUInt32()))
                let count = lz4(block, into: .init(rebasing: output[size..<end]))
                guard count > 0 else { return nil }
                size += count
            }
        }
        return size
    }

    /// A page can consist of several gzip members.
    private static func gunzip(
        _ input: UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer
    ) -> Int {
        var state = z_stream()
        state.next_in = .init(mutating: input.assumingMemoryBound(to: UInt8.self).baseAddress)
        state.next_out = output.assumingMemoryBound(to: UInt8.self).baseAddress
        state.avail_in = UInt32(input.count)
        state.avail_out = UInt32(output.count)
        return withUnsafeMutablePointer(to: &state) { stream in
            let size = Int32(MemoryLayout<z_stream>.size)
            guard inflateInit2_(stream, MAX_WBITS + 32, ZLIB_VERSION, size) == Z_OK else {
                return 0
            }
            defer { inflateEnd(stream) }
            while inflate(stream, Z_FINISH) == Z_STREAM_END {
                if stream.pointee.avail_in == 0 {
                    return output.count - Int(stream.pointee.avail_out)
                }
                inflateReset(stream)
            }
            return 0
        }
    }
}
