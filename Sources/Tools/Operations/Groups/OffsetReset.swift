internal import MillraceBase
internal import MillraceClient
package import MillraceClientCore
package import MillraceProtocol

/// A planned or completed reset of a group's committed offsets.
package struct OffsetReset: Sendable {
    /// The reset of one partition.
    package struct Change: Sendable {
        package var partition: NamedPartition
        /// Nil if the group had no committed offset.
        package var from: Int64?
        package var to: Int64
        /// The coordinator's error; nil in a plan and after a success.
        package var error: ErrorCode?
    }

    package let group: String
    /// Sorted by partition.
    package var changes: [Change]
    var isShareGroup = false

    /// The error of the first partition that was not reset.
    package var failure: OperationError? {
        for change in changes {
            guard let code = change.error else { continue }
            let hint =
                [.unknownMemberId, .nonEmptyGroup].contains(code)
                ? " (stop the group's active members first)" : ""
            let message = refusal("group \(group), \(change.partition)", code, nil) + hint
            return OperationError(message, OperationError.Kind(code))
        }
        return nil
    }

    package var json: JSONValue {
        .list(
            changes.map { change in
                .object([
                    ("topic", .text(change.partition.topic)),
                    ("partition", JSONValue(change.partition.index)),
                    ("from_offset", JSONValue(change.from)), ("to_offset", JSONValue(change.to)),
                    ("error", change.error.map { .text("\($0)") } ?? .null),
                ])
            })
    }
}

extension ClusterOperations {
    /// Computes a reset without changing anything. `topics` has entries of the form
    /// `TOPIC[:PARTITION,...]`; if it is empty, all topics with committed offsets are reset.
    /// - Parameter asShareGroup: whether a group that does not exist becomes a share group.
    package func planReset(
        of group: String, topics: [String], to position: OffsetPosition, asShareGroup: Bool = false
    ) async throws(OperationError) -> OffsetReset {
        let isShareGroup = try await request("group \(group)") { () async throws(ClientError) in
            try await admin.describeShareGroup(group) != nil || asShareGroup
        }
        let committed =
            isShareGroup
            ? try await shareOffsets(of: group).compactMapValues(\.start)
            : try await committedOffsets(of: group)
        var wanted = try PartitionSelection.parse(topics)
        if wanted.isEmpty {
            for partition in committed.keys { wanted[partition.topic] = .some(nil) }
        }
        guard !wanted.isEmpty else {
            throw OperationError(
                "the group has no committed offsets; specify --topic NAME", .invalid)
        }
        let existing = try await existingTopics(wanted.keys.sorted()).namedPartitions
        let byTopic = Dictionary(grouping: existing, by: \.topic)
        var selected: [NamedPartition] = []
        for (topic, indices) in wanted.sorted(by: { $0.key < $1.key }) {
            let all = byTopic[topic] ?? []
            let partitions = indices?.map { NamedPartition(topic, $0) } ?? all
            if indices != nil, let absent = partitions.first(where: { !all.contains($0) }) {
                try OperationError.check(
                    ErrorCode.unknownTopicOrPartition.rawValue, about: "partition \(absent)")
            }
            selected += partitions
        }
        let targets = try await resolve(position, in: selected, committed: committed)
        let changes = targets.sorted { $0.key < $1.key }.map {
            OffsetReset.Change(partition: $0.key, from: committed[$0.key], to: $0.value)
        }
        return OffsetReset(group: group, changes: changes, isShareGroup: isShareGroup)
    }

    /// Commits the offsets of a plan. The result has the errors of single partitions.
    package func apply(_ plan: OffsetReset) async throws(OperationError) -> OffsetReset {
        let offsets = Dictionary(
            plan.changes.map { ($0.partition, CommittedOffset(offset: Offset($0.to))) }
        ) { first, _ in first }
        let codes = try await request("group \(plan.group)") { () async throws(ClientError) in
            plan.isShareGroup
                ? try await admin.resetShareOffsets(of: plan.group, to: offsets.mapValues(\.offset))
                : try await admin.resetOffsets(of: plan.group, to: offsets)
        }
        var result = plan
        for (index, change) in plan.changes.enumerated() {
            guard let code = codes[change.partition], code != .none else { continue }
            result.changes[index].error = code
        }
        return result
    }
}
