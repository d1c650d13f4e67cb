internal import MillraceAWS
internal import MillraceBase
internal import MillraceStreams
internal import SQLLanguage

/// The options of a `kinesis` table.
struct KinesisTable {
    let stream: String
    let aws: AWSSettings
    let layout: RecordLayout
    let start: KinesisStart
    let misrouted: KinesisMisroutedAggregates
    /// The number of partitions with which the journal topic is created.
    let partitions: Int
    /// Separates the values of the `PARTITIONED BY` columns in a partition key.
    let keyDelimiter: String

    init(_ options: TableOptions) throws(ScriptError) {
        let name = try options.text("stream.arn", "stream")
        stream = options.require(name, "'stream.arn' = 'ARN' or 'stream' = 'NAME'") ?? ""
        let parts = stream.split(separator: ":")
        aws = try options.awsSettings(region: parts.count > 3 ? String(parts[3]) : nil)
        layout = try RecordLayout(options)
        start = try Self.start(options)
        let handling = try options.choice(
            "source.misrouted-aggregates", ["drop", "keep", "reject"])
        misrouted = handling == "keep" ? .keep : handling == "reject" ? .reject : .drop
        partitions = try options.number("source.partitions", in: 1...1000) ?? 1
        keyDelimiter = try options.text("sink.partitioner-field-delimiter") ?? "|"
        options.ignore([
            "scan.shard.", "shard-assigner", "sink.batch.", "sink.fail-on-error",
            "sink.flush-buffer.", "sink.http-client.", "sink.partitioner", "sink.requests.",
            "source.efo.", "source.get-records.", "source.reader.type", "source.shard.",
        ])
        try options.finish()
        if let problem = KinesisSink(stream, aws: aws, hasEnvelope: false).problem {
            throw ScriptError(
                Vocabulary.sql.translate(problem),
                at: options.option(["stream.arn", "stream"])?.position)
        }
    }

    private static func start(_ options: TableOptions) throws(ScriptError) -> KinesisStart {
        let (key, values) = ("source.init.timestamp", ["TRIM_HORIZON", "LATEST", "AT_TIMESTAMP"])
        let text = try options.text(key, "scan.stream.initpos-timestamp")
        let older = try options.choice("scan.stream.initpos", values)
        switch try options.choice("source.init.position", values) ?? older {
        case "LATEST": return .latest
        case "AT_TIMESTAMP":
            let example = "'\(key)' = '2026-03-01T12:00:00Z'"
            guard var text = options.require(text, example) else { return .earliest }
            guard let time = text.withUTF8(ValueText.parseTimestamp), time.micros >= 0 else {
                throw options.error(key, "'\(text)' is not a time since 1970; write \(example)")
            }
            return .time(Timestamp(max(time.micros / 1000 - (time.offset ?? 0) * 1000, 0)))
        default: return .earliest
        }
    }
}

extension TableOptions {
    /// The options for Kinesis and S3.
    func awsSettings(region: String? = nil) throws(ScriptError) -> AWSSettings {
        var aws = AWSSettings(endpoint: try text("aws.endpoint"), caFile: try text("aws.ca-file"))
        aws.region = try text("aws.region") ?? region ?? aws.region
        aws.accessKeyID = try secret("aws.credentials.basic.accesskeyid") ?? aws.accessKeyID
        aws.secretAccessKey = try secret("aws.credentials.basic.secretkey") ?? aws.secretAccessKey
        _ = try choice("aws.credentials.provider", ["AUTO", "BASIC"])
        return aws
    }
}
