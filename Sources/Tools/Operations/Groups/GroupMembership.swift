internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

extension ClusterOperations {
    /// The state and members of a group of any type, without offsets; nil if it does not exist.
    func membership(of name: String) async throws(OperationError) -> GroupState? {
        try await request("group \(name)") { () async throws(ClientError) -> GroupState? in
            if let group = try await admin.describeGroup(name) { return GroupState(name, group) }
            if let group = try await admin.describeConsumerGroup(name) {
                return GroupState(name, group)
            }
            return try await admin.describeShareGroup(name).map { GroupState(name, $0) }
        }
    }
}

extension GroupState {
    fileprivate init(_ name: String, _ group: ShareGroupDescribeResponse.Group) {
        let members = group.members.map { member in
            let partitions = member.assignment.topicPartitions.flatMap { topic in
                topic.partitions.map { NamedPartition(topic.topicName, $0) }
            }
            return Member(
                id: member.memberId, client: member.clientId, host: member.clientHost,
                partitions: partitions.sorted(), groupProtocol: "share", epoch: member.memberEpoch,
                rack: member.rackId, subscribedTopics: member.subscribedTopicNames.sorted())
        }
        self.init(
            name: name, state: group.groupState, protocolName: group.assignorName, members: members,
            type: "share", groupEpoch: group.groupEpoch, assignmentEpoch: group.assignmentEpoch)
    }

    fileprivate init(_ name: String, _ group: DescribeGroupsResponse.Group) {
        let members = group.members.map {
            Member(
                id: $0.memberId, instance: $0.groupInstanceId, client: $0.clientId,
                host: $0.clientHost, partitions: Admin.assignment(of: $0), groupProtocol: "classic")
        }
        self.init(
            name: name, state: group.groupState, protocolName: group.protocolData,
            members: members, type: "classic")
    }

    fileprivate init(_ name: String, _ group: ConsumerGroupDescribeResponse.Group) {
        self.init(
            name: name, state: group.groupState, protocolName: group.assignorName,
            members: group.members.map { Member($0) }, type: "consumer",
            groupEpoch: group.groupEpoch, assignmentEpoch: group.assignmentEpoch)
    }
}

extension GroupState.Member {
    fileprivate init(_ member: ConsumerGroupDescribeResponse.Group.Member) {
        let current = member.assignment.topicPartitions.flatMap { topic in
            topic.partitions.map { NamedPartition(topic.topicName, $0) }
        }
        let target = member.targetAssignment.topicPartitions.flatMap { topic in
            topic.partitions.map { NamedPartition(topic.topicName, $0) }
        }
        let groupProtocol: String? =
            switch member.memberType {
            case 0: "classic"
            case 1: "consumer"
            default: nil
            }
        self.init(
            id: member.memberId, instance: member.instanceId, client: member.clientId,
            host: member.clientHost, partitions: current.sorted(), groupProtocol: groupProtocol,
            epoch: member.memberEpoch, rack: Self.nonEmpty(member.rackId),
            subscribedTopics: member.subscribedTopicNames.sorted(),
            subscribedRegex: Self.nonEmpty(member.subscribedTopicRegex),
            targetPartitions: target.sorted())
    }

    /// Coordinators and clients use the empty string for an absent value.
    private static func nonEmpty(_ text: String?) -> String? { text == "" ? nil : text }
}
