internal import Coordinators
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

/// Asks all group and share coordinators for the lowest position in each partition of some topics.
/// Jobs store their positions in groups too.
///
/// Brokers use ListGroups with tagged fields. Each response names the coordinators that it covers,
/// so a missing one, or a broker that ignores the fields, cannot pass for a lack of readers.
final class ReaderCensus {
    typealias Reader = ListGroupsResponse.Reader
    typealias Readers = [TopicPartition: Reader]

    private static let timeout = Duration.seconds(10)

    private let finish: (Shard, Readers?) -> Void
    private var responses: [ListGroupsResponse] = []
    private var remaining: Int

    private init(nodes: Int, finish: @escaping (Shard, Readers?) -> Void) {
        remaining = nodes
        self.finish = finish
    }

    /// - Parameter finish: is called with nil if any coordinator is unavailable.
    static func take(
        of topics: Set<TopicID>, _ shard: Shard, finish: @escaping (Shard, Readers?) -> Void
    ) {
        let coordinators =
            partitions(of: InternalTopic.consumerOffsets, shard)
            + partitions(of: InternalTopic.shareGroupState, shard)
        let nodes = Set(coordinators.map(\.leader))
        guard !nodes.isEmpty else { return finish(shard, [:]) }

        let census = ReaderCensus(nodes: nodes.count, finish: finish)
        var request = ListGroupsRequest()
        request.readersOf = topics.sorted().map(\.uuid)
        for node in nodes.sorted() {
            if node == shard.identity.settings.nodeID {
                askShards(for: topics, shard) { census.received($1, $0) }
            } else {
                shard.peerCalls.ask(
                    node, request, api: .listGroups, version: 5, timeout: timeout, shard
                ) { census.received($1, $0) }
            }
        }
    }

    private static func partitions(of topic: String, _ shard: Shard) -> [PartitionEntry] {
        shard.topics.entry(named: topic)?.partitions ?? []
    }

    private func received(_ response: ListGroupsResponse?, _ shard: Shard) {
        if let response { responses.append(response) }
        remaining -= 1
        guard remaining == 0 else { return }

        let groups = Set(responses.flatMap(\.groupPartitions))
        let shares = Set(responses.flatMap(\.sharePartitions))
        let isComplete =
            groups.count == Self.partitions(of: InternalTopic.consumerOffsets, shard).count
            && shares.count == Self.partitions(of: InternalTopic.shareGroupState, shard).count
        finish(shard, isComplete ? Self.lowest(responses.flatMap(\.readers)) : nil)
    }

    private static func lowest(_ readers: [Reader]) -> Readers {
        let pairs = readers.map {
            (TopicPartition(topic: TopicID($0.topicId), index: $0.partition), $0)
        }
        return Dictionary(pairs) { ($1.offset, $1.groupId) < ($0.offset, $0.groupId) ? $1 : $0 }
    }

    // MARK: The coordinators' side

    /// Serves another broker's request.
    static func handle(_ request: ListGroupsRequest, _ context: RequestContext, _ shard: Shard) {
        guard shard.identity.settings.imitatedRelease == nil,
            shard.allowsSilently(context.caller, .clusterAction, .cluster)
        else { return shard.reply(context.token, ListGroupsResponse()) }

        let token = context.token
        askShards(for: Set(request.readersOf.map { TopicID($0) }), shard) { $0.reply(token, $1) }
    }

    private static func askShards(
        for topics: Set<TopicID>, _ shard: Shard,
        then: @escaping (Shard, ListGroupsResponse) -> Void
    ) {
        let questions = (0..<shard.identity.count).map { ($0, PartitionQuery.readers(of: topics)) }
        shard.queries.ask(Dictionary(uniqueKeysWithValues: questions), shard) { shard, answers in
            var response = ListGroupsResponse()
            for case .readers(let part) in answers {
                response.readers += part.readers
                response.groupPartitions += part.groupPartitions
                response.sharePartitions += part.sharePartitions
            }
            then(shard, response)
        }
    }

    /// What the coordinators of one shard know.
    static func readers(of topics: Set<TopicID>, on shard: Shard) -> ListGroupsResponse {
        var response = ListGroupsResponse()
        var readers: [Reader] = []
        func add(_ group: String, _ topic: TopicID?, _ partition: Int32, _ offset: Int64) {
            guard let topic, topics.contains(topic), offset >= 0 else { return }
            readers.append(
                .with {
                    $0.groupId = group
                    $0.topicId = topic.uuid
                    $0.partition = partition
                    $0.offset = offset
                })
        }

        let names = Set(topics.compactMap(shard.topics.name(of:)))
        // A topic that this broker does not know yet could have readers too.
        guard names.count == topics.count else { return response }

        for (partition, machine) in shard.groupCoordinators.loaded {
            response.groupPartitions.append(partition)
            machine.forEachOffset(in: names) { group, place, offset in
                add(group, shard.topics.id(of: place.topic, place.index), place.index, offset)
            }
        }
        for (partition, machine) in shard.shares.coordinators.loaded {
            response.sharePartitions.append(partition)
            for (key, state) in machine.states {
                add(key.group.text, key.partition.topic, key.partition.index, state.startOffset)
            }
        }
        response.readers = lowest(readers).sorted { $0.key < $1.key }.map(\.value)
        return response
    }
}
