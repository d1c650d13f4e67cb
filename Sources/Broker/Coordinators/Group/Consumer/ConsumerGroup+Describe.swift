internal import MillraceBase
internal import MillraceProtocol

// The ConsumerGroupDescribe response.
extension ConsumerGroup {
    private typealias Described = ConsumerGroupDescribeResponse.Group

    func described(_ context: ConsumerGroupContext) -> ConsumerGroupDescribeResponse.Group {
        var group = Described()
        (group.groupId, group.groupState) = (id, state.rawValue)
        (group.groupEpoch, group.assignmentEpoch) = (epoch, assignmentEpoch)
        group.assignorName = assignor(context.settings).rawValue
        group.members = sortedMembers.map { Self.described($0, context.environment) }
        return group
    }

    private static func described(
        _ member: ConsumerMember, _ environment: any GroupEnvironment
    ) -> Described.Member {
        let metadata = member.metadata
        var result = Described.Member()
        (result.memberId, result.memberEpoch) = (member.id, member.current.epoch)
        (result.instanceId, result.rackId) = (metadata.instanceID, metadata.rackID)
        (result.clientId, result.clientHost) = (metadata.client.id, metadata.client.host)
        result.subscribedTopicNames = metadata.topicNames
        result.subscribedTopicRegex = metadata.regex?.text ?? ""
        result.memberType = member.isClassic ? 0 : 1
        result.assignment.topicPartitions = member.current.held.partitions.named(environment).map {
            var topic = Described.Member.Assignment.TopicPartition()
            (topic.topicId, topic.topicName, topic.partitions) = (
                $0.id.uuid, $0.name, $0.partitions
            )
            return topic
        }
        result.targetAssignment.topicPartitions = member.target.named(environment).map {
            var topic = Described.Member.TargetAssignment.TopicPartition()
            (topic.topicId, topic.topicName, topic.partitions) = (
                $0.id.uuid, $0.name, $0.partitions
            )
            return topic
        }
        return result
    }
}

extension TopicPartitions {
    /// The topics that still exist, in the order of their names.
    func named(
        _ environment: any GroupEnvironment
    ) -> [(id: TopicID, name: String, partitions: [Int32])] {
        compactMap { id, partitions in
            environment.name(of: id).map { (id: id, name: $0, partitions: partitions) }
        }.sorted { $0.name < $1.name }
    }
}
