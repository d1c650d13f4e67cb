import MillraceBase
import MillraceRecords
import Storage
import Testing

/// A log is cut while its shard and a disk thread are at work on it.
struct TruncationTests {
    @Test func aFlushDoesNotSpeakOfWhatWasCutMeanwhile() throws {
        let fixture = try LogFixture()
        let log = fixture.log
        for _ in 0..<5 { try fixture.append() }
        let job = try #require(try log.beginFlush())
        try log.truncate(to: Offset(3), now: fixture.now)
        for _ in 0..<4 { try fixture.append(epoch: 1) }
        try job.perform()
        log.flushed(job, now: fixture.now.instant)
        #expect(log.flushedOffset == Offset(3) && log.endOffset == Offset(7))
        try fixture.flush()
        #expect(log.flushedOffset == Offset(7))
    }

    /// A power cut would bring back what was synced, in the place of what is written next.
    @Test(arguments: ["flushed", "being flushed", "found after a kill"])
    func whatWasOnDiskAndIsCutIsOffTheDisk(how: String) throws {
        var config = LogConfig()
        config.segmentBytes = 200
        var fixture = try LogFixture(config: config)
        for _ in 0..<6 { try fixture.append() }
        switch how {
        case "flushed": try fixture.flush()
        case "being flushed": try #require(try fixture.log.beginFlush()).perform()
        default: fixture = try fixture.reopened()
        }
        let before = fixture.files.count(.sync)
        try fixture.log.truncate(to: Offset(1), now: fixture.now)
        try fixture.append()
        // The file that was cut, and the folder, whose other segments are gone.
        #expect(fixture.files.count(.sync) == before + 2)
    }

    /// It would be taken for the one that holds the offset, and all behind it would go.
    @Test func noBatchIsCutThatClaimsMoreOffsetsThanItHas() throws {
        let first = try LogFixture()
        for _ in 0..<6 { try first.append() }
        try first.stopClean()
        let fixture = try first.reopened()
        let log = fixture.log
        let batch = try #require(
            try fixture.readAll().first { $0.header.baseOffset == Offset(1) })
        let claim = 8 * (Int(batch.position) + 25)
        let path = "/data/t-0/00000000000000000000.log"
        fixture.files.flip(bit: claim, of: path)
        #expect(throws: StorageError.self) {
            try log.truncate(to: Offset(4), now: fixture.now)
        }
        #expect(log.endOffset == Offset(6))
        fixture.files.flip(bit: claim, of: path)
        try log.truncate(to: Offset(4), now: fixture.now)
        #expect(log.endOffset == Offset(4))
        #expect(try fixture.records().count == 4)
    }

    /// Nothing that can be read lies there: what the leader has is to come whole.
    @Test func aLogThatIsCutBeforeItsStartIsEmptyThere() throws {
        let fixture = try LogFixture()
        for _ in 0..<10 { try fixture.append() }
        try fixture.log.deleteRecords(before: Offset(8))
        try fixture.log.truncate(to: Offset(5), now: fixture.now)
        #expect(fixture.log.startOffset == Offset(5) && fixture.log.endOffset == Offset(5))
        #expect(try fixture.append().staged().baseOffset == Offset(5))
        #expect(try fixture.reopened().records() == ["5 v"])
    }

    /// Epoch 2 led from 2 on and wrote nothing; what epoch 1 had written there came later, from
    /// another replica.
    @Test func anEpochThatTheFileAloneKnowsIsWrittenOver() throws {
        let fixture = try LogFixture()
        for _ in 0..<2 { try fixture.append(epoch: 1) }
        try fixture.log.beginEpoch(LeaderEpoch(2))
        try fixture.stopClean()
        let second = try fixture.reopened()
        for _ in 0..<2 { try second.append(epoch: 1) }
        try second.stopClean()
        let third = try second.reopened()
        #expect(third.log.epochStarts.map(\.epoch) == [LeaderEpoch(1)])
    }

    @Test func aFlushDoesNotSpeakOfALogThatBeganAnew() throws {
        let fixture = try LogFixture()
        let log = fixture.log
        for _ in 0..<5 { try fixture.append() }
        let job = try #require(try log.beginFlush())
        try log.restart(at: Offset(2), now: fixture.now)
        for _ in 0..<2 { try fixture.append(epoch: 1) }
        try job.perform()
        log.flushed(job, now: fixture.now.instant)
        #expect(log.flushedOffset == Offset(2) && log.endOffset == Offset(4))
    }

    @Test func anEpochWithoutRecordsIsCut() throws {
        let fixture = try LogFixture()
        try fixture.append(epoch: 1)
        try fixture.log.beginEpoch(LeaderEpoch(4))
        try fixture.log.truncate(to: Offset(1), now: fixture.now)
        #expect(fixture.log.latestEpoch == LeaderEpoch(1) && fixture.log.endOffset == Offset(1))
    }

    /// Thousands of leaderships may come at once.
    @Test func anEpochBeginsWithoutAWrite() throws {
        let fixture = try LogFixture()
        try fixture.append(epoch: 1)
        let operations: [MemoryFileSystem.Operation] = [.open, .write, .sync, .rename, .list]
        let before = operations.map { fixture.files.count($0) }
        try fixture.log.beginEpoch(LeaderEpoch(2))
        #expect(operations.map { fixture.files.count($0) } == before)
    }

    /// The file of epochs speaks of epoch 5, which was cut; batches of 3 stand in its place.
    @Test func epochsOfWhatWasCutDoNotComeBack() throws {
        let fixture = try LogFixture()
        for epoch in [1, 1, 5, 5] as [Int32] { try fixture.append(epoch: epoch) }
        try fixture.flush()
        try fixture.log.truncate(to: Offset(2), now: fixture.now)
        for epoch in [3, 6] as [Int32] { try fixture.append(epoch: epoch) }
        try fixture.checkpoint()
        let epochs = fixture.log.epochStarts
        #expect(epochs.map(\.epoch.rawValue) == [1, 3, 6])
        #expect(try fixture.reopened().log.epochStarts == epochs)
    }

    /// Power fails between the renaming of the file of epochs and its sync: recovery reads the last
    /// segment only, and the epochs of the others are needed too. Of 29 bytes nothing is left, or a
    /// part, or all but the half of the last number.
    @Test(arguments: [0, 4, 27] as [Int64])
    func aTornFileOfEpochsIsMadeAgainFromAllSegments(size: Int64) throws {
        var config = LogConfig()
        config.segmentBytes = 200
        let fixture = try LogFixture(config: config)
        for epoch in 0..<12 as Range<Int32> { try fixture.append(epoch: epoch / 2) }
        try fixture.flush()
        try fixture.checkpoint()
        let epochs = fixture.log.epochStarts
        let file = try fixture.files.open("/data/t-0/leader-epoch-checkpoint", .readWrite)
        #expect(try file.size() == 29)
        try file.truncate(to: size)
        #expect(try fixture.reopened().log.epochStarts == epochs)
    }

    /// The process is killed before a flush has written the epochs; the recovery point of the next
    /// one passes the batches that told them.
    @Test func epochsThatRecoveryFoundAreWrittenByTheNextFlush() throws {
        var config = LogConfig()
        config.segmentBytes = 200
        let fixture = try LogFixture(config: config)
        for epoch in 0..<12 as Range<Int32> { try fixture.append(epoch: epoch / 2) }
        let epochs = fixture.log.epochStarts
        let again = try fixture.reopened()
        #expect(again.log.epochStarts == epochs)
        try again.flush()
        try again.checkpoint()
        #expect(try again.reopened().log.epochStarts == epochs)
    }
}
