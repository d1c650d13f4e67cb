/// Finds the ends of records without parsing them.
///
/// Quotes follow Spark's CSV grammar, in which every text is valid: a field's quoted part ends at
/// its first unescaped quote. `CSVScanner` has the grammar of RFC 4180, which rejects records.
package final class FileFraming: RecordFraming {
    package enum Ending {
        /// LF, CRLF or CR.
        case line
        /// They must not be empty.
        case bytes([UInt8])
        case endOfFile
    }

    /// `trims` is whether spaces can precede a quote. With `keepsStrayQuotes`, only a quote at the
    /// end of a field closes it.
    package typealias Quoting = (
        quote: UInt8?, escape: UInt8?, separator: [UInt8], trims: Bool, keepsStrayQuotes: Bool
    )

    private let ending: Ending
    private let quoting: Quoting?
    /// Set if the bytes before a quote show whether it starts a field.
    private let simpleQuoting: (quote: UInt8, separator: UInt8, trims: Bool)?
    private let comment: UInt8?

    /// - Parameters:
    ///   - quoting: Set if quotes can enclose an ending.
    ///   - comment: Quotes have no effect in a record that starts with this byte.
    package init(_ ending: Ending, quoting: Quoting? = nil, comment: UInt8? = nil) {
        (self.ending, self.quoting, self.comment) = (ending, quoting, comment)
        if let quoting, let quote = quoting.quote, quoting.separator.count == 1,
            Set([quote, quoting.separator[0], .space, .lineFeed, .carriageReturn]).count == 5
        {
            simpleQuoting = (quote, quoting.separator[0], quoting.trims)
        } else {
            simpleQuoting = nil
        }
    }

    var endsAtEveryLine: Bool { if case .line = ending { quoting == nil } else { false } }

    func extent(in window: TextBytes, isAtEnd: Bool) -> RecordExtent? {
        let isQuoted = quoting != nil && window.first != comment
        var index = 0
        switch ending {
        case .endOfFile: index = window.count
        case .line where quoting == nil: index = window.lineEnd(from: 0)
        case .line where isQuoted: index = unquotedLineEnd(in: window) ?? 0
        case .bytes(let bytes) where quoting == nil:
            index = window.position(of: bytes[0], in: window.indices)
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
            if case .bytes(let bytes) = ending {
                if window[index...].starts(with: bytes) {
                    return RecordExtent(length: index, endingLength: bytes.count)
                }
            } else if window[index].endsLine {
                // A CR at the end of the window may be half of a CRLF.
                let mayContinue = window[index] == .carriageReturn && index + 1 == window.count
                guard isAtEnd || !mayContinue else { return nil }
                let ending = window.afterLineEnding(at: index) - index
                return RecordExtent(length: index, endingLength: ending)
            }
            index += 1
        }
        return isAtEnd ? RecordExtent(length: window.count) : nil
    }

    /// The first line end outside quotes, or the window's end; nil without `simpleQuoting`.
    private func unquotedLineEnd(in window: TextBytes) -> Int? {
        guard let (quote, separator, trims) = simpleQuoting else { return nil }
        var (index, end) = (0, window.lineEnd(from: 0))
        while true {
            index = window.position(of: quote, in: index..<end)
            guard index < end else { return end }
            var start = index
            while trims, start > 0, window[start - 1] == .space { start -= 1 }
            let startsField = start == 0 || window[start - 1] == separator
            index = startsField ? endOfQuotes(in: window, from: index) : index + 1
            if index > end { end = window.lineEnd(from: index) }
        }
    }

    /// The position after a field's quoted part, or `start` if it has none.
    private func endOfQuotes(in window: TextBytes, from start: Int) -> Int {
        guard let (quote, escape, separator, trims, keepsStrayQuotes) = quoting else {
            return start
        }
        var index = start
        while trims, index < window.count, window[index] == .space { index += 1 }
        guard index < window.count, window[index] == quote else { return start }
        index += 1
        while index < window.count {
            let byte = window[index]
            index += 1
            if byte == escape, index < window.count, window[index] == quote || window[index] == byte
            {
                index += 1
            } else if byte == quote {
                guard keepsStrayQuotes else { break }
                let rest = window[index...].drop { $0 == .space }
                if rest.first?.endsLine != false || rest.starts(with: separator) { break }
            }
        }
        return index
    }
}
