internal import Glibc
internal import MillraceConnectors
internal import MillraceStreams
internal import SQLEngine
internal import SparkWire

/// The encodings of text files.
enum TextEncoding {
    /// UTF-8, or UTF-16 if the file starts like it.
    case unicode
    case latin1, windows1252

    /// The characters of the bytes from 0x80 to 0x9F.
    private static let windowsCharacters = Array(
        "€\u{FFFD}‚ƒ„…†‡ˆ‰Š‹Œ\u{FFFD}Ž\u{FFFD}\u{FFFD}‘’“”•–—˜™š›œ\u{FFFD}žŸ".unicodeScalars)

    /// The text as valid UTF-8; nil if it needs no change.
    func converted(_ text: Bytes) -> [UInt8]? {
        guard text.reduce(0, |) >= 0x80 else { return nil }
        guard self != .unicode else {
            return text.isWellFormedUTF8 ? nil : Array(String(decoding: text, as: UTF8.self).utf8)
        }
        return text.flatMap { byte in
            let isWindows = self == .windows1252 && (0x80...0x9F).contains(byte)
            return (isWindows ? Self.windowsCharacters[Int(byte - 0x80)] : Unicode.Scalar(byte))
                .utf8
        }
    }
}

/// Splits a text, JSON or CSV file into its records.
final class TextRecords {
    private enum Framing {
        /// Ended by LF, CRLF or CR.
        case lines
        case separated([UInt8])
        case wholeFile
    }

    /// The length of a record, without and with its ending.
    private typealias Extent = (length: Int, next: Int)

    private static let recordBytesMax = 256 << 20

    /// The number of the line, or with `multiLine` of the record, that was read last.
    private(set) var number = 0
    private let url: String
    /// Nil in the result of `detach`, which has its records in `detached`.
    private let text: FileText?
    private var detached: (bytes: ArraySlice<UInt8>, extents: ArraySlice<Extent>) = ([], [])
    private let framing: Framing
    /// Set if quotes can enclose the end of a line.
    private let quoting: (quote: UInt8?, escape: UInt8?, separator: [UInt8], trims: Bool)?
    /// Set if the bytes before a quote show whether it starts a field.
    private let simpleQuoting: (quote: UInt8, separator: UInt8, trims: Bool)?
    private let encoding: TextEncoding
    private let skipsBlanks: Bool
    private let comment: UInt8?
    private let warn: (String) -> Void
    private var hasInvalidText = false
    /// Why the window cannot grow. It is thrown after the records before it.
    private var failure: (any Error)?

    init(_ file: ListedFile, options: FileOptions, warn: @escaping (String) -> Void) throws {
        let format = options.format
        framing =
            options.readsWholeFiles
            ? .wholeFile : options["linesep"].map { .separated(Array($0.utf8)) } ?? .lines
        quoting =
            format == .csv && options.flag("multiline")
            ? try options.records(isRead: true)?.quoting : nil
        if let quoting, let quote = quoting.quote, quoting.separator.count == 1,
            Set([quote, quoting.separator[0], 0x20, 0x0A, 0x0D]).count == 5
        {
            simpleQuoting = (quote, quoting.separator[0], quoting.trims)
        } else {
            simpleQuoting = nil
        }
        (url, self.warn, encoding) = (file.url, warn, try options.encoding(isRead: true))
        (skipsBlanks, comment) = (
            format != .text, format == .csv ? options["comment"]?.utf8.first : nil
        )
        text = try FileText(file.entry, in: file.store)
    }

    private init(continuing other: TextRecords, warn: @escaping (String) -> Void) {
        (number, url, text, framing) = (other.number, other.url, nil, other.framing)
        (quoting, simpleQuoting, encoding) = (other.quoting, other.simpleQuoting, other.encoding)
        (skipsBlanks, comment, self.warn) = (other.skipsBlanks, other.comment, warn)
    }

    var isFinished: Bool { text.map { $0.isAtEnd && $0.count == 0 } ?? detached.extents.isEmpty }

    /// Passes the next records to `body` as valid UTF-8.
    /// - Returns: false at the end of the file.
    func read(upTo limit: Int, _ body: (Bytes) throws -> Void) throws -> Bool {
        guard let text else { return try readDetached(upTo: limit, body) }
        let isAtEnd = text.isAtEnd
        let used = try text.withWindow { window in
            var (offset, count) = (0, 0)
            while count < limit, offset < window.count,
                let (length, next) = extent(in: Bytes(rebasing: window[offset...]), isAtEnd)
            {
                number += 1
                try emit(Bytes(rebasing: window[offset..<offset + length]), body)
                (offset, count) = (offset + next, count + 1)
            }
            return offset
        }
        text.consume(used)
        guard used == 0, !isFinished else { return !isFinished }
        guard text.count <= Self.recordBytesMax else {
            throw BadFile(
                "record \(number + 1) exceeds the limit of 256 MiB; check the options multiLine, "
                    + "quote and lineSep")
        }
        if let failure { throw failure }
        grow(text, after: 0)
        return true
    }

    private func readDetached(upTo limit: Int, _ body: (Bytes) throws -> Void) throws -> Bool {
        let (bytes, extents) = detached
        let used = try bytes.withUnsafeBufferPointer { window in
            var offset = 0
            for (length, next) in extents.prefix(limit) {
                number += 1
                try emit(Bytes(rebasing: window[offset..<offset + length]), body)
                offset += next
            }
            return offset
        }
        detached = (bytes.dropFirst(used), extents.dropFirst(limit))
        return !isFinished
    }

    /// Moves past the records that start within the next `bytes` bytes.
    /// - Returns: a reader of them for another thread, and whether all are blank or comments. Nil
    ///   at the end, and before a failure, which `read` throws.
    func detach(
        bytes: Int, warn: @escaping (String) -> Void
    ) -> (records: TextRecords, isBlank: Bool)? {
        guard let text else { return nil }
        var (extents, used, isBlank) = ([Extent](), 0, true)
        while true {
            let isAtEnd = text.isAtEnd
            text.withWindow { window in
                while used < min(bytes, window.count),
                    let found = extent(in: Bytes(rebasing: window[used...]), isAtEnd)
                {
                    isBlank =
                        isBlank && isSkipped(Bytes(rebasing: window[used..<used + found.length]))
                    extents.append(found)
                    used += found.next
                }
            }
            guard used < bytes, !isAtEnd, failure == nil, text.count - used <= Self.recordBytesMax
            else { break }
            grow(text, after: used)
        }
        guard used > 0 else { return nil }
        let piece = TextRecords(continuing: self, warn: warn)
        piece.detached = (
            text.withWindow { Array(Bytes(rebasing: $0[..<used])) }[...], extents[...]
        )
        text.consume(used)
        number += extents.count
        return (piece, isBlank)
    }

    /// Doubles the window after `start`, so that a long record is not scanned for every chunk.
    private func grow(_ text: FileText, after start: Int) {
        let wanted = text.count * 2 - start
        do {
            repeat { try text.fill() } while text.count <= wanted && !text.isAtEnd
        } catch { failure = error }
    }

    private func isSkipped(_ record: Bytes) -> Bool {
        skipsBlanks && (record.allSatisfy { $0 <= 0x20 } || record.first == comment)
    }

    private func emit(_ record: Bytes, _ body: (Bytes) throws -> Void) throws {
        if isSkipped(record) { return }
        if case .wholeFile = framing, skipsBlanks, Self.hasJSONLines(record) {
            warn("only the first record of \(url) is read; remove the option multiLine")
        }
        var changed = encoding.converted(record)
        if changed != nil, encoding == .unicode, !hasInvalidText {
            hasInvalidText = true
            warn(
                "\(url) is not valid UTF-8, so characters are replaced; set the "
                    + "option encoding"
            )
        }
        if quoting != nil, record.contains(0x0D) {
            changed = (changed ?? Array(record)).replacing([0x0D, 0x0A], with: [0x0A])
        }
        guard let changed else { return try body(record) }
        try changed.withUnsafeBufferPointer(body)
    }

    /// No JSON document has a line that ends with `}` before one that starts with `{`.
    private static func hasJSONLines(_ text: Bytes) -> Bool {
        text.indices.dropFirst().contains { index in
            text[index] == UInt8(ascii: "{") && text[index - 1] == 0x0A
                && text[..<index].last { $0 > 0x20 } == UInt8(ascii: "}")
        }
    }

    /// The first record of a window; nil if it may continue.
    /// - Parameter isAtEnd: Whether the window reaches the end of the file.
    private func extent(in window: Bytes, _ isAtEnd: Bool) -> Extent? {
        let isQuoted = quoting != nil && window.first != comment
        var index = 0
        switch framing {
        case .wholeFile: index = window.count
        case .lines where quoting == nil: index = window.lineEnd(from: 0)
        case .lines where isQuoted: index = unquotedLineEnd(in: window) ?? 0
        case .separated(let ending) where quoting == nil:
            index = window.position(of: ending[0], in: window.indices)
        default: break
        }
        var startsField = isQuoted && index == 0
        while index < window.count {
            if let quoting {
                if startsField { index = endOfQuotes(in: window, from: index) }
                startsField =
                    window.first != comment && window[index...].starts(with: quoting.separator)
                if startsField { index += quoting.separator.count }
                if startsField || index == window.count { continue }
            }
            if case .separated(let ending) = framing {
                if window[index...].starts(with: ending) { return (index, index + ending.count) }
            } else if window[index] == 0x0A {
                return (index, index + 1)
            } else if window[index] == 0x0D {
                guard index + 1 < window.count else {
                    return isAtEnd ? (index, index + 1) : nil
                }
                return (index, index + (window[index + 1] == 0x0A ? 2 : 1))
            }
            index += 1
        }
        return isAtEnd ? (window.count, window.count) : nil
    }

    /// The first line end outside quotes, or the window's end; nil without `simpleQuoting`.
    private func unquotedLineEnd(in window: Bytes) -> Int? {
        guard let (quote, separator, trims) = simpleQuoting else { return nil }
        var (index, end) = (0, window.lineEnd(from: 0))
        while true {
            index = window.position(of: quote, in: index..<end)
            guard index < end else { return end }
            var start = index
            while trims, start > 0, window[start - 1] == 0x20 { start -= 1 }
            let startsField = start == 0 || window[start - 1] == separator
            index = startsField ? endOfQuotes(in: window, from: index) : index + 1
            if index > end { end = window.lineEnd(from: index) }
        }
    }

    /// The position after a field's quoted part, or `start` if it has none.
    private func endOfQuotes(in window: Bytes, from start: Int) -> Int {
        guard let (quote, escape, _, trims) = quoting else { return start }
        var index = start
        while trims, index < window.count, window[index] == 0x20 { index += 1 }
        guard index < window.count, window[index] == quote else { return start }
        index += 1
        while index < window.count {
            let byte = window[index]
            index += 1
            if byte == escape, index < window.count, window[index] == quote || window[index] == byte
            {
                index += 1
            } else if byte == quote {
                break
            }
        }
        return index
    }
}

extension UnsafeBufferPointer<UInt8> {
    /// The first position of a byte in a range, or the range's end.
    fileprivate func position(of byte: UInt8, in range: Range<Int>) -> Int {
        guard let base = baseAddress,
            let found = memchr(base + range.lowerBound, Int32(byte), range.count)
        else { return range.upperBound }
        return UnsafeRawPointer(found) - UnsafeRawPointer(base)
    }

    /// The first position of LF or CR, or the end.
    fileprivate func lineEnd(from start: Int) -> Int {
        var start = start
        while start < count {
            // The limit keeps the search for LF short in a file that has only CR.
            let limit = Swift.min(start + 1024, count)
            let end = position(of: 0x0D, in: start..<position(of: 0x0A, in: start..<limit))
            if end < limit { return end }
            start = limit
        }
        return count
    }
}
