internal import MillraceBase
internal import MillraceClient
package import MillraceClientCore
package import MillraceProtocol

/// The start and end offsets of partitions.
package struct PartitionOffsets: Sendable {
    /// The offsets of one partition.
    package struct Range: Sendable {
        package var start: Int64
        /// Exclusive.
        package var end: Int64
    }

    fileprivate var ranges: [NamedPartition: Range] = [:]

    /// Nil if the partition has no leader, or its leader did not respond.
    package subscript(partition: NamedPartition) -> Range? { ranges[partition] }
}

extension ClusterOperations {
    /// How long `offsets` retries at most while a partition has no leader that responds.
    private static let failoverTimeout = Duration.seconds(10)

    /// Requests the start and end offsets from the partitions' leaders, without retries.
    package func offsetRanges(
        _ partitions: [NamedPartition]
    ) async throws(OperationError) -> PartitionOffsets {
        let starts = try await listOffsets(partitions, at: .earliest).compactMapValues(\.offset)
        // A leader that did not respond is not waited for a second time.
        let ends = try await listOffsets(Array(starts.keys), at: .latest).compactMapValues(\.offset)
        var found = PartitionOffsets()
        for (partition, start) in starts {
            found.ranges[partition] = ends[partition].map { .init(start: start, end: $0) }
        }
        return found
    }

    /// Returns each partition's offset at a position, or -1 for a time after the last record.
    /// Retries during a leader change, and then throws the error of the first failed partition.
    package func offsets(
        _ partitions: [NamedPartition], at position: StartPosition,
        isolation: IsolationLevel = .readUncommitted
    ) async throws(OperationError) -> [NamedPartition: Int64] {
        let deadline = ContinuousClock.now + min(Self.failoverTimeout, settings.requestTimeout)
        while true {
            let found = try await listOffsets(partitions, at: position, isolation)
            let failure = found.compactMapValues(\.failure).min { $0.key < $1.key }
            guard let (partition, error) = failure else { return found.compactMapValues(\.offset) }
            guard error.isRetriable, ContinuousClock.now < deadline, !Task.isCancelled else {
                throw OperationError(error, about: "partition \(partition)")
            }
            try? await Task.sleep(for: .milliseconds(100))
        }
    }

    private func listOffsets(
        _ partitions: [NamedPartition], at position: StartPosition,
        _ isolation: IsolationLevel = .readUncommitted
    ) async throws(OperationError) -> Admin.Offsets {
        guard !partitions.isEmpty else { return [:] }
        let wanted = Dictionary(partitions.map { ($0, position) }) { first, _ in first }
        return try await request { () async throws(ClientError) in
            try await admin.listOffsets(wanted, isolation: isolation)
        }
    }

    /// Returns the metadata of topics. Throws if one of them does not exist.
    package func existingTopics(
        _ names: [String]
    ) async throws(OperationError) -> [MetadataResponse.Topic] {
        let found = try await request { () async throws(ClientError) in
            try await admin.describeTopics(names)
        }
        for topic in found {
            try OperationError.check(topic.errorCode, about: "topic \(topic.name ?? "")")
        }
        return found
    }
}

extension Result<Offset, ClientError> {
    fileprivate var offset: Int64? {
        if case .success(let offset) = self { offset.rawValue } else { nil }
    }

    fileprivate var failure: ClientError? {
        if case .failure(let error) = self { error } else { nil }
    }
}

extension Sequence<MetadataResponse.Topic> {
    /// All partitions of these topics.
    package var namedPartitions: [NamedPartition] {
        flatMap { topic in
            topic.partitions.map { NamedPartition(topic.name ?? "", $0.partitionIndex) }
        }
    }
}
