internal import MillraceClient

/// The requests with which the registry creates and reads `_schemas`.
struct SchemaTopic {
    static let name = "_schemas"
    /// Room for the largest request, with its schema escaped once more.
    static let recordBytesMax = 8 << 20
    private static let partition = NamedPartition(name, 0)

    /// Changes if the topic is deleted and created again.
    let id: Uuid
    private let reader: PartitionReader

    /// Finds the current leader.
    init(_ admin: Admin) async throws(ClientError) {
        let topics = try await admin.describeTopics([Self.name])
        guard let topic = topics.first else { throw .malformed("metadata omits \(Self.name)") }
        try Self.check(topic.errorCode)
        id = topic.topicId
        reader = PartitionReader(admin, topics: topics, timeout: .seconds(5))
    }

    /// Creates the topic if it is missing, and refuses one that would lose or reorder schemas.
    static func prepare(_ admin: Admin) async throws(ClientError) {
        for topic in try await admin.describeTopics([name]) {
            if topic.errorCode == ErrorCode.unknownTopicOrPartition.rawValue {
                return try await create(admin)
            }
            try check(topic.errorCode)
            guard topic.partitions.count == 1 else {
                throw .settings("\(name) has \(topic.partitions.count) partitions; it requires 1")
            }
        }
        let configs = try await admin.describeConfigs(of: .topic(name))
        guard configs.contains(where: { $0.name == "cleanup.policy" && $0.value == "compact" })
        else { throw .settings("retention would delete schemas; set cleanup.policy=compact") }
    }

    private static func create(_ admin: Admin) async throws(ClientError) {
        var topic = NewTopic(name, partitions: 1)
        topic.configs = [
            ("cleanup.policy", "compact"), ("max.message.bytes", "\(recordBytesMax)"),
            ("message.timestamp.type", "LogAppendTime"), ("flush.messages", "1"),
            ("unclean.leader.election.enable", "false"),
        ]
        if try await admin.describeCluster().brokers.count >= 3 {
            topic.replicationFactor = 3
            topic.configs.append(("min.insync.replicas", "2"))
        }
        try await admin.createTopic(topic)
    }

    private static func check(_ code: Int16) throws(ClientError) {
        if code != 0 { throw .refused(ErrorCode(rawValue: code), "topic \(name)") }
    }

    func offset(at position: StartPosition) async throws(ClientError) -> Int64 {
        let found = await reader.offsets([Self.partition], at: position, isolation: .readCommitted)
        return try (found[Self.partition] ?? .failure(.closed)).get()
    }

    /// Returns the next committed records, or nil if none arrive within half a second.
    func read(from offset: Int64) async throws(ClientError) -> DecodedRecords? {
        let extent = PartitionReader.Extent(offset: offset, bytes: 1 << 20)
        let found = await reader.fetch([Self.partition: extent], isolation: .readCommitted)
        guard case .records(let fetched) = try found[Self.partition]?.get() else { return nil }
        let decoded = RecordDecoder.records(of: fetched, contexts: CodecContexts())
        if let error = decoded.error { throw error }
        return decoded
    }
}
