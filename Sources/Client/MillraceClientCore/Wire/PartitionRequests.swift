internal import MillraceBase
package import MillraceProtocol

/// Partitions as requests have them: below their topics.
package enum PartitionList {
    /// Each topic once; topics and partitions come out in order.
    package static func byTopic<Item>(
        _ items: [(NamedPartition, Item)]
    ) -> [(topic: String, partitions: [(index: Int32, item: Item)])] {
        inTurn(items.sorted { $0.0 < $1.0 })
    }

    /// In the order of `items`: a topic comes again behind another one, or its first partition
    /// would draw all of them before that.
    package static func inTurn<Item>(
        _ items: [(NamedPartition, Item)]
    ) -> [(topic: String, partitions: [(index: Int32, item: Item)])] {
        var topics: [(topic: String, partitions: [(index: Int32, item: Item)])] = []
        for (partition, item) in items {
            if topics.last?.topic != partition.topic { topics.append((partition.topic, [])) }
            topics[topics.count - 1].partitions.append((partition.index, item))
        }
        return topics
    }
}

extension FetchResponse {
    /// The same with the names of its topics, of which it may have the ids alone.
    func named(as request: FetchRequest) -> FetchResponse {
        var response = self
        for index in response.responses.indices where response.responses[index].topicId != .zero {
            let id = response.responses[index].topicId
            let asked = request.topics.first { $0.topicId == id }
            response.responses[index].topic = asked?.topic ?? ""
        }
        return response
    }
}

extension ListOffsetsRequest {
    /// Asks a leader for places in its partitions.
    package init(
        _ wanted: [(NamedPartition, StartPosition)], isolation: IsolationLevel = .readUncommitted
    ) {
        self.init()
        replicaId = -1
        isolationLevel = isolation.rawValue
        timeoutMs = 30_000
        topics = PartitionList.byTopic(wanted).map { name, partitions in
            var topic = Topic()
            topic.name = name
            topic.partitions = partitions.map { index, start in
                var partition = Topic.Partition()
                partition.partitionIndex = index
                partition.timestamp = start.timestamp
                return partition
            }
            return topic
        }
    }
}

extension OffsetCommitRequest {
    /// Commits for a group; a member adds who it is.
    package init(of group: String, _ offsets: [NamedPartition: CommittedOffset]) {
        self.init()
        groupId = group
        topics = PartitionList.byTopic(offsets.map { ($0.key, $0.value) }).map { name, partitions in
            var topic = Topic()
            topic.name = name
            topic.partitions = partitions.map { index, committed in
                var partition = Topic.Partition()
                partition.partitionIndex = index
                partition.committedOffset = committed.offset.rawValue
                partition.committedLeaderEpoch = committed.leaderEpoch.rawValue
                partition.committedMetadata = committed.metadata
                return partition
            }
            return topic
        }
    }
}
