/// The options of file sources and sinks. Options that also apply to Kafka records or to
/// `from_csv` and `from_json`, such as the CSV separator, belong to their format.
package enum FileOptionTable {
    package static let table = OptionTable(
        "Files",
        [path, encoding, compression] + common.options + parquet.options + csv.options
            + sparkSources + sparkFormats + sparkAvro + sparkSinks,
        ignoredInSQL: common.ignoredInSQL,
        ignoredInSpark: [
            "samplingRatio", "maxColumns", "retention", "maxCharsPerColumn", "inputBufferSize",
        ])

    // MARK: Both languages

    static let path = ConnectorOption(
        sql: ["path"], spark: ["path"], required: "/data/sales",
        "A directory or a bucket's URL. A source can also name a file or a glob.")
    static let pattern = ConnectorOption(
        sql: ["source.path.glob-pattern"], spark: ["pathGlobFilter"], .text,
        "Reads only the files that match a glob, such as `*.csv`.")
    static let encoding = ConnectorOption(
        sql: ["source.encoding"], spark: ["encoding", "charset"], default: "UTF-8",
        "Any character set that `iconv -l` lists, such as `windows-1252`, `UTF-16` or `Shift_JIS`. "
            + "SQL always writes UTF-8.")
    static let compression = ConnectorOption(
        sql: ["sink.compression", "parquet.compression"], spark: ["compression", "codec"], .text,
        "The codec of written files: `none` or `gzip`. Parquet also has `zstd`, and `snappy`, "
            + "which is its default. Avro has `snappy` (the default), `deflate`, `zstandard` and "
            + "`uncompressed`.")
    static let header = ConnectorOption(
        sql: ["csv.header"], spark: ["header"], .flag,
        "Whether CSV files start with the column names. Without it, only a SQL source detects them."
    )

    // MARK: SQL

    /// The options that SQL reads for every format.
    static let common = OptionTable(
        "Files",
        [
            pattern, pollInterval, readsAppendedLines, lastLineDelay, continuesPastBadFiles,
            partitions, roll, rollBytes,
        ],
        ignoredInSQL: [
            "auto-compaction", "compaction.", "lookup.", "partition.time-extractor.",
            "sink.partition-commit.", "sink.rolling-policy.check-interval",
            "sink.rolling-policy.inactivity-interval", "sink.shuffle-by-partition.enable",
            "source.report-statistics",
        ])
    static let parquet = OptionTable("Parquet files", [nestedTypes], ignoredInSQL: ["parquet."])
    static let csv = OptionTable("CSV files", [header, skipsEmptyRows, skipLines, columnNames])

    static let pollInterval = ConnectorOption(
        sql: ["source.monitor-interval"], default: "1 s", "The time between checks for new files.")
    static let readsAppendedLines = ConnectorOption(
        sql: ["source.read-appended-lines"], .flag, default: "true",
        "Continues a file that grew after it was read. With `false`, that is an error.")
    static let lastLineDelay = ConnectorOption(
        sql: ["source.last-line-delay"], default: "10 s",
        "How long a local file must be unchanged before a last line without an ending is read.")
    static let continuesPastBadFiles = ConnectorOption(
        sql: ["source.continue-past-bad-files"], .flag, default: "false",
        "A job reads later files while a bad file awaits a fix.")
    static let partitions = ConnectorOption(
        sql: ["source.partitions"], .number(1...1000), default: "1",
        "The partitions of a new journal. More than one loses the order.")
    static let roll = ConnectorOption(
        sql: ["sink.rolling-policy.rollover-interval"], default: "60 s",
        "The longest time that a file collects rows.")
    static let rollBytes = ConnectorOption(
        sql: ["sink.rolling-policy.file-size"], default: "64 MB",
        "Files are written earlier when this many bytes of rows wait.")
    static let nestedTypes = ConnectorOption(
        sql: ["parquet.nested-types"], .choice(["json", "native"]), default: "json",
        "Writes ROW, ARRAY and MAP as JSON text, or as Parquet's structs, lists and maps.")
    static let skipsEmptyRows = ConnectorOption(
        sql: ["csv.skip-empty-rows"], .flag, "Skips rows that have only separators.")
    static let skipLines = ConnectorOption(
        sql: ["csv.skip-lines"], .number(0...1_000_000),
        "The number of lines above the header, or above the first row.")
    static let columnNames = ConnectorOption(
        sql: ["csv.column-names"], .text,
        "The names of the files' columns, separated by semicolons.")

    // MARK: PySpark

    package static let maxFileAge = ConnectorOption(
        spark: ["maxFileAge"], .text,
        "A stream skips files that are older than its newest by more than this. By default, "
            + "it skips none.")
    package static let discardRatio = ConnectorOption(
        spark: ["discardCachedInputRatio"], default: "0.2",
        "A stream lists again if the cached files fill less than this share of a trigger.")

    private static let rebaseModes = ConnectorOption.Kind.choice([
        "corrected", "exception", "legacy",
    ])

    private static let sparkSources: [ConnectorOption] = [
        spark("basePath", .text, "The directory above the partition directories."),
        spark("recursiveFileLookup", .flag, "Reads all subdirectories, without partition columns."),
        spark("inferPartitionTypes", .flag, "With `false`, partition columns are strings."),
        spark("ignoreMissingFiles", .flag, "Skips files that were removed after the listing."),
        spark(
            "ignoreCorruptFiles", .flag,
            "Skips the rest of a damaged compressed, Parquet or Avro file."),
        spark("modifiedAfter", .text, "Reads only files that changed after this time."),
        spark("modifiedBefore", .text, "Reads only files that changed before this time."),
        spark("caseSensitive", .flag, "Compares the letter case of column names."),
        spark("maxFilesPerTrigger", .number(1...Int.max), "The most files in a trigger."),
        spark("maxBytesPerTrigger", .number(1...Int.max), "The most bytes in a trigger."),
        spark("latestFirst", .flag, "A stream reads the newest files first."),
        maxFileAge,
        spark("maxCachedFiles", .number(0...Int.max), "The most files that one listing serves."),
        discardRatio,
        spark(
            "cleanSource", .choice(["off", "archive", "delete"]),
            "What happens to the files of a committed trigger."),
        spark("sourceArchiveDir", .text, "The directory for `cleanSource=archive`."),
        spark("fileNameOnly", .choice(["false"]), "A stream identifies a file by its whole path."),
    ]

    private static let sparkFormats: [ConnectorOption] = [
        spark("lineSep", .text, "The text that ends a record."),
        spark("wholeText", .flag, "Reads each text file as one row."),
        spark(
            "multiLine", .flag, "CSV values can have line breaks, and a JSON file is one record."),
        spark("comment", .text, "The character that starts a comment line in CSV."),
        spark("inferSchema", .flag, "Infers the types of CSV columns."),
        spark("preferDate", .flag, "With `false`, no CSV column is inferred as a date."),
        spark("enforceSchema", .flag, "With `false`, a CSV header must match the schema."),
        spark("columnPruning", .flag, "With `false`, CSV rows must have all their values."),
        spark("exactStringParsing", .flag, "JSON values in a string column keep their spelling."),
        spark("mergeSchema", .flag, "Infers the schema from all Parquet files."),
        spark("inferTimestampNTZ", .flag, "With `false`, Parquet's local times are `timestamp`."),
        spark(
            "binaryAsString", .flag,
            "Parquet's binary columns are strings, unless Spark wrote them."),
        spark(
            "datetimeRebaseMode", rebaseModes,
            "The calendar of ancient values in files not from Spark."),
        spark("int96RebaseMode", rebaseModes, "The same for INT96 timestamps."),
    ]

    private static let sparkAvro: [ConnectorOption] = [
        spark("avroSchema", .text, "The Avro schema to read or write with, as JSON."),
        spark("recordName", .text, "The name of written Avro records, or `topLevelRecord`."),
        spark("recordNamespace", .text, "The namespace of written Avro records."),
        spark(
            "recursiveFieldMaxDepth", .number(-1...15),
            "The levels of a recursive Avro record that are read."),
        spark(
            "enableStableIdentifiersForUnionType", .flag,
            "Names the fields of an Avro union after their types."),
        spark(
            "stableIdentifierPrefixForUnionType", .text, "Replaces `member_` in those names."),
        spark("positionalFieldMatching", .choice(["false"]), "Avro fields match by name."),
        spark("ignoreExtension", .choice(["true"]), "Avro files can have any name."),
    ]

    private static let sparkSinks: [ConnectorOption] = [
        spark("maxRecordsPerFile", .number(0...Int.max), "The most rows in a file; 0 is no limit."),
        spark(
            "partitionOverwriteMode", .choice(["static", "dynamic"]),
            "With `dynamic`, an overwrite replaces only the directories that get rows."),
        spark(
            "datetimeRebaseModeInWrite", rebaseModes,
            "`legacy` writes ancient values as Spark 2 does."),
        spark(
            "int96RebaseModeInWrite", rebaseModes,
            "The same as `datetimeRebaseModeInWrite`."),
    ]

    private static func spark(
        _ name: String, _ kind: ConnectorOption.Kind, _ summary: String
    ) -> ConnectorOption { ConnectorOption(spark: [name], kind, summary) }
}
