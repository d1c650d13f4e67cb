internal import BrokerProtocol
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

// Authorization rules of the APIs for consumer groups.

extension AccessRule<JoinGroupRequest> {
    static let joinGroup = whole(
        .read, on: { .group($0.groupId) },
        refusal: { _, code, version in
            JoinGroupResponse.with {
                ($0.errorCode, $0.protocolName) = (code.rawValue, version >= 7 ? nil : "")
            }
        })
}

extension AccessRule<SyncGroupRequest> {
    static let syncGroup = whole(
        .read, on: { .group($0.groupId) },
        refusal: { _, code, _ in SyncGroupResponse.with { $0.errorCode = code.rawValue } })
}

extension AccessRule<HeartbeatRequest> {
    static let heartbeat = whole(
        .read, on: { .group($0.groupId) },
        refusal: { _, code, _ in HeartbeatResponse.with { $0.errorCode = code.rawValue } })
}

extension AccessRule<LeaveGroupRequest> {
    static let leaveGroup = whole(
        .read, on: { .group($0.groupId) },
        refusal: { _, code, _ in LeaveGroupResponse.with { $0.errorCode = code.rawValue } })
}

extension AccessRule<ConsumerGroupHeartbeatRequest> {
    /// The coordinator applies the ACLs to the topics that a regex subscription matches.
    static let consumerGroupHeartbeat = Self { request, check in
        guard let denial = check.denial(joining: request.groupId, request.subscribedTopicNames)
        else { return .serve }
        let response = ConsumerGroupHeartbeatResponse.with { $0.errorCode = denial.rawValue }
        return .refuse(response, denial)
    }
}

extension AccessRule<ConsumerGroupDescribeRequest> {
    static let consumerGroupDescribe = partial(
        .describe, \.groupIds, resource: { id, _ in .group(id) },
        refusal: { (response: inout ConsumerGroupDescribeResponse, id, code) in
            response.groups.append(.init(id: id, code))
        }
    ).then(filtered(hideGroupsWithDeniedTopics))

    /// As in Kafka, one assigned topic that the caller may not describe hides the whole group.
    @Sendable private static func hideGroupsWithDeniedTopics(
        in response: inout ConsumerGroupDescribeResponse, _ check: AccessCheck
    ) {
        response.groups = response.groups.map { group in
            var topics: Set<String> = []
            for member in group.members {
                topics.formUnion(member.assignment.topicPartitions.map(\.topicName))
                topics.formUnion(member.targetAssignment.topicPartitions.map(\.topicName))
            }
            if topics.sorted().allSatisfy({ check.allows(.describe, .topic($0)) }) { return group }
            return .init(
                id: group.groupId, .topicAuthorizationFailed,
                "The group has described topic(s) that the client is not authorized to describe.")
        }
    }
}

extension AccessRule<ListGroupsRequest> {
    static let listGroups = filtered { (response: inout ListGroupsResponse, check) in
        response.groups.removeAll { !check.allowsSilently(.describe, .group($0.groupId)) }
    }.unlessCluster(allows: .describe)
}

extension AccessRule<DescribeGroupsRequest> {
    static let describeGroups = partial(
        .describe, \.groups, resource: { id, _ in .group(id) },
        refusal: { (response: inout DescribeGroupsResponse, id, code) in
            response.groups.append(.with { ($0.groupId, $0.errorCode) = (id, code.rawValue) })
        })
}

extension AccessRule<DeleteGroupsRequest> {
    static let deleteGroups = partial(
        .delete, \.groupsNames, resource: { id, _ in .group(id) },
        refusal: { (response: inout DeleteGroupsResponse, id, code) in
            response.results.append(.with { ($0.groupId, $0.errorCode) = (id, code.rawValue) })
        })
}

// Authorization rules of the APIs for committed offsets: first the group, then each topic.

extension AccessRule<OffsetCommitRequest> {
    static let offsetCommit = whole(
        .read, on: { .group($0.groupId) },
        refusal: { request, code, _ in
            OffsetCommitResponse.with { $0.topics = request.topics.map { refused($0, code) } }
        }
    ).then(
        partial(
            .read, \.topics, resource: { topic, check in check.topic(topic.name, topic.topicId) },
            refusal: { (response: inout OffsetCommitResponse, topic, code) in
                response.topics.append(refused(topic, code))
            }))

    private static func refused(_ topic: Request.Topic, _ code: ErrorCode)
        -> OffsetCommitResponse.Topic
    {
        .with {
            ($0.name, $0.topicId) = (topic.name, topic.topicId)
            $0.partitions = topic.partitions.map { partition in
                .with {
                    ($0.partitionIndex, $0.errorCode) = (partition.partitionIndex, code.rawValue)
                }
            }
        }
    }
}

extension AccessRule<TxnOffsetCommitRequest> {
    static let txnOffsetCommit = whole(
        .write, on: { .transactionalID($0.transactionalId) }, refusal: refusal
    )
    .then(whole(.read, on: { .group($0.groupId) }, refusal: refusal))
    .then(
        partial(
            .read, \.topics, resource: { topic, _ in .topic(topic.name) },
            refusal: { (response: inout TxnOffsetCommitResponse, topic, code) in
                response.topics.append(refused(topic, code))
            }))

    private static func refusal(_ request: Request, _ code: ErrorCode, _: Int16)
        -> TxnOffsetCommitResponse
    {
        .with { $0.topics = request.topics.map { refused($0, code) } }
    }

    private static func refused(_ topic: Request.Topic, _ code: ErrorCode)
        -> TxnOffsetCommitResponse.Topic
    {
        .with {
            $0.name = topic.name
            $0.partitions = topic.partitions.map { partition in
                .with {
                    ($0.partitionIndex, $0.errorCode) = (partition.partitionIndex, code.rawValue)
                }
            }
        }
    }
}

extension AccessRule<OffsetDeleteRequest> {
    static let offsetDelete = whole(
        .delete, on: { .group($0.groupId) },
        refusal: { _, code, _ in OffsetDeleteResponse.with { $0.errorCode = code.rawValue } }
    ).then(
        partial(
            .read, \.topics, resource: { topic, _ in .topic(topic.name) },
            refusal: { (response: inout OffsetDeleteResponse, topic, code) in
                guard response.errorCode == 0 else { return }
                response.topics.append(
                    .with {
                        $0.name = topic.name
                        $0.partitions = topic.partitions.map { partition in
                            .with {
                                $0.partitionIndex = partition.partitionIndex
                                $0.errorCode = code.rawValue
                            }
                        }
                    })
            }))
}

extension AccessRule<OffsetFetchRequest> {
    /// A topic without Describe is refused if the request names it, and omitted otherwise.
    static let offsetFetch = Self { request, check in
        check.context.version >= 8 ? groups(&request, check) : singleGroup(&request, check)
    }

    private static func singleGroup(_ request: inout Request, _ check: AccessCheck) -> AccessVerdict
    {
        if let code = check.denial(.describe, .group(request.groupId)) {
            let group = OffsetFetchResponse.Group.with { $0.errorCode = code.rawValue }
            return .refuse(OffsetHandlers.single(group, request, check.context), code)
        }
        guard var topics = request.topics else {
            return .amending { (response: inout OffsetFetchResponse) in
                response.topics.removeAll { !check.allowsSilently(.describe, .topic($0.name)) }
            }
        }
        let denied = check.removeDenied(from: &topics) { check.denial(.describe, .topic($0.name)) }
        request.topics = topics
        return .amending { (response: inout OffsetFetchResponse) in
            guard response.errorCode == 0 else { return }
            response.topics += denied.map { .init(refusing: $0, $1.rawValue) }
        }
    }

    private static func groups(_ request: inout Request, _ check: AccessCheck) -> AccessVerdict {
        let deniedGroups = check.removeDenied(from: &request.groups) {
            check.denial(.describe, .group($0.groupId))
        }
        // One entry per remaining group; nil if the group requests all its topics.
        let deniedTopics = request.groups.indices.map { index in
            request.groups[index].topics.map { requested in
                var topics = requested
                defer { request.groups[index].topics = topics }
                return check.removeDenied(from: &topics) { topic in
                    check.topic(topic.name, topic.topicId).flatMap { check.denial(.describe, $0) }
                }
            }
        }
        return .amending { (response: inout OffsetFetchResponse) in
            for (index, denied) in zip(response.groups.indices, deniedTopics)
            where response.groups[index].errorCode == 0 {
                if let denied {
                    response.groups[index].topics += denied.map { .init(refusing: $0, $1) }
                    continue
                }
                response.groups[index].topics.removeAll { topic in
                    guard let topic = check.topic(topic.name, topic.topicId) else { return true }
                    return !check.allowsSilently(.describe, topic)
                }
            }
            response.groups += deniedGroups.map { group, code in
                .with { ($0.groupId, $0.errorCode) = (group.groupId, code.rawValue) }
            }
        }
    }
}

extension AccessCheck {
    /// A member needs Read on its group and Describe on the topics that it subscribes to.
    func denial(joining group: String, _ topics: [String]?) -> ErrorCode? {
        var code = denial(.read, .group(group))
        for topic in topics ?? [] where code == nil { code = denial(.describe, .topic(topic)) }
        return code
    }

    /// OffsetCommit and OffsetFetch use topic ids from version 10. Returns nil for an unknown id.
    fileprivate func topic(_ name: String, _ id: Uuid) -> Resource? {
        guard context.version >= 10 else { return .topic(name) }
        return shard.topics.name(of: TopicID(id)).map { .topic($0) }
    }
}
