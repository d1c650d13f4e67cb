internal import MillraceBase
internal import MillraceStreams

/// Reads the header and the blocks of an Avro object container file.
package final class AvroBlockReader {
    /// Some records, still compressed.
    package struct Block {
        package let count: Int
        package let stored: [UInt8]
    }

    static let magic = Array("Obj\u{1}".utf8)
    static let markerBytes = 16

    package private(set) var metadata: [String: String] = [:]
    package private(set) var codec = AvroCodec.null
    private var marker: [UInt8] = []
    private let size: Int
    private let fetch: (Range<Int>) throws -> [UInt8]
    private var position = 0
    /// The bytes that were fetched last, and their place in the file.
    private var window: [UInt8] = []
    private var windowRange = 0..<0

    package convenience init(_ bytes: [UInt8]) throws {
        try self.init(size: bytes.count) { Array(bytes[$0]) }
    }

    package convenience init(_ entry: FileEntry, in store: any FileStore) throws {
        try self.init(size: Int(entry.size)) { try store.bytes(of: entry, at: $0) }
    }

    private init(size: Int, fetch: @escaping (Range<Int>) throws -> [UInt8]) throws {
        self.size = size
        self.fetch = fetch
        guard Self.magic.starts(with: try take(min(size, Self.magic.count))) else {
            throw BadFile(
                "the file is not Avro, because it does not start with Obj; remove it, or exclude "
                    + "it with matching:")
        }

        while case let count = try number(), count != 0 {
            // A negative count is followed by the size of the entries.
            if count < 0 { _ = try number() }
            for _ in 0..<count.magnitude {
                let key = String(decoding: try take(number()), as: UTF8.self)
                metadata[key] = String(decoding: try take(number()), as: UTF8.self)
                guard position <= AvroCodec.blockBytesMax else { throw AvroCodec.tooLarge }
            }
        }
        marker = Array(try take(Self.markerBytes))

        let name = metadata["avro.codec"] ?? "null"
        guard let known = AvroCodec(rawValue: name) else {
            throw BadFile(
                "the Avro codec '\(String(name.prefix(40)).escapedForDisplay())' is not supported; "
                    + "write the file with snappy, deflate or zstandard")
        }
        codec = known
    }

    package var schema: String { metadata["avro.schema"] ?? "" }
    package var isAtEnd: Bool { position == size }

    /// - Returns: nil at the end. After an error, the next call reads the same block again.
    package func next() throws -> Block? {
        guard !isAtEnd else { return nil }
        let start = position
        do {
            let count = try number()
            let stored = Array(try take(number()))
            guard count >= 0, try take(Self.markerBytes).elementsEqual(marker) else {
                throw BadFile(avroDamage: "the block at byte \(start) has a wrong count or marker")
            }
            return Block(count: count, stored: stored)
        } catch {
            position = start
            throw error
        }
    }

    private func number() throws -> Int {
        var bits: UInt = 0
        for shift in stride(from: 0, to: 64, by: 7) {
            let byte = try take(1).first ?? 0
            bits |= UInt(byte & 0x7F) << shift
            if byte < 0x80 { return Int(bits >> 1) ^ -Int(bits & 1) }
        }
        throw BadFile(avroDamage: "the number before byte \(position) is too long")
    }

    private func take(_ count: Int) throws -> ArraySlice<UInt8> {
        guard count >= 0, count <= size - position else {
            throw BadFile(avroDamage: "it is truncated, or has a wrong length at byte \(position)")
        }
        guard count <= AvroCodec.blockBytesMax else { throw AvroCodec.tooLarge }

        if position < windowRange.lowerBound || position + count > windowRange.upperBound {
            // Schema inference needs only the header.
            let ahead = position == 0 ? 256 << 10 : 4 << 20
            let range = position..<min(position + count + ahead, size)
            window = try fetch(range)
            windowRange = range
        }

        let start = position - windowRange.lowerBound
        position += count
        return window[start..<start + count]
    }
}
