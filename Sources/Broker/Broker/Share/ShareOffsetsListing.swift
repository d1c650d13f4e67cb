internal import Coordinators
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

/// Serves DescribeShareGroupOffsets for one group. The partitions come from the group coordinator,
/// their start offsets from the share coordinators, and their ends from the leaders.
final class ShareOffsetsListing {
    private typealias Group = DescribeShareGroupOffsetsResponse.Group

    private var group = Group()
    private var states: [TopicPartition: ShareStateResult] = [:]
    private var ends: [TopicPartition: Int64] = [:]
    private var awaited = 0
    private let completion: (Shard, Group) -> Void

    private init(completion: @escaping (Shard, Group) -> Void) { self.completion = completion }

    static func handle(
        _ request: DescribeShareGroupOffsetsRequest, _ context: RequestContext, _ shard: Shard
    ) {
        var response = DescribeShareGroupOffsetsResponse()
        guard !request.groups.isEmpty else { return shard.reply(context.token, response) }
        response.groups = request.groups.map { _ in Group() }
        var remaining = request.groups.count
        for (index, asked) in request.groups.enumerated() {
            let listing = ShareOffsetsListing { shard, group in
                response.groups[index] = group
                remaining = remaining - 1
                guard remaining == 0 else { return }
                shard.note(context.token, response.groups.map(\.errorCode))
                shard.reply(context.token, response)
            }
            ShareHandlers.ask(asked.groupId, .partitions, context, shard) {
                listing.start(asked, $1, context, $0)
            }
        }
    }

    private func start(
        _ asked: DescribeShareGroupOffsetsRequest.Group, _ answer: ShareGroupResponse,
        _ context: RequestContext, _ shard: Shard
    ) {
        group.groupId = asked.groupId
        (group.errorCode, group.errorMessage) = answer.error
        guard case .partitions(let known) = answer else { return completion(shard, group) }
        // A topic without Describe is refused if the request names it, and omitted otherwise.
        let topics: [(String, [Int32])] =
            asked.topics?.map { ($0.topicName, $0.partitions) }
            ?? known.byTopic(\.topic).compactMap { id, items in
                guard let name = shard.topics.name(of: id),
                    shard.allowsSilently(context.caller, .describe, .topic(name))
                else { return nil }
                return (name, items.map(\.index))
            }
        var wanted: Set<TopicPartition> = []
        for (name, numbers) in topics {
            let isAllowed = shard.allows(context, .describe, .topic(name))
            let id = (isAllowed ? shard.topics.id(of: name, 0) : nil) ?? TopicID(.zero)
            let code = isAllowed ? 0 : ErrorCode.topicAuthorizationFailed.rawValue
            let partitions = numbers.map { number in
                Group.Topic.Partition.with {
                    ($0.partitionIndex, $0.startOffset, $0.errorCode) = (number, -1, code)
                }
            }
            group.topics.append(
                .with { ($0.topicName, $0.topicId, $0.partitions) = (name, id.uuid, partitions) })
            wanted.formUnion(numbers.map { TopicPartition(topic: id, index: $0) })
        }
        let partitions = known.filter(wanted.contains)
        awaited = 2
        let calls = partitions.map { ShareStateCall(.summarize, ShareKey(asked.groupId, $0)) }
        shard.shares.state.send(all: calls, shard) { [self] shard, results in
            states = Dictionary(uniqueKeysWithValues: zip(partitions, results))
            received(shard)
        }
        LeaderOffsets.find(.latest, of: partitions, shard) { [self] shard, found in
            ends = found
            received(shard)
        }
    }

    private func received(_ shard: Shard) {
        awaited -= 1
        guard awaited == 0 else { return }
        for (place, topic) in group.topics.enumerated() {
            group.topics[place].partitions = topic.partitions.map { entry in
                let id = TopicPartition(topic: TopicID(topic.topicId), index: entry.partitionIndex)
                guard let result = states[id] else { return entry }
                var entry = entry
                entry.errorCode = result.code.rawValue
                guard result.code == .none else { return entry }
                let state = result.state
                entry.startOffset = state.startOffset
                entry.leaderEpoch = state.leaderEpoch
                if let end = ends[id], state.startOffset >= 0, state.finishedCount >= 0 {
                    entry.lag = max(
                        0, max(0, end &- state.startOffset) - Int64(state.finishedCount))
                }
                return entry
            }
        }
        completion(shard, group)
    }
}
