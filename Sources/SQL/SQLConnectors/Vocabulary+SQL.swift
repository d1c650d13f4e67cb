package import MillraceStreams

extension Vocabulary {
    /// SQL's names for the Swift options that the engine and the connectors advise.
    package static let sql = Vocabulary(settings + analytics + files + csv + services)

    private static let settings = [
        ("set job.badRecords = .deadLetter", "SET 'pipeline.bad-records' = 'dead-letter'"),
        ("set job.lostRecords = .skip", "SET 'pipeline.lost-records' = 'skip'"),
        ("set job.acceptRepeatedRows = \"", "SET 'pipeline.accept-repeated-rows' = '"),
        ("\"; results since the backup", "'; results since the backup"),
        ("read the topic with .json(timestamps: .seconds)", "use TO_TIMESTAMP_LTZ(value, 0)"),
        ("read the topic with .json(timestamps: .microseconds)", "use TO_TIMESTAMP_LTZ(value, 6)"),
        ("read the topic with .json(timestamps: .nanoseconds)", "use TO_TIMESTAMP_LTZ(value, 9)"),
        ("the connector's name:", "the table's name"),
    ]

    private static let analytics = [
        ("raise iterations:", "raise the argument 'iterations'"),
        ("raise maxSteps:", "raise the argument 'maxSteps'"),
        ("raise maxHistoryBytes:", "raise the argument 'maxHistoryBytes'"),
        ("use a shorter every:", "use a shorter interval"),
    ]

    private static let files = [
        ("matching:", "'source.path.glob-pattern'"),
        ("encoding: .windows1252", "'source.encoding' = 'windows-1252'"),
        ("the option encoding", "'source.encoding'"),
        ("readsAppendedLines: true", "'source.read-appended-lines' = 'true'"),
        ("lastLineDelay", "'source.last-line-delay'"),
        ("pollInterval", "'source.monitor-interval'"), ("partitionBy", "PARTITIONED BY"),
    ]

    private static let csv = [
        (
            "hasHeader: false, columnNames:, separator: or skipLines: in CSVReadOptions",
            "'csv.header' = 'false', 'csv.column-names', 'csv.field-delimiter' or 'csv.skip-lines'"
        ),
        ("CSVReadOptions(separator:)", "'csv.field-delimiter'"),
        ("CSVReadOptions(quote: nil)", "'csv.disable-quote-character' = 'true'"),
        ("CSVReadOptions(escape:)", #"'csv.escape-character' = '\'"#),
        ("CSVReadOptions(columnNames:)", "'csv.column-names'"),
        ("CSVReadOptions(skipLines:)", "'csv.skip-lines'"),
        ("CSVReadOptions(nullValues:)", "'csv.null-values'"),
        ("CSVReadOptions(decimalSeparator:)", "'csv.decimal-separator'"),
        ("CSVReadOptions(dateOrder:)", "'csv.date-order'"),
        ("CSVReadOptions(timestamps:)", "'csv.timestamp-unit'"),
    ]

    private static let services = [
        ("`password:`", "'password' = '${secret:NAME}'"), ("caFile:", "'aws.ca-file'"),
        ("AWSSettings has region", "'aws.region' is"),
        ("misroutedAggregates: .keep", "'source.misrouted-aggregates' = 'keep'"),
        ("import MillraceAWS and use FileLocation.s3", "write it as s3://BUCKET/PREFIX"),
    ]
}
