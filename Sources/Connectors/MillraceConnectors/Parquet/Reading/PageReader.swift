internal import CMillraceCodecs
internal import MillraceBase

/// The `PageHeader` structure, with the fields of the page's kind.
struct PageHeader {
    enum Kind: Int { case data = 0, dictionary = 2, dataV2 = 3 }

    /// Nil for a kind that readers skip.
    var kind: Kind?
    var size = -1
    var storedSize = -1
    var checksum: UInt32?
    var entries = -1
    var encoding = -1
    /// Of version 1.
    var levelEncodings = (repetition: 3, definition: 3)
    /// Of version 2, whose levels are not compressed.
    var levelBytes = (repetition: 0, definition: 0)
    var isCompressed = true

    init(from reader: inout ThriftReader) throws {
        try reader.structure { field, id in
            switch id {
            case 1: kind = Kind(rawValue: try field.integer())
            case 2: size = try field.count("size")
            case 3: storedSize = try field.count("compressed size")
            case 4: checksum = UInt32(truncatingIfNeeded: try field.integer())
            case 5, 7, 8: try field.structure { try read($1, of: id, from: &$0) }
            default: break
            }
        }
        let levels = levelBytes.repetition + levelBytes.definition
        guard min(size, storedSize) >= levels, max(size, storedSize) <= Int32.max,
            kind == nil || entries >= 0
        else { throw ParquetDamage("its header has missing or invalid sizes") }
    }

    private mutating func read(_ id: Int, of structure: Int, from field: inout ThriftReader) throws
    {
        switch (structure, id) {
        case (_, 1): entries = try field.count("number of values")
        case (5, 2), (7, 2), (8, 4): encoding = try field.integer()
        case (5, 3): levelEncodings.definition = try field.integer()
        case (5, 4): levelEncodings.repetition = try field.integer()
        case (8, 5): levelBytes.definition = try field.count("size of the definition levels")
        case (8, 6): levelBytes.repetition = try field.count("size of the repetition levels")
        case (8, 7): isCompressed = try field.bool()
        default: break
        }
    }
}

/// Fetches, verifies and decompresses the pages of one column chunk in order.
final class PageReader {
    private static let headerBytesMax = 16 << 20

    private let file: ParquetFile
    private let codec: PageCodec
    private let end: Int
    private var position: Int
    /// The file offset of the last header.
    private(set) var pageStart: Int
    private var window: (start: Int, bytes: [UInt8])

    init(_ chunk: ParquetFile.Chunk, of file: ParquetFile, column: String) throws {
        self.file = file
        codec = try PageCodec(chunk.codec, column: column)
        position = chunk.range.lowerBound
        end = chunk.range.upperBound
        pageStart = position
        window = (position, [])
    }

    /// Reads the next header. `body` or `skip` must follow.
    func header() throws -> PageHeader {
        pageStart = position
        guard position < end else { throw ParquetDamage("the column ends before its last value") }
        var wanted = 1024
        while true {
            do {
                return try withBytes(min(wanted, end - position)) { bytes in
                    var reader = ThriftReader(bytes)
                    let header = try PageHeader(from: &reader)
                    guard header.storedSize <= end - position - reader.position else {
                        throw ParquetDamage("its \(header.storedSize) bytes exceed the column")
                    }
                    position += reader.position
                    return header
                }
            } catch is CodecError where wanted < min(end - position, Self.headerBytesMax) {
                wanted *= 16
            }
        }
    }

    func skip(_ header: PageHeader) { position += header.storedSize }

    /// - Returns: the uncompressed page, which lies in `buffer`.
    func body(_ header: PageHeader, in buffer: PageBuffer) throws -> UnsafeRawBufferPointer {
        let isCompressed = header.isCompressed && codec.isCompressed
        let size = header.size
        let stored = header.storedSize
        guard isCompressed ? size <= stored * codec.ratioMax : size == stored else {
            throw ParquetDamage("its \(stored) stored bytes cannot hold \(size) bytes")
        }
        defer { skip(header) }
        return try withBytes(stored) { input in
            if let expected = header.checksum {
                guard crc32(0, input.baseAddress, UInt32(input.count)) == expected else {
                    throw ParquetDamage("its checksum is wrong")
                }
            }
            let output = try buffer.prepare(size)
            let levels = header.levelBytes.repetition + header.levelBytes.definition
            let plain = isCompressed ? levels : size
            output.copyMemory(from: UnsafeRawBufferPointer(rebasing: input[..<plain]))
            try codec.decompress(
                .init(rebasing: input[plain...]), into: .init(rebasing: output[plain...]))
            return UnsafeRawBufferPointer(output)
        }
    }

    /// Calls `body` with `count` bytes from the current position, which lie within the chunk.
    private func withBytes<Result>(
        _ count: Int, _ body: (UnsafeRawBufferPointer) throws -> Result
    ) throws -> Result {
        if position + count > window.start + window.bytes.count {
            window = (position, [])
            // The extra bytes usually hold the next header.
            let last = min(position + max(count + 1024, file.windowBytes), end)
            window.bytes = try file.bytes(at: position..<last)
        }
        let offset = position - window.start
        let bytes = window.bytes
        return try bytes.withUnsafeBytes { try body(.init(rebasing: $0[offset..<offset + count])) }
    }
}
