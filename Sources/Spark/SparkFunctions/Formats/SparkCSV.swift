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
    let (quote, escape): (UInt8?, UInt8?)
    let (null, empty): ([UInt8], [UInt8])
    let (trimsStart, trimsEnd): (Bool, Bool)

    init(_ options: SparkFormatOptions, isWritten: Bool) {
        strayQuotes =
            options["unescapedQuoteHandling"].flatMap { StrayQuotes(rawValue: $0.uppercased()) }
            ?? .stopAtDelimiter
        separator = options.csvSeparator ?? []
        quote = (options["quote"] ?? "\"").utf8.first
        escape = (options["escape"] ?? "\\").utf8.first
        null = Array((options["nullValue"] ?? "").utf8)
        empty = Array((options["emptyValue"] ?? (isWritten ? "\"\"" : "")).utf8)
        trimsStart = options.flag("ignoreLeadingWhiteSpace", default: isWritten)
        trimsEnd = options.flag("ignoreTrailingWhiteSpace", default: isWritten)
    }

    /// White space that starts the separator is kept, unless `isValue`.
    func trimmingStart(_ text: Bytes.SubSequence, isValue: Bool) -> Bytes.SubSequence {
        trimsStart ? text.drop { $0 <= 0x20 && (isValue || $0 != separator.first) } : text
    }

    func trimmingEnd(_ text: Bytes.SubSequence) -> Bytes.SubSequence {
        var text = text
        while trimsEnd, let last = text.last, last <= 0x20 { text.removeLast() }
        return text
    }

    func firstSeparator(in text: Bytes.SubSequence) -> Int? {
        let first = separator.first
        for index in text.startIndex..<text.endIndex where text.base[index] == first {
            if separator.count == 1 || text[index...].starts(with: separator) { return index }
        }
        return nil
    }
}

/// Reads one CSV row into a struct by the rules of `from_csv`.
final class SparkCSVDecoder {
    private let syntax: CSVSyntax
    private let options: SparkFormatOptions
    let values: SparkValueParser
    private let fields: [(type: ScalarType, column: Column)]
    private let corruptRecord: Int?
    private let failsFast: Bool
    private let specialNumbers: [(text: [UInt8], value: Double)]
    private let (arena, unquoted) = (Arena(), ValueWriter())
    /// For each field, whether it stays NULL because nothing needs it. Empty if all are read.
    var isSkipped: [Bool] = []
    /// Whether a row with too few or too many values is malformed.
    var checksCount = true
    /// Whether a row has ended inside quotes, and whether a value had a stray quote.
    private(set) var quoteFaults = (isOpen: false, isStray: false)
    /// Why the first malformed row is malformed.
    private(set) var firstMismatch: String?
    private let declared: [SQLField]
    /// Reads the ordinary rows of `from_csv`.
    private lazy var rowCodec = corruptRecord == nil ? makeCodec()?.encodingRows() : nil

    init(_ declared: [SQLField], options: SparkFormatOptions, zone: ZoneRules) {
        self.options = options
        self.declared = declared
        (syntax, values) = (CSVSyntax(options, isWritten: false), .init(options, zone: zone))
        fields = declared.map { [arena] in (ScalarType($0.type), Column($0.type, arena: arena)) }
        (corruptRecord, failsFast) = (options.corruptRecordIndex(in: declared), options.failsFast)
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

    /// Appends the struct's fields.
    func decode(_ line: Bytes, to out: ValueWriter) throws(DataError) {
        if let rowCodec, rowCodec.read(line, into: 0) { return out.append(raw: rowCodec.output) }

        if !read(line), failsFast { throw SparkFormatOptions.malformedRecord(in: "from_csv") }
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
        var rest: Bytes.SubSequence? = line.isEmpty ? nil : line[...]
        var isMalformed = false
        for (index, field) in fields.enumerated() {
            field.column.nulls[0] = true
            guard index != corruptRecord else { continue }
            if rest == nil, checksCount { isMalformed = true }
            guard let text = nextField(&rest), !text.elementsEqual(syntax.null) else { continue }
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
        var rest = Optional(line[...])
        var count = 0
        while rest != nil {
            _ = nextField(&rest)
            count += 1
        }
        return RecordMismatch.cause(
            valueCount: count, columnCount: fields.count - (corruptRecord == nil ? 0 : 1))
    }

    /// - Parameter remaining: becomes nil after the last field.
    /// - Returns: nil for a missing field, or an empty one without quotes.
    func nextField(_ remaining: inout Bytes.SubSequence?) -> Bytes? {
        guard var rest = remaining.map({ syntax.trimmingStart($0, isValue: false) }) else {
            return nil
        }
        let isQuoted = syntax.quote != nil && rest.first == syntax.quote
        let isClosed = isQuoted && readQuoted(&rest)
        let end = syntax.firstSeparator(in: rest)
        remaining = end.map { rest[($0 + syntax.separator.count)...] }
        let plain = Bytes(rebasing: syntax.trimmingEnd(rest[..<(end ?? rest.endIndex)]))
        guard isQuoted else { return plain.isEmpty ? nil : plain }
        if !isClosed {
            guard syntax.strayQuotes != .skipValue else { return nil }
            unquoted.append(raw: plain)
        }
        if unquoted.count == 0 { syntax.empty.withUnsafeBufferPointer { unquoted.append(raw: $0) } }
        return unquoted.bytes
    }

    /// Reads a quoted value into `unquoted`.
    /// - Returns: false after a stray quote. The value then keeps its quotes and continues to the
    ///   next separator.
    private func readQuoted(_ rest: inout Bytes.SubSequence) -> Bool {
        let quote = rest.removeFirst()
        unquoted.reset()
        // A quote that ends the record is the value itself.
        if rest.isEmpty { unquoted.append(byte: quote) }

        while let byte = rest.popFirst() {
            if byte == syntax.escape, let next = rest.first, next == quote || next == byte {
                unquoted.append(byte: rest.removeFirst())
            } else if byte == quote {
                // Only the last quote in a sequence of quotes can be the closing quote.
                while rest.first == quote {
                    quoteFaults.isStray = true
                    unquoted.append(byte: rest.removeFirst())
                }

                let after = rest.drop { $0 <= 0x20 && $0 != syntax.separator.first }
                if after.isEmpty || after.starts(with: syntax.separator) { return true }
                quoteFaults.isStray = true
                guard syntax.strayQuotes != .stopAtClosingQuote else {
                    unquoted.append(byte: quote)
                    continue
                }
                let kept = [quote] + unquoted.bytes + [quote]
                kept.withUnsafeBufferPointer { unquoted.reset().append(raw: $0) }
                return false
            } else {
                unquoted.append(byte: byte)
            }
        }
        quoteFaults.isOpen = true
        return true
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
            column.set(0, real: type.kind == .float ? Double(Float(value)) : value)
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

/// Writes a struct as one CSV row by the rules of `to_csv`.
final class SparkCSVEncoder {
    private let syntax: CSVSyntax
    private let values: SparkValueFormatter
    private let fields: [ValueShape]
    private let (quotesAll, escapesQuotes): (Bool, Bool)
    private let text = ValueWriter()
    /// Nil for an unusual syntax.
    private var codec: TextCodec?

    init(_ type: SQLType, options: SparkFormatOptions, zone: ZoneRules) {
        (syntax, values) = (CSVSyntax(options, isWritten: true), .init(options, zone: zone))
        let root = ValueShape(SQLField("", type))
        fields = root.parts
        quotesAll = options.flag("quoteAll")
        escapesQuotes = options.flag("escapeQuotes", default: true)
        codec = .writer(of: root, as: .csv, options: options, forms: values.forms) {
            [unowned self] value, shape in
            text.reset()
            try append(value, shape)
            return text.bytes
        }
    }

    func encode(_ content: Bytes, to out: ValueWriter) throws {
        if let line = codec?.write(content) { return out.append(raw: line) }

        for (index, (field, value)) in zip(fields, EncodedValues(content)).enumerated() {
            if index > 0 { syntax.separator.withUnsafeBufferPointer { out.append(raw: $0) } }
            text.reset()
            try append(value, field)
            let cell = syntax.trimmingEnd(syntax.trimmingStart(text.bytes[...], isValue: true))
            if cell.isEmpty, !value.isNull, !quotesAll {
                syntax.empty.withUnsafeBufferPointer { out.append(raw: $0) }
            } else {
                append(cell: cell, isFirst: index == 0, to: out)
            }
        }
    }

    private func append(cell: Bytes.SubSequence, isFirst: Bool, to out: ValueWriter) {
        guard let quote = syntax.quote,
            quotesAll || syntax.firstSeparator(in: cell) != nil
                || isFirst && cell.first == UInt8(ascii: "#")
                || cell.contains(where: { $0 == 0x0A || $0 == 0x0D || escapesQuotes && $0 == quote }
                )
        else { return out.append(raw: Bytes(rebasing: cell)) }
        out.append(byte: quote)
        for byte in cell {
            if let escape = syntax.escape, byte == quote || byte == escape {
                out.append(byte: escape)
            }
            out.append(byte: byte)
        }
        out.append(byte: quote)
    }

    private func append(_ value: EncodedValue, _ shape: ValueShape) throws {
        guard !value.isNull else {
            return syntax.null.withUnsafeBufferPointer { text.append(raw: $0) }
        }
        guard shape.type.isNested else { return try values.append(value, shape.type, to: text) }
        var reader = ValueReader(value.bytes)
        text.append(ascii: shape.type.kind == .array ? "[" : "{")
        for (index, part) in EncodedValues(reader.bytes() ?? .empty).enumerated() {
            if index > 0 {
                text.append(text: shape.type.kind == .map && index % 2 == 1 ? " ->" : ",")
                if !part.isNull || !syntax.null.isEmpty { text.append(ascii: " ") }
            }
            try append(part, shape.parts[index % shape.parts.count])
        }
        text.append(ascii: shape.type.kind == .array ? "]" : "}")
    }
}
