import MillraceBase
import MillraceRecords
import Storage
import TestSupport
import Testing

/// What a consumer passes on that reads what is committed (KIP-98), through reads of `maxBytes`.
func committedRecords(of log: PartitionLog, maxBytes: Int) throws -> [KeyedRecord] {
    let contexts = CodecContexts()
    var found: [KeyedRecord] = []
    let end = log.lastStable(committed: log.endOffset)
    var next = log.startOffset
    while next < end,
        let slice = try log.read(from: next, maxBytes: maxBytes, upTo: end, minOneBatch: true)
    {
        // They come in the order of their markers.
        var later = try log.abortedTransactions(in: slice, from: next).sorted {
            $0.firstOffset < $1.firstOffset
        }
        var passedOver: Set<Int64> = []
        try slice.bytes().withUnsafeBytes { bytes in
            var position = 0
            // The last batch of a slice may be cut.
            while let header = try? RecordBatchHeader(
                reading: UnsafeRawBufferPointer(rebasing: bytes[position...])),
                position + header.byteCount <= bytes.count
            {
                while let first = later.first, first.firstOffset <= header.lastOffset {
                    passedOver.insert(first.producerID)
                    later.removeFirst()
                }
                let isAborted =
                    header.attributes.isTransactional && passedOver.contains(header.producerID)
                if header.attributes.isControl {
                    passedOver.remove(header.producerID)
                } else if !isAborted {
                    let batch = StoredBatch(
                        header: header,
                        bytes: Array(bytes[position..<position + header.byteCount]),
                        segment: slice.segmentBaseOffset, position: 0)
                    found += try batch.records(contexts).filter { $0.offset >= next.rawValue }.map {
                        KeyedRecord(offset: $0.offset, key: $0.key ?? "", value: $0.value)
                    }
                }
                next = header.nextOffset
                position += header.byteCount
            }
        }
    }
    return found
}

/// Random histories of a log beside a simple model: batches and the ends of transactions are
/// appended, the log is cut, cleaned, deleted from its start, stopped, killed, and loses its power.
/// Whoever reads what is committed gets that and nothing else, and of a compacted log the last word
/// on each key.
struct LogWalkTests {
    private static let walks = 4_000
    private static let share = 500

    @Test(arguments: Cases.divided(0..<walks / share, quick: 4))
    func aLogIsWhatItsModelSays(part: Int) throws {
        for seed in part * Self.share..<(part + 1) * Self.share { try Self.walk(seed) }
    }

    /// Seeds that once broke a rule.
    @Test(arguments: [1_000_017, 1_000_614, 1_000_678])
    func aLogIsWhatItsModelSaysStill(seed: Int) throws { try Self.walk(seed) }

    @Test(.soak)
    func soakLogs() async throws {
        try await Soak.rounds("histories of logs", from: 1_000_000) {
            try Self.walk($0)
        }
    }

    private static func walk(_ seed: Int) throws {
        var walk = try LogWalk(seed: seed)
        do { try walk.run() } catch {
            Issue.record("seed \(seed): \(walk.story.joined(separator: ", ")): \(error)")
            throw error
        }
    }
}

/// A log that is not what it should be.
private struct Broken: Error {
    var rule: String
    var details: String
}

/// One history.
private struct LogWalk {
    /// A batch or a marker, as it was written.
    private struct Event {
        var offset: Int64
        /// Exclusive.
        var end: Int64
        var crc: UInt32
        /// Whose transaction; nil outside of one.
        var producer: Int64?
        var records: [KeyedRecord] = []
        /// Of a marker.
        var isCommit: Bool?
    }

    private var generator: CrashTests.Generator
    private var fixture: LogFixture
    /// What the log has, or had before its start.
    private var events: [Event] = []
    /// All that was ever written at an offset: what was cut may be back after a power cut.
    private var written: [Int64: [Event]] = [:]
    /// What was cleaned or deleted is committed: no replica cuts it.
    private var settled: Int64 = 0
    /// Exclusive: no power cut takes it.
    private var durable: Int64 = 0
    /// Deleted records may be back after a power cut, some of them: so far that may be.
    private var deleted: Int64 = 0
    /// Those of them that are not there.
    private var absent: Set<Int64> = []
    /// What happened, for whoever looks for a reason.
    private(set) var story: [String] = []
    private var lastNumber = 0

    init(seed: Int) throws {
        generator = CrashTests.Generator(state: UInt64(seed))
        var config = LogConfig()
        (config.compacts, config.deletes) = (seed % 2 == 0, seed % 3 == 0)
        config.segmentBytes = Int64.random(in: 200...2_000, using: &generator)
        config.indexIntervalBytes = Int.random(in: 1...500, using: &generator)
        (config.deleteRetentionMs, config.retentionMs) = (50, -1)
        config.fileDeleteDelayMs = 20
        if Bool.random(using: &generator) {
            config.retentionBytes = Int64.random(in: 500...4_000, using: &generator)
        }
        fixture = try LogFixture(config: config)
    }

    private mutating func chance(_ count: Int) -> Int {
        Int.random(in: 0..<count, using: &generator)
    }

    mutating func run() throws {
        for _ in 0..<5 + chance(45) {
            fixture.now = moment(
                fixture.now.timestamp.rawValue - 1_700_000_000_000 + Int64(chance(31)))
            switch chance(24) {
            case 0, 1: try clean()
            case 2: try reopen()
            case 3: try cut()
            case 4, 5: try flush()
            case 6: try delete()
            case 7: try fixture.checkpoint()
            case 8..<12: try end()
            default: try append()
            }
            if chance(3) == 0 { try check() }
        }
        try check()
    }

    // MARK: Operations

    /// What is at the log's end was just written.
    private mutating func note(_ event: Event) throws {
        var event = event
        let end = fixture.log.endOffset
        guard
            let slice = try fixture.log.read(
                from: Offset(event.offset), maxBytes: 1, upTo: end, minOneBatch: true)
        else { throw Broken(rule: "what was appended is there", details: "\(event.offset)") }
        event.end = end.rawValue
        event.crc = try slice.bytes().withUnsafeBytes { try RecordBatchHeader(reading: $0).crc }
        events.append(event)
        written[event.offset, default: []].append(event)
        let ending = event.isCommit.map { $0 ? " commits" : " aborts" } ?? ""
        story.append("\(event.offset) of \(event.producer ?? -1)\(ending)")
    }

    private mutating func flush() throws {
        story.append("flush")
        try fixture.flush()
        durable = fixture.log.endOffset.rawValue
    }

    private mutating func append() throws {
        let id = Int64(chance(4))
        let known = fixture.log.producers().first { $0.id == id }
        // The last of them knows no transactions.
        let isTransactional = id < 3
        var builder = BatchBuilder(
            producer: BatchProducer(
                id: id, epoch: known?.epoch ?? 0, baseSequence: (known?.lastSequence ?? -1) + 1),
            isTransactional: isTransactional)
        var event = Event(
            offset: fixture.log.endOffset.rawValue, end: 0, crc: 0,
            producer: isTransactional ? id : nil)
        for index in 0..<1 + chance(4) {
            lastNumber += 1
            let key = "k\(chance(8))"
            let value = chance(6) == 0 ? nil : "\(lastNumber)"
            builder.append(
                timestamp: fixture.now.timestamp, key: Array(key.utf8),
                value: value.map { Array($0.utf8) })
            event.records.append(
                KeyedRecord(offset: event.offset + Int64(index), key: key, value: value))
        }
        _ = try fixture.append(bytes: builder.finish(codec: chance(4) == 0 ? .lz4 : .none))
            .staged()
        try note(event)
    }

    /// Ends a transaction, or nothing.
    private mutating func end() throws {
        let id = Int64(chance(3))
        let raisesEpoch = chance(2) == 0
        let epoch = fixture.log.producers().first { $0.id == id }?.epoch ?? 0
        let marker = TransactionMarker(
            producerID: id, producerEpoch: raisesEpoch ? epoch + 1 : epoch,
            isCommit: chance(2) == 0, coordinatorEpoch: 0, raisesEpoch: raisesEpoch)
        let offset = fixture.log.endOffset.rawValue
        _ = try fixture.end(marker).staged()
        try note(
            Event(offset: offset, end: 0, crc: 0, producer: id, isCommit: marker.isCommit))
    }

    private mutating func clean() throws {
        try flush()
        settled = fixture.log.endOffset.rawValue
        let memory = [200, 1 << 20][chance(2)]
        story.append("clean")
        _ = try fixture.log.clean(keyBytesMax: memory, now: fixture.now)
    }

    /// A replica whose leader has another end.
    private mutating func cut() throws {
        let ends = events.map(\.offset).filter { $0 >= settled }
        guard !ends.isEmpty else { return }
        let end = ends[chance(ends.count)]
        story.append("cut to \(end)")
        try fixture.log.truncate(to: Offset(end), now: fixture.now)
        // Else the next start would take what is written there for durable.
        try fixture.checkpoint()
        events.removeAll { $0.offset >= end }
        durable = min(durable, end)
    }

    /// DeleteRecords, and retention: of what is committed, with the transactions' ends.
    private mutating func delete() throws {
        try flush()
        let log = fixture.log
        let stable = log.lastStable(committed: log.endOffset)
        if log.config.deletes || !log.config.compacts, chance(2) == 0, stable > log.startOffset {
            try log.deleteRecords(
                before: log.startOffset + Int64(chance(Int(stable - log.startOffset) + 1)))
        }
        _ = try log.enforceRetention(now: fixture.now, committed: stable)
        try log.dueRemovals(now: fixture.now.instant)?.perform()
        story.append("delete to \(log.startOffset.rawValue)")
        settled = log.endOffset.rawValue
        deleted = max(deleted, log.startOffset.rawValue)
    }

    /// The process stops or dies, or the host does.
    private mutating func reopen() throws {
        let way = chance(3)
        story.append(["stop", "power cut", "kill"][way])
        if way == 0 {
            try fixture.stopClean()
            durable = fixture.log.endOffset.rawValue
        }
        if way == 1 { fixture.files.crash(using: &generator) }
        fixture = try fixture.reopened()
        let found = try storedBatches(of: fixture.log).map(\.header)
        if way == 1 { try notePowerCut(found) }
        let places = Set(found.map(\.baseOffset.rawValue))
        absent = Set(events.filter { $0.end <= deleted }.map(\.offset)).subtracting(places)
    }

    /// Of what was not durable some is lost, and what was cut may be back.
    private mutating func notePowerCut(_ found: [RecordBatchHeader]) throws {
        events.removeAll { $0.offset >= durable }
        for header in found where header.baseOffset.rawValue >= durable {
            let place = header.baseOffset.rawValue
            guard let event = written[place]?.last(where: { $0.crc == header.crc }) else {
                throw Broken(rule: "what comes back was written", details: "\(place)")
            }
            events.append(event)
        }
        durable = fixture.log.endOffset.rawValue
    }

    // MARK: The model

    private func check() throws {
        let log = fixture.log
        let start = log.startOffset.rawValue
        var (committed, stable) = committedRecords()
        stable = max(stable ?? log.endOffset.rawValue, start)
        let found = try StorageTests.committedRecords(of: log, maxBytes: 700)
        let told = max(log.lastStable(committed: log.endOffset).rawValue, start)
        guard told == stable else {
            throw Broken(rule: "the last stable offset", details: "\(told), \(stable ?? -1)")
        }
        committed.removeAll { $0.offset < start || $0.offset >= told }
        guard log.config.compacts else {
            guard found == committed else {
                throw Broken(
                    rule: "what is committed is read", details: difference(found, committed))
            }
            return
        }
        guard Set(found).isSubset(of: committed) else {
            throw Broken(
                rule: "only what is committed is read", details: difference(found, committed))
        }
        let last = Dictionary(committed.map { ($0.key, $0) }) { $1 }
        let kept = Dictionary(found.map { ($0.key, $0) }) { $1 }
        for (key, record) in last where kept[key] != record {
            // A tombstone may be gone, but nothing that it has deleted comes back.
            guard record.value == nil, kept[key] == nil else {
                throw Broken(
                    rule: "the last word on a key stays",
                    details: "\(record), \(String(describing: kept[key]))")
            }
        }
    }

    /// What readers may see, and where the first open transaction begins.
    private func committedRecords() -> ([KeyedRecord], Int64?) {
        var open: [Int64: [Event]] = [:]
        var committed: [KeyedRecord] = []
        for event in events where !absent.contains(event.offset) {
            guard let producer = event.producer else {
                committed += event.records
                continue
            }
            guard let isCommit = event.isCommit else {
                open[producer, default: []].append(event)
                continue
            }
            let ended = open.removeValue(forKey: producer) ?? []
            if isCommit { committed += ended.flatMap(\.records) }
        }
        committed.sort { $0.offset < $1.offset }
        return (committed, open.values.compactMap(\.first?.offset).min())
    }

    private func difference(_ found: [KeyedRecord], _ expected: [KeyedRecord]) -> String {
        let extra = Set(found).subtracting(expected).map(\.offset).sorted()
        let missing = Set(expected).subtracting(found).map(\.offset).sorted()
        return "too much \(extra.prefix(5)), missing \(missing.prefix(5))"
    }
}
