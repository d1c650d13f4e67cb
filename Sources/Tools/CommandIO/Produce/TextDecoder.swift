/// Converts a stream that starts with a UTF-16 byte order mark to UTF-8, one chunk at a time.
/// Any other stream passes through unchanged.
struct TextDecoder {
    private enum Encoding { case unchanged, littleEndian, bigEndian }

    private static let utf32Marks: [[UInt8]] = [[0xFF, 0xFE, 0, 0], [0, 0, 0xFE, 0xFF]]
    private static let bigEndianMark: [UInt8] = [0xFE, 0xFF]
    private static let littleEndianMark: [UInt8] = [0xFF, 0xFE]

    private var encoding: Encoding?
    /// The start of a byte order mark or of a character that the next chunk completes.
    private var carried: [UInt8] = []
    /// Why decoding stopped. The output up to that point is valid.
    private(set) var problem: String?

    /// Appends the decoded chunk to `output`. An empty chunk marks the end of the stream.
    mutating func decode(_ chunk: ArraySlice<UInt8>, into output: inout [UInt8]) {
        guard encoding != .unchanged else { return output += chunk }
        carried += chunk
        if encoding == nil { detectEncoding(isAtEnd: chunk.isEmpty) }
        guard let encoding else { return }
        if encoding == .unchanged {
            output += carried
            carried = []
        } else {
            convert(isBigEndian: encoding == .bigEndian, into: &output)
            if chunk.isEmpty, !carried.isEmpty {
                problem = "invalid UTF-16: the input ends in the middle of a character"
            }
        }
    }

    private mutating func detectEncoding(isAtEnd: Bool) {
        let isIncomplete = (Self.utf32Marks + [Self.bigEndianMark]).contains {
            carried.count < $0.count && $0.starts(with: carried)
        }
        guard isAtEnd || !isIncomplete else { return }
        if Self.utf32Marks.contains(where: { carried.starts(with: $0) }) {
            problem = "UTF-32 is not supported; convert the input with iconv -f UTF-32 -t UTF-8"
        } else if carried.starts(with: Self.littleEndianMark) {
            encoding = .littleEndian
        } else {
            encoding = carried.starts(with: Self.bigEndianMark) ? .bigEndian : .unchanged
        }
    }

    private mutating func convert(isBigEndian: Bool, into output: inout [UInt8]) {
        let bytes = carried
        func unit(at index: Int) -> UInt32 {
            let (first, second) = (UInt32(bytes[index]), UInt32(bytes[index + 1]))
            return isBigEndian ? first << 8 | second : second << 8 | first
        }
        var index = 0
        while index + 2 <= bytes.count {
            var (value, length) = (unit(at: index), 2)
            if value & 0xFC00 == 0xD800 {
                guard index + 4 <= bytes.count else { break }
                let low = unit(at: index + 2)
                if low & 0xFC00 == 0xDC00 {
                    (value, length) = (0x10000 + ((value & 0x3FF) << 10 | low & 0x3FF), 4)
                }
            }
            guard let scalar = Unicode.Scalar(value) else {
                problem = "invalid UTF-16: unpaired surrogate"
                carried = []
                return
            }
            UTF8.encode(scalar) { output.append($0) }
            index += length
        }
        carried.removeFirst(index)
    }

    /// Whether a line, split at the byte 0x0A, is mostly Latin text in UTF-16 of either byte order.
    static func looksLikeUTF16(_ line: ArraySlice<UInt8>) -> Bool {
        let starts = stride(from: line.startIndex, to: line.endIndex - 1, by: 2)
        let littleEndian = starts.count { line[$0] != 0 && line[$0 + 1] == 0 }
        let bigEndian = starts.count { line[$0] == 0 && line[$0 + 1] != 0 }
        let matches = max(littleEndian, bigEndian)
        return matches > 0 && matches * 4 >= line.count / 2 * 3
    }
}
