internal import BrokerProtocol
internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol

/// Serves AlterShareGroupOffsets and DeleteShareGroupOffsets.
enum ShareOffsetChanges {
    static func alter(
        _ request: AlterShareGroupOffsetsRequest, _ context: RequestContext, _ shard: Shard
    ) {
        let ids = request.topics.map { shard.topics.id(of: $0.topicName, 0) ?? TopicID(.zero) }
        var offsets: [TopicPartition: Int64] = [:]
        for (topic, id) in zip(request.topics, ids) {
            for partition in topic.partitions {
                let key = TopicPartition(topic: id, index: partition.partitionIndex)
                if shard.topics.entry(of: key) != nil { offsets[key] = partition.startOffset }
            }
        }
        ShareHandlers.ask(request.groupId, .alterOffsets(offsets), context, shard) {
            shard, answer in
            var response = AlterShareGroupOffsetsResponse()
            (response.errorCode, response.errorMessage) = answer.error
            if case .changed(let codes) = answer {
                response.responses = zip(request.topics, ids).map { topic, id in
                    .init(topic, id: id.uuid) {
                        codes[TopicPartition(topic: id, index: $0)] ?? .unknownTopicOrPartition
                    }
                }
            }
            shard.answer(response, response.errorCode, context)
        }
    }

    static func delete(
        _ request: DeleteShareGroupOffsetsRequest, _ context: RequestContext, _ shard: Shard
    ) {
        let ids = request.topics.map { shard.topics.id(of: $0.topicName, 0) }
        ShareHandlers.ask(request.groupId, .deleteOffsets(ids.compactMap { $0 }), context, shard) {
            shard, answer in
            var response = DeleteShareGroupOffsetsResponse()
            (response.errorCode, response.errorMessage) = answer.error
            if case .changed(let results) = answer {
                let codes = Dictionary(results.map { ($0.topic, $1.rawValue) }) {
                    $0 == 0 ? $1 : $0
                }
                response.responses = zip(request.topics, ids).map { topic, id in
                    var entry = DeleteShareGroupOffsetsResponse.Response()
                    entry.topicName = topic.topicName
                    if let id, let code = codes[id] {
                        entry.topicId = id.uuid
                        entry.errorCode = code
                    } else {
                        entry.errorCode = ErrorCode.unknownTopicOrPartition.rawValue
                        entry.errorMessage = "The group has no offsets for this topic."
                    }
                    return entry
                }
            }
            shard.answer(response, response.errorCode, context)
        }
    }
}

extension AlterShareGroupOffsetsResponse.Response {
    init(_ topic: AlterShareGroupOffsetsRequest.Topic, id: Uuid, code: (Int32) -> ErrorCode) {
        self.init()
        topicName = topic.topicName
        topicId = id
        partitions = topic.partitions.map(\.partitionIndex).map { index in
            .with { ($0.partitionIndex, $0.errorCode) = (index, code(index).rawValue) }
        }
    }
}
