internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords

/// Answers TxnOffsetCommit: offsets of a group that count once the producer's transaction is
/// committed (KIP-98, KIP-447).
enum TransactionOffsets {
    static func handle(
        _ request: TxnOffsetCommitRequest, _ context: RequestContext, _ shard: Shard
    ) {
        let topics = shard.topics
        var response = TxnOffsetCommitResponse()
        var places: [(topic: Int, partition: Int)] = []
        var known = OffsetCommitRequest()
        known.groupId = request.groupId
        known.generationIdOrMemberEpoch = request.generationId
        (known.memberId, known.groupInstanceId) = (request.memberId, request.groupInstanceId)
        for topic in request.topics {
            let index = topics.index(name: topic.name)
            var kept = OffsetCommitRequest.Topic()
            kept.name = topic.name
            kept.topicId = index.flatMap { topics[$0]?.id.uuid } ?? .zero
            var answer = TxnOffsetCommitResponse.Topic()
            answer.name = topic.name
            for partition in topic.partitions {
                var place = TxnOffsetCommitResponse.Topic.Partition()
                place.partitionIndex = partition.partitionIndex
                if index.flatMap({ topics.partition($0, partition.partitionIndex) }) == nil {
                    place.errorCode = ErrorCode.unknownTopicOrPartition.rawValue
                } else if request.groupId.isEmpty {
                    place.errorCode = ErrorCode.invalidGroupId.rawValue
                } else {
                    places.append((response.topics.count, answer.partitions.count))
                    kept.partitions.append(OffsetCommitRequest.Topic.Partition(partition))
                }
                answer.partitions.append(place)
            }
            response.topics.append(answer)
            if !kept.partitions.isEmpty { known.topics.append(kept) }
        }
        guard !places.isEmpty else { return shard.answer(response, 0, context) }
        let commit = TransactionCommit(
            id: request.transactionalId, joins: context.version >= 5,
            producer: BatchProducer(
                id: request.producerId, epoch: request.producerEpoch, baseSequence: -1))
        let asked = GroupRequest.commitInTransaction(known, commit)
        shard.groups.ask([(request.groupId, asked)], context, shard) { shard, answers in
            let codes = OffsetHandlers.codes(answers.first, count: places.count).map {
                Self.told($0, context.version)
            }
            for (place, code) in zip(places, codes) {
                response.topics[place.topic].partitions[place.partition].errorCode = code.rawValue
            }
            let worst = codes.first { $0 != .none } ?? .none
            shard.answer(response, worst.rawValue, context)
        }
    }

    /// Before version 4 clients do not know that they can abort the transaction and go on
    /// (KIP-890).
    private static func told(_ code: ErrorCode, _ version: Int16) -> ErrorCode {
        code == .transactionAbortable && version < 4 ? .invalidTxnState : code
    }
}

extension OffsetCommitRequest.Topic.Partition {
    fileprivate init(_ partition: TxnOffsetCommitRequest.Topic.Partition) {
        self.init()
        (partitionIndex, committedOffset) = (partition.partitionIndex, partition.committedOffset)
        committedLeaderEpoch = partition.committedLeaderEpoch
        committedMetadata = partition.committedMetadata
    }
}

extension CoordinatorRequests<GroupCoordinator> {
    /// A request for this shard's coordinators. What belongs to a transaction waits until that has
    /// the coordinator's partition.
    func coordinate(_ call: CoordinatorCall<GroupCoordinator>, _ shard: Shard) {
        guard case .commitInTransaction(let request, let commit) = call.request.request,
            let partition = call.partition,
            let id = shard.topics.entry(named: InternalTopic.consumerOffsets)?.id
        else { return shard.groupCoordinators.coordinate(call, shard) }
        let claim = TransactionClaim(
            id: commit.id, producerID: commit.producer.id, producerEpoch: commit.producer.epoch,
            joins: commit.joins)
        let bytes = request.topics.reduce(0) { $0 + $1.partitions.count * 100 }
        shard.admissions.admit(
            claim, to: TopicPartition(topic: id, index: partition), bytes: bytes, shard
        ) { shard, code in
            guard code != .none else { return shard.groupCoordinators.coordinate(call, shard) }
            let isBusy = code == .notEnoughReplicas
            shard.groupCoordinators.refuse(call, isBusy ? .coordinatorNotAvailable : code, shard)
        }
    }
}
