internal import MillraceBase
internal import MillraceProtocol

// Fences the offset requests of a consumer group's members.
extension ConsumerGroup {
    /// The error for an OffsetCommit or TxnOffsetCommit, or nil if it is allowed.
    /// - Parameter version: the version of an OffsetCommit; nil for a TxnOffsetCommit.
    func refusal(of request: OffsetCommitRequest, version: Int16?) -> ErrorCode? {
        let isInTransaction = version == nil
        let epoch = request.generationIdOrMemberEpoch
        if epoch < 0, members.isEmpty { return nil }
        // Producers from before KIP-447 do not name the member.
        if isInTransaction, epoch < 0, request.memberId.isEmpty, request.groupInstanceId == nil {
            return nil
        }
        guard let member = members[request.memberId] else { return .unknownMemberId }
        if member.isClassic { return epoch == member.current.epoch ? nil : .illegalGeneration }
        if let version, version < 9 { return .unsupportedVersion }
        if epoch == member.current.epoch { return nil }
        // An older epoch is valid for partitions that the member has held since then (KIP-1251).
        let holdsAll = request.topics.allSatisfy { topic in
            topic.partitions.allSatisfy { partition in
                member.current.epoch(of: partition.partitionIndex, in: TopicID(topic.topicId))
                    .map { $0 <= epoch } ?? false
            }
        }
        if epoch < member.current.epoch, holdsAll { return nil }
        return isInTransaction ? .illegalGeneration : .staleMemberEpoch
    }

    /// The error for an OffsetFetch, or nil if it is allowed. Admin clients name no member.
    func refusal(of fetching: FetchingMember) -> ErrorCode? {
        let memberID = fetching.id ?? ""
        if memberID.isEmpty, fetching.epoch < 0 { return nil }
        guard let member = members[memberID] else { return .unknownMemberId }
        if fetching.epoch == member.current.epoch { return nil }
        return member.isClassic ? .illegalGeneration : .staleMemberEpoch
    }
}
