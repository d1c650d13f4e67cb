internal import MillraceBase

/// Partition indexes by topic.
typealias TopicPartitions = [TopicID: [Int32]]

/// Partitions by topic, each with the member epoch at which the member received it (KIP-1251).
typealias PartitionEpochs = [TopicID: [Int32: Int32]]

/// One member of a consumer group.
struct ConsumerMember {
    /// The part that the client chooses. It is stored in a ConsumerGroupMemberMetadata record.
    struct Metadata: Equatable {
        var instanceID: String?
        var rackID: String?
        var client = GroupClient(id: "", host: "")
        /// Sorted and without duplicates.
        var topicNames: [String] = []
        var regex: ExactName?
        var rebalanceTimeoutMs: Int32 = -1
        var assignor: String?
        /// Set if the member uses JoinGroup, SyncGroup and Heartbeat.
        var classic: Classic?
    }

    /// The session timeout and protocols from a classic member's JoinGroup.
    struct Classic: Equatable {
        var sessionTimeoutMs: Int32
        var protocols: [Member.GroupProtocol]
    }

    let id: String
    var metadata = Metadata()
    var current = MemberAssignment()
    /// The partitions that the assignor chose for the member.
    var target: TopicPartitions = [:]

    var isClassic: Bool { metadata.classic != nil }
}

/// The partitions that a member holds now, and its progress toward the target assignment.
struct MemberAssignment: Equatable {
    /// The raw values are those of the ConsumerGroupCurrentMemberAssignment record.
    enum State: Int8 {
        case stable = 0
        /// The member must revoke partitions before it moves to the next epoch.
        case revoking = 1
        /// The member waits for partitions that other members still hold.
        case awaitingRelease = 2
    }

    var epoch: Int32 = 0
    var previousEpoch: Int32 = 0
    var state = State.stable
    var assigned: PartitionEpochs = [:]
    var revoking: PartitionEpochs = [:]

    /// The assigned partitions and those whose revocation is not acknowledged.
    var held: PartitionEpochs {
        assigned.merging(revoking) { $0.merging($1) { first, _ in first } }
    }

    /// The epoch at which the member received a partition, or nil if it does not hold it.
    func epoch(of partition: Int32, in topic: TopicID) -> Int32? {
        assigned[topic]?[partition] ?? revoking[topic]?[partition]
    }

    /// Whether a heartbeat with this epoch comes from the current incarnation of the member.
    /// The previous epoch is accepted because the response with the new one may have been lost.
    func accepts(epoch received: Int32, owned: TopicPartitions?) -> Bool {
        if received == epoch || received == MemberEpoch.join { return true }
        guard received < epoch, received == previousEpoch, let owned else { return false }
        return owned.allSatisfy { topic, partitions in
            partitions.allSatisfy { assigned[topic]?[$0] != nil }
        }
    }
}

extension PartitionEpochs {
    init(_ partitions: TopicPartitions, epoch: Int32) {
        self = partitions.filter { !$0.value.isEmpty }.mapValues {
            [Int32: Int32]($0.map { ($0, epoch) }) { first, _ in first }
        }
    }

    /// The partitions in ascending order, without their epochs.
    var partitions: TopicPartitions { mapValues { $0.keys.sorted() } }

    /// Whether a member may still own one of these. Nil means that it did not report what it owns.
    func overlaps(_ owned: TopicPartitions?) -> Bool {
        guard let owned else { return !isEmpty }
        return owned.contains { topic, partitions in
            partitions.contains { self[topic]?[$0] != nil }
        }
    }
}

extension TopicPartitions {
    /// The topics in the order of their ids, so that records and responses are deterministic.
    var ordered: [(key: TopicID, value: [Int32])] { sorted { $0.key < $1.key } }
}
