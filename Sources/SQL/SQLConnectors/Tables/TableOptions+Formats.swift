internal import SQLEngine
internal import SQLLanguage

// The options of formats.
extension TableOptions {
    private static let unsupportedFormats = [
        "avro": "Avro", "avro-confluent": "Avro", "debezium-avro-confluent": "Avro",
        "protobuf": "Protobuf", "orc": "ORC", "parquet": "Parquet in records",
        "debezium-json": "Debezium JSON", "canal-json": "Canal JSON",
        "maxwell-json": "Maxwell JSON", "ogg-json": "Ogg JSON",
    ]

    /// Reads a format and its options.
    /// - Parameters:
    ///   - keys: the options that can name the format, such as `value.format`.
    ///   - fields: the columns that it stores.
    func format(_ keys: [String], of fields: [SQLField]) throws(ScriptError) -> RowFormat? {
        guard let option = option(keys) else { return nil }
        let name = option.value.lowercased()
        if let title = Self.unsupportedFormats[name] {
            throw ScriptError(
                "the format '\(name)' (\(title)) is not supported; use 'json', 'csv' or 'raw'",
                at: option.position)
        }
        let prefix = "\(option.key.dropLast("format".count))\(name)."
        let format: RowFormat
        switch name {
        case "json": format = try json(prefix)
        case "csv": format = try csv(prefix)
        case "raw": format = try raw(prefix)
        default:
            throw .unknown(
                "format", option.value, among: ["json", "csv", "raw"], at: option.position)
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

    private func csv(_ prefix: String) throws(ScriptError) -> RowFormat {
        var format = try lenient(.csv, prefix)
        format.delimiter = try character(prefix + "field-delimiter")
        format.quote = try character(prefix + "quote-character") ?? format.quote
        if try flag(prefix + "disable-quote-character") == true { format.quote = nil }
        format.elementDelimiter =
            try character(prefix + "array-element-delimiter") ?? format.elementDelimiter
        format.nullLiteral = try text(prefix + "null-literal") ?? ""
        format.allowsComments = try flag(prefix + "allow-comments") ?? false
        try refuse(prefix + "escape-character", "double the quotes inside quoted fields")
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
        format.ignoreOption = prefix + "ignore-parse-errors"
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
