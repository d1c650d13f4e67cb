internal import MillraceBase
internal import MillraceStreamCore
internal import SparkWire
internal import SQLEngine
package import SQLPython
package import SQLValues
package import SparkPlans

/// One stage of an RDD: a Python task for each partition.
package struct Stage: Sendable {
    /// What one task reads.
    package struct Task: Sendable {
        /// Follows the stage's `description`.
        package var description: ArraySlice<UInt8>
        /// The task numbers them after the broadcasts.
        package var inputs: [(set: StoredSet, partition: Int)]

        package init(description: ArraySlice<UInt8>, inputs: [(set: StoredSet, partition: Int)]) {
            self.description = description
            self.inputs = inputs
        }
    }

    /// The pickled functions.
    package var description: ArraySlice<UInt8> = []
    package var tasks: [Task] = []
    /// The inputs of every task, by names that no other process or run uses.
    package var broadcasts: [(name: String, blocks: BlockSet)] = []
    /// The names of all broadcasts that later stages can use.
    package var liveBroadcasts: [String] = []
    /// Whether the tasks may take so long that they are worth an executor even with little input.
    package var maybeSlow = true

    /// The partitions of the set that the tasks write; nil if the program gets their blocks.
    package var partitions: Int?
    /// Whether executors may keep those blocks.
    package var mayStayRemote = true

    package init() {}
}

/// Runs stages as bounded queries. The only scan gets the blocks that the tasks write, and each
/// lane runs one task in each round.
package struct StageQuery {
    private static let lanesMax = 64
    /// After so many stages, the driver takes the blocks, which frees those of the earlier ones.
    private static let depthMax = 8

    private let frame: DataFrame
    private let context: ScanContext
    private let python: PythonPool

    /// - Parameter frame: A scan of stored rows with the `BlockSet.rowTypes`.
    package init(
        over frame: DataFrame, origin: PlanOrigin?, settings: QuerySettings, python: PythonPool,
        in environment: QueryEnvironment, isCancelled: @escaping @Sendable () -> Bool
    ) {
        var context = ScanContext(
            settings: settings, environment: environment,
            provenance: origin.map { QueryProvenance(origin: $0, relation: frame.relation) },
            isCancelled: isCancelled)
        context.opensTables = false
        self.context = context
        self.frame = frame
        self.python = python
    }

    private var resources: ResourceSettings { context.settings.resources }

    /// - Parameter receive: Gets the blocks for the program, in the order of the tasks: those for a
    ///   negative partition, or all if the stage writes no set.
    package func run(
        _ stage: Stage, receive: (_ task: Int, _ partition: Int, BlockSet.Block) throws -> Void
    ) throws -> StoredSet? {
        let sets = stage.tasks.flatMap { $0.inputs.map(\.set) }
        let (result, places) = try attempt(stage, reading: sets) { lanes, inputs, remote in
            let result = BlockSet.Builder(budget: resources.memoryBytes)
            try lanes.group?.send(broadcasts: stage.broadcasts)
            let tasks = StageTasks(
                python, resources: resources, broadcasts: stage.broadcasts.map(\.blocks))
            try lanes.run(
                .bounded, feeds: [StageFeed(stage, tasks, inputs)],
                receive: { rows, _ in try result.rows.adopt(rows) }, perform: { _ in })

            var places = StoredSet.Places(own: try result.finish(partitions: stage.partitions ?? 0))
            try result.forEach { task, partition, block in
                guard partition == StageTasks.heldPartition, let remote,
                    let layout = lanes.group?.layout
                else { return }
                var held = places.remote ?? (remote, [], 0, stage)
                held.holders.insert(layout.processes[layout.owners[task % lanes.count]].id)
                held.bytes += block.withBytes {
                    UnsafeRawBufferPointer($0).loadUnaligned(as: Int.self)
                }
                places.remote = held
                places.depth = inputs.depth + 1
            }
            return (result, places)
        }
        try result.forEach { task, partition, block in
            guard stage.partitions == nil || partition < 0, partition != StageTasks.heldPartition
            else { return }
            try receive(task, partition, block)
        }
        return stage.partitions == nil ? nil : StoredSet(places)
    }

    /// Brings all blocks of a set to the driver, where they stay.
    package func gather(_ set: StoredSet) throws -> BlockSet {
        if let whole = set.whole { return whole }
        let blocks = try attempt(Stage(), reading: [set]) { lanes, inputs, _ in
            let count = inputs[set].own.partitions.count
            return try inputs.blocks(of: [(0..<count).map { (set, $0) }], in: lanes)[0]
        }
        set.settle(BlockSet(blocks))
        return set.whole ?? BlockSet(blocks)
    }

    /// Repeats `body` with new lanes until no process is lost.
    private func attempt<Value>(
        _ stage: Stage, reading sets: [StoredSet],
        _ body: (QueryLanes, StageInputs, _ output: StoredSet.Remote?) throws -> Value
    ) throws -> Value {
        let spread =
            context.provenance == nil
            ? nil : QuerySpread(in: context.environment, isCancelled: context.isCancelled)
        while true {
            let inputs = StageInputs(sets)
            let isHeld = stage.mayStayRemote && inputs.depth < Self.depthMax
            let remote = isHeld && stage.partitions != nil ? StoredSet.Remote() : nil
            do {
                var lanes: QueryLanes? = try load(stage, inputs, output: remote, spread)
                let lost = inputs.lost(in: lanes?.group)
                if let lanes, lost.isEmpty {
                    try lanes.begin(BeginCommand(wallTime: SystemClock.milliseconds()))
                    return try body(lanes, inputs, remote)
                }
                lanes = nil
                for set in lost { try restore(set) }
            } catch let loss as AttemptLost {
                guard let spread else { throw loss }
                try spread.note(loss)
            }
        }
    }

    private func load(
        _ stage: Stage, _ inputs: StageInputs, output: StoredSet.Remote?, _ spread: QuerySpread?
    ) throws -> QueryLanes {
        let isWorthSpreading =
            !inputs.remoteNumbers.isEmpty
            || stage.tasks.count > 1
                && (stage.maybeSlow || inputs.ownBytes(of: stage) > resources.splitBytes / 2)
        var task = QueryTask(order: QueryTask.orders.firstIndex(of: .rows))
        task.lanes = max(min(stage.tasks.count, max(Self.lanesMax, resources.threadCount)), 1)
        // Every holder takes part, also without a task.
        if !inputs.remoteNumbers.isEmpty { task.lanes = max(task.lanes, spread?.processCount ?? 1) }
        task.stage = StageTasks.Definition(
            broadcasts: stage.broadcasts.map(\.name), live: stage.liveBroadcasts,
            inputs: inputs.remoteNumbers, output: output?.number, partitions: stage.partitions,
            inUse: StoredSet.Remote.inUse)

        let compiled = try BatchQuery.compile(
            frame.relation, isPlanned: false, order: .rows, columns: nil, context)
        func load(own: [Int32]?) throws -> QueryLanes {
            try .empty(
                compiled, lanes: task.lanes, own: own, in: context.environment,
                isCancelled: context.isCancelled)
        }
        guard isWorthSpreading, let spread else { return try load(own: nil) }
        return try spread.load(compiled, task, states: nil, loadOwn: load)
    }

    /// Runs the stage of a set again, for the driver. The accumulators have already counted it.
    private func restore(_ set: StoredSet) throws {
        guard var stage = set.places.read(\.remote?.stage) else { return }
        context.environment.cluster.notice(
            "a process that held a part of an RDD is gone, so its stage runs again")
        stage.mayStayRemote = false
        if let blocks = try run(stage, receive: { _, _, _ in })?.whole { set.settle(blocks) }
    }
}
