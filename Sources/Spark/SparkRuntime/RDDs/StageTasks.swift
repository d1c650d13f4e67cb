internal import LaneHost
internal import MillraceStreamCore
internal import MillraceStreams
internal import QueryHost
internal import SQLEngine
internal import SQLPython
internal import SQLValues
internal import SparkWire
internal import Synchronization

/// Runs the tasks of a stage in the lanes of one process.
final class StageTasks {
    /// What an executor knows of a stage before its tasks arrive.
    struct Definition: Codable {
        var broadcasts: [String]
        /// An executor keeps these broadcasts for later stages.
        var live: [String]
        /// The numbers of the sets that it reads from executors, and of the one that they keep.
        var inputs: [Int]
        var output: Int?
        var partitions: Int?
        var inUse: HeldSets.InUse
    }

    /// The set of which an executor keeps its part.
    private final class Output: Sendable {
        let name: HeldSets.Name
        let partitions: Int
        let budget: Int
        /// This much still goes to the driver, so that a small set depends on no executor.
        private let passedBytesMax: Atomic<Int>

        init(_ name: HeldSets.Name, partitions: Int, _ resources: ResourceSettings) {
            self.name = name
            self.partitions = partitions
            budget = resources.memoryBytes
            passedBytesMax = Atomic(resources.splitBytes / 2)
        }

        func keeps(_ bytes: Int) -> Bool {
            passedBytesMax.subtract(bytes, ordering: .relaxed).newValue < 0
        }
    }

    /// The blocks that a task writes, as the rows of the stage's scan.
    private final class Reader: RowReader {
        private static let requestBytes = 1 << 20

        private let number: Int
        private let call: TaskRunner.Call
        private let inputs: [[BlockSet.Block]]
        /// The next block of each input.
        private var positions: [Int]
        private let set: Output?
        private var held: BlockSet.Builder?

        init(_ number: Int, _ call: TaskRunner.Call, inputs: [[BlockSet.Block]], set: Output?) {
            self.set = set
            self.number = number
            self.call = call
            self.inputs = inputs
            positions = inputs.map { _ in 0 }
        }

        func read(into output: BatchBuilder) throws -> Bool {
            func emit(_ target: Int, _ bytes: Bytes) {
                let row = output.addRow(RowDetails())
                output.columns[0].set(row, integer: Int64(number))
                output.columns[1].set(row, integer: Int64(target))
                output.columns[2].set(row, copying: bytes)
            }
            let continues = try call.advance(input: append) { target, bytes in
                guard target >= 0, let set, set.keeps(bytes.count) else {
                    return emit(target, bytes)
                }
                held = held ?? BlockSet.Builder(budget: set.budget)
                held?.add(bytes, to: target, task: number)
            }
            guard !continues, let set,
                let blocks = try held.take()?.finish(partitions: set.partitions)
            else { return continues }
            HeldSets.add(blocks, to: set.name)
            withUnsafeBytes(of: blocks.byteCount) {
                emit(heldPartition, $0.assumingMemoryBound(to: UInt8.self))
            }
            return false
        }

        /// - Parameter wanted: Twice the input's number, plus 1 to start at its first block.
        private func append(_ wanted: Int, to request: ValueWriter) throws {
            let input = wanted / 2
            guard inputs.indices.contains(input) else {
                throw SparkError(.runtime, "a task has requested an input that it does not have")
            }
            if wanted % 2 == 1 { positions[input] = 0 }
            let start = request.count
            request.append(fixed: false)
            while positions[input] < inputs[input].count, request.count < Self.requestBytes {
                inputs[input][positions[input]].withBytes(request.append(block:))
                positions[input] += 1
            }
            let hasMore = positions[input] < inputs[input].count
            UnsafeMutableRawPointer(mutating: request.bytes.baseAddress)?
                .storeBytes(of: hasMore, toByteOffset: start, as: Bool.self)
        }
    }

    /// The broadcasts that this executor has received, by name.
    private static let received = Monitor<[String: BlockSet]>([:])
    /// The partition of the blocks that describe an encoded task.
    private static let descriptionPartition = -1
    /// The partition of the block that tells how many bytes of a task an executor has kept.
    static let heldPartition = -2

    private let runner: TaskRunner
    private var broadcasts: [BlockSet?]
    private var names: [String] = []
    private var output: Output?
    /// The stage's inputs of which this executor holds a part.
    private(set) var heldSets: [Int] = []
    /// What other executors have sent for the next round, by lane.
    var moved: [Int: [[BlockSet.Block]]] = [:]
    /// The first error, which ends the other tasks.
    private let failure = Monitor<SparkError?>(nil)

    init(_ python: PythonPool, resources: ResourceSettings, broadcasts: [BlockSet?]) {
        let threads = resources.threadCount
        runner = TaskRunner(
            python, processes: threads, memoryBytes: resources.memoryBytes / threads,
            directory: DiskSpace.directory)
        self.broadcasts = broadcasts
    }

    /// Returns what runs a task in a lane.
    func input(
        _ number: Int, _ description: [ArraySlice<UInt8>], _ own: [[BlockSet.Block]],
        in query: QueryLanes
    ) -> DrivenLanes.Input {
        let inputs = broadcasts.map { $0?.partitions.first ?? [] } + own
        let topic = query.compiled.plan.inputTopics[0]
        let isStopped = query.isCancelled
        return { [runner, failure, output] lane in
            let isCancelled = { isStopped() || failure.read { $0 != nil } }
            do {
                guard !isCancelled() else { throw HostError.interrupted }
                let call = try Array(description.joined()).withUnsafeBufferPointer {
                    try runner.start($0, isCancelled: isCancelled)
                }
                _ = try lane.scan(of: topic, as: ScanOutput.self)?.read(
                    Reader(number, call, inputs: inputs, set: output), count: .max, in: lane,
                    isCancelled: isCancelled)
            } catch {
                let own = SparkError(running: isStopped() ? HostError.interrupted : error)
                throw failure.update { first in
                    first = first ?? own
                    return first ?? own
                }
            }
        }
    }

    // MARK: Executors

    /// The tasks of an executor, with the broadcasts that it already has.
    convenience init(
        _ stage: Definition, of driver: RunID, _ python: PythonPool, resources: ResourceSettings,
        isAlive: (RunID) -> Bool
    ) {
        let known = Self.received.update { received in
            received = received.filter { stage.live.contains($0.key) }
            return stage.broadcasts.map { received[$0] }
        }
        self.init(python, resources: resources, broadcasts: known)
        names = stage.broadcasts
        HeldSets.keep(stage.inUse, of: driver, isAlive: isAlive)
        heldSets = stage.inputs.filter { HeldSets[.init(driver: driver, number: $0)] != nil }
        output = stage.output.map {
            Output(.init(driver: driver, number: $0), partitions: stage.partitions ?? 0, resources)
        }
    }

    var missingBroadcasts: [Int] { broadcasts.indices.filter { broadcasts[$0] == nil } }

    /// - Parameter rows: From `encode`.
    func add(broadcast index: Int, _ rows: StoredRows) {
        var blocks: [BlockSet.Block] = []
        BlockSet.forEach(in: rows) { _, _, block in blocks.append(block) }
        let set = BlockSet([blocks])
        broadcasts[index] = set
        Self.received.update { $0[names[index]] = set }
    }

    /// The rows that bring a task, or the one input of a broadcast, to an executor.
    static func encode(
        _ number: Int, _ description: [ArraySlice<UInt8>], _ inputs: [[BlockSet.Block]],
        budget: Int
    ) throws -> StoredRows {
        let result = BlockSet.Builder(budget: budget)
        for part in description {
            part.withUnsafeBufferPointer { result.add($0, to: descriptionPartition, task: number) }
        }
        for (index, input) in inputs.enumerated() {
            for block in input { block.withBytes { result.add($0, to: index, task: block.task) } }
            // An empty block keeps the place of an input without any.
            if input.isEmpty { result.add(.empty, to: index, task: number) }
        }
        return try result.rows.finish()
    }

    /// Returns what runs an encoded task in a lane.
    func input(_ rows: StoredRows, of lane: Int, in query: QueryLanes) -> DrivenLanes.Input {
        var number = 0
        var description = [ArraySlice<UInt8>]()
        var inputs = [[BlockSet.Block]]()
        BlockSet.forEach(in: rows) { task, partition, block in
            guard partition != Self.descriptionPartition else {
                number = task
                return description.append(ArraySlice(block.bytes))
            }
            while inputs.count <= partition { inputs.append([]) }
            if !block.bytes.isEmpty { inputs[partition].append(block) }
        }
        inputs = BlockMoves.merge(inputs, moved.removeValue(forKey: lane))
        return input(number, description, inputs, in: query)
    }
}

extension LaneGroup {
    /// Sends each executor the broadcasts that it lacks.
    func send(broadcasts: [(name: String, blocks: BlockSet)]) throws {
        for (executor, report) in zip(1..., reports) {
            for index in report.missingBroadcasts ?? [] {
                let rows = try StageTasks.encode(
                    0, [], broadcasts[index].blocks.partitions, budget: 0)
                try rounds.channel.send(.staticRows, rows, labels: (index, 0), to: executor)
            }
        }
    }
}
