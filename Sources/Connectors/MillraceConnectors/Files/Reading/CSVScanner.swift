internal import MillraceFormats

/// Finds the extent of a file's next CSV record, and keeps the positions of its fields.
struct CSVScanner: ~Copyable {
    /// A line with more fields is not a header.
    static var headerFieldsMax: Int { 20_000 }

    var separator = UInt8.comma
    let quote: UInt8?
    let escape: UInt8?
    /// A record that spans lines is abandoned beyond this many fields. That bounds the text that is
    /// scanned again after each stray quote.
    var multilineFieldsMax = Self.headerFieldsMax
    private(set) var count = 0
    /// Whether the record has invalid quoting. Its extent is then its first line.
    private(set) var isMalformed = false
    private var fields = UnsafeMutablePointer<CSVField>.allocate(capacity: 64)
    private var capacity = 64

    init(_ options: CSVReadOptions) {
        (quote, escape) = (options.quote?.asciiValue, options.escape?.asciiValue)
    }

    deinit { fields.deallocate() }

    @inline(__always) subscript(index: Int) -> CSVField { fields[index] }

    @inline(__always) func text(_ index: Int, in record: TextBytes) -> TextBytes {
        record.part(fields[index].start, fields[index].end)
    }

    /// The number of fields up to the last that is not blank.
    func filledCount(in record: TextBytes) -> Int {
        var filled = count
        while filled > 0, text(filled - 1, in: record).trimmed.isEmpty { filled -= 1 }
        return filled
    }

    var reader: CSVReader {
        CSVReader(separator: separator, quote: quote, escape: escape, framing: .lines)
    }

    mutating func scan(_ text: TextBytes) -> RecordExtent {
        let (separator, end, reader) = (separator, text.count, reader)
        var (index, lines) = (0, 0)
        (count, isMalformed) = (0, false)
        while true {
            guard let field = try? reader.field(in: text, at: &index, lines: &lines) else { break }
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
        return RecordExtent(length: text.lineEnd(), isOpen: index == end)
    }

    private mutating func grow() {
        let larger = UnsafeMutablePointer<CSVField>.allocate(capacity: capacity * 2)
        larger.moveInitialize(from: fields, count: count)
        fields.deallocate()
        (fields, capacity) = (larger, capacity * 2)
    }
}
