internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceRecords
internal import SparkWire

/// What differs between the producers of queries.
struct ProducerOptions: Hashable {
    private static let codecKey = "kafka.compression.type"
    private static let clientIDKey = "kafka.client.id"
    private static let partitionerKey = "kafka.partitioner.class"
    private static let ignoresKeysKey = "kafka.partitioner.ignore.keys"
    static let keys: Set = [codecKey, clientIDKey, partitionerKey, ignoresKeysKey]

    /// For a transaction without a Kafka sink.
    static let ofState = ProducerOptions(batchBytes: 512 << 10)

    /// The topic must accept a batch of this size.
    var batchBytes = ProducerSettings().batchBytes
    var codec = CompressionCodec.none
    var clientID: String?
    /// Whether records go to the partitions in turn, whatever their keys.
    var isRoundRobin = false

    var settings: ProducerSettings {
        var settings = ProducerSettings.forQuery(batchBytes: batchBytes)
        settings.codec = codec
        return settings
    }

    func connection(to cluster: SparkCluster) throws -> ClientSettings {
        var connection = try cluster.connect().settings
        if let clientID { connection.clientID = clientID }
        return connection
    }
}

extension ProducerOptions {
    /// - Parameter options: Those of a Kafka sink, with keys in lower case.
    init(ofSink options: [String: String]) throws(SparkError) {
        self.init()

        let name = options[Self.codecKey]?.trimmed ?? "none"
        guard let codec = CompressionCodec(name: name.lowercased()) else {
            throw SparkError(
                .illegalArgument,
                "\(Self.codecKey) must be none, gzip, snappy, lz4 or zstd, not '\(name)'")
        }
        self.codec = codec

        clientID = options[Self.clientIDKey]?.trimmed
        guard (clientID?.utf8.count ?? 0) <= Int16.max else {
            throw SparkError(.illegalArgument, "\(Self.clientIDKey) must be shorter than 32 KiB")
        }

        let partitioner = options[Self.partitionerKey]?.trimmed ?? ""
        switch partitioner.trimmingPrefix("org.apache.kafka.clients.producer.") {
        case "": isRoundRobin = options[Self.ignoresKeysKey]?.trimmed.lowercased() == "true"
        case "internals.DefaultPartitioner": break
        case "RoundRobinPartitioner", "UniformStickyPartitioner": isRoundRobin = true
        default:
            throw .unsupported(
                "\(Self.partitionerKey)=\(partitioner)",
                instead: "remove it, and compute each row's partition in the column partition")
        }
    }
}
