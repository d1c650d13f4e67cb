internal import CMillraceColumns
internal import MillraceStreams
internal import SQLValues

// The codecs that read Spark's CSV, and write its CSV and JSON.
extension TextCodec {
    /// Checks the values of CSV records. See `filling` and `encodingRows` to keep them.
    /// - Parameter types: nil for a field that is not needed.
    static func csvReader(
        of types: [SQLType?], options: SparkFormatOptions, forms: TimeForms, checksCount: Bool,
        parseTime: @escaping (Bytes, ScalarType) -> Int64?
    ) -> TextCodec? {
        let codec = TextCodec(forms)
        // These words can look like numbers.
        guard ["nanValue", "positiveInf", "negativeInf"].allSatisfy({ options[$0] == nil }),
            options.locale == nil || !types.contains(where: { $0?.storage == .decimal }),
            codec.use(CSVSyntax(options, isWritten: false))
        else { return nil }

        codec.parseTime = parseTime
        codec.state.pointee.csv.checks_count = checksCount
        codec.state.pointee.csv.needed_count = (types.lastIndex { $0 != nil } ?? -1) + 1
        codec.root.pointee.kind = MILLRACE_TEXT_COLUMNS

        let parts = codec.addParts(types.count, to: codec.root)
        for (index, type) in types.enumerated() {
            parts[index].kind = MILLRACE_TEXT_SKIPPED
            guard let type else { continue }
            codec.describe(parts + index, as: ScalarType(type == .bytes ? .string : type))
        }
        return codec
    }

    /// Makes a CSV reader set columns; nil if it cannot.
    func filling(_ targets: [FieldTarget]) -> TextCodec? {
        let isBound = targets.allSatisfy { target in
            let field: Field = root.pointee.parts + target.path[0]
            return field.pointee.nulls == nil && bind(field, to: target.column)
        }
        return isBound ? self : nil
    }

    /// Makes a CSV reader encode each row into `output`.
    func encodingRows() -> TextCodec {
        root.pointee.kind = MILLRACE_TEXT_ROW
        return self
    }

    /// - Parameter text: Formats a value that the C code leaves out. In JSON, that includes quotes.
    static func writer(
        of shape: ValueShape, as format: SparkFormatOptions.Format, options: SparkFormatOptions,
        forms: TimeForms, text: @escaping (EncodedValue, ValueShape) throws -> Bytes
    ) -> TextCodec? {
        let codec = TextCodec(forms)
        if format == .csv {
            guard codec.use(CSVSyntax(options, isWritten: true)) else { return nil }
            codec.state.pointee.csv.quotes_all = options.flag("quoteAll")
            codec.state.pointee.csv.escapes_quotes = options.flag("escapeQuotes", default: true)
        } else {
            guard !options.flag("pretty"), !options.flag("sortKeys") else { return nil }
            codec.state.pointee.json.omits_nulls = options.flag("ignoreNullFields", default: true)
        }

        var shapes: [ValueShape] = []
        codec.add(shape, as: codec.root, depth: 0, tagged: &shapes)
        // After an error, the general code repeats the row and throws it.
        codec.format = { [shapes] in try? text($0, shapes[$1]) }
        return codec
    }

    private func add(_ shape: ValueShape, as field: Field, depth: Int, tagged: inout [ValueShape]) {
        describe(field, as: shape.type)
        tagged.append(shape)
        guard shape.type.isNested else { return }

        let isMap = shape.type.kind == .map
        guard depth < Self.depthMax, !isMap || shape.parts[0].type.kind == .string else {
            return field.pointee.kind = MILLRACE_TEXT_OTHER
        }

        let sources = shape.parts.dropFirst(isMap ? 1 : 0)
        let parts = addParts(sources.count, to: field)
        let label = ValueWriter()
        defer { withExtendedLifetime(label) {} }
        for (index, source) in sources.enumerated() {
            label.reset()
            source.name.withUnsafeBufferPointer { label.append(jsonString: $0, asInSpark: true) }
            label.append(ascii: ":")
            parts[index].name = constant(Array(label.bytes))
            add(source, as: parts + index, depth: depth + 1, tagged: &tagged)
        }
    }

    /// - Returns: false unless the syntax has one distinct byte as its separator, and has quotes.
    private func use(_ syntax: CSVSyntax) -> Bool {
        guard syntax.separator.count == 1, let quote = syntax.quote, let escape = syntax.escape,
            quote != 0, escape != 0, ![0, quote, escape].contains(syntax.separator[0])
        else { return false }

        state.pointee.is_csv = true
        state.pointee.csv.separator = syntax.separator[0]
        state.pointee.csv.quote = quote
        state.pointee.csv.escape = escape
        state.pointee.csv.trims_start = syntax.trimsStart
        state.pointee.csv.trims_end = syntax.trimsEnd
        state.pointee.csv.null_text = constant(syntax.null)
        state.pointee.csv.empty_text = constant(syntax.empty)
        return true
    }
}

extension TextCodec.TimeForms {
    init(_ options: SparkFormatOptions, zone: ZoneRules) {
        let isModern = !options.usesLegacyTimeParser
        self.init(
            dates: isModern && (options["dateFormat"] ?? "yyyy-MM-dd") == "yyyy-MM-dd",
            localTimestamps: options["timestampNTZFormat"] == nil,
            instants: isModern && options["timestampFormat"] == nil,
            isUTC: ["UTC", "Etc/UTC", "Z", "+00:00"].contains(zone.name))
    }
}

/// Recognizes the records that do not change an inferred schema.
struct InferenceShortcut {
    /// Creating a codec costs as much as inferring a few records.
    private static var stableRecordsMin: Int { 8 }

    private var checker: TextCodec?
    private var stableRecords = 0

    /// The number of leading records that need no inference.
    func countKnown(_ records: UnsafeBufferPointer<Bytes>) -> Int {
        checker?.read(records, from: 0) ?? 0
    }

    func isKnown(_ record: Bytes) -> Bool { checker?.read(record, into: 0) ?? false }

    /// Notes the outcome of inferring a record.
    mutating func note(hasChanged: Bool, makeChecker: () -> TextCodec?) {
        guard !hasChanged else { return self = InferenceShortcut() }
        stableRecords += 1
        if stableRecords == Self.stableRecordsMin { checker = makeChecker() }
    }
}
