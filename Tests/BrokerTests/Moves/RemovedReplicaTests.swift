import Broker
import MillraceBase
import Replication
import Storage
import Testing

/// The directories of replicas that were moved away or deleted.
struct RemovedReplicaTests {
    private let harness: ShardHarness
    private let partition: TopicPartition

    /// Node 1 leads `t-0` in epoch 3 and has one record.
    init() throws {
        harness = try ShardHarness()
        partition = TopicPartition(topic: harness.makeTopic("t", epoch: 3), index: 0)
        _ = try harness.produce("t", ["old"])
    }

    /// The directories of `t-0`, as `open`, `delete` or `stray`.
    private func directories(_ harness: ShardHarness) throws -> [String] {
        try harness.fileSystem.list("/data").map(\.name).filter { $0.hasPrefix("t-0") }
            .map { $0 == "t-0" ? "open" : String($0.split(separator: "-").last ?? "") }.sorted()
    }

    private func recordsAsLeader(_ harness: ShardHarness) throws -> [String] {
        harness.makeTopic("t", epoch: 9)
        try harness.fetch("t")
        return try harness.fetched()
    }

    @Test func aRemovedReplicaIsDeletedAndReturnsEmpty() throws {
        harness.makeTopic("t", leader: 2, epoch: 4, replicas: [2], removed: [partition: 4])
        #expect(try directories(harness) == ["delete"] && harness.removed.count == 1)
        #expect(try recordsAsLeader(harness) == [])
    }

    @Test(arguments: [true, false])
    func anOpenReplicaThatASnapshotLacksBecomesAStray(lacksTopic: Bool) throws {
        if lacksTopic {
            harness.deleteTopic(partition.topic, isReplayed: false)
        } else {
            harness.makeTopic("t", leader: 2, epoch: 4, replicas: [2])
        }
        #expect(try directories(harness) == ["stray"] && harness.removed.isEmpty)
        #expect(harness.directory.strayCount == 1)
    }

    @Test func aReplicaThatMovedDuringDowntimeIsDeletedAtStartup() throws {
        let next = try harness.restarted()
        next.makeTopic("t", leader: 2, epoch: 4, replicas: [2], removed: [partition: 4])
        #expect(try directories(next) == ["delete"] && next.removed.count == 1)
        #expect(try recordsAsLeader(next) == [])
        #expect(!next.directory.hasLostRecords)
    }

    /// Without the removal record, as after a snapshot, the directory becomes a stray.
    @Test(arguments: [true, false], [true, false])
    func aReplicaThatReturnsHasLostNoRecords(wasReplayed: Bool, restarts: Bool) throws {
        let first = try ShardHarness()
        try first.directory.trackLogEnds()
        first.makeTopic("t", epoch: 3)
        _ = try first.produce("t", ["old"])

        var next = try first.restarted()
        try next.directory.trackLogEnds()
        next.makeTopic(
            "t", leader: 2, epoch: 4, replicas: [2], removed: wasReplayed ? [partition: 4] : [:])
        if restarts {
            next = try next.restarted()
            try next.directory.trackLogEnds()
        }

        #expect(try recordsAsLeader(next) == [])
        #expect(!next.directory.hasLostRecords)
    }

    @Test func replicaReturnsAfterAKillThatPrecededTheCommitOfItsRemoval() throws {
        harness.holdsSyncs = true
        harness.makeTopic("t", leader: 2, epoch: 4, replicas: [2], removed: [partition: 4])
        let next = try harness.restarted()
        next.makeTopic("t", leader: 2, epoch: 4, replicas: [2])
        #expect(try recordsAsLeader(next) == [])
        #expect(!next.directory.hasLostRecords)
    }

    @Test func staleCheckpointOfADeletedTopicIsNoLossOfItsSuccessor() throws {
        harness.pass(.seconds(120))
        harness.losesCheckpoints = true
        harness.deleteTopic(partition.topic)
        let next = try harness.restarted()
        try #require(next.directory.highWatermark(of: "t-0") == Offset(1))
        next.makeTopic("t", incarnation: 8)
        #expect(!next.directory.hasLostRecords)
    }

    /// The backup shows no removal, or one from before the replica returned. Elections followed.
    @Test(arguments: [true, false])
    func metadataRestoredFromABackupDeletesNothing(hasOldRemoval: Bool) throws {
        let next = try harness.restarted()
        next.makeTopic(
            "t", leader: 2, epoch: 8, replicas: [2], removed: hasOldRemoval ? [partition: 2] : [:])
        #expect(try directories(next) == ["stray"] && next.removed.isEmpty)
    }

    @Test(arguments: [true, false])
    func anUnknownTopicIsDeletedOnlyIfItsDeletionWasReplayed(wasReplayed: Bool) throws {
        let next = try harness.restarted()
        next.makeTopic("other", removed: wasReplayed ? [partition: .max] : [:])
        #expect(try directories(next) == [wasReplayed ? "delete" : "stray"])
        #expect(next.directory.strayCount == (wasReplayed ? 0 : 1))
    }

    @Test func straysAreCountedUntilAnOperatorDeletesThem() throws {
        var next = try harness.restarted()
        next.makeTopic("other")
        next = try next.restarted()
        next.makeTopic("other")
        #expect(next.directory.strayCount == 1)
        let stray = try #require(try next.directory.strayNames().first)
        try next.fileSystem.removeTree("/data/" + stray)
        #expect(next.directory.strayCount == 0)
    }

    @Test(arguments: [true, false])
    func aReplicaThatIsRemovedAndAddedInOneUpdateStartsEmpty(restarts: Bool) throws {
        let next = restarts ? try harness.restarted() : harness
        next.makeTopic(
            "t", leader: 2, epoch: 4, replicas: [2, 1], isr: [2], adding: [1],
            removed: [partition: 4])
        // At a start, the empty log is replaced once more, which discards its checkpoint.
        #expect(try directories(next) == (restarts ? ["delete"] : []) + ["delete", "open"])
        #expect(try recordsAsLeader(next) == [])
    }

    @Test func aReplayedRemovalKeepsAReplicaThatIsInSyncAgain() throws {
        let next = try harness.restarted()
        next.makeTopic(
            "t", leader: 2, epoch: 4, replicas: [2, 1, 3], isr: [2, 1], adding: [1, 3],
            removed: [partition: 4])
        #expect(try recordsAsLeader(next) == ["old"])
    }

    @Test func anInterruptedCopyResumesAfterARestart() throws {
        let next = try harness.restarted()
        next.makeTopic("t", leader: 2, epoch: 4, replicas: [2, 1], isr: [2], adding: [1])
        #expect(try recordsAsLeader(next) == ["old"])
    }
}
