package import MillraceBase
package import MillraceClientCore
package import MillraceProtocol

/// A share group's progress in one partition.
package struct ShareOffset: Sendable {
    /// The first unfinished offset; nil before the group's first fetch.
    package let start: Int64?
    package let lag: Int64?
}

/// Share groups (KIP-932).
extension Admin {
    /// Returns nil if there is no such share group, or if the coordinator does not support them.
    package func describeShareGroup(_ group: String) async throws(ClientError)
        -> ShareGroupDescribeResponse.Group?
    {
        let request = ShareGroupDescribeRequest.with { $0.groupIds = [group] }
        let response: ShareGroupDescribeResponse
        do throws(ClientError) {
            response = try await coordinated(group, request, .shareGroupDescribe)
        } catch .unsupported(.shareGroupDescribe) {
            return nil
        }
        guard let found = response.groups.first else {
            throw .malformed("no group in the response")
        }
        let absent: [ErrorCode] = [.groupIdNotFound, .invalidGroupId, .unsupportedVersion]
        guard !absent.contains(ErrorCode(rawValue: found.errorCode)) else { return nil }
        try Self.check(found.errorCode, group: group)
        return found
    }

    package func shareOffsets(of group: String) async throws(ClientError) -> [NamedPartition:
        ShareOffset]
    {
        var request = DescribeShareGroupOffsetsRequest()
        request.groups = [.with { ($0.groupId, $0.topics) = (group, nil) }]
        let response: DescribeShareGroupOffsetsResponse = try await coordinated(
            group, request, .describeShareGroupOffsets)
        for found in response.groups { try Self.check(found.errorCode, group: group) }
        var offsets: [NamedPartition: ShareOffset] = [:]
        for topic in response.groups.flatMap(\.topics) {
            for entry in topic.partitions {
                let partition = NamedPartition(topic.topicName, entry.partitionIndex)
                try Self.check(entry.errorCode, "\(partition)")
                offsets[partition] = ShareOffset(
                    start: entry.startOffset < 0 ? nil : entry.startOffset,
                    lag: entry.lag < 0 ? nil : entry.lag)
            }
        }
        return offsets
    }

    /// Sets the start offsets of a share group without members, and creates it if necessary.
    package func resetShareOffsets(
        of group: String, to offsets: [NamedPartition: Offset]
    ) async throws(ClientError) -> [NamedPartition: ErrorCode] {
        var request = AlterShareGroupOffsetsRequest()
        request.groupId = group
        for (name, entries) in Dictionary(grouping: offsets, by: \.key.topic) {
            var topic = AlterShareGroupOffsetsRequest.Topic()
            topic.topicName = name
            topic.partitions = entries.map { partition, offset in
                .with { ($0.partitionIndex, $0.startOffset) = (partition.index, offset.rawValue) }
            }
            request.topics.append(topic)
        }
        let response: AlterShareGroupOffsetsResponse = try await coordinated(
            group, request, .alterShareGroupOffsets)
        guard response.errorCode != ErrorCode.nonEmptyGroup.rawValue else {
            return offsets.mapValues { _ in .nonEmptyGroup }
        }
        try Self.check(response.errorCode, response.errorMessage)
        let codes = response.responses.flatMap { topic in
            topic.partitions.map {
                (
                    NamedPartition(topic.topicName, $0.partitionIndex),
                    ErrorCode(rawValue: $0.errorCode)
                )
            }
        }
        return Dictionary(codes) { first, _ in first }
    }
}
