internal import CMillraceCodecs
internal import MillraceBase
internal import MillraceRecords
internal import MillraceStreams

/// The compression of an Avro file's blocks, by its name in the header.
package enum AvroCodec: String, Sendable {
    case null, deflate, snappy, zstandard

    /// The limit of a header, and of a block with and without compression.
    package static let blockBytesMax = 256 << 20

    /// - Parameter level: Nil is the codec's default.
    func compress(_ block: [UInt8], level: Int32?) throws -> [UInt8] {
        switch self {
        case .null: return block
        case .deflate:
            var size = compressBound(UInt(block.count))
            var stream = [UInt8](repeating: 0, count: Int(size))
            let status = compress2(
                &stream, &size, block, UInt(block.count), level ?? Z_DEFAULT_COMPRESSION)
            guard status == Z_OK else { throw ConnectorError("zlib failed with error \(status)") }
            // Avro omits zlib's header and checksum.
            return Array(stream[2..<Int(size) - 4])
        case .snappy:
            var size = snappy_max_compressed_length(block.count)
            var stream = [UInt8](repeating: 0, count: size)
            guard snappy_compress(block, block.count, &stream, &size) == SNAPPY_OK else {
                throw ConnectorError("Snappy could not compress a block")
            }
            return Array(stream[..<size]) + Self.checksum(of: block)
        case .zstandard:
            var frame = ByteWriter()
            block.withUnsafeBytes {
                CodecContexts().compress($0, codec: .zstd, level: level, into: &frame)
            }
            return frame.array()
        }
    }

    package func decompress(_ stored: [UInt8]) throws -> [UInt8] {
        switch self {
        case .null: return stored
        case .deflate: return try stored.withUnsafeBufferPointer(inflated)
        case .zstandard: return try expanded(stored[...], as: .zstd)
        case .snappy:
            let block = try expanded(stored.dropLast(4), as: .snappy)
            guard Self.checksum(of: block).elementsEqual(stored.suffix(4)) else {
                throw BadFile(avroDamage: "a block has a wrong checksum")
            }
            return block
        }
    }

    static var tooLarge: BadFile {
        BadFile(
            "an Avro block exceeds the limit of \(blockBytesMax >> 20) MiB; write the file with "
                + "smaller blocks or records")
    }

    private var undecodable: BadFile {
        BadFile(avroDamage: "a block does not decompress with \(rawValue)")
    }

    private static func checksum(of block: [UInt8]) -> [UInt8] {
        let sum = crc32(0, block, UInt32(block.count))
        return withUnsafeBytes(of: UInt32(sum).bigEndian) { Array($0) }
    }

    private func expanded(_ stored: ArraySlice<UInt8>, as codec: CompressionCodec) throws -> [UInt8]
    {
        do {
            return try stored.withUnsafeBytes {
                try CodecContexts().decompress($0, codec: codec, limit: Self.blockBytesMax)
            }
        } catch RecordsError.inflatesBeyond {
            throw Self.tooLarge
        } catch {
            throw undecodable
        }
    }

    private func inflated(_ block: TextBytes) throws -> [UInt8] {
        guard let stream = try? ZlibDecompressor(windowBits: -MAX_WBITS) else { throw undecodable }
        let part = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: 1 << 16)
        defer { part.deallocate() }
        var rest = block
        var output: [UInt8] = []
        while !stream.isBetweenStreams {
            guard output.count <= Self.blockBytesMax else { throw Self.tooLarge }
            guard let (used, written) = try? stream.step(rest, into: part),
                used + written > 0 || stream.isBetweenStreams
            else { throw undecodable }
            rest = rest.part(used, rest.count)
            output += UnsafeBufferPointer(rebasing: part[..<written])
        }
        return output
    }
}

extension BadFile {
    package init(avroDamage cause: String) {
        self.init(
            "the Avro file is damaged: \(cause); replace it with an intact copy, or remove it")
    }
}
