internal import MillraceBase
internal import MillraceStreams

/// The names of the fields in Kinesis responses.
private enum Field: String, CodingKey {
    case summary = "StreamDescriptionSummary"
    case arn = "StreamARN"
    case created = "StreamCreationTimestamp"
    case retention = "RetentionPeriodHours"
    case recordSize = "MaxRecordSizeInKiB"
    case distribution = "RecordDistributionStrategy"
    case shards = "Shards"
    case nextToken = "NextToken"
    case shard = "ShardId"
    case parent = "ParentShardId"
    case adjacentParent = "AdjacentParentShardId"
    case hashKeys = "HashKeyRange"
    case firstHashKey = "StartingHashKey"
    case lastHashKey = "EndingHashKey"
    case sequences = "SequenceNumberRange"
    case lastSequence = "EndingSequenceNumber"
    case records = "Records"
    case nextIterator = "NextShardIterator"
    case behind = "MillisBehindLatest"
    case sequence = "SequenceNumber"
    case arrival = "ApproximateArrivalTimestamp"
    case data = "Data"
    case key = "PartitionKey"
    case errorCode = "ErrorCode"
    case errorMessage = "ErrorMessage"
    case iterator = "ShardIterator"
}

extension KeyedDecodingContainer<Field> {
    /// Reads Unix seconds as milliseconds.
    fileprivate func time(_ field: Field) throws -> Int64 {
        let seconds = try decode(Double.self, forKey: field)
        guard (0..<1e14).contains(seconds) else { throw invalid(field) }
        return Int64((seconds * 1000).rounded())
    }

    fileprivate func text(_ field: Field) throws -> String? {
        try decodeIfPresent(String.self, forKey: field)
    }

    fileprivate func invalid(_ field: Field) -> ConnectorError {
        ConnectorError("\(field.rawValue) has an invalid value")
    }
}

/// The response of DescribeStreamSummary. Times are in milliseconds.
struct KinesisStreamSummary: Decodable {
    let arn: String
    let created: Int64
    let retention: Int64
    let recordBytesMax: Int
    /// Whether a record's hash key selects its shard.
    let usesHashKeys: Bool

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: Field.self)
            .nestedContainer(keyedBy: Field.self, forKey: .summary)
        arn = try fields.text(.arn) ?? ""
        created = try fields.contains(.created) ? fields.time(.created) : 0
        retention = Int64(try fields.decode(UInt32.self, forKey: .retention)) * 3_600_000
        recordBytesMax =
            Int(try fields.decodeIfPresent(UInt32.self, forKey: .recordSize) ?? 1024)
            * 1024
        usesHashKeys = try fields.text(.distribution) != "AUTO"
    }
}

/// A shard in the response of ListShards.
struct KinesisShard: Decodable {
    let id: String
    let parents: [String]
    let hashKeys: ClosedRange<UInt128>
    let isClosed: Bool

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: Field.self)
        id = try fields.decode(String.self, forKey: .shard)
        parents = try [fields.text(.parent), fields.text(.adjacentParent)].compactMap { $0 }
        let range = try fields.nestedContainer(keyedBy: Field.self, forKey: .hashKeys)
        // moto ends its last shard at 2^128, one more than the highest hash key.
        let last = try range.text(.lastHashKey).flatMap { UInt128($0) } ?? .max
        guard let first = try range.text(.firstHashKey).flatMap({ UInt128($0) }), first <= last
        else { throw fields.invalid(.hashKeys) }
        hashKeys = first...last
        isClosed =
            try fields.contains(.sequences)
            && fields.nestedContainer(keyedBy: Field.self, forKey: .sequences)
                .text(.lastSequence) != nil
    }
}

/// The response of ListShards.
struct KinesisShardPage: Decodable {
    let shards: [KinesisShard]
    let nextToken: String?

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: Field.self)
        shards = try fields.decode([KinesisShard].self, forKey: .shards)
        nextToken = try fields.text(.nextToken)
    }
}

/// The response of GetShardIterator.
struct KinesisIterator: Decodable {
    let value: String

    init(from decoder: any Decoder) throws {
        value = try decoder.container(keyedBy: Field.self).decode(String.self, forKey: .iterator)
    }
}

/// A record in the response of GetRecords.
struct KinesisRecord: Decodable {
    /// A decimal number of up to 129 digits, without leading zeros.
    let sequence: String
    /// In Unix milliseconds.
    let arrival: Int64
    let key: String?
    let data: [UInt8]

    /// The approximate size in memory.
    var byteCount: Int { 160 + data.count + (key?.utf8.count ?? 0) }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: Field.self)
        sequence = try fields.decode(String.self, forKey: .sequence)
        guard (1...129).contains(sequence.utf8.count) else { throw fields.invalid(.sequence) }
        arrival = try fields.time(.arrival)
        key = try fields.text(.key)
        let text = try fields.decode(String.self, forKey: .data)
        guard let bytes = Base64.decode(text.utf8) else { throw fields.invalid(.data) }
        data = bytes
    }

    func isAfter(_ other: String?) -> Bool {
        other.map { (sequence.utf8.count, sequence) > ($0.utf8.count, $0) } ?? true
    }
}

/// The response of GetRecords.
struct KinesisRecordPage: Decodable {
    let records: [KinesisRecord]
    /// Nil at the end of a closed shard.
    let nextIterator: String?
    let millisecondsBehind: Int64

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: Field.self)
        records = try fields.decode([KinesisRecord].self, forKey: .records)
        nextIterator = try fields.text(.nextIterator)
        millisecondsBehind = max(try fields.decodeIfPresent(Int64.self, forKey: .behind) ?? 0, 0)
    }
}

/// The response of PutRecords.
struct KinesisPutResults: Decodable {
    struct Entry: Decodable {
        /// Nil if the record was stored.
        let failure: (code: String, message: String)?

        init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: Field.self)
            let message = try fields.text(.errorMessage) ?? ""
            failure = try fields.text(.errorCode).map { ($0, message) }
            guard failure != nil || fields.contains(.sequence) else {
                throw fields.invalid(.records)
            }
        }
    }

    let entries: [Entry]

    init(from decoder: any Decoder) throws {
        entries = try decoder.container(keyedBy: Field.self).decode([Entry].self, forKey: .records)
    }
}
