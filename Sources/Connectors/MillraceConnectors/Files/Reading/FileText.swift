internal import CMillrace
internal import MillraceBase

/// A window on a file's text, without the byte order mark. It has the file's own bytes if the
/// encoding is UTF-8 or has single bytes, so that a reader can seek. Other text is converted.
final class FileText {
    /// The longest record.
    static let recordBytesMax = 1 << 20
    /// Enough to hold the longest record and its CRLF.
    static let lookahead = recordBytesMax + 2

    static let encodingRemedy =
        "save the file as UTF-8, or declare its character set, as in encoding: .windows1252 for "
        + "Western European text"

    /// Converts a record of the window to UTF-8; nil if the window is UTF-8.
    let recordConverter: TextConverter?
    private let bytes: FileBytes
    private let encoding: TextEncoding
    private let converter: TextConverter?
    /// The bytes of the file before the text; nil while the text is in `head`.
    private var markLength: Int?
    private var head: [UInt8] = []
    private var buffer: [UInt8] = []
    private var start = 0
    /// Whether the window reaches the end of the file.
    private(set) var isAtEnd = false
    /// The position of the window in the text.
    private(set) var offset: Int64 = 0
    /// The CRC-32C of the text before the window.
    private(set) var checksum: UInt32 = 0

    init(_ bytes: FileBytes, _ encoding: TextEncoding) {
        self.bytes = bytes
        self.encoding = encoding
        let isSingleByte = encoding.isSingleByte
        recordConverter = isSingleByte ? TextConverter(from: encoding) : nil
        converter = isSingleByte || encoding.isUTF8 ? nil : TextConverter(from: encoding)
        if bytes.range.lowerBound > 0 { markLength = bytes.range.lowerBound }
    }

    /// The position in the file of the text's start; nil unless the window has the file's bytes.
    var origin: Int64? {
        converter == nil && !bytes.isCompressed ? markLength.map { Int64($0) } : nil
    }

    var count: Int { buffer.count - start }
    /// Whether the window holds the whole next record, unless that is too long.
    var isReady: Bool { isAtEnd || count >= Self.lookahead }

    func withWindow<Result>(
        _ body: (UnsafeBufferPointer<UInt8>) throws -> Result
    ) rethrows -> Result {
        try buffer.withUnsafeBufferPointer { try body(TextBytes(rebasing: $0[start...])) }
    }

    func consume(_ length: Int) {
        checksum = withWindow { millrace_crc32c(checksum, $0.baseAddress, length) }
        start += length
        offset += Int64(length)
    }

    /// Like `consume`, but `checksum` becomes invalid.
    /// - Returns: the text, which shares its memory with the window.
    @discardableResult
    func skip(_ length: Int) -> ArraySlice<UInt8> {
        start += length
        offset += Int64(length)
        return buffer[start - length..<start]
    }

    /// Extends a short window by reading it again with the next chunk, which saves copying that.
    /// - Returns: false if the window is unchanged.
    func replaceShortWindow() throws -> Bool {
        guard let origin, bytes.hasUnread, count < 64 << 10 else { return false }
        try bytes.seek(to: origin + offset)
        buffer = try bytes.next() ?? []
        start = 0
        return true
    }

    /// Moves the window without reading the text before it, if the file permits that.
    func seek(to offset: Int64, checksum: UInt32) throws {
        guard let origin, offset > self.offset + Int64(count) else { return }
        try bytes.seek(to: origin + offset)
        buffer = []
        start = 0
        self.offset = offset
        self.checksum = checksum
    }

    /// Adds one chunk to the window.
    func fill() throws {
        var chunk = try bytes.next()
        isAtEnd = chunk == nil
        if start > 0, !isAtEnd {
            buffer.removeFirst(start)
            start = 0
        }
        if markLength == nil, head.isEmpty, let name = encoding.advice(forHead: chunk ?? []) {
            throw BadFile(
                "the file looks like \(name); save it as UTF-8, or set the option encoding to "
                    + "\"\(name)\"")
        }
        if let converter {
            var text: [UInt8] = []
            (chunk ?? []).withUnsafeBufferPointer {
                converter.convert($0, isLast: isAtEnd, into: &text)
            }
            chunk = text
        }
        if markLength == nil { chunk = afterMark(in: chunk ?? []) }
        if let chunk {
            if buffer.capacity == 0 { buffer = chunk } else { buffer += chunk }
        }
    }

    /// - Returns: nil while the text is too short to show whether it has a mark.
    private func afterMark(in chunk: [UInt8]) -> [UInt8]? {
        let text = head.isEmpty ? chunk : head + chunk
        guard text.count >= 4 || isAtEnd else {
            head = text
            return nil
        }

        let length = text.starts(with: TextBytes.byteOrderMark) ? 3 : 0
        markLength = length
        return length == 0 ? text : Array(text[length...])
    }
}
