internal import MillraceBase
internal import MillraceStreams

/// A stream's name or ARN.
struct KinesisStreamName: CustomStringConvertible {
    let description: String

    init(_ text: String) { description = text }

    var isARN: Bool { description.hasPrefix("arn:") }
    /// The name without the rest of an ARN.
    var name: String {
        isARN ? String(description.split(separator: "/").last ?? "") : description
    }

    /// Why the stream cannot be used with these settings.
    func problem(with aws: AWSSettings) -> String? {
        if let problem = aws.problem { return problem }
        let isValid = name.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber || "_.-".contains($0))
        }
        let parts = description.split(separator: ":")
        let isStreamARN = parts.count == 6 && parts[2] == "kinesis" && parts[5] == "stream/\(name)"
        guard isValid, (1...128).contains(name.count), !isARN || isStreamARN else {
            return "the Kinesis stream must be a stream ARN or a name of 1 to 128 letters, digits, "
                + "'_', '.' or '-'"
        }
        guard isARN, parts[3] != aws.region else { return nil }
        return "the stream's ARN is in region \(parts[3]), but AWSSettings has region \(aws.region)"
    }
}

/// Where a new shard iterator starts.
enum KinesisIteratorStart: Equatable {
    case oldest
    case time(Int64)
    case at(String)
    case after(String)
}

/// An error response, classified by how a connector reacts to it.
struct KinesisFailure: Error {
    enum Kind { case throttled, expiredIterator, notFound, invalidArgument, transient, permanent }

    let kind: Kind
    /// What the connector throws if it cannot recover.
    let error: ConnectorError

    static func isThrottling(_ code: String) -> Bool {
        [
            "ProvisionedThroughputExceededException", "LimitExceededException",
            "KMSThrottlingException", "ThrottlingException",
        ].contains(code)
    }
}

/// The Kinesis operations on one stream. Each throws `KinesisFailure` and does not retry.
final class KinesisAPI {
    private enum Value: Encodable {
        case text(String)
        case integer(Int)
        case seconds(Double)
        case objects([[String: String]])

        func encode(to encoder: any Encoder) throws {
            var container = encoder.singleValueContainer()
            switch self {
            case .text(let value): try container.encode(value)
            case .integer(let value): try container.encode(value)
            case .seconds(let value): try container.encode(value)
            case .objects(let value): try container.encode(value)
            }
        }
    }

    private static let shardPagesMax = 1000

    let stream: KinesisStreamName
    let clock: any KinesisClock
    private let settings: AWSSettings
    private let transport: any AWSTransport
    private let reader = JSONReader()
    private let writer = JSONWriter()
    private var offset = ServerClockOffset()

    init(
        stream: KinesisStreamName, settings: AWSSettings, transport: any AWSTransport,
        clock: any KinesisClock
    ) {
        self.stream = stream
        self.settings = settings
        self.transport = transport
        self.clock = clock
    }

    /// The current time, with the server's wall clock.
    var now: Moment {
        var now = clock.now
        now.timestamp.rawValue += offset.milliseconds
        return now
    }

    private var streamField: [String: Value] {
        [stream.isARN ? "StreamARN" : "StreamName": .text(stream.description)]
    }

    func describe() throws(KinesisFailure) -> KinesisStreamSummary {
        try call("DescribeStreamSummary", streamField)
    }

    func listShards() throws(KinesisFailure) -> [KinesisShard] {
        var shards = [KinesisShard]()
        var fields = streamField
        for _ in 0..<Self.shardPagesMax {
            let page: KinesisShardPage = try call("ListShards", fields)
            shards += page.shards
            guard let token = page.nextToken else { return shards }
            // Kinesis rejects a token together with a stream name or ARN.
            fields = ["NextToken": .text(token)]
        }
        throw invalidResponse("ListShards", "it has more than \(Self.shardPagesMax) pages")
    }

    func iterator(shard: String, from start: KinesisIteratorStart) throws(KinesisFailure) -> String
    {
        var fields = streamField
        fields["ShardId"] = .text(shard)
        let type: String
        switch start {
        case .oldest: type = "TRIM_HORIZON"
        case .time(let time):
            type = "AT_TIMESTAMP"
            fields["Timestamp"] = .seconds(Double(time) / 1000)
        case .at(let sequence):
            type = "AT_SEQUENCE_NUMBER"
            fields["StartingSequenceNumber"] = .text(sequence)
        case .after(let sequence):
            type = "AFTER_SEQUENCE_NUMBER"
            fields["StartingSequenceNumber"] = .text(sequence)
        }
        fields["ShardIteratorType"] = .text(type)
        let iterator: KinesisIterator = try call("GetShardIterator", fields)
        return iterator.value
    }

    func records(at iterator: String, limit: Int) throws(KinesisFailure) -> KinesisRecordPage {
        var fields = stream.isARN ? streamField : [:]
        fields["ShardIterator"] = .text(iterator)
        fields["Limit"] = .integer(limit)
        return try call("GetRecords", fields)
    }

    /// Returns one result for each record.
    func put(
        _ records: [(key: String, data: [UInt8])]
    ) throws(KinesisFailure) -> [KinesisPutResults.Entry] {
        var fields = streamField
        fields["Records"] = .objects(
            records.map { ["PartitionKey": $0.key, "Data": Base64.encode($0.data)] })
        let results: KinesisPutResults = try call("PutRecords", fields)
        guard results.entries.count == records.count else {
            throw invalidResponse(
                "PutRecords", "it has \(results.entries.count) results for \(records.count) records"
            )
        }
        return results.entries
    }

    private func call<Response: Decodable>(
        _ operation: String, _ fields: [String: Value]
    ) throws(KinesisFailure) -> Response {
        let headers = [
            "content-type": "application/x-amz-json-1.1",
            "x-amz-target": "Kinesis_20131202.\(operation)",
        ]
        let sent = clock.now.timestamp
        let response: AWSResponse
        do {
            writer.reset()
            try writer.encode(fields)
            let body = writer.withBytes { Array($0) }
            response = try transport.send(AWSRequest(headers: headers, body: body))
        } catch {
            let error = error as? ConnectorError ?? ConnectorError("\(error)")
            throw KinesisFailure(kind: error.needsAction ? .permanent : .transient, error: error)
        }
        if let date = response.headers["date"] {
            offset.observe(date: date, sent: sent, received: clock.now.timestamp)
        }
        guard response.status == 200 else { throw classify(AWSFailure(response), operation) }
        do {
            return try response.body.withUnsafeBufferPointer {
                try reader.read(Response.self, from: $0)
            }
        } catch { throw invalidResponse(operation, "\(error)") }
    }

    private func classify(_ failure: AWSFailure, _ operation: String) -> KinesisFailure {
        let error = failure.error("kinesis:\(operation) on stream \(stream)", settings)
        let retryable = ConnectorError(error.description)
        switch failure.code {
        case _ where KinesisFailure.isThrottling(failure.code) || failure.status == 429:
            return KinesisFailure(kind: .throttled, error: retryable)
        case "ExpiredIteratorException":
            return KinesisFailure(kind: .expiredIterator, error: retryable)
        case "ResourceInUseException", "ExpiredNextTokenException":
            return KinesisFailure(kind: .transient, error: retryable)
        case "InvalidArgumentException": return KinesisFailure(kind: .invalidArgument, error: error)
        case "ResourceNotFoundException"
        where ["GetRecords", "GetShardIterator"].contains(operation):
            return KinesisFailure(kind: .notFound, error: retryable)
        case "ResourceNotFoundException":
            let text =
                "Kinesis stream \(stream) does not exist in region \(settings.region); create it, "
                + "or correct the stream name or the region"
            return KinesisFailure(kind: .permanent, error: ConnectorError(text, needsAction: true))
        default:
            return KinesisFailure(kind: error.needsAction ? .permanent : .transient, error: error)
        }
    }

    private func invalidResponse(_ operation: String, _ cause: String) -> KinesisFailure {
        let text =
            "kinesis:\(operation) on stream \(stream) returned an invalid response: "
            + "\(cause.prefix(200)); check that the endpoint is a Kinesis endpoint"
        return KinesisFailure(kind: .transient, error: ConnectorError(text))
    }
}
