internal import MillraceAWS
internal import MillraceStreams
internal import SQLConnectors
package import SQLLanguage
internal import SQLValues
package import SparkRuntime
package import SparkWire

/// Writes the formats `kinesis` and `aws-kinesis` through the Kinesis sink, at least once.
package struct KinesisFormat: SinkFormat {
    private static let vocabulary = Vocabulary([
        ("caFile:", "the option caFile"), ("AWSSettings has region", "the option region is"),
    ])

    let description: String
    private let target: KinesisSink
    private let values: OptionValues
    private let cluster: SparkCluster
    private let keyColumn: Int
    private let dataColumn: Int

    /// - Parameter options: With keys in lower case.
    package init(
        _ format: String, options: [String: String], schema: [SparkField],
        in environment: QueryEnvironment
    ) throws(SparkError) {
        let given = ConnectorOptions(format, options)
        try given.refuseAWSRoles()
        var values = try given.read(KinesisSinkOptions.table, environment.cluster)
        let stream = values[KinesisSinkOptions.stream] ?? ""
        let aws = try given.awsSettings(&values, stream: stream)
        target = KinesisSink(stream, aws: aws, hasEnvelope: false)
        if let problem = target.problem {
            throw SparkError(.illegalArgument, Self.vocabulary.translate(problem))
        }
        keyColumn = try Self.column("partitionKey", in: schema)
        dataColumn = try Self.column("data", in: schema)
        description = "KinesisSink[\(stream)]"
        self.values = values
        cluster = environment.cluster
    }

    private static func column(_ name: String, in schema: [SparkField]) throws(SparkError) -> Int {
        let found = schema.indices.filter { schema[$0].name.lowercased() == name.lowercased() }
        guard found.count == 1 else {
            throw SparkError(
                .analysis,
                "the Kinesis sink requires one column named \(name), but the DataFrame has "
                    + "\(found.count); select for example CAST(id AS STRING) AS partitionKey and "
                    + "to_json(struct(*)) AS data")
        }
        let type = schema[found[0]].type
        guard type == .string || type == .bytes else {
            throw SparkError(
                .analysis,
                "the column \(name) of the Kinesis sink must be a string or binary, not "
                    + "\(type.sparkName); convert it with cast or to_json")
        }
        return found[0]
    }

    /// The sink of `writeStream`.
    package var sink: ConnectorSink { ConnectorSink(self) }

    func connector(for run: SinkContext) -> any SinkConnector { target.connector }

    func context(for run: SinkContext) -> ConnectorContext {
        ConnectorContext(
            spark: "kinesis", isCancelled: run.isCancelled, secrets: { try values.value(of: $0) },
            warn: { cluster.warn(Self.vocabulary.translate($0)) })
    }

    func makeEncoder() -> RecordOfRow {
        { cursor in
            let key = cursor.bytes(keyColumn)
            let data = cursor.bytes(dataColumn)
            guard key == nil || data == nil else { return (key, data) }
            throw ConnectorError(
                "the column \(key == nil ? "partitionKey" : "data") is null in a row; filter such "
                    + "rows, or replace the value with coalesce")
        }
    }

    func failure(_ error: any Error, in context: ConnectorContext) -> SparkError {
        SparkError(
            .runtime, "\(description): \(Self.vocabulary.translate(context.redacted("\(error)")))")
    }
}
