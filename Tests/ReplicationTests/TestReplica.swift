import MillraceBase
import MillraceRecords
import Replication
import Storage
import Testing

/// A replica of `t-0` on a disk in memory, and what its shard would do with it.
final class TestReplica {
    let node: NodeID
    let partition: Partition
    var now = Moment(instant: .zero + .seconds(1), timestamp: Timestamp(1_795_000_000_000))
    /// False for a leader that, like Kafka, does not say where it has removed tombstones.
    var reportsDeletions = true
    private var effects: [PartitionEffect] = []
    private let contexts = CodecContexts()

    static func limits(_ mutations: [Mutation] = []) -> CommitTracker.Limits {
        CommitTracker.Limits(
            lagMax: .seconds(30), repeatAfter: .seconds(1), mutations: Mutations(mutations))
    }

    init(_ node: Int32, breaking mutations: [Mutation] = [], config: LogConfig = LogConfig()) throws
    {
        self.node = NodeID(node)
        let files = MemoryFileSystem()
        try LogDirectory.format(
            "/data", fileSystem: files,
            identity: DirectoryIdentity(
                clusterID: "AAAAAAAAAAAAAAAAAAAAAA", nodeID: NodeID(node),
                directoryID: Uuid(high: 1, low: UInt64(node))), files: [])
        let directory = try LogDirectory.open("/data", fileSystem: files, nodeID: NodeID(node))
        let topic = TopicID(Uuid(high: 2, low: 3))
        let log = try PartitionLog.open(
            name: "t-0", topicID: topic, in: directory, config: config,
            files: OpenFileCache(capacity: 8), contexts: contexts, now: now)
        partition = Partition(
            id: TopicPartition(topic: topic, index: 0), name: "t-0", log: log,
            nodeID: NodeID(node), savedHighWatermark: .zero, limits: Self.limits(mutations))
        for other in 1...3 as ClosedRange<Int32> {
            partition.brokerChanged(NodeID(other), brokerEpoch: Int64(100 + other))
        }
    }

    var end: Int64 { partition.log.endOffset.rawValue }
    var mark: Int64 { partition.highWatermark.rawValue }
    var stable: Int64 { partition.lastStableOffset.rawValue }
    private var brokerEpoch: Int64 { Int64(100 + node.rawValue) }

    /// What the partition has asked for since the last time.
    func take() -> [PartitionEffect] {
        defer { effects = [] }
        return effects
    }

    func assign(
        leader: Int32, epoch: Int32, change: Int32, replicas: [Int32] = [1, 2, 3], isr: [Int32],
        minimum: Int = 1
    ) throws {
        let assignment = ReplicaAssignment(
            leader: NodeID(leader), leaderEpoch: LeaderEpoch(epoch), partitionEpoch: change,
            replicas: replicas.map(NodeID.init(_:)), isr: isr.map(NodeID.init(_:)),
            inSyncMin: minimum)
        try partition.assign(assignment, brokerEpoch: brokerEpoch, now: now, into: &effects)
    }

    /// Validates, stages and writes, as a Produce request does; the write is not reported.
    func append(
        _ values: Int = 1, of key: UInt8? = nil, isDeletion: Bool = false,
        producer: BatchProducer = .none, waiter: AppendWaiter = .none,
        waitsForAll: Bool = true, isTransactional: Bool = false
    ) throws -> PartitionAppend {
        var builder = BatchBuilder(producer: producer, isTransactional: isTransactional)
        for value in 0..<values {
            builder.append(
                timestamp: now.timestamp, key: key.map { [$0] },
                value: isDeletion ? nil : [UInt8(value)])
        }
        var batch = builder.finish()
        return try batch.withUnsafeMutableBytes { bytes in
            let header = try BatchValidator.checkForm(UnsafeRawBufferPointer(bytes))
            let validated = try BatchValidator.validate(
                header, in: bytes, rules: AppendRules(), now: now.timestamp, contexts: contexts)
            let outcome = try partition.append(
                validated, in: bytes, waitsForAll: waitsForAll, waiter: waiter, now: now,
                into: &effects)
            if case .staged(let append) = outcome {
                try append.perform(UnsafeRawBufferPointer(bytes))
            }
            return outcome
        }
    }

    /// Stages and writes the end of a transaction; the write is not reported.
    func append(_ marker: TransactionMarker) throws -> PartitionAppend {
        var batch: [UInt8] = []
        let outcome = try partition.append(
            marker, as: &batch, waiter: .none, now: now, into: &effects)
        if case .staged(let append) = outcome {
            try batch.withUnsafeBytes { try append.perform($0) }
        }
        return outcome
    }

    func written(_ outcome: PartitionAppend) throws {
        guard case .staged(let append) = outcome else {
            Issue.record("the batch was not staged: \(outcome)")
            return
        }
        partition.written(append, into: &effects)
    }

    /// Appends records one by one, whole.
    func write(_ count: Int, waiter: AppendWaiter = .none) throws {
        for _ in 0..<count { try written(try append(waiter: waiter)) }
    }

    /// Writes to disk what is in the log.
    func flush() throws {
        guard let job = try partition.log.beginFlush() else { return }
        try job.perform()
        partition.log.flushed(job, now: now.instant)
    }

    /// Cleans what may be cleaned, whole.
    /// - Parameter known: until when all changes of the assignment are known.
    func clean(known: Instant) throws {
        guard let dirt = try partition.dirt(now: now), partition.log.needsCleaning(dirt) else {
            return
        }
        let job = partition.beginCleaning(dirt, known: known, now: now)
        let outcome = try job.perform(keyBytesMax: 1 << 20, contexts: contexts, pace: { _ in true })
        { group in
            do throws(StorageError) { try partition.log.replace(with: group, now: now) } catch {
                Issue.record(error)
            }
        }
        _ = partition.log.cleaningEnded(outcome)
    }

    func pass(_ seconds: Int64) {
        now = Moment(
            instant: now.instant + .seconds(seconds),
            timestamp: Timestamp(now.timestamp.rawValue + seconds * 1_000))
    }

    func tick() { partition.tick(now: now, into: &effects) }

    /// A fetch of another replica, without its answer.
    func isFetched(by node: Int32, offset: Int64, brokerEpoch: Int64? = nil) {
        partition.fetched(
            by: NodeID(node), brokerEpoch: brokerEpoch ?? Int64(100 + node),
            offset: Offset(offset), now: now, into: &effects)
    }

    /// What a round of fetching came to.
    enum Fetched: Equatable { case refused, diverged, restarted, appended, nothing, stale, damaged }

    /// What a leader answers a follower.
    enum Answer {
        case refused
        case diverging(LeaderEpoch, end: Offset)
        case begins(at: Offset)
        case records([UInt8], highWatermark: Offset, logStart: Offset, keptFrom: Offset?)
    }

    /// Asks the leader once and takes up the answer.
    @discardableResult
    func fetch(from leader: TestReplica, bytesMax: Int = 1 << 20) throws -> Fetched {
        let position = try #require(partition.fetchPosition)
        let answer = try leader.answer(position, of: node, bytesMax: bytesMax)
        return try take(answer, answering: position)
    }

    func answer(
        _ position: FetchPosition, of follower: NodeID, bytesMax: Int = 1 << 20
    ) throws -> Answer {
        guard partition.isLeader, position.leaderEpoch == partition.leaderEpoch else {
            return .refused
        }
        let log = partition.log
        let parting = partition.divergence(
            lastFetchedEpoch: position.lastEpoch, fetchOffset: position.offset, isReplica: true)
        if let parting { return .diverging(parting.epoch, end: parting.end) }
        guard position.offset >= log.startOffset else { return .begins(at: log.startOffset) }
        isFetched(by: follower.rawValue, offset: position.offset.rawValue)
        let slice = try log.read(
            from: position.offset, maxBytes: bytesMax, upTo: log.endOffset, minOneBatch: true)
        return .records(
            try slice?.bytes() ?? [], highWatermark: partition.highWatermark,
            logStart: log.startOffset,
            keptFrom: reportsDeletions ? partition.deletionsKept(after: position.offset) : nil)
    }

    func take(_ answer: Answer, answering position: FetchPosition) throws -> Fetched {
        switch answer {
        case .refused: return .refused
        case .diverging(let epoch, let end):
            let isTaken = try partition.diverged(
                epoch: epoch, end: end, answering: position, now: now, into: &effects)
            return isTaken ? .diverged : .stale
        case .begins(let start):
            let isTaken = try partition.restart(
                at: start, answering: position, now: now, into: &effects)
            return isTaken ? .restarted : .stale
        case .records(let bytes, let mark, let start, let keptFrom):
            return try bytes.withUnsafeBytes { records in
                let outcome = try partition.append(
                    replica: records, answering: position, leaderHighWatermark: mark,
                    leaderLogStart: start, deletionsKeptFrom: keptFrom ?? .none, now: now,
                    into: &effects)
                switch outcome {
                case .staged(let append, let part):
                    try append.perform(part)
                    partition.written(append, into: &effects)
                    return .appended
                case .nothing: return .nothing
                case .stale: return .stale
                case .damaged: return .damaged
                }
            }
        }
    }

    /// Takes bytes as if they were the answer.
    func take(
        _ bytes: [UInt8], of leader: TestReplica, answering position: FetchPosition
    ) throws -> Fetched {
        let answer = Answer.records(
            bytes, highWatermark: leader.partition.highWatermark,
            logStart: leader.partition.log.startOffset, keptFrom: nil)
        return try take(answer, answering: position)
    }

    /// The log's bytes, all or those before `limit`.
    func bytes(upTo limit: Offset? = nil) throws -> [UInt8] {
        let log = partition.log
        let slice = try log.read(
            from: log.startOffset, maxBytes: 1 << 20, upTo: limit ?? log.endOffset,
            minOneBatch: true)
        return try slice?.bytes() ?? []
    }
}

/// The last record of a key.
struct LastWord: Equatable {
    var offset: Int64
    var isDeletion: Bool
}

extension TestReplica {
    /// Of each key, below `limit`.
    func lastWords(below limit: Int64) throws -> [UInt8: LastWord] {
        let log = partition.log
        var words: [UInt8: LastWord] = [:]
        var next = log.startOffset
        while let slice = try log.read(
            from: next, maxBytes: 1 << 20, upTo: min(Offset(limit), log.endOffset),
            minOneBatch: true)
        {
            let before = next
            try slice.bytes().withUnsafeBytes { bytes in
                var position = 0
                while position < bytes.count {
                    let batch = UnsafeRawBufferPointer(rebasing: bytes[position...])
                    let header = try RecordBatchHeader(reading: batch)
                    try RecordPayload.withRecords(
                        of: header, in: batch, contexts: contexts, limit: 1 << 20
                    ) { payload throws(RecordsError) in
                        var records = RecordIterator(payload: payload, count: header.recordCount)
                        while let record = try records.next() {
                            guard let key = record.key?.first else { continue }
                            words[key] = LastWord(
                                offset: header.baseOffset.rawValue + Int64(record.offsetDelta),
                                isDeletion: record.value == nil)
                        }
                    }
                    position += header.byteCount
                    next = header.nextOffset
                }
            }
            if next == before { break }
        }
        return words
    }
}

/// Who is acknowledged, in order.
func acknowledged(_ effects: [PartitionEffect]) -> [AppendWaiter] {
    effects.compactMap { effect in
        if case .acknowledge(let waiter, _) = effect { waiter } else { nil }
    }
}

/// What the controller is asked for.
func proposals(_ effects: [PartitionEffect]) -> [[Int32]] {
    effects.compactMap { effect in
        if case .proposeISR(_, let proposal) = effect {
            proposal.members.map(\.node.rawValue)
        } else {
            nil
        }
    }
}
