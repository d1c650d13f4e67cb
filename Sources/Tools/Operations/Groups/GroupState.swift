internal import MillraceBase
internal import MillraceClient
package import MillraceClientCore

/// A consumer group's members, committed offsets and lag.
package struct GroupState: Sendable {
    /// One consumer of the group.
    package struct Member: Sendable {
        package var id: String
        package var instance: String?
        package var client: String
        package var host: String
        package var partitions: [NamedPartition]
        /// `classic` or `consumer`; nil if the coordinator does not report it. A group of type
        /// `consumer` has members of both protocols during a migration.
        package var groupProtocol: String?
        /// This property and the following ones are nil in a classic group.
        package var epoch: Int32?
        package var rack: String?
        package var subscribedTopics: [String]?
        package var subscribedRegex: String?
        /// The partitions that the member will own when the rebalance is complete.
        package var targetPartitions: [NamedPartition]?

        var json: JSONValue {
            .object([
                ("id", .text(id)), ("instance_id", JSONValue(instance)),
                ("client_id", .text(client)), ("host", .text(host)),
                ("assignment", .list(partitions.map(\.json))),
                ("target_assignment", targetPartitions.map { .list($0.map(\.json)) } ?? .null),
                ("group_protocol", JSONValue(groupProtocol)), ("epoch", JSONValue(epoch)),
                ("rack", JSONValue(rack)),
                (
                    "subscribed_topics",
                    subscribedTopics.map { .list($0.map { .text($0) }) } ?? .null
                ),
                ("subscribed_regex", JSONValue(subscribedRegex)),
            ])
        }
    }

    /// The group's progress in one partition.
    package struct Position: Sendable {
        package var partition: NamedPartition
        /// Nil if the group has not committed an offset. In a share group, the start offset.
        package var committed: Int64?
        /// The ID of the member that the partition is assigned to.
        package var member: String?
        /// `start` and `end` are nil if the leader did not return them.
        package var start: Int64?
        package var end: Int64?
        /// The age of the oldest unconsumed record: 0 if there is none, nil if unknown.
        package var lagSeconds: Int64?
        /// Whether the partition still exists. Offsets can outlive a deleted topic.
        var exists = true
        /// A share group's lag, which excludes the finished records after its start offset.
        var unfinished: Int64?

        /// The offsets that the group has not consumed and that retention has not removed.
        var unconsumed: Range<Int64>? {
            guard let end, let committed else { return nil }
            return min(max(committed, start ?? 0), end)..<end
        }

        /// The lag in offsets, which includes transaction markers.
        package var lag: Int64? {
            unconsumed.map { min($0.upperBound - $0.lowerBound, unfinished ?? .max) }
        }

        var json: JSONValue {
            .object([
                ("topic", .text(partition.topic)), ("partition", JSONValue(partition.index)),
                ("committed_offset", JSONValue(committed)), ("start_offset", JSONValue(start)),
                ("end_offset", JSONValue(end)), ("lag", JSONValue(lag)),
                ("lag_seconds", JSONValue(lagSeconds)), ("member", JSONValue(member)),
            ])
        }
    }

    package var name: String
    package var state: String
    package var protocolName: String
    package var members: [Member]
    /// `classic`, `consumer` or `share`; nil if only the group's offsets were found.
    package var type: String?
    /// Increases when members, subscriptions or subscribed topics change. Nil in a classic group.
    package var groupEpoch: Int32?
    /// The group epoch for which the target assignment was computed. Nil in a classic group.
    package var assignmentEpoch: Int32?
    package var positions: [Position] = []

    package var isShareGroup: Bool { type == "share" }

    /// The sum over the partitions with a committed offset; nil if any of them is unknown.
    package var lag: Int64? { known(\.lag)?.reduce(0, &+) }
    /// The maximum over the partitions with a committed offset; nil if any of them is unknown.
    package var lagSeconds: Int64? { known(\.lagSeconds)?.max() }

    private func known(_ value: (Position) -> Int64?) -> [Int64]? {
        let values = positions.filter { $0.committed != nil && $0.exists }.map(value)
        return values.isEmpty || values.contains(nil) ? nil : values.compactMap { $0 }
    }

    package var json: JSONValue {
        .object([
            ("group", .text(name)), ("state", .text(state)), ("assignor", .text(protocolName)),
            ("type", JSONValue(type)), ("group_epoch", JSONValue(groupEpoch)),
            ("assignment_epoch", JSONValue(assignmentEpoch)),
            ("lag", JSONValue(lag)), ("lag_seconds", JSONValue(lagSeconds)),
            ("partitions", .list(positions.map(\.json))), ("members", .list(members.map(\.json))),
        ])
    }
}

extension ClusterOperations {
    /// Describes a group, and throws if it does not exist. The lag in seconds requires a fetch
    /// from each lagging partition; without `lagSeconds` it is nil.
    package func describeGroup(
        _ name: String, lagSeconds: Bool = true
    ) async throws(OperationError) -> GroupState {
        let found = try await membership(of: name)
        let shared = found?.isShareGroup == true ? try await shareOffsets(of: name) : nil
        let committed =
            if let shared { shared.compactMapValues(\.start) } else {
                try await committedOffsets(of: name)
            }
        guard !committed.isEmpty || found != nil else {
            throw OperationError("group \(name) not found; see millrace group list", .notFound)
        }
        var group = found ?? GroupState(name: name, state: "Dead", protocolName: "", members: [])
        group.members.sort { $0.id < $1.id }
        let owners = Dictionary(
            group.members.flatMap { member in member.partitions.map { ($0, member.id) } }
        ) { first, _ in first }
        let positions = Set(committed.keys).union(owners.keys).sorted().map {
            GroupState.Position(
                partition: $0, committed: committed[$0], member: shared == nil ? owners[$0] : nil,
                unfinished: shared?[$0]?.lag)
        }
        group.positions = try await addingLag(to: positions, inSeconds: lagSeconds)
        // The stored start offset follows retention only at the next fetch.
        for (index, position) in group.positions.enumerated() where group.isShareGroup {
            group.positions[index].committed = position.committed.map {
                max($0, position.start ?? 0)
            }
        }
        return group
    }

    func shareOffsets(of group: String) async throws(OperationError) -> [NamedPartition:
        ShareOffset]
    {
        try await request("group \(group)") { () async throws(ClientError) in
            try await admin.shareOffsets(of: group)
        }
    }

    func committedOffsets(of group: String) async throws(OperationError) -> [NamedPartition: Int64]
    {
        let found = try await request("group \(group)") { () async throws(ClientError) in
            try await admin.committedOffsets(of: group)
        }
        return found.mapValues { $0.offset.rawValue }
    }
}
