internal import MillraceStreams
internal import SQLValues

/// The characters and the special values of a CSV text.
struct CSVSyntax {
    /// What becomes of a quoted value with a quote that is not escaped.
    enum StrayQuotes: String, CaseIterable {
        /// It keeps its quotes, and ends at the next separator.
        case stopAtDelimiter = "STOP_AT_DELIMITER"
        /// It ends at a quote before a separator.
        case stopAtClosingQuote = "STOP_AT_CLOSING_QUOTE"
        /// It is NULL, and ends at the next separator.
        case skipValue = "SKIP_VALUE"
        case raiseError = "RAISE_ERROR"
    }

    let strayQuotes: StrayQuotes
    let separator: [UInt8]
    let quote: UInt8?
    let escape: UInt8?
    let null: [UInt8]
    let empty: [UInt8]
    let trimsStart: Bool
    let trimsEnd: Bool

    init(_ options: SparkFormatOptions, isWritten: Bool) {
        strayQuotes =
            options["unescapedQuoteHandling"].flatMap { StrayQuotes(rawValue: $0.uppercased()) }
            ?? .stopAtDelimiter
        separator = options.csvSeparator ?? [UInt8(ascii: ",")]
        quote = (options["quote"] ?? "\"").utf8.first
        escape = (options["escape"] ?? "\\").utf8.first
        null = Array((options["nullValue"] ?? "").utf8)
        empty = Array((options["emptyValue"] ?? (isWritten ? "\"\"" : "")).utf8)
        trimsStart = options.flag("ignoreLeadingWhiteSpace", default: isWritten)
        trimsEnd = options.flag("ignoreTrailingWhiteSpace", default: isWritten)
    }

    /// - Parameter separator: A copy that outlasts the result.
    func splitter(separator: Bytes) -> CSVSplitter {
        var splitter = CSVSplitter(
            separator: separator, quote: quote, escape: escape,
            quoting: strayQuotes == .stopAtClosingQuote ? .sparkWithStrayQuotes : .spark)
        splitter.trimsStart = trimsStart
        splitter.trimsEnd = trimsEnd
        return splitter
    }

    @inline(__always)
    func trimming(_ text: Bytes, atStart: Bool) -> Bytes {
        var rest = text[...]
        while trimsEnd, let last = rest.last, last <= 0x20 { rest.removeLast() }
        while atStart, let first = rest.first, first <= 0x20 { rest.removeFirst() }
        return Bytes(rebasing: rest)
    }
}

/// Reads one CSV row into a struct by the rules of `from_csv`.
final class SparkCSVDecoder {
    private let syntax: CSVSyntax
    private let splitter: CSVSplitter
    /// Holds the separator.
    private let constants = Arena()
    private let options: SparkFormatOptions
    let values: SparkValueParser
    private let fields: [(type: ScalarType, column: Column)]
    private let corruptRecord: Int?
    private let failsFast: Bool
    private let specialNumbers: [(text: [UInt8], value: Double)]
    private let arena = Arena()
    private let unquoted = ValueWriter()
    /// For each field, whether it stays NULL because nothing needs it. Empty if all are read.
    var isSkipped: [Bool] = []
    /// Whether a row with too few or too many values is malformed.
    var checksCount = true
    /// Whether a row has ended inside quotes, and whether a value had a stray quote.
    private(set) var quoteFaults = (isOpen: false, isStray: false)
    /// Why the first malformed row is malformed.
    private(set) var firstMismatch: String?
    private let declared: [SQLField]

    init(_ declared: [SQLField], options: SparkFormatOptions, zone: ZoneRules) {
        self.options = options
        self.declared = declared
        syntax = CSVSyntax(options, isWritten: false)
        values = .init(options, zone: zone)
        splitter = syntax.splitter(
            separator: syntax.separator.withUnsafeBufferPointer(constants.copy))
        fields = declared.map { [arena] in (ScalarType($0.type), Column($0.type, arena: arena)) }
        corruptRecord = options.corruptRecordIndex(in: declared)
        failsFast = options.failsFast
        specialNumbers = [
            (Array((options["nanValue"] ?? "NaN").utf8), .nan),
            (Array((options["negativeInf"] ?? "-Inf").utf8), -.infinity),
            (Array((options["positiveInf"] ?? "Inf").utf8), .infinity),
        ]
    }

    /// Creates a reader of ordinary rows. It does not set the corrupt record column.
    func makeCodec(filling targets: [FieldTarget] = []) -> TextCodec? {
        let corrupt = corruptRecord ?? .max
        let types = fields.indices.filter { $0 != corrupt }.map { index -> SQLType? in
            index < isSkipped.count && isSkipped[index] ? nil : fields[index].column.type
        }
        let stored = targets.filter { $0.path[0] != corrupt }.map { target in
            let index = target.path[0]
            return FieldTarget(path: [index > corrupt ? index - 1 : index], column: target.column)
        }

        let codec = TextCodec.csvReader(
            of: types, options: options, forms: values.forms, checksCount: checksCount
        ) { [values] in values.time(in: $0, as: $1) }
        return codec?.filling(stored)
    }

    /// Creates a reader whose output is what `decode` appends for an ordinary row.
    func makeRowCodec() -> TextCodec? { corruptRecord == nil ? makeCodec()?.encodingRows() : nil }

    /// Appends the struct's fields.
    func decode(_ line: Bytes, to out: ValueWriter) throws(DataError) {
        if !read(line), failsFast {
            throw SparkFormatOptions.malformedRecord(
                line, in: "from_csv", cause: firstMismatch.take())
        }
        if let refusal { throw DataError("[MALFORMED_CSV_RECORD] from_csv: \(refusal)") }
        for field in fields { out.append(field.column, at: 0) }
    }

    /// Why reading must stop, whatever the mode.
    var refusal: String? {
        quoteFaults.isStray && syntax.strayQuotes == .raiseError
            ? "a quoted value has a quote that is not escaped; set the option escape, or change "
                + "unescapedQuoteHandling" : nil
    }

    /// Row 0 has the field's value after `read`.
    func column(_ index: Int) -> Column { fields[index].column }

    /// - Returns: false if the row is malformed.
    func read(_ line: Bytes) -> Bool {
        arena.reset()
        var rest: Int? = line.isEmpty ? nil : 0
        var isMalformed = false
        for (index, field) in fields.enumerated() {
            field.column.nulls[0] = true
            guard index != corruptRecord else { continue }
            if rest == nil, checksCount { isMalformed = true }
            guard let text = nextField(of: line, at: &rest), !text.elementsEqual(syntax.null) else {
                continue
            }
            if index < isSkipped.count, isSkipped[index] { continue }
            guard !parse(text, as: field.type, into: field.column) else { continue }
            isMalformed = true
            firstMismatch =
                firstMismatch ?? RecordMismatch.cause(value: text, of: declared[index], in: .csv)
        }
        guard isMalformed || rest != nil && checksCount else { return true }
        firstMismatch = firstMismatch ?? countMismatch(of: line)
        if let corruptRecord, !line.isEmpty { fields[corruptRecord].column.set(0, copying: line) }
        return false
    }

    private func countMismatch(of line: Bytes) -> String {
        var rest: Int? = 0
        var count = 0
        while rest != nil {
            _ = nextField(of: line, at: &rest)
            count += 1
        }
        return RecordMismatch.cause(
            valueCount: count, columnCount: fields.count - (corruptRecord == nil ? 0 : 1))
    }

    /// - Parameter position: becomes nil after the last field.
    /// - Returns: nil for a missing field, or an empty one without quotes.
    func nextField(of line: Bytes, at position: inout Int?) -> Bytes? {
        guard var index = position else { return nil }

        let field = splitter.field(in: line, at: &index)
        let end = index
        position = splitter.skipSeparator(in: line, at: &index) ? index : nil
        let content = field.content(in: line)
        guard field.isQuoted else { return content.isEmpty ? nil : content }

        if field.isOpen { quoteFaults.isOpen = true }
        if field.hasStrayQuote || field.hasTail { quoteFaults.isStray = true }
        if field.hasTail, syntax.strayQuotes == .skipValue { return nil }

        // A value with a tail keeps its quotes, and a quote that ends the record is the value.
        unquoted.reset()
        if field.hasTail || field.isOpen && content.isEmpty {
            unquoted.append(byte: line[field.start - 1])
        }
        unquoted.append(upTo: content.count) { splitter.unescape(content, into: $0).count }
        if field.hasTail {
            unquoted.append(byte: line[field.end])
            unquoted.append(
                raw: syntax.trimming(Bytes(rebasing: line[field.end + 1..<end]), atStart: false))
        }
        if unquoted.count == 0 { syntax.empty.withUnsafeBufferPointer { unquoted.append(raw: $0) } }
        return unquoted.bytes
    }

    func parse(_ text: Bytes, as type: ScalarType, into column: Column) -> Bool {
        switch type.kind {
        case .string, .bytes: column.set(0, copying: text)
        case .integer, .boolean:
            // Only `true` and `false` have more than three letters.
            guard type.kind == .integer || text.count > 3,
                let value = JavaText.withASCIIDigits(text, { type.integer(in: $0) })
            else { return false }
            column.set(0, integer: value)
        case .float, .double:
            guard let value = real(text) else { return false }
            column.set(0, real: type.kind == .float ? ValueText.float(value, of: text) : value)
        default: return values.parse(text, as: type, into: column, at: 0)
        }
        return true
    }

    /// Accepts the configured words, and what Java's `parseDouble` accepts.
    private func real(_ text: Bytes) -> Double? {
        if let word = specialNumbers.first(where: { text.elementsEqual($0.text) }) {
            return word.value
        }
        var number = text.trimmed
        if let value = ValueText.parseDouble(number), value.isFinite { return value }
        if let last = number.last, "dDfF".utf8.contains(last) {
            number = Bytes(rebasing: number.dropLast())
        }
        let word = String(decoding: number, as: UTF8.self)
        let isNumber =
            word.allSatisfy("0123456789+-.eE".contains) || word.hasSuffix("NaN")
            || word.hasSuffix("Infinity")
        return isNumber ? Double(word) : nil
    }
}
