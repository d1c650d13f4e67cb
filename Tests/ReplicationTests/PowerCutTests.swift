import MillraceBase
import MillraceRecords
import Replication
import Storage
import Testing

/// What a shard makes of a log that lost something with the power.
struct PowerCutTests {
    private struct NotStaged: Error {}

    private let start = Instant.zero + .seconds(1)
    private var now: Moment { Moment(instant: start, timestamp: Timestamp(1_795_000_000_000)) }
    private let topic = TopicID(Uuid(high: 2, low: 3))

    /// Six batches, two in each segment, of which the second is missing: the next segment's name
    /// was on disk before it.
    private func filesWithHole(
        _ config: LogConfig, cleansInstead: Bool = false
    ) throws -> MemoryFileSystem {
        let files = MemoryFileSystem()
        try LogDirectory.format(
            "/data", fileSystem: files,
            identity: DirectoryIdentity(
                clusterID: "AAAAAAAAAAAAAAAAAAAAAA", nodeID: NodeID(1),
                directoryID: Uuid(high: 1, low: 1)), files: [])
        let directory = try LogDirectory.open("/data", fileSystem: files, nodeID: NodeID(1))
        let log = try PartitionLog.open(
            name: "t-0", topicID: topic, in: directory, config: config,
            files: OpenFileCache(capacity: 8), contexts: CodecContexts(), now: now)
        var size = 0
        for _ in 0..<6 {
            var builder = BatchBuilder()
            builder.append(timestamp: now.timestamp, key: [1], value: [1])
            var batch = builder.finish()
            let outcome = try log.stage(built: &batch, leaderEpoch: LeaderEpoch(0), now: now)
            guard case .staged(let append) = outcome else { throw NotStaged() }
            try batch.withUnsafeBytes { try append.perform($0) }
            log.written(append)
            size = batch.count
        }
        #expect(log.segmentCount == 3)
        let first = try files.open("/data/t-0/00000000000000000000.log", .readWrite)
        if cleansInstead { try clean(log) } else { try first.truncate(to: Int64(size)) }
        files.killProcess()
        return files
    }

    private func replicas(on files: MemoryFileSystem) throws -> Replicas {
        let directory = try LogDirectory.open("/data", fileSystem: files, nodeID: NodeID(1))
        return Replicas(
            of: NodeID(1), in: directory, files: OpenFileCache(capacity: 8), log: .disabled,
            limits: TestReplica.limits(), random: SeededGenerator(seed: 1))
    }

    /// A follower asks for what comes after its log's end, and for nothing before: once it led, the
    /// missing batch would be gone. So it drops what lies behind, once a leader answers. Who leads
    /// keeps what there is: maybe nobody else has it.
    @Test(arguments: [1, 2] as [Int32]) func aFollowersLogIsCutAtAHole(leader: Int32) throws {
        var config = LogConfig()
        config.segmentBytes = 200
        let files = try filesWithHole(config)
        let replicas = try self.replicas(on: files)
        let slot = try #require(
            replicas.assign(
                ReplicaAssignment(
                    leader: .none, leaderEpoch: LeaderEpoch(0), partitionEpoch: 0,
                    replicas: [NodeID(1), NodeID(2)], isr: [], inSyncMin: 1),
                to: TopicPartition(topic: topic, index: 0), of: "t", config, existing: nil,
                now: now))
        // Where logs are compared what lies behind a hole does not count.
        #expect(replicas[slot]?.log.endOffset == Offset(6))
        #expect(replicas[slot]?.wholeEnd.end == Offset(1))
        _ = replicas.assign(
            ReplicaAssignment(
                leader: NodeID(leader), leaderEpoch: LeaderEpoch(1), partitionEpoch: 1,
                replicas: [NodeID(1), NodeID(2)], isr: [NodeID(leader)], inSyncMin: 1),
            to: TopicPartition(topic: topic, index: 0), of: "t", config, existing: slot, now: now)
        #expect(replicas[slot]?.log.endOffset == Offset(6))
        #expect(replicas.directory.hasLostRecords)
        guard leader == 2 else {
            #expect(replicas[slot]?.wholeEnd.end == Offset(6))
            return try isKeptForGood(replicas, files, config)
        }
        #expect(replicas[slot]?.log.recoveryPoint == .zero)
        let position = try #require(replicas[slot]?.fetchPosition)
        #expect(position.offset == Offset(1) && position.lastEpoch == LeaderEpoch(0))
        _ = try replicas.append(
            replica: UnsafeRawBufferPointer(start: nil, count: 0), to: slot, answering: position,
            leaderHighWatermark: Offset(6), leaderLogStart: .zero, now: now)
        #expect(replicas[slot]?.log.endOffset == Offset(1))
        #expect(replicas[slot]?.highWatermark == Offset(1))
    }

    /// After another kill the hole would count against what the leader took meanwhile.
    private func isKeptForGood(
        _ replicas: Replicas, _ files: MemoryFileSystem, _ config: LogConfig
    ) throws {
        for case .flush(let slot, let job) in replicas.effects {
            try job.perform()
            replicas.flushed(slot, job, nil, now: start)
        }
        for case .checkpoint(let directory, let checkpoints, _) in replicas.effects {
            try directory.writeCheckpoints(checkpoints)
        }
        files.killProcess()
        let directory = try LogDirectory.open("/data", fileSystem: files, nodeID: NodeID(1))
        let log = try PartitionLog.open(
            name: "t-0", topicID: topic, in: directory, config: config,
            files: OpenFileCache(capacity: 8), contexts: CodecContexts(), now: now)
        #expect(log.holeAtOpening == nil && log.endOffset == Offset(6))
    }

    /// Gaps that the cleaner left are not holes, even above the checkpointed recovery point.
    @Test(arguments: [false, true]) func compactedLogIsRefetchedFromAHole(isCleaned: Bool) throws {
        var config = LogConfig()
        (config.segmentBytes, config.compacts) = (200, true)
        let files = try filesWithHole(config, cleansInstead: isCleaned)
        let replicas = try self.replicas(on: files)
        let slot = try #require(
            replicas.assign(
                ReplicaAssignment(
                    leader: NodeID(2), leaderEpoch: LeaderEpoch(1), partitionEpoch: 0,
                    replicas: [NodeID(1), NodeID(2)], isr: [NodeID(2)], inSyncMin: 1),
                to: TopicPartition(topic: topic, index: 0), of: "t", config, existing: nil,
                now: now))
        #expect(replicas[slot]?.wholeEnd.end == Offset(isCleaned ? 6 : 1))
        #expect(replicas[slot]?.fetchPosition?.offset == Offset(isCleaned ? 6 : 1))
        #expect(replicas.directory.hasLostRecords == !isCleaned)
    }

    /// Empties the first segment: all records have the same key.
    private func clean(_ log: PartitionLog) throws {
        let flush = try #require(try log.beginFlush())
        try flush.perform()
        log.flushed(flush, now: start)
        let dirt = try #require(try log.dirt(now: now, settled: log.endOffset))
        var groups: [CleaningJob.Group] = []
        let before = log.byteCount
        _ = try log.beginCleaning(dirt, inSyncAgo: nil, now: now).perform(
            keyBytesMax: 1 << 20, contexts: CodecContexts(), pace: { _ in true },
            deliver: { groups.append($0) })
        for group in groups { try log.replace(with: group, now: now) }
        try log.finishDeferredSteps()
        #expect(log.segmentCount == 3 && log.byteCount == before / 2)
    }
}
