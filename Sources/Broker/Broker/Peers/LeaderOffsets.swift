internal import MillraceBase
internal import MillraceProtocol
internal import Settings

/// Requests the first or last offsets of partitions from their leaders, on any broker.
final class LeaderOffsets {
    /// The timestamps of ListOffsets.
    enum Position: Int64 {
        case latest = -1
        case earliest = -2
    }

    /// A leader that takes longer leaves its offsets unknown.
    private static let timeout = Duration.seconds(3)

    private let position: Position
    private let completion: (Shard, [TopicPartition: Int64]) -> Void
    private var found: [TopicPartition: Int64] = [:]
    private var awaited: Int

    private init(
        _ position: Position, leaders: Int,
        completion: @escaping (Shard, [TopicPartition: Int64]) -> Void
    ) {
        self.position = position
        self.completion = completion
        awaited = leaders
    }

    /// - Parameter completion: gets the offsets that are known.
    static func find(
        _ position: Position, of partitions: [TopicPartition], _ shard: Shard,
        completion: @escaping (Shard, [TopicPartition: Int64]) -> Void
    ) {
        let leaders = Dictionary(grouping: partitions) {
            shard.topics.entry(of: $0)?.leader ?? .none
        }
        guard !leaders.isEmpty else { return completion(shard, [:]) }

        let lookup = LeaderOffsets(position, leaders: leaders.count, completion: completion)
        for (leader, led) in leaders.sorted(by: { $0.key < $1.key }) {
            if leader == shard.identity.settings.nodeID {
                lookup.findLocal(led, shard)
            } else {
                lookup.find(led, on: leader, shard)
            }
        }
    }

    private func findLocal(_ partitions: [TopicPartition], _ shard: Shard) {
        var questions: [Int: [OffsetQuestion]] = [:]
        for (index, id) in partitions.enumerated() {
            questions[shard.topics.entry(of: id)?.shard ?? 0, default: []].append(
                OffsetQuestion(
                    index: index, topic: id.topic, partition: id.index,
                    timestamp: position.rawValue, isCommittedOnly: false, currentLeaderEpoch: -1))
        }
        shard.queries.ask(questions.mapValues { .listOffsets($0) }, shard) {
            [self] shard, answers in
            for case .offsets(let offsets) in answers {
                for entry in offsets where entry.errorCode == 0 {
                    found[partitions[entry.index]] = entry.offset
                }
            }
            received(shard)
        }
    }

    private func find(_ partitions: [TopicPartition], on leader: NodeID, _ shard: Shard) {
        var request = ListOffsetsRequest()
        request.replicaId = -1
        request.topics = partitions.byTopic(\.topic).map { id, items in
            var topic = ListOffsetsRequest.Topic()
            topic.name = shard.topics.name(of: id) ?? ""
            topic.partitions = items.map { item in
                .with {
                    $0.partitionIndex = item.index
                    $0.timestamp = position.rawValue
                }
            }
            return topic
        }
        shard.peerCalls.ask(
            leader, request, api: .listOffsets, version: 7, timeout: Self.timeout, shard
        ) { [self] (shard, response: ListOffsetsResponse?) in
            for topic in response?.topics ?? [] {
                guard let id = shard.topics.id(of: topic.name, 0) else { continue }
                for entry in topic.partitions where entry.errorCode == 0 {
                    found[TopicPartition(topic: id, index: entry.partitionIndex)] = entry.offset
                }
            }
            received(shard)
        }
    }

    private func received(_ shard: Shard) {
        awaited -= 1
        if awaited == 0 { completion(shard, found) }
    }
}
