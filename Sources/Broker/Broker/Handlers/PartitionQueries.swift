package import MillraceBase
package import MillraceProtocol
internal import Replication
package import Storage

/// Questions about partitions for the shard that has them: several partitions a message.
package enum PartitionQuery: Sendable {
    case listOffsets([OffsetQuestion])
    case logEnds([LogEndQuestion])
    case epochEnds([EpochQuestion])
    case producers([ProducersQuestion])
    /// Stable batches of `_schemas`.
    case schemas(from: Offset)
    /// Answered when they are committed.
    case writeMarkers([MarkerQuestion])
    /// Answered when the followers have deleted them too, at the latest at that time.
    case deleteRecords([DeletionQuestion], until: Instant)
    /// All partitions of the shard, by topic; nil: of all topics.
    case sizes(topics: [String: Set<Int32>]?)
    /// The readers of these topics that the shard's coordinators know.
    case readers(of: Set<TopicID>)
}

/// ListOffsets for one partition.
package struct OffsetQuestion: Sendable {
    package var index: Int
    package var topic: TopicID
    package var partition: Int32
    package var timestamp: Int64
    /// read_committed: the log ends where the first open transaction begins.
    package var isCommittedOnly: Bool
    package var currentLeaderEpoch: Int32
    /// How long the client waits, if its request says so.
    package var timeout: Duration?

    func reader(of partition: Partition) -> LogReader {
        isCommittedOnly || partition.log.config.isCommittedOnly ? .committedOnly : .consumer
    }
}

/// Where a replica's log ends, led or followed; with the place of the answer in a response.
package struct LogEndQuestion: Sendable {
    package var topic: Int
    package var place: Int
    package var partition: TopicPartition
}

/// OffsetForLeaderEpoch for one partition.
package struct EpochQuestion: Sendable {
    package var index: Int
    package var topic: TopicID
    package var partition: Int32
    package var epoch: Int32
    package var currentLeaderEpoch: Int32
    package var isFromBroker: Bool

    var id: TopicPartition { TopicPartition(topic: topic, index: partition) }
}

/// DescribeProducers for one partition.
package struct ProducersQuestion: Sendable {
    package var index: Int
    package var topic: TopicID
    package var partition: Int32
}

/// DeleteRecords for one partition.
package struct DeletionQuestion: Sendable {
    package var index: Int
    package var topic: TopicID
    package var partition: Int32
    /// −1: the high watermark.
    package var offset: Int64
}

/// Answers to a `PartitionQuery`, each with the index of its question.
package enum PartitionAnswer: Sendable {
    case offsets([(index: Int, errorCode: Int16, timestamp: Int64, offset: Int64, epoch: Int32)])
    /// Without those of which there is no log here.
    case logEnds([(question: LogEndQuestion, epoch: LeaderEpoch, end: Offset)])
    case epochEnds([(index: Int, errorCode: Int16, epoch: Int32, end: Int64)])
    case producers([(index: Int, Result<[ProducerDescription], ErrorCode>)])
    case schemas(Result<[UInt8], ErrorCode>)
    case markers([(index: Int, errorCode: ErrorCode)])
    case deletions([(index: Int, errorCode: Int16, lowWatermark: Int64)])
    case sizes([(topic: String, partition: Int32, bytes: Int64)])
    case readers(ListGroupsResponse)
}

/// Questions about partitions: those of this shard's requests, which wait for their answers, and
/// others' about the partitions that it has.
final class PartitionQueries {
    /// One request: what finishes it once all answers are here.
    private struct Waiting {
        var remaining: Int
        var answers: [PartitionAnswer] = []
        let finish: (Shard, [PartitionAnswer]) -> Void
    }

    private var waiting: [UInt64: Waiting] = [:]

    /// Puts questions to shards and calls `finish` when all have answered.
    func ask(
        _ questions: [Int: PartitionQuery], _ shard: Shard,
        finish: @escaping (Shard, [PartitionAnswer]) -> Void
    ) {
        guard !questions.isEmpty else { return finish(shard, []) }
        let id = shard.newOperation()
        waiting[id] = Waiting(remaining: questions.count, finish: finish)
        for (owner, question) in questions.sorted(by: { $0.key < $1.key }) {
            shard.post(owner, .query(question, from: shard.identity.index, operation: id))
        }
    }

    /// A shard has answered.
    func answered(_ id: UInt64, _ answer: PartitionAnswer, _ shard: Shard) {
        guard var operation = waiting.removeValue(forKey: id) else { return }
        operation.answers.append(answer)
        operation.remaining -= 1
        if operation.remaining == 0 {
            operation.finish(shard, operation.answers)
        } else {
            waiting[id] = operation
        }
    }

    /// Answers a shard what it asks about partitions of this one.
    func answer(
        _ query: PartitionQuery, from origin: Int, operation: UInt64, _ shard: Shard
    ) {
        let answer: PartitionAnswer
        switch query {
        case .listOffsets(let questions):
            let local = questions.map { listOffset($0, shard) }
            if let tiering = shard.tiering {
                return tiering.offsets.complete(local, to: questions, shard) {
                    $0.post(origin, .answer(operation: operation, .offsets($1)))
                }
            }
            answer = .offsets(local)
        case .logEnds(let questions):
            answer = .logEnds(
                questions.compactMap { question in
                    shard.replica(question.partition).map {
                        let found = $0.wholeEnd
                        return (question, found.epoch, found.end)
                    }
                })
        case .epochEnds(let questions):
            return epochEnds(questions, shard) {
                $0.post(origin, .answer(operation: operation, $1))
            }
        case .producers(let questions):
            answer = .producers(questions.map { ($0.index, producers($0, shard)) })
        case .schemas(let offset): answer = .schemas(SchemaTopic.read(from: offset, shard))
        case .writeMarkers(let questions):
            return shard.markers.append(questions, for: (origin, operation), shard)
        case .deleteRecords(let questions, let deadline):
            return shard.deletions.begin(
                questions, until: deadline, for: (origin, operation), shard)
        case .sizes(let topics): answer = .sizes(sizes(topics, shard))
        case .readers(let topics): answer = .readers(ReaderCensus.readers(of: topics, on: shard))
        }
        shard.post(origin, .answer(operation: operation, answer))
    }

    /// The partition, if this shard has it and the epoch is right.
    private func partition(
        _ topic: TopicID, _ index: Int32, epoch: Int32, _ shard: Shard
    ) -> Result<Partition, ErrorCode> {
        guard let entry = shard.topics.entry(of: TopicPartition(topic: topic, index: index)) else {
            return .failure(.unknownTopicOrPartition)
        }
        if let code = entry.refusal(ofEpoch: epoch) { return .failure(code) }
        guard let slot = entry.slot, let partition = shard.replicas[slot], partition.isLeader else {
            return .failure(.notLeaderOrFollower)
        }
        if let code = partition.leaderEpoch.refusal(of: epoch) { return .failure(code) }
        return .success(partition)
    }

    private func producers(
        _ question: ProducersQuestion, _ shard: Shard
    ) -> Result<[ProducerDescription], ErrorCode> {
        let id = TopicPartition(topic: question.topic, index: question.partition)
        guard let replica = shard.replica(id) else { return .failure(.notLeaderOrFollower) }
        return .success(replica.producers)
    }

    private func listOffset(
        _ question: OffsetQuestion, _ shard: Shard
    ) -> (index: Int, errorCode: Int16, timestamp: Int64, offset: Int64, epoch: Int32) {
        switch partition(
            question.topic, question.partition, epoch: question.currentLeaderEpoch, shard)
        {
        case .failure(let code): return (question.index, code.rawValue, -1, -1, -1)
        case .success(let partition):
            do throws(StorageError) {
                let (timestamp, offset, epoch) = try Self.offset(
                    question.timestamp, partition, for: question.reader(of: partition))
                // What the last leader told may lie beyond what is known yet (KIP-207).
                let isAtEnd = question.timestamp == -1 || question.timestamp >= 0 && offset < 0
                guard partition.isProved || !isAtEnd else {
                    return (question.index, ErrorCode.offsetNotAvailable.rawValue, -1, -1, -1)
                }
                return (question.index, 0, timestamp, offset, epoch)
            } catch {
                shard.replicas.note(error)
                return (question.index, error.errorCode.rawValue, -1, -1, -1)
            }
        }
    }

    /// Offset and time for a timestamp or one of ListOffsets' special values.
    private static func offset(
        _ timestamp: Int64, _ partition: Partition, for reader: LogReader
    ) throws(StorageError) -> (timestamp: Int64, offset: Int64, epoch: Int32) {
        let latest = partition.leaderEpoch.rawValue
        switch timestamp {
        case -1: return (-1, partition.end(for: reader).rawValue, latest)
        case -2, -4:
            let epoch = partition.epoch(at: partition.startOffset)?.rawValue ?? latest
            return (-1, partition.startOffset.rawValue, epoch)
        case -5, -6: return (-1, -1, -1)  // `RemoteOffsets` handles tiered partitions.
        case -3:
            guard let found = try partition.offsetOfMaxTimestamp() else { return (-1, -1, -1) }
            return (found.timestamp.rawValue, found.offset.rawValue, found.leaderEpoch.rawValue)
        default:
            guard
                let found = try partition.offset(forTimestamp: Timestamp(timestamp), for: reader)
            else { return (-1, -1, -1) }
            return (found.timestamp.rawValue, found.offset.rawValue, found.leaderEpoch.rawValue)
        }
    }

    /// A consumer resets its position if its epoch is unknown, as it is to a replaced leader.
    private func epochEnds(
        _ questions: [EpochQuestion], _ shard: Shard,
        then: @escaping (Shard, PartitionAnswer) -> Void
    ) {
        let ends = questions.map { epochEnd($0, shard) }
        let unknown = ends.indices.filter {
            ends[$0].errorCode == 0 && ends[$0].end < 0 && !questions[$0].isFromBroker
        }
        shard.leadershipProofs.confirm(all: unknown.map { questions[$0].id }, shard) {
            shard, unconfirmed in
            var ends = ends
            for index in unknown where unconfirmed.contains(questions[index].id) {
                ends[index].errorCode = ErrorCode.notLeaderOrFollower.rawValue
            }
            then(shard, .epochEnds(ends))
        }
    }

    private func epochEnd(
        _ question: EpochQuestion, _ shard: Shard
    ) -> (index: Int, errorCode: Int16, epoch: Int32, end: Int64) {
        // A former replica must not confirm a replaced leader either.
        if question.isFromBroker, let known = shard.topics.entry(of: question.id)?.leaderEpoch,
            known.refusal(of: question.currentLeaderEpoch) == .fencedLeaderEpoch
        {
            return (question.index, ErrorCode.fencedLeaderEpoch.rawValue, -1, -1)
        }
        switch partition(
            question.topic, question.partition, epoch: question.currentLeaderEpoch, shard)
        {
        case .failure(let code): return (question.index, code.rawValue, -1, -1)
        case .success(let partition):
            let (epoch, end) = partition.end(of: LeaderEpoch(question.epoch))
            return (question.index, 0, epoch.rawValue, end.rawValue)
        }
    }

    private func sizes(
        _ wanted: [String: Set<Int32>]?, _ shard: Shard
    ) -> [(topic: String, partition: Int32, bytes: Int64)] {
        let topics = shard.topics
        var found: [(topic: String, partition: Int32, bytes: Int64)] = []
        for name in topics.names {
            guard let index = topics.index(name: name), let entry = topics[index] else { continue }
            let chosen = wanted.map { $0[name] ?? [] }
            for (number, place) in entry.partitions.enumerated() {
                guard let slot = place.slot, let partition = shard.replicas[slot] else { continue }
                if let chosen, !chosen.contains(Int32(number)) { continue }
                found.append((name, Int32(number), partition.byteCount))
            }
        }
        return found
    }
}
