internal import MillraceBase
internal import MillraceProtocol

// A client that asked the wrong node is told with the refusal where the leader is, so that it need
// not ask for metadata first (KIP-951).

extension ProduceResponse {
    /// From version 10 on.
    mutating func tellLeaders(_ token: ReplyToken, _ shard: Shard) {
        var hints = LeaderHints(shard)
        for topic in responses.indices {
            let (name, id) = (responses[topic].name, TopicID(responses[topic].topicId))
            for place in responses[topic].partitionResponses.indices {
                let partition = responses[topic].partitionResponses[place]
                guard LeaderHints.belong(to: partition.errorCode),
                    let entry = hints.leader(
                        of: partition.index, in: token.version >= 13 ? .id(id) : .name(name))
                else { continue }
                responses[topic].partitionResponses[place].currentLeader.leaderId =
                    entry.leader.rawValue
                responses[topic].partitionResponses[place].currentLeader.leaderEpoch =
                    entry.leaderEpoch.rawValue
            }
        }
        nodeEndpoints = hints.brokers(seenBy: token.connection).map { broker in
            var endpoint = NodeEndpoint()
            (endpoint.nodeId, endpoint.host) = (broker.id.rawValue, broker.host)
            (endpoint.port, endpoint.rack) = (broker.port, broker.rack)
            return endpoint
        }
    }
}

extension FetchResponse {
    /// From version 16 on.
    mutating func tellLeaders(_ token: ReplyToken, _ shard: Shard) {
        var hints = LeaderHints(shard)
        for topic in responses.indices {
            let id = TopicID(responses[topic].topicId)
            for place in responses[topic].partitions.indices {
                let partition = responses[topic].partitions[place]
                guard LeaderHints.belong(to: partition.errorCode),
                    let entry = hints.leader(of: partition.partitionIndex, in: .id(id))
                else { continue }
                responses[topic].partitions[place].currentLeader.leaderId = entry.leader.rawValue
                responses[topic].partitions[place].currentLeader.leaderEpoch =
                    entry.leaderEpoch.rawValue
            }
        }
        nodeEndpoints = hints.brokers(seenBy: token.connection).map { broker in
            var endpoint = NodeEndpoint()
            (endpoint.nodeId, endpoint.host) = (broker.id.rawValue, broker.host)
            (endpoint.port, endpoint.rack) = (broker.port, broker.rack)
            return endpoint
        }
    }
}

/// The leaders that one answer names.
struct LeaderHints {
    /// A topic as requests name it.
    enum Topic {
        case name(String)
        case id(TopicID)
    }

    private let shard: Shard
    private var leaders: Set<NodeID> = []

    init(_ shard: Shard) { self.shard = shard }

    /// Whether an error says that another node leads, or another epoch.
    static func belong(to errorCode: Int16) -> Bool {
        errorCode == ErrorCode.notLeaderOrFollower.rawValue
            || errorCode == ErrorCode.fencedLeaderEpoch.rawValue
    }

    /// Looks up who leads a partition, and notes it.
    mutating func leader(of partition: Int32, in topic: Topic) -> PartitionEntry? {
        let index =
            switch topic {
            case .name(let name): shard.topics.index(name: name)
            case .id(let id): shard.topics.index(id: id)
            }
        guard let entry = index.flatMap({ shard.topics.partition($0, partition) }) else {
            return nil
        }
        leaders.insert(entry.leader)
        return entry
    }

    /// The noted leaders that are alive, with their addresses on the connection's listener.
    func brokers(seenBy connection: ConnectionKey) -> [SeenBroker] {
        guard !leaders.isEmpty, let view = shard.view else { return [] }
        return view.seen(through: shard.listener(of: connection)).brokers()
            .filter { leaders.contains($0.id) && !$0.isFenced }
    }
}
