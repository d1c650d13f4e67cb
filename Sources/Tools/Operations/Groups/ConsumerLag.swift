internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

extension ClusterOperations {
    /// The time limit of the search for the oldest unconsumed records of one group.
    private static let lagSearchTime = Duration.seconds(2)

    /// Fills in the start and end offsets and, on request, the lag in seconds. The values of a
    /// partition whose leader does not respond within a few seconds stay nil.
    func addingLag(
        to positions: [GroupState.Position], inSeconds: Bool
    ) async throws(OperationError) -> [GroupState.Position] {
        guard !positions.isEmpty else { return [] }
        let partitions = positions.map(\.partition)
        let topics = try await request { () async throws(ClientError) in
            try await admin.describeTopics(Set(partitions.map(\.topic)).sorted())
        }
        let deleted = topics.filter {
            ErrorCode(rawValue: $0.errorCode) == .unknownTopicOrPartition
        }
        let reader = PartitionReader(admin, topics: topics, timeout: FirstRecord.leaderTimeout)
        async let pendingStarts = reader.offsets(partitions, at: .earliest)
        async let pendingEnds = reader.offsets(partitions, at: .latest)
        async let pendingStable = reader.offsets(
            inSeconds ? partitions : [], at: .latest, isolation: .readCommitted)
        let (starts, ends, stable) = await (pendingStarts, pendingEnds, pendingStable)
        var positions = positions
        var decided: [NamedPartition: Range<Int64>] = [:]
        var undecided: [NamedPartition: Range<Int64>] = [:]
        for (index, partition) in partitions.enumerated() {
            positions[index].exists = !deleted.contains { $0.name == partition.topic }
            guard case .success(let start)? = starts[partition],
                case .success(let end)? = ends[partition]
            else { continue }
            positions[index].start = start
            positions[index].end = end
            guard let range = positions[index].unconsumed,
                case .success(let stableEnd)? = stable[partition]
            else { continue }
            let split = min(max(stableEnd, range.lowerBound), range.upperBound)
            decided[partition] = range.lowerBound..<split
            undecided[partition] = split..<end
        }
        // Aborted records are no backlog. Records from the first open transaction on are one,
        // although a `read_committed` consumer cannot read them yet.
        let deadline = ContinuousClock.now + Self.lagSearchTime
        var oldest = await firstTimestamps(in: decided, .readCommitted, reader, deadline)
        undecided = undecided.filter { oldest[$0.key] == .noRecord }
        let later = await firstTimestamps(in: undecided, .readUncommitted, reader, deadline)
        for partition in undecided.keys { oldest[partition] = later[partition] }
        let milliseconds = SystemClock.milliseconds()
        for (index, partition) in partitions.enumerated() {
            positions[index].lagSeconds = oldest[partition]?.seconds(before: milliseconds)
        }
        return positions
    }
}
