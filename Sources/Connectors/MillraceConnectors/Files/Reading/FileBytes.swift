internal import MillraceBase
internal import MillraceStreams

/// The content of one file in chunks, after decompression.
final class FileBytes {
    /// Thrown if the file no longer exists.
    struct Vanished: Error, CustomStringConvertible {
        let description = "the file was removed while it was being read"
    }

    static let chunkBytes = 4 << 20
    private static let otherFormats: [(name: String, magic: [UInt8])] = [
        ("a ZIP archive or an Excel workbook", [0x50, 0x4B, 3, 4]),
        ("an Excel workbook", [0xD0, 0xCF, 0x11, 0xE0]),
        ("compressed with xz", [0xFD, 0x37, 0x7A, 0x58]),
        ("a Parquet file, which SQL reads with 'format' = 'parquet'", Array("PAR1\u{15}".utf8)),
    ]

    private let file: FileEntry
    private let store: any FileStore
    private let fetchBytes: Int
    /// The bytes to read.
    let range: Range<Int>
    /// The first chunk, kept so that a small file is fetched once.
    private var head: [UInt8] = []
    private var offset: Int64 = 0
    private var compression: (format: FileCompression, decompressor: any Decompressor)?
    /// What the decompressor has not taken of the last chunk.
    private var input: ArraySlice<UInt8> = []

    var isCompressed: Bool { compression != nil }
    var hasUnread: Bool { offset < range.upperBound }

    /// - Parameter range: A part of a plain file; nil for all of any file.
    init(
        _ file: FileEntry, in store: any FileStore, range: Range<Int>? = nil,
        fetchBytes: Int = chunkBytes
    ) throws {
        self.fetchBytes = fetchBytes
        self.file = file
        self.store = store
        self.range = range ?? 0..<max(Int(file.size), 0)
        offset = Int64(self.range.lowerBound)
        guard offset == 0, hasUnread else { return }
        head = try fetch()
        if let format = Self.otherFormats.first(where: { head.starts(with: $0.magic) }) {
            throw BadFile(
                "the file is \(format.name); replace it with UTF-8 text, plain or gzip, or "
                    + "exclude it with matching:")
        }
        if let format = try FileCompression.of(head: head, path: file.path) {
            compression = (format, try format.makeDecompressor())
        }
    }

    /// Continues at an offset of a plain file, or at 0.
    func seek(to offset: Int64) throws {
        self.offset = offset
        input = []
        if let format = compression?.format {
            compression = (format, try format.makeDecompressor())
        }
    }

    /// Returns the next chunk, which may be empty, or nil at the end.
    func next() throws -> [UInt8]? {
        guard let (format, decompressor) = compression else { return try nextStored() }
        if input.isEmpty, let chunk = try nextStored() { input = chunk[...] }
        if input.isEmpty, decompressor.isBetweenStreams { return nil }

        let isAtEnd = input.isEmpty
        do {
            let text = try decompress(with: decompressor)
            guard text.isEmpty, isAtEnd, !decompressor.isBetweenStreams else { return text }
        } catch let fault as CorruptStream {
            throw BadFile(
                "the \(format.name) file is corrupt (\(fault.cause)); replace it with an intact "
                    + "copy, or remove it")
        }
        throw BadFile(
            "the \(format.name) file is truncated after \(file.size) bytes; replace it with the "
                + "complete file, or remove it")
    }

    /// The size of the result is bounded.
    private func decompress(with decompressor: any Decompressor) throws -> [UInt8] {
        let capacity = 256 << 10
        return try [UInt8](unsafeUninitializedCapacity: capacity) { output, count in
            while count < capacity, !input.isEmpty || !decompressor.isBetweenStreams {
                let free = UnsafeMutableBufferPointer(rebasing: output[count..<capacity])
                let (used, written) = try input.withUnsafeBufferPointer {
                    try decompressor.step($0, into: free)
                }
                guard used + written > 0 else { break }
                input = input.dropFirst(used)
                count += written
            }
        }
    }

    private func nextStored() throws -> [UInt8]? {
        guard hasUnread else { return nil }
        let chunk = offset == 0 ? head : try fetch()
        offset += Int64(chunk.count)
        return chunk
    }

    private func fetch() throws -> [UInt8] {
        let chunk = (Int(offset)..<range.upperBound).prefix(fetchBytes)
        return try store.bytes(of: file, at: chunk, readsAhead: range.count == file.size)
    }
}

extension FileStore {
    /// Reads a range that lies within the file's listed size.
    func bytes(of file: FileEntry, at range: Range<Int>, readsAhead: Bool = true) throws -> [UInt8]
    {
        guard !range.isEmpty else { return [] }
        let found =
            if !readsAhead, let store = self as? any ReadAheadStore {
                try store.read(file, only: range)
            } else {
                try read(file, at: Int64(range.lowerBound), count: range.count)
            }
        guard let bytes = found else { throw FileBytes.Vanished() }
        guard bytes.count == range.count else {
            throw ConnectorError("\(file.path) is shorter than its listed \(file.size) bytes")
        }
        return bytes
    }
}
