internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords

// Committed offsets: OffsetCommit, OffsetDelete, expiry, topics that go.
extension GroupCoordinator {
    /// - Parameter producer: whose transaction the offsets belong to; nil: they count at once.
    /// - Parameter version: the version of an OffsetCommit; nil for a TxnOffsetCommit.
    mutating func commit(
        _ request: OffsetCommitRequest, _ version: Int16?, in producer: BatchProducer?,
        _ token: RequestToken, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        let id = request.groupId
        if let code = refusal(of: request, version: version) {
            return effects.append(.reply(token, .failed(code)))
        }
        var codes: [ErrorCode] = []
        var records: [CoordinatorRecord] = []
        var changes: [(CommittedOffsets.Place, OffsetCommitValue)] = []
        for topic in request.topics {
            for partition in topic.partitions {
                let metadata = partition.committedMetadata ?? ""
                guard metadata.utf8.count <= settings.offsetMetadataBytesMax else {
                    codes.append(.offsetMetadataTooLarge)
                    continue
                }
                codes.append(.none)
                var value = OffsetCommitValue()
                value.offset = partition.committedOffset
                value.leaderEpoch = partition.committedLeaderEpoch
                value.metadata = metadata
                value.commitTimestamp = now.timestamp.rawValue
                value.topicId = topic.topicId
                if request.retentionTimeMs >= 0 {
                    value.expireTimestamp =
                        now.timestamp.rawValue.addingReportingOverflow(request.retentionTimeMs)
                        .partialValue
                    value.expireTimestamp = max(value.expireTimestamp, -1)
                }
                let place = CommittedOffsets.Place(
                    topic: topic.name, partition: partition.partitionIndex)
                changes.append((place, value))
                records.append(
                    GroupRecords.offset(
                        group: id, topic: place.topic, partition: place.partition, value))
            }
        }
        // One request is one batch, as Kafka has it: too much for that is refused whole.
        let bytes = records.reduce(0) { $0 + $1.bytesMax }
        guard bytes <= appendBytesMax else {
            return effects.append(.reply(token, .failed(.invalidCommitOffsetSize)))
        }
        restartSession(id, request.memberId, now)
        guard !records.isEmpty else {
            return effects.append(.reply(token, .commit(codes)))
        }
        if group(id) == nil { classic[id] = ClassicGroup(id: id, now: now.timestamp) }
        let change: ChangeToken
        if let producer {
            for (place, value) in changes { offsets.hold(id, place, value, for: producer.id) }
            if settings.mutations.contains(.exposePendingOffsets) {
                for (place, value) in changes { offsets.replay(id, place, value) }
            }
            change = self.changes.begin()
            effects.append(.order(.append(records, change, in: producer)))
            lastChanges[id] = change
        } else {
            for (place, value) in changes { offsets.replay(id, place, value) }
            change = append(records, group: id, &effects)
        }
        self.changes.wait(for: change, .reply(token, .commit(codes)))
    }

    private func refusal(
        of request: OffsetCommitRequest, version: Int16?
    ) -> ErrorCode? {
        guard shareGroups[request.groupId] == nil else { return .groupIdNotFound }
        if let group = consumerGroups[request.groupId] {
            return group.refusal(of: request, version: version)
        }
        let isInTransaction = version == nil
        let generation = request.generationIdOrMemberEpoch
        guard let group = classic[request.groupId] else {
            // Without a generation it is a client that manages its partitions itself.
            return generation < 0 ? nil : .illegalGeneration
        }
        if generation < 0, group.state == .empty { return nil }
        if generation < 0, request.memberId.isEmpty, request.groupInstanceId == nil {
            // The group has members, and this is none of them. Producers from before KIP-447 do not
            // say for whom they commit.
            return isInTransaction ? nil : .unknownMemberId
        }
        if let code = group.check(member: request.memberId, instance: request.groupInstanceId) {
            return code
        }
        guard group.accepts(generation: generation, of: request.memberId) else {
            return .illegalGeneration
        }
        return group.state == .completingRebalance && !isInTransaction ? .rebalanceInProgress : nil
    }

    mutating func deleteOffsets(
        _ request: OffsetDeleteRequest, _ token: RequestToken, _ now: Moment,
        _ effects: inout [GroupEffect]
    ) {
        let id = request.groupId
        if id.isEmpty { return effects.append(.reply(token, .failed(.invalidGroupId))) }
        guard let group = group(id), shareGroups[id] == nil else {
            return effects.append(.reply(token, .failed(.groupIdNotFound)))
        }
        guard group.isEmpty || group.protocolType == "consumer" else {
            return effects.append(.reply(token, .failed(.nonEmptyGroup)))
        }
        var codes: [ErrorCode] = []
        var records: [CoordinatorRecord] = []
        let subscribed = group.subscribedTopics
        for topic in request.topics {
            let isSubscribed = subscribed?.contains(topic.name) ?? true
            for partition in topic.partitions {
                codes.append(isSubscribed ? .groupSubscribedToTopic : .none)
                let place = CommittedOffsets.Place(
                    topic: topic.name, partition: partition.partitionIndex)
                if !isSubscribed, offsets.has(id, place) {
                    records.append(forget(place, of: id))
                }
            }
        }
        guard !records.isEmpty else {
            return effects.append(.reply(token, .deletedOffsets(codes)))
        }
        let change = append(records, group: id, &effects)
        changes.wait(for: change, .reply(token, .deletedOffsets(codes)))
    }

    /// Forgets an offset.
    /// - Returns: the record that says so.
    mutating func forget(
        _ place: CommittedOffsets.Place, of group: String
    ) -> CoordinatorRecord {
        offsets.remove(group, place)
        return GroupRecords.offset(
            group: group, topic: place.topic, partition: place.partition, nil)
    }

    /// Topics are gone: so are the offsets committed for them.
    /// - Parameter id: what was committed for a topic of this id stays, and what does not say for
    ///   which.
    mutating func forget(
        _ topics: [String], unless id: Uuid?, _ effects: inout [GroupEffect]
    ) {
        for (group, places) in offsets.places(of: topics, unless: id) {
            let gone = places.filter { place in
                guard let id else { return true }
                return !offsets.topicIDs(group, place).contains { $0 == id || $0 == .zero }
            }
            let records = gone.map { forget($0, of: group) }
            if !records.isEmpty { _ = append(records, group: group, &effects) }
        }
    }

    /// Forgets offsets whose time is over, and groups that have nothing left (KIP-211). A wall
    /// clock that jumps ends nobody's time early. Looks at some thousands, so that others have
    /// their turn in between.
    /// - Returns: whether all were looked at.
    mutating func expireOffsets(_ now: Moment, _ effects: inout [GroupEffect]) -> Bool {
        let now = clock?.trusted(now) ?? now.timestamp
        if expiring.isEmpty { expiring = groupIDs.reversed() }
        var left = Self.expiringMax
        while left > 0, let id = expiring.popLast() {
            // Share groups do not expire.
            guard let group = group(id), shareGroups[id] == nil else { continue }
            left -= 1 + offsets.count(in: id)
            let overdue = offsets.places(in: id) { place, entry in
                !offsets.isUnstable(id, place)
                    && isOverdue(entry, group, now, after: settings.offsetsRetention)
            }
            let records = unread(overdue, by: group).compactMap {
                keepsExpired($0, of: id, group, now) ? nil : forget($0, of: id)
            }
            if group.isEmpty, classic[id]?.pending.isEmpty ?? true, !offsets.has(id) {
                _ = append(records + removeEmptyGroup(id), group: id, &effects)
            } else if !records.isEmpty {
                _ = append(records, group: id, &effects)
            }
        }
        guard expiring.isEmpty else { return false }

        if !wantedLogStarts.isEmpty {
            effects.append(.order(.findLogStarts(wantedLogStarts.sorted())))
        }
        wantedLogStarts = []
        logStarts = [:]
        return true
    }

    private static let expiringMax = 5_000
    private static let offsetInLogRetention = Duration.seconds(365 * 86_400)

    /// Whether an expired offset stays because its group could still continue there. Without it,
    /// the group would skip to the end.
    private mutating func keepsExpired(
        _ place: CommittedOffsets.Place, of id: String, _ group: StoredGroup, _ now: Timestamp
    ) -> Bool {
        let partition = NamedPartition(place.topic, place.partition)
        guard settings.keepsOffsetsInLog, let entry = offsets.entry(id, place),
            entry.offset >= logStarts[partition] ?? 0,
            !isOverdue(entry, group, now, after: Self.offsetInLogRetention)
        else { return false }
        wantedLogStarts.insert(partition)
        return true
    }

    /// Calls `body` with each committed offset in some topics.
    package func forEachOffset(
        in topics: Set<String>, _ body: (_ group: String, NamedPartition, Int64) -> Void
    ) {
        for id in groupIDs {
            for place in offsets.places(in: id, where: { place, _ in topics.contains(place.topic) })
            {
                guard let entry = offsets.entry(id, place) else { continue }
                body(id, NamedPartition(place.topic, place.partition), entry.offset)
            }
        }
    }

    private func isOverdue(
        _ entry: CommittedOffsets.Entry, _ group: StoredGroup, _ now: Timestamp,
        after retention: Duration
    ) -> Bool {
        let base = max(group.emptiedAt ?? entry.committed, entry.committed)
        if let expires = entry.expires { return now >= expires }
        let age = now.rawValue.subtractingReportingOverflow(base.rawValue)
        return !age.overflow && .milliseconds(age.partialValue) >= retention
    }

    /// Of a group that is at work only those go whose topics nobody reads any more.
    private func unread(
        _ places: [CommittedOffsets.Place], by group: StoredGroup
    ) -> [CommittedOffsets.Place] {
        guard !places.isEmpty, let subscribed = group.topicsInUse else { return [] }
        return places.filter { !subscribed.contains($0.topic) }
    }
}
