import Broker
import MillraceBase
import MillraceProtocol
import Replication
import Storage
import Testing

/// Acknowledgements wait for the syncs that the settings require.
struct DurabilityTests {
    private let harness: ShardHarness

    init() throws {
        harness = try ShardHarness()
        harness.holdsSyncs = true
    }

    private func lastProduceError() throws -> ErrorCode {
        let body = try harness.answer(.produce, version: 9, as: ProduceResponse.self).body
        return ErrorCode(rawValue: body.responses[0].partitionResponses[0].errorCode)
    }

    @Test(arguments: [1, -1] as [Int16])
    func appendsShareOneSyncAndWaitForIt(acks: Int16) throws {
        harness.makeTopic("t", ["flush.messages": "1"])
        for value in ["a", "b", "c"] { try harness.sendProduce("t", [value], acks: acks) }
        #expect(harness.answers.isEmpty && harness.heldSyncs.count == 1)
        harness.finishSyncs()
        #expect(harness.answers.count == 1 && harness.heldSyncs.count == 1)
        harness.finishSyncs()
        #expect(harness.answers.count == 3 && harness.heldSyncs.isEmpty)
        #expect(try lastProduceError() == .none)
    }

    @Test(arguments: [1, -1] as [Int16]) func failedSyncIsNotAcknowledged(acks: Int16) throws {
        harness.makeTopic("t", ["flush.messages": "1"])
        try harness.sendProduce("t", ["a"], acks: acks)
        harness.fileSystem.fail(.sync, code: 5)
        harness.finishSyncs()
        #expect(try lastProduceError() == .kafkaStorageError)
    }

    @Test func onlyTheAppendThatReachesTheLimitWaits() throws {
        harness.makeTopic("t", ["flush.messages": "3"])
        for value in ["a", "b", "c"] { try harness.sendProduce("t", [value]) }
        #expect(harness.answers.count == 2)
        harness.finishSyncs()
        #expect(harness.answers.count == 3)
    }

    @Test func followerCannotCommitWhatTheLeaderHasNotSynced() throws {
        try harness.addBroker(2)
        let topic = harness.makeTopic("t", ["flush.messages": "1"], replicas: [1, 2])
        try harness.sendProduce("t", ["a"])
        try harness.follow(topic, to: 1)
        let partition = try #require(harness.shards[0].replicas.all.first)
        #expect(partition.highWatermark == .zero)
        harness.finishSyncs()
        #expect(partition.highWatermark == Offset(1))
    }

    @Test func topicIDIsSyncedWithTheFirstRecordAfterAKill() throws {
        harness.makeTopic("t", ["flush.messages": "1"])
        let next = try harness.restarted()
        next.makeTopic("t", ["flush.messages": "1"])
        #expect(try next.produce("t", ["a"]).errorCode == 0)
        next.fileSystem.loseUnsyncedWrites { $0.hasPrefix("/data/t-0/") }
        #expect(try next.fileSystem.contents("/data/t-0/partition.metadata")?.isEmpty == false)
    }

    @Test func removingTheSettingReleasesWaitingProducers() throws {
        harness.makeTopic("t", ["flush.messages": "1"])
        try harness.sendProduce("t", ["a"], acks: 1)
        harness.makeTopic("t")
        #expect(try lastProduceError() == .none)
    }

    @Test func flushIntervalBelowOneSecondIsHonoured() throws {
        harness.makeTopic("t", ["flush.ms": "20"])
        try harness.sendProduce("t", ["a"])
        harness.pass(.milliseconds(19))
        #expect(harness.answers.count == 1 && harness.heldSyncs.isEmpty)
        harness.pass(.milliseconds(1))
        #expect(harness.heldSyncs.count == 1)
    }

    @Test(arguments: [0, 1_000] as [Int32])
    func deleteRecordsSurvivesAKill(timeoutMs: Int32) throws {
        harness.makeTopic("t")
        try harness.sendProduce("t", ["a", "b", "c"])
        var partition = DeleteRecordsRequest.Topic.Partition()
        partition.offset = 2
        var topic = DeleteRecordsRequest.Topic()
        (topic.name, topic.partitions) = ("t", [partition])
        var request = DeleteRecordsRequest()
        (request.topics, request.timeoutMs) = ([topic], timeoutMs)
        try harness.send(request, .deleteRecords, version: 2)
        #expect(harness.answers.count == 1, "the response waits for the checkpoint")
        harness.finishSyncs()
        let body = try harness.answer(.deleteRecords, version: 2, as: DeleteRecordsResponse.self)
            .body
        #expect(body.topics[0].partitions[0].errorCode == 0)
        let next = try harness.restarted()
        next.makeTopic("t")
        #expect(next.shards[0].replicas.all.first?.startOffset == Offset(2))
    }

    @Test(arguments: [false, true]) func lostTailIsDetectedInTheSameBoot(isLost: Bool) throws {
        try harness.directory.trackLogEnds()
        harness.makeTopic("t")
        try harness.sendProduce("t", ["a", "b"])
        if isLost { harness.fileSystem.loseUnsyncedWrites { $0.hasSuffix(".log") } }
        let next = try harness.restarted()
        try next.directory.trackLogEnds()
        next.makeTopic("t")
        #expect(next.directory.hasLostRecords == isLost)
    }

    @Test func uncleanStopWithoutTheTableCountsAsLoss() throws {
        harness.makeTopic("t")
        let next = try harness.restarted()
        try next.directory.trackLogEnds()
        #expect(next.directory.hasLostRecords)
    }

    @Test(arguments: [7, 8] as [UInt64])
    func savedHighWatermarkCountsOnlyForTheSameTopic(incarnation: UInt64) throws {
        harness.makeTopic("t")
        try harness.sendProduce("t", ["a", "b"])
        harness.pass(.seconds(60))
        harness.fileSystem.loseUnsyncedWrites { $0.hasSuffix(".log") }
        let next = try harness.restarted()
        next.makeTopic("t", incarnation: incarnation)
        #expect(next.directory.hasLostRecords == (incarnation == 7))
    }
}
