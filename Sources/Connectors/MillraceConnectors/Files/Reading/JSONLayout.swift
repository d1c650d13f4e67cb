internal import MillraceFormats

/// How the start of a JSON file differs from one object per line.
package enum JSONLayout {
    /// A value that spans lines: an indented object, or an array.
    case document
    /// An array of objects that ends on its first line.
    case arrayOnOneLine

    /// Nil for JSON Lines, and for a first line that is only malformed.
    package init?(_ head: UnsafeBufferPointer<UInt8>) {
        guard let start = head.firstIndex(where: { $0 > .space }) else { return nil }
        let text = head.part(start, head.count)
        guard text[0] == UInt8(ascii: "[") || text[0] == UInt8(ascii: "{") else { return nil }

        let line = text.part(0, text.lineEnd()).trimmed
        let second = text.dropFirst().first { $0 > .space }
        let isArray =
            text[0] == UInt8(ascii: "[")
            && (second.map("{]".utf8.contains) == true || line.count == 1)
        guard Self.valueExtent(in: line).isOpen else {
            guard isArray else { return nil }
            self = .arrayOnOneLine
            return
        }

        let next = text[line.count...].first { $0 > .space }
        let isIndented =
            line.last == UInt8(ascii: "[") || line.last == UInt8(ascii: "{") && next == .quote
        guard
            isArray || isIndented
                || JSONSyntaxCheck().accepts(text.part(0, Self.valueExtent(in: text).length))
        else { return nil }
        self = .document
    }

    /// The value at the start of a text. Its syntax is not checked.
    static func valueExtent(in text: TextBytes) -> RecordExtent {
        var depth = 0
        var isInString = false
        var lines = 0
        var index = 0
        while index < text.count {
            let byte = text[index]
            if isInString {
                // A string cannot span lines, so a lost quote spoils only its own.
                isInString = byte != .quote && !byte.endsLine
                if byte == UInt8(ascii: "\\") { index += 1 }
            } else if depth == 0, index > 0, separatesValues(byte) {
                return RecordExtent(length: index, innerLines: lines, sharesLine: true)
            } else if byte | 0x20 == UInt8(ascii: "{") {
                depth += 1
            } else if byte | 0x20 == UInt8(ascii: "}") {
                depth -= 1
                guard depth > 0 else {
                    return RecordExtent(length: index + 1, innerLines: lines, sharesLine: true)
                }
            } else {
                isInString = byte == .quote
            }
            if byte.endsLine, text.afterLineEnding(at: index) == index + 1 { lines += 1 }
            index += 1
        }
        return RecordExtent(length: text.count, innerLines: lines, isOpen: true, sharesLine: true)
    }

    /// The white space, commas and brackets before the next element of a file's array.
    static func gapExtent(in text: TextBytes) -> RecordExtent {
        let gap = text.part(0, text.firstIndex { !separatesValues($0) } ?? text.count)
        return RecordExtent(length: gap.count, innerLines: gap.lineBreakCount, sharesLine: true)
    }

    static func separatesValues(_ byte: UInt8) -> Bool {
        byte.isSpaceOrTab || byte.endsLine || byte == .comma || byte == UInt8(ascii: "[")
            || byte == UInt8(ascii: "]")
    }
}
