internal import MillraceSchemas
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

// The options of formats.
extension TableOptions {
    private static let unsupportedFormats = [
        "avro": "Avro without a registry", "debezium-avro-confluent": "change events in Avro",
        "protobuf": "Protobuf without a registry", "orc": "ORC", "parquet": "Parquet in records",
        "canal-json": "Canal JSON",
        "maxwell-json": "Maxwell JSON", "ogg-json": "Ogg JSON",
    ]

    private static let registryFormats = RecordSchema.Language.allCases.map(\.formatName)

    private static let timeUnits: [String: TimestampFormat] = [
        "seconds": .seconds, "milliseconds": .milliseconds, "microseconds": .microseconds,
        "nanoseconds": .nanoseconds,
    ]

    /// Refuses options with which the written records would not read back.
    func checkWritable() throws(ScriptError) {
        let readOnly = [
            "csv.escape-character", "csv.decimal-separator", "csv.skip-lines", "csv.column-names",
            "csv.null-values", "csv.trim-text",
        ]
        let found = table.options.first { option in
            readOnly.contains(where: option.key.hasSuffix)
                || option.key.hasSuffix("format") && option.value.lowercased() == "debezium-json"
        }
        guard let found else { return }
        throw ScriptError(
            "cannot write '\(table.name.text)': '\(found.key)' = \(found.value.quotedLiteral) "
                + "applies only to reading; declare another table without it", at: found.position)
    }

    /// Reads a format and its options.
    /// - Parameters:
    ///   - keys: the options that can name the format, such as `value.format`.
    ///   - fields: the columns that it stores.
    func format(_ keys: [String], of fields: [SQLField]) throws(ScriptError) -> RowFormat? {
        guard let option = option(keys) else { return nil }
        let name = option.value.lowercased()
        if let title = Self.unsupportedFormats[name] {
            throw ScriptError(
                "the format '\(name)' (\(title)) is not supported; use 'json', 'csv', 'raw', "
                    + "'avro-confluent', 'proto-registry' or 'json-registry'",
                at: option.position)
        }
        let prefix = "\(option.key.dropLast("format".count))\(name)."
        let format: RowFormat
        switch name {
        case "json": format = try json(prefix)
        case "debezium-json": format = try debezium(prefix, option)
        case "csv": format = try csv(prefix)
        case "raw": format = try raw(prefix)
        case _ where Self.registryFormats.contains(name): format = try framed(prefix, option)
        default:
            throw .unknown(
                "format", option.value,
                among: ["json", "csv", "raw", "debezium-json"] + Self.registryFormats,
                at: option.position)
        }
        if let problem = Self.problem(storing: fields, in: format.kind) {
            throw ScriptError("the format '\(name)' \(problem)", at: option.position)
        }
        return format
    }

    private func json(_ prefix: String) throws(ScriptError) -> RowFormat {
        var format = try lenient(.json, prefix)
        format.failsOnMissingField = try flag(prefix + "fail-on-missing-field") ?? false
        format.omitsNulls = try flag(prefix + "encode.ignore-null-fields") ?? false
        format.writesISOTimestamps =
            try choice(prefix + "timestamp-format.standard", ["SQL", "ISO-8601"]) == "ISO-8601"
        _ = try flag(prefix + "encode.decimal-as-plain-number")
        ignore([prefix + "decode.json-parser.enabled", prefix + "map-null-key."])
        guard format.failsOnMissingField, format.ignoresErrors else { return format }
        throw error(
            prefix + "fail-on-missing-field",
            "'\(prefix)fail-on-missing-field' and '\(prefix)ignore-parse-errors' cannot both be "
                + "true; remove one"
        )
    }

    /// Rows are kept by their primary key, so events may repeat and need not have the old values.
    private func debezium(_ prefix: String, _ option: SQLOption) throws(ScriptError) -> RowFormat {
        guard option.key != "key.format", table[option: "connector"] != "upsert-kafka" else {
            throw ScriptError(
                "'debezium-json' is a format of values that carry their own changes; use it with "
                    + "'connector' = 'kafka'", at: option.position)
        }
        guard !table.primaryKey.isEmpty else {
            throw ScriptError(
                "the format 'debezium-json' requires the key of the database's table; add PRIMARY "
                    + "KEY (…) NOT ENFORCED", at: option.position)
        }
        var format = try json(prefix)
        format.isDebezium = true
        // Each record shows whether it has a schema.
        _ = try flag(prefix + "schema-include")
        return format
    }

    /// `registryFormat` reads the other options.
    private func framed(_ prefix: String, _ option: SQLOption) throws(ScriptError) -> RowFormat {
        guard table[option: "connector"]?.hasSuffix("kafka") == true else {
            throw ScriptError(
                "the format '\(option.value)' requires the connector 'kafka' or 'upsert-kafka'",
                at: option.position)
        }
        guard option.value.lowercased() != "json-registry" else {
            return try lenient(.json, prefix)
        }
        var format = RowFormat(.json)
        format.optionPrefix = prefix
        format.ignoresErrors = try flag(prefix + "ignore-parse-errors") ?? false
        return format
    }

    private func csv(_ prefix: String) throws(ScriptError) -> RowFormat {
        var format = try lenient(.csv, prefix)
        format.delimiter = try character(prefix + "field-delimiter")
        format.quote = try character(prefix + "quote-character") ?? format.quote
        if try flag(prefix + "disable-quote-character") == true { format.quote = nil }
        format.elementDelimiter =
            try character(prefix + "array-element-delimiter") ?? format.elementDelimiter
        format.nullLiteral = try text(prefix + "null-literal") ?? ""
        format.allowsComments = try flag(prefix + "allow-comments") ?? false
        format.escape = try character(prefix + "escape-character")
        format.nullValues = try list(prefix + "null-values") ?? []
        format.trimsText = try flag(prefix + "trim-text")
        format.decimalSeparator = try choice(prefix + "decimal-separator", [".", ","])?.utf8.first
        ignore([prefix + "write-bigdecimal-in-scientific-notation"])
        guard format.quote == format.delimiter ?? UInt8(ascii: ",") else { return format }
        throw error(prefix + "field-delimiter", "the CSV delimiter and quote must differ")
    }

    private func raw(_ prefix: String) throws(ScriptError) -> RowFormat {
        var format = RowFormat(.raw)
        _ = try choice(prefix + "charset", ["UTF-8"])
        format.isLittleEndian =
            try choice(prefix + "endianness", ["big-endian", "little-endian"]) == "little-endian"
        return format
    }

    private func lenient(_ kind: RowFormat.Kind, _ prefix: String) throws(ScriptError) -> RowFormat
    {
        var format = RowFormat(kind)
        format.optionPrefix = prefix
        format.startsWithMonth = try choice(prefix + "date-order", ["day-first", "month-first"])
            .map { $0 == "month-first" }
        format.timestampUnit = try choice(prefix + "timestamp-unit", Self.timeUnits.keys.sorted())
            .flatMap { Self.timeUnits[$0] }
        format.ignoresErrors = try flag(prefix + "ignore-parse-errors") ?? false
        return format
    }

    private static func problem(storing fields: [SQLField], in kind: RowFormat.Kind) -> String? {
        if kind == .raw, fields.count != 1 {
            return "requires exactly one column that is not computed or METADATA, but there are "
                + "\(fields.count)"
        }
        let unfit = fields.first { field in
            switch (kind, field.type) {
            case (.json, _): false
            case (.raw, .string), (.raw, .bytes), (.raw, .boolean): false
            case (.raw, let type): !type.isInteger && type.storage != .real
            case (_, .row(let parts)): parts.contains(where: \.type.isNested)
            case (_, .array(let element)): element.isNested
            case (_, let type): type.isNested
            }
        }
        return unfit.map { "cannot store the column '\($0.name)' of type \($0.type); use 'json'" }
    }
}
