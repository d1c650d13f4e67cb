/// Splits a CSV record into fields, without copying them.
struct CSVScanner: ~Copyable {
    struct Field {
        /// The content's range in the record, without the enclosing quotes.
        var start: Int
        var end: Int
        var isQuoted: Bool
    }

    var separator = UInt8.comma
    let quote: UInt8?
    /// A record that spans lines is abandoned beyond this many fields. That bounds the text that is
    /// scanned again after each stray quote.
    var multilineFieldsMax = 1000
    private(set) var count = 0
    /// Whether the record has invalid quoting. Its extent is then its first line.
    private(set) var isMalformed = false
    private var fields = UnsafeMutablePointer<Field>.allocate(capacity: 64)
    private var capacity = 64

    init(quote: UInt8?) { self.quote = quote }
    deinit { fields.deallocate() }

    @inline(__always) subscript(index: Int) -> Field { fields[index] }

    @inline(__always) func text(_ index: Int, in record: TextBytes) -> TextBytes {
        record.part(fields[index].start, fields[index].end)
    }

    /// The number of fields up to the last that is not blank.
    func filledCount(in record: TextBytes) -> Int {
        var filled = count
        while filled > 0, text(filled - 1, in: record).trimmed.isEmpty { filled -= 1 }
        return filled
    }

    mutating func scan(_ text: TextBytes) -> RecordExtent {
        let (separator, end) = (separator, text.count)
        var (index, lines) = (0, 0)
        (count, isMalformed) = (0, false)
        while true {
            var field = Field(start: index, end: index, isQuoted: false)
            index = skipPadding(text, from: index)
            if index < end, text[index] == quote {
                guard let close = closingQuote(text, from: index + 1, &lines) else { break }
                field = Field(start: index + 1, end: close, isQuoted: true)
                index = skipPadding(text, from: close + 1)
                guard index == end || text[index] == separator || text[index].endsLine else {
                    break
                }
            } else {
                while index < end, text[index] != separator, !text[index].endsLine { index &+= 1 }
                field.end = index
            }
            if count == capacity { grow() }
            fields[count] = field
            count &+= 1
            if lines > 0, count > multilineFieldsMax || index > FileText.recordBytesMax { break }
            guard index < end, text[index] == separator else {
                return RecordExtent(length: index, innerLines: lines)
            }
            index &+= 1
        }
        isMalformed = true
        return RecordExtent(length: text.lineEnd())
    }

    @inline(__always) private func skipPadding(_ text: TextBytes, from start: Int) -> Int {
        var index = start
        while index < text.count, text[index].isSpaceOrTab, text[index] != separator { index &+= 1 }
        return index
    }

    private func closingQuote(_ text: TextBytes, from start: Int, _ lines: inout Int) -> Int? {
        var index = start
        while index < text.count {
            if text[index] == quote {
                guard index + 1 < text.count, text[index + 1] == quote else { return index }
                index &+= 2
            } else if text[index].endsLine {
                lines &+= 1
                index = text.afterLineEnding(at: index)
            } else {
                index &+= 1
            }
        }
        return nil
    }

    private mutating func grow() {
        let larger = UnsafeMutablePointer<Field>.allocate(capacity: capacity * 2)
        larger.moveInitialize(from: fields, count: count)
        fields.deallocate()
        (fields, capacity) = (larger, capacity * 2)
    }
}
