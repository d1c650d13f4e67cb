internal import MillraceBase
internal import SQLConnectors
internal import SQLEngine
internal import SQLValues
package import SparkRuntime
internal import SparkWire

/// The formats of files.
package enum FileFormat: String, Sendable {
    case avro, csv, json, parquet, text

    /// Whether its files have a schema, and compress their own blocks.
    var isBinary: Bool { self == .avro || self == .parquet }
}

/// The checked options of a file source or sink. Names are in lower case.
struct FileOptions: Hashable, Sendable {
    /// By name in lower case.
    private static let declared: [String: (name: String, option: ConnectorOption)] = Dictionary(
        uniqueKeysWithValues: FileOptionTable.table.options.flatMap { option in
            option.spark.map { ($0.lowercased(), ($0, option)) }
        })
    /// The other names that give no warning, in lower case.
    private static let tolerated = Set(
        (FileOptionTable.table.ignoredInSpark + [
            "checkpointLocation", "queryName", "timeZone", FileStream.newFilesOption,
            pushdownOption,
        ])
        .map { $0.lowercased() })
    /// Spark's options that would change the rows.
    private static let refused: [(names: [String], advice: String)] = [
        (["ignoredPathSegmentRegex", "archivePathFilter"], "use pathGlobFilter"),
        (
            [
                "charToEscapeQuoteEscaping", "enableDateTimeParsingFallback", "extension",
                "timeFormat", "singleVariantColumn", "explodeEmbeddedArray",
                "writeNonAsciiCharacterAsCodePoint", "writeNullIfWithDefaultValue",
            ], "remove it"
        ),
        (["avroSchemaUrl"], "pass the schema's text as the option avroSchema"),
    ]

    /// The session's settings that are the defaults of options.
    fileprivate static let settings = [
        "spark.sql.avro.compression.codec": "compression",
        "spark.sql.avro.datetimeRebaseModeInRead": "datetimerebasemode",
        "spark.sql.avro.datetimeRebaseModeInWrite": "datetimerebasemodeinwrite",
        "spark.sql.caseSensitive": "casesensitive",
        "spark.sql.csv.parser.columnPruning.enabled": "columnpruning",
        "spark.sql.files.ignoreCorruptFiles": "ignorecorruptfiles",
        "spark.sql.files.ignoreMissingFiles": "ignoremissingfiles",
        "spark.sql.files.maxRecordsPerFile": "maxrecordsperfile",
        "spark.sql.json.enableExactStringParsing": "exactstringparsing",
        "spark.sql.parquet.binaryAsString": "binaryasstring",
        "spark.sql.parquet.datetimeRebaseModeInRead": "datetimerebasemode",
        "spark.sql.parquet.datetimeRebaseModeInWrite": "datetimerebasemodeinwrite",
        "spark.sql.parquet.inferTimestampNTZ.enabled": "infertimestampntz",
        "spark.sql.parquet.int96RebaseModeInRead": "int96rebasemode",
        "spark.sql.parquet.int96RebaseModeInWrite": "int96rebasemodeinwrite",
        "spark.sql.parquet.mergeSchema": "mergeschema",
        "spark.sql.sources.partitionColumnTypeInference.enabled": "inferpartitiontypes",
        "spark.sql.sources.partitionOverwriteMode": "partitionoverwritemode",
    ]

    fileprivate static let timestampTypeKey = "spark.sql.parquet.outputTimestampType"
    /// Is "false" if the session has turned off the use of Parquet's statistics.
    static let pushdownOption = "filterpushdown"

    let format: FileFormat
    let timeZone: String
    let usesLegacyTimeParser: Bool
    private(set) var values: [String: String]

    /// Takes options that were checked before.
    init(
        _ format: FileFormat, checked values: [String: String], timeZone: String,
        usesLegacyTimeParser: Bool = false
    ) {
        self.usesLegacyTimeParser = usesLegacyTimeParser
        self.format = format
        self.values = values
        self.timeZone = timeZone
    }

    /// Checks a program's options, and drops those that have no meaning for the format.
    init(
        _ format: FileFormat, _ given: [String: String], isRead: Bool, in session: FileSession
    ) throws(SparkError) {
        let own = given.filter { !$0.key.hasPrefix(StoreAccess.prefix) }
        let policy = session.configuration["spark.sql.legacy.timeParserPolicy"]
        self.init(
            format, checked: own, timeZone: session.timeZone,
            usesLegacyTimeParser: policy?.lowercased() == "legacy")
        // Only the option, and not the setting, turns pruning on for records with several lines.
        if format == .csv, flag("multiline"), self["columnpruning"] == nil {
            values["columnpruning"] = "false"
        }
        let foreign = format == .avro ? "spark.sql.parquet." : "spark.sql.avro."
        for (setting, name) in Self.settings
        where values[name] == nil && !setting.hasPrefix(foreign) {
            values[name] = session.configuration[setting]
        }
        if format == .parquet, values["compression"] == nil {
            values["compression"] = session.configuration["spark.sql.parquet.compression.codec"]
        }
        if format == .parquet, isRead,
            session.configuration["spark.sql.parquet.filterPushdown"]?.lowercased() == "false"
        {
            values[Self.pushdownOption] = "false"
        }
        for (name, value) in values.sorted(by: <) { try Self.check(name, value) }
        let unknown = try records(isRead: isRead)?.unknownOptions ?? values.keys.sorted()
        for name in unknown where Self.declared[name] == nil && !Self.tolerated.contains(name) {
            values[name] = nil
            session.warn(
                "the option '\(name.escapedForDisplay())' is ignored: \(format) files do not "
                    + "have it"
            )
        }
        guard self["linesep"] != "", (self["comment"] ?? "").utf8.count <= 1 else {
            throw SparkError(
                .illegalArgument,
                "the option lineSep must not be empty, and comment must be one ASCII character")
        }
        _ = try encoding()
        _ = try avroSchema()
        if format == .parquet, !isRead,
            session.configuration[Self.timestampTypeKey]?.uppercased() == "TIMESTAMP_MILLIS"
        {
            throw .unsupported(
                "\(Self.timestampTypeKey)=TIMESTAMP_MILLIS",
                instead: "use TIMESTAMP_MICROS, and date_trunc('millisecond', column)")
        }
    }

    private static func check(_ key: String, _ value: String) throws(SparkError) {
        for (names, advice) in refused {
            guard let name = names.first(where: { $0.lowercased() == key }) else { continue }
            throw .unsupported("the option \(name)", instead: advice)
        }
        guard let (name, option) = declared[key] else { return }
        func invalid(_ requirement: String) -> SparkError {
            SparkError(
                .illegalArgument, "the option \(name) must be \(requirement), not '\(value)'")
        }
        switch option.kind {
        case .flag where Bool(value.lowercased()) == nil: throw invalid("true or false")
        case .number(let range) where !range.contains(Int(value) ?? .min):
            throw invalid(
                range.upperBound == .max
                    ? "a positive integer" : "from \(range.lowerBound) to \(range.upperBound)")
        case .text where option == FileOptionTable.maxFileAge && milliseconds(in: value) == nil:
            throw invalid("a number with the unit ms, s, min, h or d, such as 7d")
        case .text
        where option == FileOptionTable.discardRatio && !(0...1).contains(Double(value) ?? -1):
            throw invalid("from 0 to 1")
        case .choice(let words) where !words.contains(value.lowercased()):
            throw .unsupported(
                "the option \(name)=\(value)", instead: "use \(words.joined(separator: " or "))")
        default: break
        }
    }

    /// Parses a duration of Spark's settings.
    static func milliseconds(in text: String) -> Int64? {
        let units: [Substring: Int64] = [
            "us": 1, "": 1000, "ms": 1000, "s": 1_000_000, "m": 60_000_000, "min": 60_000_000,
            "h": 3_600_000_000, "d": 86_400_000_000,
        ]
        let word = text.lowercased().filter { $0 != " " }
        let digits = word.prefix(while: \.isNumber)
        guard let count = Int64(digits), let unit = units[word.dropFirst(digits.count)] else {
            return nil
        }
        return Int64(clamping: Int128(count) * Int128(unit) / 1000)
    }

    subscript(name: String) -> String? { values[name] }

    func flag(_ name: String, default absent: Bool = false) -> Bool {
        values[name].map { $0.lowercased() == "true" } ?? absent
    }

    /// Nil without a limit.
    func limit(_ name: String) -> Int? {
        values[name].flatMap { Int($0) }.flatMap { $0 > 0 ? $0 : nil }
    }

    /// Nil unless the format is JSON or CSV.
    func records(isRead: Bool) throws(SparkError) -> SparkRecordFormat? {
        guard format == .json || format == .csv else { return nil }
        do {
            return try SparkRecordFormat(
                isJSON: format == .json, options: values.filter { !Self.isEncoding($0.key) },
                isRead: isRead, timeZone: timeZone, usesLegacyTimeParser: usesLegacyTimeParser)
        } catch { throw SparkError(.illegalArgument, error.message) }
    }

    /// Whether each file is one record.
    var readsWholeFiles: Bool {
        format == .json ? flag("multiline") : format == .text && flag("wholetext")
    }

    var isCaseSensitive: Bool { flag("casesensitive") }

    /// The form in which the names of columns are compared.
    func folded(_ name: String) -> String { isCaseSensitive ? name : name.lowercased() }

    /// Whether a JSON value in a string column keeps its spelling. Spark has the original bytes
    /// only of text that it need not convert, and not those of a compressed document.
    func keepsJSONText(of path: String) -> Bool {
        flag("exactstringparsing", default: true) && !values.keys.contains(where: Self.isEncoding)
            && !(flag("multiline") && FileCompression(path: path) != nil)
    }

    private static func isEncoding(_ name: String) -> Bool {
        name == "encoding" || name == "charset"
    }

    /// The rules for the values in the names of partition directories.
    func partitionValues() throws(SparkError) -> SparkCSVValues {
        do {
            return SparkCSVValues(
                try SparkRecordFormat(
                    isJSON: false, options: [:], isRead: true,
                    timeZone: self["timezone"] ?? timeZone))
        } catch { throw SparkError(.illegalArgument, error.message) }
    }

    func encoding() throws(SparkError) -> TextEncoding {
        let name = self["encoding"] ?? self["charset"] ?? "UTF-8"
        if let encoding = TextEncoding(name: name) { return encoding }
        throw SparkError(
            .illegalArgument,
            "[INVALID_PARAMETER_VALUE.CHARSET] the encoding '\(name.escapedForDisplay())' is "
                + "unknown; use \(TextEncoding.examples)")
    }

    /// The milliseconds since 1970 of `modifiedAfter` or `modifiedBefore`.
    func time(_ name: String) throws(SparkError) -> Int64? {
        guard var text = self[name.lowercased()] else { return nil }

        let column = Column(.timestampLTZ(precision: 6))
        let values = try partitionValues()
        guard text.withUTF8({ values.parse($0, into: column) }) else {
            throw SparkError(
                .analysis,
                "the option \(name) must be a time such as 2026-03-02T13:00:00, not "
                    + "'\(text.escapedForDisplay())'")
        }
        return column.integers[0] / 1000
    }
}

/// What file sources and sinks take from a session.
package struct FileSession: Sendable {
    /// The settings that apply to files.
    package static let settingKeys =
        Array(FileOptions.settings.keys) + AvroLayout.levels.values.map(\.key) + [
            FileOptions.timestampTypeKey, "spark.sql.parquet.compression.codec",
            "spark.sql.streaming.schemaInference",
        ]

    let configuration: [String: String]
    let timeZone: String
    /// Whether a worker runs the program.
    let isJob: Bool
    let warn: @Sendable (String) -> Void
    /// The interpreter of the HDFS client.
    let python: String

    package init(
        configuration: [String: String], timeZone: String, cluster: SparkCluster,
        python: String = "python3"
    ) {
        self.python = python
        self.configuration = configuration
        self.timeZone = timeZone
        isJob = cluster.job != nil
        warn = { cluster.warn($0) }
    }
}
