package import MillraceStreams
package import SQLValues

/// How the records of Spark's JSON or CSV files are spelled.
package struct SparkRecordFormat {
    let format: SparkFormatOptions.Format
    let options: SparkFormatOptions
    let zone: ZoneRules
    /// The options that the format does not have.
    package let unknownOptions: [String]

    /// - Parameter options: With keys in lower case.
    package init(
        isJSON: Bool, options: [String: String], isRead: Bool, timeZone: String,
        usesLegacyTimeParser: Bool = false
    ) throws(ScriptError) {
        let options = SparkFormatOptions.adding(usesLegacyTimeParser, to: options)
        format = isJSON ? .json : .csv
        self.options = SparkFormatOptions(options)
        unknownOptions = try self.options.check(
            format, isRead: isRead, of: isJSON ? "JSON files" : "CSV files", isFile: true)
        do { zone = try SparkZones.rules(named: timeZone) } catch {
            throw ScriptError("'\(timeZone)' is not a valid time zone")
        }
    }

    package var failsFast: Bool { options.failsFast }
    package var corruptRecordName: String { options.corruptRecordName }

    /// The quote and escape characters of CSV, its separator, whether white space can precede a
    /// quote, and whether a quote within a value leaves it open.
    package var quoting:
        (quote: UInt8?, escape: UInt8?, separator: [UInt8], trims: Bool, keepsStrayQuotes: Bool)
    {
        let syntax = CSVSyntax(options, isWritten: false)
        return (
            syntax.quote, syntax.escape, syntax.separator, syntax.trimsStart,
            syntax.strayQuotes == .stopAtClosingQuote
        )
    }
}

/// Reads the records of a JSON or CSV file into a batch.
package final class SparkRecordDecoder {
    private let format: SparkRecordFormat
    private let targets: [FieldTarget]
    private var json: SparkJSONDecoder?
    private var csv: SparkCSVDecoder?
    private var codec: TextCodec?
    private let corruptRecords: [Column]

    /// As in Spark, only the fields that have a target can make a record malformed.
    /// - Parameter keepsText: Whether other JSON values in a string column keep their spelling.
    package init(
        _ format: SparkRecordFormat, fields: [SQLField], targets: [FieldTarget], keepsText: Bool
    ) {
        self.format = format
        self.targets = targets
        let options = format.options
        let corrupt = options.corruptRecordIndex(in: fields)
        corruptRecords = targets.filter { $0.path[0] == corrupt }.map(\.column)
        var checked = Set(targets.map { $0.path[0] })
        // Spark refuses a query of only the corrupt record column. Its advice, cache(), checks all.
        if let corrupt, checked == [corrupt] { checked = Set(fields.indices) }
        guard format.format == .csv else {
            json = SparkJSONDecoder(
                .row(fields), targets: targets, options: options, zone: format.zone,
                checked: checked, keepsText: keepsText)
            json?.matchesInferredNames = true
            json?.isLine = !options.flag("multiLine")
            codec = json?.codec
            return
        }
        csv = SparkCSVDecoder(fields, options: options, zone: format.zone)
        let isSkipped = fields.indices.map { !checked.contains($0) && $0 != corrupt }
        csv?.isSkipped = isSkipped
        csv?.checksCount =
            !isSkipped.contains(true) || !options.flag("columnPruning", default: true)
        codec = csv?.makeCodec(filling: targets)
    }

    /// Adds one row for each of the leading records that are ordinary and fit into the batch.
    /// - Returns: the new rows. The caller sets their columns that are not targets.
    package func addOrdinary(
        _ records: UnsafeBufferPointer<Bytes>, to output: BatchBuilder
    ) -> Range<Int> {
        guard let codec else { return 0..<0 }

        let rows = output.addDecodedRows { free in
            let count = min(records.count, free.count)
            let fitting = UnsafeBufferPointer(start: records.baseAddress, count: count)
            return codec.read(fitting, from: free.lowerBound)
        }
        for column in corruptRecords {
            (column.nulls + rows.lowerBound).update(repeating: true, count: rows.count)
        }
        return rows
    }

    /// Whether a CSV record has ended inside quotes, and whether a value had a stray quote.
    package var quoteFaults: (isOpen: Bool, isStray: Bool) { csv?.quoteFaults ?? (false, false) }

    /// Why the first malformed record is malformed, and what helps.
    package var firstMismatch: String {
        csv?.firstMismatch ?? json?.firstMismatch
            ?? "it is not a JSON object; fix its syntax, or set an option such as "
            + (format.options.flag("multiLine") ? "allowComments" : "multiLine")
    }

    /// The first decimal that seems to have a decimal comma, which was dropped.
    package var droppedComma: String? { (csv?.values ?? json?.values)?.droppedComma }

    /// Why reading must stop, whatever the mode.
    package var refusal: String? { csv?.refusal }

    /// Whether a JSON record had several values, of which only the first was read.
    package var hasIgnoredValues: Bool { json?.hasIgnoredValues ?? false }

    /// Whether the query reads the column with the text of malformed records.
    package var showsMalformed: Bool { !corruptRecords.isEmpty }

    /// Adds the rows of a record. A JSON array has one for each element. A malformed row is added
    /// only in the mode PERMISSIVE.
    /// - Parameter complete: Sets the columns of a row that are not targets.
    /// - Returns: false if the record is malformed.
    package func add(_ record: Bytes, to output: BatchBuilder, complete: (Int) -> Void) -> Bool {
        let rows = withUnsafePointer(to: record) {
            addOrdinary(UnsafeBufferPointer(start: $0, count: 1), to: output)
        }
        if let row = rows.first {
            complete(row)
            return true
        }

        func addRow(_ decode: (Int) -> Bool) -> Bool {
            let row = output.addRow(RowDetails())
            let isValid = decode(row)
            if isValid || !rejectsMalformed { complete(row) } else { output.removeLastRow() }
            return isValid
        }
        if let json { return json.decodeRows(record, addRow: addRow) }
        guard let csv else { return false }
        return addRow { row in
            let isValid = csv.read(record)
            for target in targets {
                target.column.set(row, from: csv.column(target.path[0]), at: 0)
            }
            return isValid
        }
    }

    private lazy var rejectsMalformed = format.options.rejectsMalformed
}

extension BatchBuilder {
    /// Adds one row for each of the leading lines that fit into the batch.
    /// - Returns: the new rows. The caller sets their columns that are not targets.
    package func add(lines: UnsafeBufferPointer<Bytes>, to targets: [FieldTarget]) -> Range<Int> {
        addDecodedRows { free in
            let count = min(lines.count, free.count)
            for target in targets {
                let arena = target.column.arena
                let strings = target.column.strings + free.lowerBound
                for index in 0..<count { strings[index] = arena.copy(lines[index]) }
                (target.column.nulls + free.lowerBound).update(repeating: false, count: count)
            }
            return count
        }
    }
}

/// Writes rows as the records of a JSON or CSV file.
package final class SparkRecordEncoder {
    private var json: SparkJSONEncoder?
    private var csv: SparkCSVEncoder?

    package init(_ format: SparkRecordFormat, fields: [SQLField]) {
        if format.format == .json {
            json = SparkJSONEncoder(.row(fields), options: format.options, zone: format.zone)
        } else {
            csv = SparkCSVEncoder(.row(fields), options: format.options, zone: format.zone)
        }
    }

    /// - Parameter row: The values in `ValueWriter`'s encoding.
    package func append(_ row: Bytes, to out: ValueWriter) throws {
        if let json { out.append(raw: try json.encode(row)) }
        try csv?.encode(row, to: out)
    }
}

/// Infers the schema of JSON files.
package final class SparkJSONInference {
    private let options: SparkFormatOptions
    private let schema: SparkJSONSchema
    private let isCaseSensitive: Bool
    private var type = SQLType.row([])
    /// The types of later records. A merge costs as much as `type` has fields, so they wait until
    /// they have a good part of that number.
    private var waiting: [SQLType] = []
    private var fieldCounts = (merged: 0, waiting: 0)
    private var hasMalformed = false
    private var shortcut = InferenceShortcut()

    package init(_ format: SparkRecordFormat, isCaseSensitive: Bool) {
        self.isCaseSensitive = isCaseSensitive
        options = format.options
        schema = SparkJSONSchema(options, zone: format.zone, isCaseSensitive: isCaseSensitive)
    }

    /// The number of leading records that are known not to change the schema.
    package func countKnown(_ records: UnsafeBufferPointer<Bytes>) -> Int {
        shortcut.countKnown(records)
    }

    /// - Returns: false if the record is malformed.
    package func add(_ record: Bytes) -> Bool {
        if shortcut.isKnown(record) { return true }

        var found = schema.scanner.scan(record).map { schema.type(of: 0, in: $0) }
        if case .array(let element) = found { found = element }
        switch found {
        case .row(let fields)?:
            waiting.append(.row(fields))
            fieldCounts.waiting += Self.fieldCount(of: .row(fields))
            if 4 * fieldCounts.waiting + 64 >= fieldCounts.merged { mergeWaiting() }
        case .null? where record.first == UInt8(ascii: "["): break
        default:
            hasMalformed = true
            return false
        }
        return true
    }

    private static func fieldCount(of type: SQLType) -> Int {
        type.children.reduce(1) { $0 + fieldCount(of: $1) }
    }

    /// Merges halves, so that no field takes part in many merges.
    private func merged(_ types: ArraySlice<SQLType>) -> SQLType {
        guard types.count > 1 else { return types.first ?? .null }
        return SparkJSONSchema.merged(
            merged(types.prefix(types.count / 2)), merged(types.dropFirst(types.count / 2)),
            isCaseSensitive: isCaseSensitive)
    }

    private func mergeWaiting() {
        let earlier = type
        type = merged([type, merged(waiting[...])])
        waiting.removeAll(keepingCapacity: true)
        fieldCounts = (Self.fieldCount(of: type), 0)
        shortcut.note(hasChanged: type != earlier) {
            schema.dependsOnSpelling ? nil : .jsonChecker(of: earlier)
        }
    }

    package var fields: [SQLField] {
        var type = merged([type, merged(waiting[...])])
        if hasMalformed, !options.rejectsMalformed {
            let corrupt = SQLField(options.corruptRecordName, .string)
            type = SparkJSONSchema.merged(type, .row([corrupt]), isCaseSensitive: isCaseSensitive)
        }
        if case .row(let fields) = schema.finished(type) { return fields }
        return []
    }
}

/// Splits CSV records, and infers and parses the types of their values.
package final class SparkCSVValues {
    private let decoder: SparkCSVDecoder
    private let null: [UInt8]
    private let datePattern: TimePattern?
    private let hasTimestampFormat: Bool
    /// Under the legacy time parser, only a text with this pattern is inferred as a timestamp.
    private let legacyPattern: LegacyTimePattern?
    private let zone: ZoneRules
    private let scratch = Column(.decimal(precision: 38, scale: 0))
    private let options: SparkFormatOptions
    private var shortcut = InferenceShortcut()

    package init(_ format: SparkRecordFormat) {
        let options = format.options
        self.options = options
        decoder = SparkCSVDecoder([], options: options, zone: format.zone)
        null = Array((options["nullValue"] ?? "").utf8)
        datePattern =
            options.flag("preferDate", default: true) && !options.usesLegacyTimeParser
            ? try? TimePattern(options["dateFormat"] ?? "yyyy-MM-dd") : nil
        hasTimestampFormat = options["timestampFormat"] != nil
        legacyPattern = LegacyPatterns(options)?.instant
        zone = format.zone
    }

    /// Calls `body` with the index and the text of each value; nil for NULL.
    package func forEachValue(in record: Bytes, _ body: (Int, Bytes?) -> Void) {
        var rest: Int? = 0
        var index = 0
        while rest != nil {
            body(
                index,
                decoder.nextField(of: record, at: &rest).flatMap {
                    $0.elementsEqual(null) ? nil : $0
                })
            index += 1
        }
    }

    /// Sets row 0 of a column.
    /// - Returns: false if the text is not a value of the column's type.
    package func parse(_ text: Bytes, into column: Column) -> Bool {
        decoder.parse(text, as: ScalarType(column.type), into: column)
    }

    /// The number of leading records that are known to fit the last result of `widen(_:record:)`.
    package func countKnown(_ records: UnsafeBufferPointer<Bytes>) -> Int {
        shortcut.countKnown(records)
    }

    /// Widens the types, which only this method may change, for the values of a record.
    package func widen(_ types: inout [SQLType], record: Bytes) {
        if shortcut.isKnown(record) { return }

        let earlier = types
        forEachValue(in: record) { index, text in
            guard let text, index < types.count else { return }
            types[index] = widen(types[index], for: text)
        }
        shortcut.note(hasChanged: types != earlier) { checker(of: earlier) }
    }

    private func checker(of types: [SQLType]) -> TextCodec? {
        // Every text fits a string. Reading a decimal would round a fraction, which must widen it.
        let checked = types.map { type -> SQLType? in
            type == .string ? nil : type.storage == .decimal ? .null : type
        }
        return .csvReader(
            of: checked, options: options, forms: decoder.values.forms, checksCount: false
        ) { [unowned self] text, type in
            fits(text, type.kind == .date ? .date : .timestampLTZ(precision: 6)) ? 0 : nil
        }
    }

    /// The narrowest type that holds a value and those of an earlier type, which starts as `.null`.
    package func widen(_ earlier: SQLType, for text: Bytes) -> SQLType {
        guard earlier != .string, !text.isEmpty, !fits(text, earlier) else { return earlier }
        let instant = SQLType.timestampLTZ(precision: 6)
        let digits = (wholeDigits(of: text) ?? []).drop { $0 == 0x30 }.count
        let decimal = SQLType.decimal(precision: min(max(digits, 1), 38), scale: 0)
        let candidates = [.int, .bigint, decimal, .double, .date, instant, .boolean]
        guard let found = candidates.first(where: { fits(text, $0) }) else { return .string }
        guard earlier != .null else { return found }
        if earlier.isNumeric, found.isNumeric {
            guard case .decimal(let precision, _) = found else { return found }
            return .decimal(precision: max(precision, earlier == .bigint ? 20 : 10), scale: 0)
        }
        let areTimes = Set([earlier, found]) == [.date, instant]
        return areTimes && !hasTimestampFormat ? instant : .string
    }

    /// The digits of a whole number. Only with a locale can it have groups.
    private func wholeDigits(of text: Bytes) -> ArraySlice<UInt8>? {
        let number = decoder.values.locale.flatMap { $0.plain(text) } ?? Array(text)
        let digits = number.dropFirst(number.first == UInt8(ascii: "-") ? 1 : 0)
        return digits.allSatisfy { (0x30...0x39).contains($0) } ? digits : nil
    }

    private func fits(_ text: Bytes, _ type: SQLType) -> Bool {
        switch type {
        case .null: return false
        case .timestampLTZ where legacyPattern != nil:
            return legacyPattern?.parse(text, in: zone) != nil
        case .date: return datePattern?.parse(text) != nil
        case .decimal: guard wholeDigits(of: text) != nil else { return false }
        default: break
        }
        return decoder.parse(text, as: ScalarType(type), into: scratch)
    }
}
