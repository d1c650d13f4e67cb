package import MillraceBase
internal import MillraceProtocol

/// What members tell each other through the coordinator: the embedded consumer protocol, each
/// message behind its version. Version 1 for subscriptions, 0 for assignments: what everyone reads.
package enum GroupFraming {
    struct Subscription {
        var topics: [String] = []
        var userData: [UInt8]?
    }

    struct Assignment {
        var partitions: [NamedPartition] = []
        var userData: [UInt8]?
    }

    static func subscription(
        _ topics: [String], userData: [UInt8]? = nil
    ) throws(CodecError) -> [UInt8] {
        var subscription = ConsumerProtocolSubscription()
        subscription.topics = topics
        subscription.userData = userData
        return try CoordinatorFraming.bytes(subscription, version: 1)
    }

    static func assignment(
        _ partitions: [NamedPartition], userData: [UInt8]? = nil
    ) throws(CodecError) -> [UInt8] {
        var assignment = ConsumerProtocolAssignment()
        assignment.userData = userData
        assignment.assignedPartitions = PartitionList.byTopic(partitions.map { ($0, ()) }).map {
            name, partitions in
            var topic = ConsumerProtocolAssignment.AssignedPartition()
            topic.topic = name
            topic.partitions = partitions.map(\.index)
            return topic
        }
        return try CoordinatorFraming.bytes(assignment, version: 0)
    }

    /// Reads a subscription of any version.
    static func readSubscription(_ bytes: [UInt8]) throws(CodecError) -> Subscription {
        let result = bytes.withUnsafeBytes { bytes -> Result<Subscription, CodecError> in
            do throws(CodecError) {
                var reader = ByteReader(bytes)
                let version = min(max(try CoordinatorFraming.readVersion(from: &reader), 0), 3)
                let read = try ConsumerProtocolSubscription(from: &reader, version: version)
                return .success(Subscription(topics: read.topics, userData: read.userData))
            } catch { return .failure(error) }
        }
        return try result.get()
    }

    /// The partitions of an assignment; empty bytes are an empty one.
    package static func partitions(_ bytes: [UInt8]) throws(CodecError) -> [NamedPartition] {
        try readAssignment(bytes).partitions
    }

    static func readAssignment(_ bytes: [UInt8]) throws(CodecError) -> Assignment {
        guard !bytes.isEmpty else { return Assignment() }
        let result = bytes.withUnsafeBytes { bytes -> Result<Assignment, CodecError> in
            do throws(CodecError) {
                var reader = ByteReader(bytes)
                let version = min(max(try CoordinatorFraming.readVersion(from: &reader), 0), 3)
                let read = try ConsumerProtocolAssignment(from: &reader, version: version)
                let partitions = read.assignedPartitions.flatMap { topic in
                    topic.partitions.map { NamedPartition(topic.topic, $0) }
                }
                return .success(Assignment(partitions: partitions, userData: read.userData))
            } catch { return .failure(error) }
        }
        return try result.get()
    }
}
