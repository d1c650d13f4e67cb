internal import MillraceStreams

extension UnsafeBufferPointer<UInt8> {
    var codePointCount: Int { reduce(0) { $0 &+ ($1 & 0xC0 == 0x80 ? 0 : 1) } }

    /// The offset after some code points, or the end.
    func skipping(_ codePoints: Int, from start: Int = 0) -> Int {
        guard codePoints < count - start else { return count }
        var offset = start
        var left = codePoints
        while left > 0, offset < count {
            offset = offset + 1
            left = left - 1
            while offset < count, self[offset] & 0xC0 == 0x80 { offset += 1 }
        }
        return offset
    }

    /// The offset of the first occurrence at or after `start`.
    func find(_ part: Bytes, from start: Int = 0) -> Int? {
        guard !part.isEmpty else { return start }
        guard part.count <= count - start else { return nil }

        let rest = Bytes(rebasing: self[start...])
        guard part.count == 1 else { return rest.firstPosition(of: part).map { start &+ $0 } }
        let offset = rest.firstPosition(of: part[0], or: part[0])
        return offset < rest.count ? start &+ offset : nil
    }
}

/// The parts of a text between separators. An empty separator gives its code points.
struct TextParts {
    private let text: Bytes
    private let separator: Bytes
    private var start: Int? = 0

    init(_ text: Bytes, separator: Bytes) {
        self.text = text
        self.separator = separator
    }

    mutating func next() -> Bytes? {
        guard let first = start else { return nil }
        var end = separator.isEmpty ? text.skipping(1, from: first) : findSeparator(from: first)
        if end == text.count { end = nil }
        start = end.map { $0 + separator.count }
        return Bytes(rebasing: text[first..<(end ?? text.count)])
    }

    /// A single byte usually follows within 8 bytes, which one comparison checks.
    @inline(__always)
    private func findSeparator(from first: Int) -> Int? {
        guard separator.count == 1, first + 8 <= text.count else {
            return text.find(separator, from: first)
        }
        let ones: UInt64 = 0x0101_0101_0101_0101
        let word = UnsafeRawBufferPointer(text).loadUnaligned(
            fromByteOffset: first, as: UInt64.self)
        let differences = UInt64(littleEndian: word) ^ (ones &* UInt64(separator[0]))
        // The lowest set bit is in the first byte that is zero.
        let zeros = (differences &- ones) & ~differences & (ones << 7)
        return zeros == 0
            ? text.find(separator, from: first + 8) : first + zeros.trailingZeroBitCount / 8
    }
}
