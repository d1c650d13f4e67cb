import MillraceBase
import MillraceClientCore
import MillraceProtocol
import MillraceStreamCore
import MillraceStreams
import Testing

/// A lane whose topics lose records either stays exact or reports the loss.
struct LaneDataLossTests {
    private let cluster = FakeCluster()
    private let input = NamedPartition("in", 0)
    private let shuffle = NamedPartition("job.shuffle", 0)

    private func counts(lostRecords: LostRecords = .stop) throws -> Plan {
        let job = Job(name: "job")
        job.lostRecords = lostRecords
        job.topic("in", as: .string).keyBy { $0 }.countByKey().to(.topic("out", as: .json))
        return try Plan(job)
    }

    /// Counts ten records in leader epoch 0.
    private func countTen(_ plan: Plan) throws -> LaneRun {
        cluster.logs[input] = FakeCluster.Log(epochStarts: [0])
        for _ in 0..<2 { cluster.write("a", count: 5) }
        let run = LaneRun(cluster, plan)
        run.pass(.seconds(1))
        #expect(try cluster.values(of: "out") == ["10"])
        return run
    }

    // MARK: truncation

    @Test(arguments: [false, true])
    func reusedOffsetsStopTheLane(restarts: Bool) throws {
        var run = try countTen(counts())
        cluster.logs[input]?.truncate(to: 5)
        cluster.write("a", count: 20)
        if restarts { run = LaneRun(cluster, try counts()) }
        run.pass(.seconds(3))
        let expected =
            "stopped: in-0 was truncated to offset 5 after it had been read up to offset 10"
        #expect(run.told.count == 1 && run.told[0].hasPrefix(expected), "\(run.told)")
        #expect(try cluster.values(of: "out") == ["10"])
    }

    @Test(arguments: [0, 20])
    func skippingReadsEveryNewRecordAndReportsTheTruncationOnce(written: Int) throws {
        let run = try countTen(counts(lostRecords: .skip))
        cluster.logs[input]?.truncate(to: 5)
        cluster.write("a", count: written)
        run.pass(.seconds(3))
        #expect(
            run.told == ["in-0 was truncated to offset 5 after it had been read up to offset 10"])
        #expect(run.lane.status(at: Timestamp(0)).lostRecords == 5)
        cluster.write("a")
        let next = LaneRun(cluster, try counts())
        next.pass(.seconds(3))
        #expect(next.told.isEmpty)
        #expect(try cluster.values(of: "out").last == "\(11 + written)")
    }

    @Test func aNewLeaderWithAllRecordsIsNotATruncation() throws {
        let run = try countTen(counts())
        cluster.logs[input]?.truncate(to: 10)
        cluster.write("a")
        run.pass(.seconds(3))
        #expect(run.told.isEmpty)
        #expect(try cluster.values(of: "out") == ["10", "11"])
    }

    @Test func aPositionStoredWithoutAnEpochIsContinued() throws {
        try countTen(counts()).step(.revoked)
        let stored = try #require(try cluster.records(of: "job.state").last { $0.key[0] == 2 })
        let text = String(decoding: stored.value ?? [], as: UTF8.self)
        #expect(text.hasPrefix(#"{"offset":10,"leaderEpoch":0,"times":{},"totals":{"#))
        let old = Array(#"{"offset":10,"times":{}}"#.utf8)
        cluster.write([
            ProducerRecord(topic: "job.state", partition: 0, key: stored.key, value: old)
        ])
        cluster.write("a")
        let run = LaneRun(cluster, try counts())
        run.pass(.seconds(1))
        #expect(run.told.isEmpty)
        #expect(try cluster.values(of: "out") == ["10", "11"])
    }

    // MARK: internal topics

    @Test(arguments: [LostRecords.stop, .skip])
    func stateWithADeletedStartIsRefused(lostRecords: LostRecords) throws {
        try countTen(counts()).step(.revoked)
        cluster.logs[NamedPartition("job.state", 0)]?.start = 1
        cluster.write("a")
        let run = LaneRun(cluster, try counts(lostRecords: lostRecords))
        run.pass(.seconds(1))
        #expect("\(run.told)".contains("records before offset 1 of job.state-0 were deleted"))
        #expect(try cluster.values(of: "out") == ["10"])
    }

    private func writeToShuffle() {
        cluster.write([ProducerRecord(topic: "job.shuffle", partition: 0, value: [1])])
    }

    @Test(arguments: [false, true])
    func missingShuffleRecordsStopTheLane(byCompaction: Bool) throws {
        cluster.lanes = 2
        for _ in 0..<3 { writeToShuffle() }
        cluster.logs[shuffle]?.batches.remove(at: byCompaction ? 1 : 0)
        cluster.logs[shuffle]?.start = byCompaction ? 0 : 1
        let run = LaneRun(cluster, try counts())
        run.pass(.seconds(2))
        #expect("\(run.told)".contains("stopped: records of job.shuffle-0 were deleted"))
    }

    @Test func aRecreatedShuffleTopicIsRefused() throws {
        cluster.lanes = 2
        writeToShuffle()
        let first = LaneRun(cluster, try counts(), topicIDs: ["job.shuffle": "first"])
        first.pass(.seconds(2))
        #expect(first.told.isEmpty)
        let second = LaneRun(cluster, try counts(), topicIDs: ["job.shuffle": "second"])
        second.pass(.seconds(1))
        #expect("\(second.told)".contains("stopped: the shuffle topic job.shuffle was deleted"))
    }

    @Test func aLaneNeverAllowsTopicAutoCreation() throws {
        cluster.write("a")
        let before = cluster.autoCreatingRequests
        LaneRun(cluster, try counts()).pass(.seconds(1))
        #expect(try cluster.values(of: "out") == ["1"])
        #expect(cluster.autoCreatingRequests == before)
    }

    @Test(arguments: [0, 2] as [Int16])
    func oversizedOutputIsSplitWithinItsTransaction(transactionVersion: Int16) throws {
        cluster.transactionVersion = transactionVersion
        cluster.batchLimits["out"] = 500
        for word in 0..<200 { cluster.write("word-\(word)") }
        let run = LaneRun(cluster, try counts())
        run.pass(.seconds(2))
        #expect(run.told.isEmpty)
        #expect(try cluster.values(of: "out") == Array(repeating: "1", count: 200))
        #expect(try Set(cluster.records(of: "out").map(\.key)).count == 200)
    }
}
