internal import BrokerProtocol
internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol

/// Answers what clients ask of committed offsets, with what the groups' coordinators say.
enum OffsetHandlers {
    static func commit(
        _ request: OffsetCommitRequest, _ context: RequestContext, _ shard: Shard
    ) {
        let topics = shard.topics
        var response = OffsetCommitResponse()
        var places: [(topic: Int, partition: Int)] = []
        var known = request
        known.topics = []
        let usesIDs = context.version >= 10
        for topic in request.topics {
            let index =
                usesIDs ? topics.index(id: TopicID(topic.topicId)) : topics.index(name: topic.name)
            let entry = index.flatMap { topics[$0] }
            var kept = topic
            kept.partitions = []
            // The id tells later whether the topic was replaced by another of its name.
            kept.name = entry?.name ?? topic.name
            kept.topicId = entry?.id.uuid ?? topic.topicId
            var answer = OffsetCommitResponse.Topic()
            (answer.name, answer.topicId) = (topic.name, topic.topicId)
            for partition in topic.partitions {
                var place = OffsetCommitResponse.Topic.Partition()
                place.partitionIndex = partition.partitionIndex
                if entry == nil, usesIDs {
                    place.errorCode = ErrorCode.unknownTopicId.rawValue
                } else if index.flatMap({ topics.partition($0, partition.partitionIndex) }) == nil {
                    place.errorCode = ErrorCode.unknownTopicOrPartition.rawValue
                } else {
                    places.append((response.topics.count, answer.partitions.count))
                    kept.partitions.append(partition)
                }
                answer.partitions.append(place)
            }
            response.topics.append(answer)
            if !kept.partitions.isEmpty { known.topics.append(kept) }
        }
        guard !places.isEmpty else { return shard.answer(response, 0, context) }
        let commit = GroupRequest.commit(known, version: context.version)
        shard.groups.ask([(request.groupId, commit)], context, shard) { shard, answers in
            let codes = Self.codes(answers.first, count: places.count)
            for (place, code) in zip(places, codes) {
                response.topics[place.topic].partitions[place.partition].errorCode = code.rawValue
            }
            let worst = codes.first { $0 != .none } ?? .none
            shard.answer(response, worst.rawValue, context)
        }
    }

    static func codes(_ answer: GroupResponse?, count: Int) -> [ErrorCode] {
        switch answer {
        case .commit(let codes)?, .deletedOffsets(let codes)?: codes
        case .failed(let code)?: Array(repeating: code, count: count)
        default: Array(repeating: .unknownServerError, count: count)
        }
    }

    static func delete(
        _ request: OffsetDeleteRequest, _ context: RequestContext, _ shard: Shard
    ) {
        let topics = shard.topics
        var response = OffsetDeleteResponse()
        var places: [(topic: Int, partition: Int)] = []
        var known = request
        known.topics = []
        for topic in request.topics {
            let index = topics.index(name: topic.name)
            var kept = topic
            kept.partitions = []
            var answer = OffsetDeleteResponse.Topic()
            answer.name = topic.name
            for partition in topic.partitions {
                var place = OffsetDeleteResponse.Topic.Partition()
                place.partitionIndex = partition.partitionIndex
                if index.flatMap({ topics.partition($0, partition.partitionIndex) }) != nil {
                    places.append((response.topics.count, answer.partitions.count))
                    kept.partitions.append(partition)
                } else {
                    place.errorCode = ErrorCode.unknownTopicOrPartition.rawValue
                }
                answer.partitions.append(place)
            }
            response.topics.append(answer)
            if !kept.partitions.isEmpty { known.topics.append(kept) }
        }
        shard.groups.ask([(request.groupId, .deleteOffsets(known))], context, shard) {
            shard, answers in
            if case .failed(let code)? = answers.first {
                response.topics = []
                response.errorCode = code.rawValue
            } else {
                for (place, code) in zip(places, codes(answers.first, count: places.count)) {
                    response.topics[place.topic].partitions[place.partition].errorCode =
                        code.rawValue
                }
            }
            shard.answer(response, response.errorCode, context)
        }
    }

    // MARK: OffsetFetch

    static func fetch(
        _ request: OffsetFetchRequest, _ context: RequestContext, _ shard: Shard
    ) {
        var request = request
        if context.version < 8 {
            var group = OffsetFetchRequest.Group()
            group.groupId = request.groupId
            group.topics = request.topics?.map { topic in
                var asked = OffsetFetchRequest.Group.Topic()
                (asked.name, asked.partitionIndexes) = (topic.name, topic.partitionIndexes)
                return asked
            }
            request.groups = [group]
        }
        let asked = request.groups.map { group in
            let topics = group.topics?.compactMap { topic -> OffsetTopic? in
                guard let name = name(of: topic, context, shard.topics) else { return nil }
                return OffsetTopic(name: name, partitions: topic.partitionIndexes)
            }
            let member =
                context.version >= 9
                ? FetchingMember(id: group.memberId, epoch: group.memberEpoch) : nil
            return (
                group: group.groupId,
                GroupRequest.fetchOffsets(
                    group: group.groupId, topics: topics, requiresStable: request.requireStable,
                    member: member)
            )
        }
        shard.groups.ask(asked, context, shard) { shard, answers in
            let groups = zip(request.groups, answers).map { group, answer in
                fetched(group, answer, context, shard.topics)
            }
            let code = groups.firstError(\.errorCode)
            var response = OffsetFetchResponse()
            if context.version >= 8 {
                response.groups = groups
            } else if let group = groups.first {
                response = single(group, request, context)
            }
            shard.answer(response, code, context)
        }
    }

    private static func name(
        of topic: OffsetFetchRequest.Group.Topic, _ context: RequestContext, _ topics: TopicTable
    ) -> String? {
        context.version >= 10 ? topics.name(of: TopicID(topic.topicId)) : topic.name
    }

    /// The answer for one group; topics that were asked for by an unknown id say so.
    private static func fetched(
        _ asked: OffsetFetchRequest.Group, _ answer: GroupResponse, _ context: RequestContext,
        _ topics: TopicTable
    ) -> OffsetFetchResponse.Group {
        var group = OffsetFetchResponse.Group()
        group.groupId = asked.groupId
        let usesIDs = context.version >= 10
        switch answer {
        case .failed(let code): group.errorCode = code.rawValue
        case .offsets(let found):
            group.topics = found.compactMap { topic in
                let id = topics.entry(named: topic.name)?.id
                // What is not a topic any more has no id to be named by.
                guard !usesIDs || id != nil else { return nil }
                var told = OffsetFetchResponse.Group.Topic()
                if usesIDs { told.topicId = id?.uuid ?? .zero } else { told.name = topic.name }
                told.partitions = topic.partitions.map { partition in
                    var place = OffsetFetchResponse.Group.Topic.Partition()
                    place.partitionIndex = partition.index
                    place.committedOffset = partition.offset
                    place.committedLeaderEpoch = partition.leaderEpoch
                    place.metadata = partition.metadata
                    place.errorCode = partition.errorCode.rawValue
                    return place
                }
                return told
            }
            if usesIDs { group.topics += unknownTopics(asked, context, topics) }
        default: group.errorCode = ErrorCode.unknownServerError.rawValue
        }
        return group
    }

    private static func unknownTopics(
        _ asked: OffsetFetchRequest.Group, _ context: RequestContext, _ topics: TopicTable
    ) -> [OffsetFetchResponse.Group.Topic] {
        (asked.topics ?? []).filter { name(of: $0, context, topics) == nil }.map {
            .init(refusing: $0, .unknownTopicId)
        }
    }

    /// The answer before version 8, about one group.
    static func single(
        _ group: OffsetFetchResponse.Group, _ request: OffsetFetchRequest,
        _ context: RequestContext
    ) -> OffsetFetchResponse {
        var response = OffsetFetchResponse()
        response.errorCode = group.errorCode
        response.topics = group.topics.map { topic in
            var told = OffsetFetchResponse.Topic()
            told.name = topic.name
            told.partitions = topic.partitions.map { partition in
                var place = OffsetFetchResponse.Topic.Partition()
                place.partitionIndex = partition.partitionIndex
                place.committedOffset = partition.committedOffset
                place.committedLeaderEpoch = partition.committedLeaderEpoch
                place.metadata = partition.metadata
                place.errorCode = partition.errorCode
                return place
            }
            return told
        }
        guard context.version < 4, group.errorCode != 0 else { return response }
        // Version 1 has no place for an error but the partitions, and with 2 and 3 some look only
        // there: Kafka names none then, and aiokafka takes that for a group without offsets, and
        // begins anew.
        response.topics = (request.topics ?? []).map { .init(refusing: $0, group.errorCode) }
        return response
    }
}

extension OffsetFetchResponse.Group.Topic {
    /// The topic with the same error for each requested partition.
    init(refusing topic: OffsetFetchRequest.Group.Topic, _ code: ErrorCode) {
        self.init()
        name = topic.name
        topicId = topic.topicId
        partitions = topic.partitionIndexes.map { index in
            .with {
                $0.partitionIndex = index
                $0.committedOffset = -1
                $0.metadata = ""
                $0.errorCode = code.rawValue
            }
        }
    }
}

extension OffsetFetchResponse.Topic {
    /// The topic with the same error for each requested partition.
    init(refusing topic: OffsetFetchRequest.Topic, _ code: Int16) {
        self.init()
        name = topic.name
        partitions = topic.partitionIndexes.map { index in
            .with {
                $0.partitionIndex = index
                $0.committedOffset = -1
                $0.metadata = ""
                $0.errorCode = code
            }
        }
    }
}
