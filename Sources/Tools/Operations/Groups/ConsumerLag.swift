internal import Glibc
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

extension ClusterOperations {
    /// The limits of the search for the oldest unconsumed records of one group.
    private static let lagSearchTime = Duration.seconds(2)
    private static let lagSearchBytes = 256 << 20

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
        let reader = PartitionReader(admin, topics: topics, timeout: RecordScanner.leaderTimeout)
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
            (positions[index].start, positions[index].end) = (start, end)
            guard let range = positions[index].unconsumed,
                case .success(let stableEnd)? = stable[partition]
            else { continue }
            let split = min(max(stableEnd, range.lowerBound), range.upperBound)
            (decided[partition], undecided[partition]) = (range.lowerBound..<split, split..<end)
        }
        // Aborted records are no backlog. Records from the first open transaction on are one,
        // although a `read_committed` consumer cannot read them yet.
        let deadline = ContinuousClock.now + Self.lagSearchTime
        var oldest = await firstTimestamps(in: decided, .readCommitted, reader, deadline)
        undecided = undecided.filter { oldest[$0.key] == .noRecord }
        let later = await firstTimestamps(in: undecided, .readUncommitted, reader, deadline)
        for partition in undecided.keys { oldest[partition] = later[partition] }
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        let milliseconds = Int64(now.tv_sec) * 1000 + Int64(now.tv_nsec) / 1_000_000
        for (index, partition) in partitions.enumerated() {
            positions[index].lagSeconds = oldest[partition]?.seconds(before: milliseconds)
        }
        return positions
    }

    /// Finds the first record of each range. A partition has no entry if the search failed.
    private func firstTimestamps(
        in ranges: [NamedPartition: Range<Int64>], _ isolation: IsolationLevel,
        _ reader: PartitionReader, _ deadline: ContinuousClock.Instant
    ) async -> [NamedPartition: FirstRecord] {
        var scanner = RecordScanner(
            ranges.map { PartitionScan($0.key, $0.value) }, reader: reader, isolation: isolation,
            bytes: Self.lagSearchBytes, deadline: deadline)
        var found: [NamedPartition: FirstRecord] = [:]
        while true {
            for scan in scanner.scans {
                if let head = scan.head {
                    found[scan.partition] = .at(head.record.timestamp.rawValue)
                } else if scan.isFinished {
                    found[scan.partition] = .noRecord
                }
            }
            scanner.scans.removeAll { !$0.needsFetch }
            guard !scanner.scans.isEmpty, !scanner.isAtLimit, !Task.isCancelled else {
                return found
            }
            await scanner.fetch(Array(scanner.scans.indices), limit: 1)
        }
    }
}

/// The result of the search for the first record of an offset range.
private enum FirstRecord: Equatable {
    case noRecord
    /// Its timestamp, which is negative if the producer set none.
    case at(Int64)

    func seconds(before now: Int64) -> Int64? {
        guard case .at(let timestamp) = self else { return 0 }
        return timestamp < 0 ? nil : max(0, now - timestamp) / 1000
    }
}
