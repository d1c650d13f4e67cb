import Foundation
import MillraceBase
import MillraceRecords
import Storage
import TestSupport
import Testing

extension PartitionLog {
    /// Cleans all that may be cleaned.
    func clean(
        keyBytesMax: Int = 1 << 20, inSyncAgo: Duration? = .zero, now: Moment,
        finishesSteps: Bool = true, pace: (Int) -> Bool = { _ in true }
    ) throws -> CleaningJob.Outcome? {
        let settled = lastStable(committed: endOffset)
        guard let dirt = try dirt(now: now, settled: settled) else { return nil }
        let job = beginCleaning(dirt, inSyncAgo: inSyncAgo, now: now)
        var fault: StorageError?
        let result = CleaningJob.Result { () throws(StorageError) in
            try job.perform(
                keyBytesMax: keyBytesMax, contexts: CodecContexts(), pace: pace
            ) { group in
                do throws(StorageError) {
                    try replace(with: group, now: now)
                    if finishesSteps { try finishDeferredSteps() }
                } catch {
                    fault = error
                }
            }
        }
        let isClean = cleaningEnded(try? result.get())
        let outcome = try result.get()
        if let fault { throw fault }
        return isClean ? outcome : nil
    }

    /// Offset, key and value of all records with a key.
    func keyed() throws -> [KeyedRecord] {
        let contexts = CodecContexts()
        return try storedBatches(of: self, maxBytes: 1 << 20).flatMap { batch -> [KeyedRecord] in
            guard !batch.header.attributes.isControl else { return [] }
            return try batch.bytes.withUnsafeBytes { bytes in
                try RecordPayload.withRecords(
                    of: batch.header, in: bytes, contexts: contexts, limit: 64 << 20
                ) { payload throws(RecordsError) in
                    var found: [KeyedRecord] = []
                    var records = RecordIterator(
                        payload: payload, count: batch.header.recordCount)
                    while let record = try records.next() {
                        found.append(
                            KeyedRecord(
                                offset: batch.header.baseOffset.rawValue
                                    + Int64(record.offsetDelta),
                                key: record.key.map { String(decoding: $0, as: UTF8.self) } ?? "",
                                value: record.value.map { String(decoding: $0, as: UTF8.self) }))
                    }
                    return found
                }
            }
        }
    }
}

struct KeyedRecord: Hashable {
    var offset: Int64
    var key: String
    var value: String?
}

/// Of each key the last record stays, whatever happens meanwhile.
struct CleaningTests {
    @Test(
        arguments: Cases.divided(0..<120, quick: 60) + [
            1_000_035, 1_000_060, 1_000_196, 1_001_316, 1_002_318, 1_003_910, 1_000_411, 1_000_456,
            1_003_380,
        ])
    func theLastOfEachKeyStays(seed: Int) throws { try walk(seed) }

    @Test(.soak)
    func soakCleanings() async throws {
        try await Soak.rounds("cleanings", from: 1_000_000) { try walk($0) }
    }

    private func walk(_ seed: Int) throws {
        var generator = CrashTests.Generator(state: UInt64(seed))
        var config = LogConfig()
        (config.compacts, config.deletes) = (true, false)
        config.segmentBytes = Int64.random(in: 300...2_000, using: &generator)
        config.indexIntervalBytes = Int.random(in: 1...500, using: &generator)
        config.deleteRetentionMs = 50
        var fixture = try LogFixture(config: config)
        var written: [KeyedRecord] = []
        var sequences: [Int64: Int32] = [:]
        for _ in 0..<Int.random(in: 10...120, using: &generator) {
            fixture.now = moment(
                fixture.now.timestamp.rawValue - 1_700_000_000_000
                    + Int64.random(in: 0...30, using: &generator))
            switch Int.random(in: 0..<20, using: &generator) {
            case 0, 1:
                let memory = [100, 1_000, 1 << 20][Int.random(in: 0..<3, using: &generator)]
                _ = try fixture.log.clean(keyBytesMax: memory, now: fixture.now)
            case 2:
                if Bool.random(using: &generator) { try fixture.checkpoint() }
                let flushed = fixture.log.flushedOffset.rawValue
                let isCrash = Bool.random(using: &generator)
                let before = Set(try fixture.log.keyed())
                if isCrash { fixture.files.crash(using: &generator) }
                fixture = try fixture.reopened()
                // What was not flushed may be gone, also in the middle. A process that only dies
                // loses nothing, and what it had cleaned may yet be back after a power cut.
                let found = Set(try fixture.log.keyed())
                // What was cleaned away is not lost: a tombstone has done its work.
                let lost = before.subtracting(found).filter { $0.offset >= flushed }
                if isCrash { written.removeAll(where: lost.contains) }
                sequences = Dictionary(
                    uniqueKeysWithValues: fixture.log.producers().map { ($0.id, $0.lastSequence) })
            case 3, 4: try fixture.flush()
            default: try append(&fixture, &written, &sequences, &generator)
            }
            try check(fixture, written, "seed \(seed)")
        }
    }

    private func append(
        _ fixture: inout LogFixture, _ written: inout [KeyedRecord],
        _ sequences: inout [Int64: Int32], _ generator: inout CrashTests.Generator
    ) throws {
        let id = Int64.random(in: 0..<3, using: &generator)
        let sequence = (sequences[id] ?? -1) + 1
        var builder = BatchBuilder(
            producer: BatchProducer(id: id, epoch: 0, baseSequence: sequence))
        let count = Int.random(in: 1...6, using: &generator)
        let base = fixture.log.endOffset.rawValue
        for index in 0..<count {
            let key = "k\(Int.random(in: 0..<12, using: &generator))"
            let isTombstone = Int.random(in: 0..<6, using: &generator) == 0
            let value =
                isTombstone ? nil : "\(base + Int64(index))-" + String(repeating: "v", count: 20)
            builder.append(
                timestamp: fixture.now.timestamp, key: Array(key.utf8),
                value: value.map { Array($0.utf8) })
            written.append(KeyedRecord(offset: base + Int64(index), key: key, value: value))
        }
        sequences[id] = sequence + Int32(count) - 1
        let codec: CompressionCodec = Bool.random(using: &generator) ? .none : .lz4
        _ = try fixture.append(bytes: builder.finish(codec: codec)).staged()
    }

    /// The log is part of what was written, and each key's last word is as it was.
    private func check(
        _ fixture: LogFixture, _ written: [KeyedRecord], _ comment: Comment
    ) throws {
        let found = try fixture.log.keyed()
        #expect(Set(found).isSubset(of: written), comment)
        #expect(zip(found, found.dropFirst()).allSatisfy { $0.offset < $1.offset }, comment)
        let last = Dictionary(written.map { ($0.key, $0) }) { $1 }
        let kept = Dictionary(found.map { ($0.key, $0) }) { $1 }
        for (key, record) in last {
            // A tombstone may be gone, but nothing that it has deleted comes back.
            let isRight = record.value == nil && kept[key] == nil || kept[key] == record
            #expect(isRight, "\(comment): \(record) became \(String(describing: kept[key]))")
        }
    }

    /// Aborted data go, markers stay until nothing of their transactions is left: the same writes,
    /// cleaned by Kafka and by us. Without transactions Kafka had cleaned both logs: ours finds
    /// nothing that is too much there.
    @Test(arguments: [
        ("compact-txn-before-0", "compact-txn-keep-0", 98),
        ("compact-before-0", "compact-keep-0", 90),
    ])
    func aLogIsCleanedAsKafkaDoes(before: String, after: String, end: Int64) async throws {
        let golden = try await GoldenCase("06-compaction")
        defer { golden.remove() }
        var config = LogConfig()
        (config.compacts, config.deletes, config.segmentBytes) = (true, false, 3_100)
        let cache = OpenFileCache(capacity: 20)
        let ours = try golden.open(
            before, in: try golden.directory(before, clean: true), config: config, files: cache)
        let kafkas = try golden.open(
            after, in: try golden.directory(after, clean: true), config: config)
        cache.closeAll()
        let opened = openIndexes(below: golden.root)
        for _ in 0..<2 {
            ours.forgetCleaning()
            _ = try #require(try ours.clean(now: moment()))
        }
        cache.closeAll()
        #expect(openIndexes(below: golden.root) <= opened, "a cleaning leaves no file open")
        // What follows was not cleaned in the recording.
        func part(_ log: PartitionLog) throws -> [KeyedRecord] {
            try log.keyed().filter { $0.offset < end }
        }
        #expect(try part(ours) == part(kafkas))
        // How often a part was cleaned decides which markers have their horizon already.
        func batches(_ log: PartitionLog) throws -> [[Int64]] {
            try storedBatches(of: log, maxBytes: 1 << 20).map(\.header).filter {
                $0.baseOffset.rawValue < end
            }.map { [$0.baseOffset.rawValue, $0.lastOffset.rawValue, Int64($0.recordCount)] }
        }
        let (found, expected) = (try batches(ours), try batches(kafkas))
        #expect(found == expected)
    }

    /// Index files that this process has open.
    private func openIndexes(below root: URL) -> Int {
        let descriptors =
            (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")) ?? []
        return descriptors.count { descriptor in
            let path = try? FileManager.default.destinationOfSymbolicLink(
                atPath: "/proc/self/fd/\(descriptor)")
            return path.map { $0.contains(root.lastPathComponent) && $0.contains("index") } ?? false
        }
    }

    /// Of the first segment nothing is left: it is as old as what was in it.
    @Test func anEmptiedSegmentHoldsUpNoRetention() throws {
        var config = LogConfig()
        (config.compacts, config.deletes, config.segmentBytes) = (true, true, 200)
        config.retentionMs = 1_000
        let fixture = try LogFixture(config: config)
        fixture.now = moment(-10_000)
        for _ in 0..<2 {
            for key in 0..<4 { try fixture.write("\(key)", String(repeating: "x", count: 60)) }
        }
        for _ in 0..<2 { try fixture.write("last", String(repeating: "x", count: 60)) }
        try fixture.flush()
        _ = try #require(try fixture.log.clean(now: fixture.now))
        let again = try fixture.reopened()
        again.now = moment(500)
        let end = again.log.endOffset
        #expect(try again.log.enforceRetention(now: again.now, committed: end) > 0)
        #expect(try again.log.keyed().isEmpty)
    }

    /// All that the first segment had is superseded, and nothing is old: who reads there goes on.
    @Test func anEmptiedSegmentStaysAsLongAsWhatFollows() throws {
        var config = LogConfig()
        (config.compacts, config.deletes, config.segmentBytes) = (true, true, 200)
        config.retentionMs = 1_000
        let fixture = try LogFixture(config: config)
        for _ in 0..<5 { try fixture.write("k", String(repeating: "x", count: 90)) }
        try fixture.flush()
        _ = try #require(try fixture.log.clean(now: fixture.now))
        let end = fixture.log.endOffset
        #expect(try fixture.log.enforceRetention(now: fixture.now, committed: end) == 0)
        #expect(fixture.log.startOffset == .zero)
    }

    /// The names of cleaned segments were lost with the power, and the checkpoint was not.
    @Test func whatWasDeletedStaysSoAfterAPowerCut() throws {
        // Chooses the first of anything: no change of a name is kept.
        struct First: RandomNumberGenerator { mutating func next() -> UInt64 { 1 } }
        var config = LogConfig()
        (config.compacts, config.segmentBytes, config.deleteRetentionMs) = (true, 200, 10)
        var fixture = try LogFixture(config: config)
        try fixture.write("deleted", "value")
        try fixture.write("deleted", nil)
        for number in 0..<4 { try fixture.write("\(number)", String(repeating: "x", count: 60)) }
        try fixture.flush()
        _ = try #require(try fixture.log.clean(now: fixture.now))
        #expect(try fixture.log.keyed().filter { $0.key == "deleted" }.map(\.value) == [nil])
        try fixture.checkpoint()
        var first = First()
        fixture.files.crash(using: &first)
        fixture = try fixture.reopened()
        for turn in 1...3 {
            fixture.now = moment(Int64(turn) * 100)
            let value = String(repeating: "y", count: 60)
            for number in 0..<4 { try fixture.write("\(number)", value) }
            try fixture.flush()
            _ = try fixture.log.clean(now: fixture.now)
        }
        #expect(try fixture.log.keyed().filter { $0.key == "deleted" } == [])
    }

    /// A replica that copies a cleaned log judges a producer's next batch as this one does.
    @Test func whatAProducerWroteLastStaysKnown() throws {
        var config = LogConfig()
        (config.compacts, config.segmentBytes) = (true, 200)
        let fixture = try LogFixture(config: config)
        for sequence in 0..<3 as Range<Int32> {
            let producer = BatchProducer(id: 7, epoch: 1, baseSequence: sequence)
            try fixture.append(TestBatch(producer: producer))
        }
        for _ in 0..<5 { try fixture.write("k0", "new") }
        try fixture.flush()
        _ = try #require(try fixture.log.clean(now: fixture.now))
        let batches = try fixture.readAll()
        #expect(batches.filter { $0.header.producerID == 7 }.map(\.header.recordCount) == [0])
        let copy = try LogFixture(config: config)
        for batch in batches { _ = try copy.append(replica: batch.bytes).staged() }
        #expect(copy.log.producers().map(\.lastSequence) == [2])
    }

    /// Tombstones and markers, while a replica may lack them; and where this one may not have
    /// cleaned its log yet their horizons do not count.
    @Test func whatNotAllHaveSeenStaysBeyondItsHorizon() throws {
        var config = LogConfig()
        (config.compacts, config.segmentBytes, config.deleteRetentionMs) = (true, 200, 10)
        var fixture = try LogFixture(config: config)
        try fixture.write("deleted", nil)
        _ = try fixture.end(
            TransactionMarker(
                producerID: 7, producerEpoch: 0, isCommit: true, coordinatorEpoch: 0,
                raisesEpoch: false)
        ).staged()
        /// - Returns: the offsets of both, as far as they are there.
        func clean(inSyncAgo: Duration?, at time: Int64) throws -> [Int64] {
            fixture.now = moment(time)
            for key in ["a", "b", "c", "d"] {
                try fixture.write(key, String(repeating: "x", count: 60))
            }
            try fixture.flush()
            _ = try #require(
                try fixture.log.clean(inSyncAgo: inSyncAgo, now: fixture.now))
            return try storedBatches(of: fixture.log, maxBytes: 1 << 20)
                .filter { $0.header.recordCount > 0 && $0.header.baseOffset < Offset(2) }
                .map(\.header.baseOffset.rawValue)
        }
        #expect(try clean(inSyncAgo: .zero, at: 0) == [0, 1])
        #expect(try clean(inSyncAgo: nil, at: 1_000) == [0, 1])
        fixture = try fixture.reopened()
        #expect(try clean(inSyncAgo: .zero, at: 2_000) == [0, 1])
        try fixture.checkpoint()
        fixture = try fixture.reopened()
        #expect(try clean(inSyncAgo: .milliseconds(995), at: 3_000) == [0, 1])
        #expect(try clean(inSyncAgo: .milliseconds(995), at: 3_010) == [])
    }

    @Test(arguments: [false, true])
    func onlyCommitMarkersGoBeforeTombstones(isCommit: Bool) throws {
        var config = LogConfig()
        config.compacts = true
        config.segmentBytes = 200
        config.commitMarkerRetentionMs = 10

        let fixture = try LogFixture(config: config)
        try fixture.write("deleted", nil)
        let marker = TransactionMarker(
            producerID: 7, producerEpoch: 0, isCommit: isCommit, coordinatorEpoch: 0,
            raisesEpoch: false)
        _ = try fixture.end(marker).staged()

        for time in [0, 1000] as [Int64] {
            fixture.now = moment(time)
            for key in "abcd" { try fixture.write("\(key)", String(repeating: "x", count: 60)) }
            try fixture.flush()
            _ = try #require(try fixture.log.clean(now: fixture.now))
        }

        let kept = try storedBatches(of: fixture.log, maxBytes: 1 << 20).map(\.header)
            .filter { $0.recordCount > 0 && $0.baseOffset < Offset(2) }
        #expect(kept.map(\.baseOffset.rawValue) == (isCommit ? [0] : [0, 1]))
    }

    /// `min.compaction.lag.ms`: so long each record stays.
    @Test func whatIsYoungStays() throws {
        var config = LogConfig()
        (config.compacts, config.segmentBytes, config.minCompactionLagMs) = (true, 300, 1_000)
        let fixture = try LogFixture(config: config)
        for offset in 0..<9 {
            fixture.now = moment(offset < 4 ? 0 : 500)
            try fixture.write("k", "\(offset)")
        }
        try fixture.flush()
        let kept: [(Int64, ClosedRange<Int64>)] = [
            (999, 0...8), (1_000, 3...8), (1_499, 3...8), (1_500, 7...8),
        ]
        for (time, offsets) in kept {
            _ = try fixture.log.clean(now: moment(time))
            #expect(try fixture.log.keyed().map(\.offset) == Array(offsets), "\(time) ms")
        }
    }

    /// `max.compaction.lag.ms`: then a log is cleaned though little of it is dirty, and for that
    /// its last segment ends in time.
    @Test func whatIsOldIsCleaned() throws {
        var config = LogConfig()
        (config.compacts, config.minCleanableRatio, config.maxCompactionLagMs) = (true, 1, 1_000)
        let fixture = try LogFixture(config: config)
        for time in [0, 1_000, 1_001] as [Int64] {
            fixture.now = moment(time)
            try fixture.write("k", "\(time)")
        }
        try fixture.flush()
        let log = fixture.log
        #expect(log.segmentCount == 2)
        for (lag, isDue) in [(1_000, true), (1_001, false)] as [(Int64, Bool)] {
            log.config.maxCompactionLagMs = lag
            let dirt = try #require(try log.dirt(now: fixture.now, settled: log.endOffset))
            #expect(log.needsCleaning(dirt) == isDue, "\(lag) ms")
        }
    }

    /// Once all is clean, each key is there once, and a tombstone until its time has come.
    @Test func aCleanLogHasEachKeyOnce() throws {
        var config = LogConfig()
        (config.compacts, config.segmentBytes, config.deleteRetentionMs) = (true, 400, 1_000)
        let fixture = try LogFixture(config: config)
        for round in 0..<20 {
            var builder = BatchBuilder()
            for key in 0..<4 {
                let value = round > 10 && key == 0 ? nil : Array("\(round)".utf8)
                builder.append(
                    timestamp: fixture.now.timestamp, key: Array("k\(key)".utf8), value: value)
            }
            _ = try fixture.append(bytes: builder.finish()).staged()
        }
        try fixture.flush()
        let before = fixture.log.byteCount
        let outcome = try #require(try fixture.log.clean(now: fixture.now))
        #expect(outcome.bytesAfter < outcome.bytesBefore && fixture.log.byteCount < before)
        let limit = outcome.end.rawValue
        func old() throws -> [KeyedRecord] { try fixture.log.keyed().filter { $0.offset < limit } }
        #expect(try old().map(\.key) == ["k0", "k1", "k2", "k3"])
        #expect(try old()[0].value == nil)
        #expect(fixture.log.cleanedOffset == outcome.end)
        // Nothing is dirty but what is not finished; the tombstone waits for its horizon.
        #expect(try fixture.log.dirt(now: fixture.now, settled: fixture.log.endOffset) == nil)
    }

    /// Also where a batch has more keys than are looked for at once.
    @Test func theLastOfManyKeysInABatchStays() throws {
        var config = LogConfig()
        (config.compacts, config.segmentBytes) = (true, 50_000)
        let fixture = try LogFixture(config: config)
        for _ in 0..<3 {
            var builder = BatchBuilder()
            for number in 0..<2_500 {
                builder.append(
                    timestamp: fixture.now.timestamp, key: Array("\(number % 1_500)".utf8),
                    value: Array("\(number)".utf8))
            }
            _ = try fixture.append(bytes: builder.finish()).staged()
        }
        try fixture.flush()
        let outcome = try #require(try fixture.log.clean(now: fixture.now))
        #expect(outcome.end == Offset(5_000))
        let kept = try fixture.log.keyed().filter { $0.offset < 5_000 }
        #expect(kept.map(\.offset) == Array(3_500..<5_000))
    }

    /// A second cleaning puts no file in the place of one that still waits to be removed: that
    /// would free its blocks while the shard waits.
    @Test func whatACleaningRemovesKeepsItsName() throws {
        var config = LogConfig()
        (config.compacts, config.segmentBytes) = (true, 200)
        let fixture = try LogFixture(config: config)
        for round in 1...2 {
            for _ in 0..<4 { try fixture.write("k", String(repeating: "x", count: 90)) }
            try fixture.flush()
            _ = try #require(try fixture.log.clean(now: fixture.now))
            let first = try fixture.fileNames().filter {
                $0.hasPrefix("00000000000000000000.log.") && $0.hasSuffix(".deleted")
            }
            #expect(first.count == round)
        }
        let later = fixture.now.instant + .seconds(3_600)
        try #require(fixture.log.dueRemovals(now: later)).perform()
        #expect(try fixture.fileNames().count { $0.hasSuffix(".deleted") } == 0)
    }
}
