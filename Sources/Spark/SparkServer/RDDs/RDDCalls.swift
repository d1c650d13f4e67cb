internal import LaneHost
internal import MillraceBase
internal import MillraceStreamCore
internal import SQLLanguage
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

/// The block sets of a session, by the numbers that Python knows them by.
final class BlockSets: Sendable {
    private struct State {
        var sets: [Int: StoredSet] = [:]
        var lastNumber = 0
    }

    /// Makes the names of broadcasts differ from those of other sessions and runs.
    let prefix = Uuid.random().standardText
    private let state = Mutex(State())

    func add(_ blocks: BlockSet) -> Int { add(StoredSet(blocks)) }

    func add(_ set: StoredSet) -> Int {
        state.withLock {
            $0.lastNumber += 1
            $0.sets[$0.lastNumber] = set
            return $0.lastNumber
        }
    }

    func set(_ number: Int) throws(SparkError) -> StoredSet {
        guard let set = state.withLock({ $0.sets[number] }) else {
            throw SparkError(.runtime, "the data of this RDD or broadcast was released")
        }
        return set
    }

    func release(_ numbers: [Int]) {
        _ = state.withLock { state in numbers.map { state.sets.removeValue(forKey: $0) } }
    }

    func removeAll() { state.withLock { $0.sets = [:] } }
}

/// Handles a request of rdd/engine.py: an Any whose type is `millrace/rdd/ACTION`.
///
/// Its value is a list of *parts*, each with its length in 4 bytes. The first is the `Header`. The
/// responses are pieces of one list of blocks, each after its task, partition and length in 4
/// bytes. The last block is the `Reply`, from task -1.
struct RDDCalls {
    /// The arguments of all actions.
    private struct Header: StatusRecord {
        /// The sets that Python no longer needs.
        var release: [Int]?
        /// The sets to read.
        var sets: [Int]?
        /// The partitions of the set to create.
        var count: Int?
        /// For `put`, the partition of each block. For `read`, the partitions to return.
        var partitions: [Int]?
        /// For `stage`, each task's inputs as a set and a partition.
        var tasks: [[[Int]]]?
        var live: [Int]?
        var maybeSlow: Bool?
        /// Whether the driver needs the set of a stage anyway.
        var isLocal: Bool?
        var threads: Int?
        /// For `divide` and `split`, the size above which a partition is divided further.
        var partitionBytes: Int?
        var run: String?
        /// For `keep`, the set of each name; 0 deletes it.
        var keep: [String: Int]?
    }

    /// The result of all actions.
    struct Reply: StatusRecord {
        var set: Int?
        var count: Int?
        /// The size of the set.
        var bytes: Int?
        var relation: String?
        /// The number, the partitions and the size of each stored set.
        var restored: [String: [Int]]?
    }

    static let typePrefix = "millrace/rdd/"
    private static let responseBytes = 2 << 20

    private let session: Session
    private let operation: Operation
    private let header: Header
    private let parts: [ArraySlice<UInt8>]
    private var pending: [UInt8] = []

    private var sets: BlockSets { session.blockSets }
    private var budget: Int { session.querySettings.resources.memoryBytes }

    static func execute(
        _ action: String, _ value: ArraySlice<UInt8>, session: Session, operation: Operation
    ) throws(SparkError) {
        let activity = OutOfMemory.Activity("an action of an RDD")
        defer { activity.end() }
        do {
            var calls = try RDDCalls(value, session: session, operation: operation)
            session.blockSets.release(calls.header.release ?? [])
            let reply = try calls.perform(action).json
            try reply.withUnsafeBufferPointer { try calls.send($0, task: -1, partition: 0) }
            try calls.flush()
        } catch { throw SparkError(running: error) }
    }

    private init(_ value: ArraySlice<UInt8>, session: Session, operation: Operation) throws {
        var rest = value
        var all = [ArraySlice<UInt8>]()
        while !rest.isEmpty {
            let size = rest.prefix(4).reversed().reduce(0) { $0 << 8 | Int($1) }
            all.append(rest.dropFirst(4).prefix(size))
            rest = rest.dropFirst(4 + size)
        }
        self.session = session
        self.operation = operation
        header = try Header.read(Array(all.first ?? []))
        parts = Array(all.dropFirst())
    }

    private mutating func perform(_ action: String) throws -> Reply {
        let count = header.count.map { max($0, 0) }
        switch action {
        case "put": return Reply(set: sets.add(try upload(partitions: count ?? 1)))
        case "join":
            return Reply(set: sets.add(BlockSet(joining: try (header.sets ?? []).map(whole))))
        case "stage": return try runStage(storing: count)
        case "partitions": return Reply(count: try partitionedFrame().count)
        case "divide": return try divide()
        case "split": return try splitLines()
        case "read": return try read()
        case "frame":
            let schema = try SparkField(dataType: try ProtoMessage(parts.first ?? [])).fields
            let set = try whole(header.sets?.first ?? 0)
            let rows = try set.rows(types: schema.map(\.type))
            let form = FramePlanner.storedForm(ofRDD: schema, partitions: set.partitions.count)
            return Reply(
                relation: session.holdRemote(rows, schema: form.schema, suffix: form.suffix))
        case "restored":
            let restored = session.streams.context(of: header.run ?? "")?.takeRestored() ?? [:]
            return Reply(
                restored: restored.mapValues { [sets.add($0), $0.partitions.count, $0.byteCount] })
        case "keep":
            let changes = try (header.keep ?? [:]).mapValues { $0 == 0 ? nil : try whole($0) }
            session.streams.context(of: header.run ?? "")?.keep(changes)
            return Reply()
        default: return Reply()
        }
    }

    private func whole(_ number: Int) throws -> BlockSet {
        let set = try sets.set(number)
        return try set.whole ?? stageQuery().gather(set)
    }

    private func upload(partitions count: Int) throws -> BlockSet {
        let builder = BlockSet.Builder(budget: budget)
        for (part, partition) in zip(parts, header.partitions ?? []) {
            part.withUnsafeBufferPointer { builder.add($0, to: partition) }
        }
        return try builder.finish(partitions: count)
    }

    private func frame() throws -> DataFrame {
        try session.frame(of: try ProtoMessage(parts.first ?? []))
    }

    /// The request's count applies unless the program has chosen one.
    private func partitionedFrame() throws -> PartitionedFrame {
        try session.planner.partitioned(try frame(), parallelism: max(header.count ?? 1, 1))
    }

    /// Runs a DataFrame, and stores its partitions.
    private func divide() throws -> Reply {
        var frame = try partitionedFrame()
        // An RDD keeps its number of partitions, although `unpersist` can give the DataFrame more.
        if frame.count > max(header.count ?? 1, 1) {
            frame = PartitionedFrame(rows: try self.frame())
        }

        let rows = try session.data.rows(of: frame.rows)
        if let size = header.partitionBytes {
            frame.count = max(frame.count, rows.byteCount / max(size, 1) + 1)
        }
        return try store(RowDivision(rows, as: frame))
    }

    private func splitLines() throws -> Reply {
        try store(
            RowDivision(
                lines: try session.data.rows(of: try frame()), count: max(header.count ?? 1, 1),
                splitBytesMax: header.partitionBytes ?? .max))
    }

    private func store(_ division: RowDivision) throws -> Reply {
        Reply(set: sets.add(try BlockSet.encode(division, budget: budget)), count: division.count)
    }

    private mutating func read() throws -> Reply {
        let all = try whole(header.sets?.first ?? 0).partitions
        for number in header.partitions ?? [] where all.indices.contains(number) {
            for block in all[number] {
                try block.withBytes { try send($0, task: 0, partition: number) }
            }
        }
        return Reply()
    }

    /// - Parameter count: The partitions of the set that gets the blocks. Blocks for a negative
    ///   partition are returned instead, and without a count all are.
    private mutating func runStage(storing count: Int?) throws -> Reply {
        var stage = Stage()
        let prefix = sets.prefix
        stage.description = parts.first ?? []
        stage.maybeSlow = header.maybeSlow ?? true
        stage.broadcasts = try (header.sets ?? []).map { ("\(prefix)/\($0)", try whole($0)) }
        stage.liveBroadcasts = (header.live ?? []).map { "\(prefix)/\($0)" }
        stage.tasks = try zip(parts.dropFirst(), header.tasks ?? []).map { description, inputs in
            Stage.Task(
                description: description,
                inputs: try inputs.map { (try sets.set($0.first ?? 0), max($0.last ?? 0, 0)) })
        }
        stage.partitions = count
        stage.mayStayRemote = header.isLocal != true
        let set = try stageQuery().run(stage) { task, partition, block in
            try block.withBytes { try send($0, task: task, partition: partition) }
        }
        return Reply(set: set.map { sets.add($0) }, bytes: set?.byteCount)
    }

    private func stageQuery() throws -> StageQuery {
        var settings = session.querySettings
        let frame = try stageFrame()
        let origin = session.origin(of: frame)
        // `local[N]` says nothing about the workers of a job with several processes.
        if origin == nil, let threads = header.threads {
            settings.resources.threads = settings.resources.threads ?? min(max(threads, 1), 256)
        }
        return StageQuery(
            over: frame, origin: origin, settings: settings, python: session.data.pool,
            in: session.server.queries, isCancelled: { [operation] in operation.isCancelled })
    }

    /// The scan that takes the blocks of a stage. Executors repeat its analysis, like any other.
    private func stageFrame() throws -> DataFrame {
        let schema = zip(["task", "partition", "block"], BlockSet.rowTypes).map {
            SparkField($0, $1)
        }
        let id = session.holdRemote(
            try StoredRows(types: BlockSet.rowTypes, rows: []), schema: schema)
        defer { session.releaseRemote(id) }
        let relation = MessageWriter<Proto.Relation> {
            $0.add(.cachedRemoteRelation, as: Proto.CachedRemoteRelation.self) {
                $0.add(.relationID, string: id)
            }
        }
        return try session.frame(of: try ProtoMessage(relation.bytes[...]))
    }

    private mutating func send(_ block: UnsafeBufferPointer<UInt8>, task: Int, partition: Int)
        throws
    {
        for number in [task, partition, block.count] {
            withUnsafeBytes(of: Int32(number).littleEndian) { pending.append(contentsOf: $0) }
        }
        for start in stride(from: 0, to: block.count, by: Self.responseBytes) {
            let piece = block[start...].prefix(Self.responseBytes)
            pending.append(contentsOf: UnsafeBufferPointer(rebasing: piece))
            if pending.count >= Self.responseBytes { try flush() }
        }
    }

    private mutating func flush() throws {
        defer { pending = [] }
        try operation.send { [pending] in
            $0.add(.extension, as: Google.AnyMessage.self) { $0.add(.value, bytes: pending) }
        }
    }
}
