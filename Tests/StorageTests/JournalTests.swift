import MillraceBase
import Storage
import TestSupport
import Testing

/// The journal makes appends durable, and recovery restores exactly those.
struct JournalTests {
    private static let partition = TopicPartition(topic: TopicID(Uuid(high: 1, low: 2)), index: 0)

    private func makeFixture(
        journalBytes: Int64 = 1 << 20, segmentBytes: Int64 = 1 << 20,
        mutation: JournalMutation? = nil
    ) throws -> LogFixture {
        var config = LogConfig()
        config.flushMessages = 1
        config.segmentBytes = segmentBytes
        let fixture = try LogFixture(config: config, journalBytes: journalBytes, mutation: mutation)
        try fixture.checkpoint()
        return fixture
    }

    /// A power cut that keeps no unsynced write, or those that the seed chooses.
    private func afterPowerCut(_ fixture: LogFixture, seed: UInt64? = nil) throws -> LogFixture {
        if seed == nil { fixture.files.loseUnsyncedWrites { _ in true } }
        var random = SeededGenerator(seed: seed ?? 0)
        fixture.files.crash(using: &random)
        let next = try fixture.reopened()
        _ = try next.log.trackEnd(as: Self.partition, savedHighWatermark: nil)
        try next.log.noteHole()
        return next
    }

    private func journalPaths(_ fixture: LogFixture) throws -> [String] {
        try fixture.files.list("/data").map(\.name).filter { $0.hasPrefix("millrace-journal") }
            .map { "/data/\($0)" }
    }

    @Test func appendIsAcknowledgedAfterTheCommitAndSurvives() throws {
        let fixture = try makeFixture()
        try fixture.append(TestBatch(values: ["a", "b"]))
        #expect(fixture.log.acknowledgeableEnd == .zero)
        #expect(!fixture.log.needsFlush(now: fixture.now.instant))
        try fixture.sync()
        #expect(fixture.log.acknowledgeableEnd == Offset(2))

        let next = try afterPowerCut(fixture)
        #expect(try next.records() == ["0 a", "1 b"] && next.directory.loss == .none)
    }

    @Test func largeAppendSyncsItsOwnSegmentAndHoldsBackLaterOnes() throws {
        let fixture = try makeFixture()
        try fixture.append(TestBatch(values: [String(repeating: "x", count: 300_000)]))
        try fixture.append()
        try fixture.directory.commitJournal()
        fixture.log.noteSyncs()
        #expect(fixture.log.acknowledgeableEnd == .zero)
        try fixture.flush()
        #expect(fixture.log.acknowledgeableEnd == Offset(2))
        let sizes = try journalPaths(fixture).map { try fixture.files.attributes($0)?.size ?? 0 }
        #expect(sizes.reduce(0, +) < 100_000, "bulk data is written once")
    }

    @Test func filesAreReusedOnlyAfterTheirSegmentsAreSynced() throws {
        let fixture = try makeFixture(journalBytes: 1 << 10)
        for _ in 0..<200 {
            try fixture.append()
            try fixture.sync()
        }
        #expect(try journalPaths(fixture).count <= 3)
        let next = try afterPowerCut(fixture)
        #expect(next.log.endOffset == Offset(200) && next.directory.loss == .none)
    }

    @Test(arguments: [nil, JournalMutation.omitCuts])
    func truncatedRecordsDoNotReturn(mutation: JournalMutation?) throws {
        let fixture = try makeFixture(mutation: mutation)
        for value in ["a", "b", "c"] { try fixture.append(TestBatch(values: [value])) }
        try fixture.sync()
        try fixture.log.truncate(to: Offset(1), now: fixture.now)
        try fixture.append(TestBatch(values: ["d"]), epoch: 1)
        try fixture.sync()
        let returned = mutation == nil ? [] : ["2 c"]
        #expect(try afterPowerCut(fixture).records() == ["0 a", "1 d"] + returned)
    }

    @Test(arguments: [10, 300_000]) func newLogKeepsItsStartIfItsFilesAreLost(size: Int) throws {
        let fixture = try makeFixture(segmentBytes: Int64(size) + 100)
        try fixture.append(TestBatch(values: [String(repeating: "x", count: size)]))
        try fixture.append()
        try fixture.directory.commitJournal()
        fixture.log.noteSyncs()
        let acknowledged = fixture.log.acknowledgeableEnd
        #expect(acknowledged == Offset(size == 10 ? 2 : 0))

        for entry in try fixture.files.list("/data/t-0") {
            try fixture.files.remove("/data/t-0/" + entry.name)
        }
        try fixture.files.syncDirectory("/data/t-0")
        let log = try afterPowerCut(fixture).log
        #expect(log.startOffset == .zero && log.endOffset == acknowledged)
    }

    @Test func deletedLogDoesNotReturnInTheNextOfItsName() throws {
        let fixture = try makeFixture()
        for value in ["a", "b"] { try fixture.append(TestBatch(values: [value])) }
        try fixture.sync()
        _ = try fixture.log.markForDeletion(Uuid(high: 3, low: 3))
        fixture.log = try PartitionLog.open(
            name: "t-0", topicID: Self.partition.topic, in: fixture.directory,
            config: fixture.config, files: fixture.cache, contexts: fixture.contexts,
            now: fixture.now)
        let next = try afterPowerCut(fixture)
        #expect(try next.records().isEmpty && next.directory.loss == .none)
    }

    @Test(arguments: [false, true])
    func onlyDamageBeforeTheLastFrameIsALoss(isLast: Bool) throws {
        let fixture = try makeFixture()
        for value in ["first", "last"] {
            try fixture.append(TestBatch(values: [value]))
            try fixture.sync()
        }
        let path = try #require(try journalPaths(fixture).first)
        let value = Array((isLast ? "last" : "first").utf8)
        let place = try #require(try fixture.files.contents(path)?.firstRange(of: value))
        fixture.files.flip(bit: 8 * place.lowerBound, of: path)
        let next = try afterPowerCut(fixture)
        #expect(next.directory.hasLostRecords == !isLast)
        #expect(try next.records() == (isLast ? ["0 first"] : []))
    }

    @Test func damageInASyncedSegmentIsALoss() throws {
        let fixture = try makeFixture(journalBytes: 1 << 10)
        for _ in 0..<50 {
            try fixture.append()
            try fixture.sync()
        }
        fixture.files.flip(bit: 8 * 65, of: "/data/t-0/00000000000000000000.log")
        #expect(try afterPowerCut(fixture).directory.hasLostRecords)
    }

    @Test func failedSyncIsNeverAcknowledged() throws {
        let fixture = try makeFixture()
        try fixture.append()
        fixture.files.fail(.sync, code: 5)
        for _ in 1...2 { #expect(throws: StorageError.self) { try fixture.sync() } }
        fixture.log.noteSyncs()
        #expect(fixture.log.acknowledgeableEnd == .zero && fixture.directory.offlineCause != nil)
    }

    @Test func cleanStopRemovesTheJournal() throws {
        let fixture = try makeFixture()
        try fixture.append()
        try fixture.stopClean()
        #expect(try journalPaths(fixture).isEmpty)
        #expect(try fixture.files.list("/data/__cluster_metadata-0").isEmpty)
    }

    @Test func journalIsNotReplayedAfterAnotherProgramHasUsedTheDirectory() throws {
        let fixture = try makeFixture()
        try fixture.append()
        try fixture.sync()
        // Kafka and 0.5.0 remove the proof when they load the metadata log.
        try fixture.files.remove("/data/__cluster_metadata-0/millrace-journal.deleted")
        _ = try fixture.files.open("/data/__cluster_metadata-0/00000000000000000000.log", .replace)
        try fixture.files.open("/data/t-0/00000000000000000000.log", .replace).sync()
        #expect(try fixture.reopened().records().isEmpty)
    }

    @Test func topicThatIsSyncedAgainIsNoLongerAtRisk() throws {
        let fixture = try makeFixture()
        fixture.log.config.flushMessages = .max
        try fixture.append()
        try fixture.sync()
        fixture.log.config.flushMessages = 1
        for _ in 1...2 { try fixture.sync() }
        let next = try afterPowerCut(fixture)
        #expect(next.log.endOffset == Offset(1) && next.directory.loss == .none)
    }

    /// Random appends, truncations and deletions, with power cuts that also fall into a commit and
    /// into recovery.
    @Test(arguments: Cases.divided(1...200 as ClosedRange<UInt64>, quick: 15))
    func acknowledgedRecordsSurviveAnyPowerCut(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var fixture = try makeFixture(journalBytes: 2 << 10, segmentBytes: 1_500)
        var epoch: Int32 = 0
        for step in 0..<150 {
            let log = fixture.log
            switch Int.random(in: 0..<20, using: &random) {
            case 0..<10:
                let length = [1, 1, 200, 600].randomElement(using: &random) ?? 1
                let value = "\(step)" + String(repeating: "x", count: length)
                try fixture.append(TestBatch(values: [value]), epoch: epoch)
            case 10..<14: try fixture.sync(flushes: Bool.random(using: &random))
            case 14:
                epoch += 1
                let back = Int64.random(in: 0...3, using: &random)
                try log.truncate(to: max(log.startOffset, log.endOffset + -back), now: fixture.now)
                try fixture.checkpoint()
            case 15:
                log.config.retentionBytes = 2_000
                try log.enforceRetention(now: fixture.now, committed: log.acknowledgeableEnd)
                try log.dueRemovals(now: fixture.now.instant)?.perform()
            case 16: try fixture.checkpoint()
            case 17: fixture = try fixture.reopened()
            default: fixture = try cutPower(fixture, using: &random)
            }
        }
    }

    private func cutPower(
        _ fixture: LogFixture, using random: inout SeededGenerator
    ) throws -> LogFixture {
        let log = fixture.log
        let acknowledged = try fixture.records().prefix(
            Int(log.acknowledgeableEnd - log.startOffset))
        fixture.files.fail(.sync, code: 5)
        try? fixture.directory.commitJournal()
        fixture.files.heal()
        fixture.files.crash(using: &random)

        // A start that fails at a random step leaves the files that a second power cut would.
        let step = Int.random(in: 0..<6, using: &random)
        fixture.files.fail(Bool.random(using: &random) ? .write : .sync, code: 5, after: step)
        _ = try? fixture.reopened()
        fixture.files.heal()

        let next = try afterPowerCut(fixture, seed: random.next())
        let found = try next.records()
        #expect(Set(acknowledged).isSubset(of: found) && next.directory.loss == .none)
        #expect(next.log.endOffset - next.log.startOffset == Int64(found.count), "no gaps")
        return next
    }
}

extension LogFixture {
    /// Does what the journal's threads and a flush do for the log.
    fileprivate func sync(flushes: Bool = true) throws {
        try directory.commitJournal()
        for job in directory.journal?.takeRetirements() ?? [] { job.perform(in: directory) }
        log.noteSyncs()
        if flushes, log.needsFlush(now: now.instant) { try flush() }
    }
}
