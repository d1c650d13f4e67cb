internal import MillraceBase
internal import MillraceStreamCore
internal import SQLEngine
package import SQLPython
package import SQLValues
package import SparkPlans

/// One stage of an RDD: a Python task for each partition.
package struct Stage {
    /// What one task reads.
    package struct Task {
        /// Follows the stage's `description`.
        package var description: ArraySlice<UInt8>
        /// The task numbers them after the broadcasts.
        package var inputs: [[BlockSet.Block]]

        package init(description: ArraySlice<UInt8>, inputs: [[BlockSet.Block]]) {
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

    package init() {}
}

/// Runs a stage as a bounded query. Its only scan gets the blocks that the tasks write, and each
/// lane runs one task in each round.
package enum StageQuery {
    private static let lanesMax = 64

    /// - Parameter frame: A scan of stored rows with the `BlockSet.rowTypes`.
    /// - Returns: the blocks, in the order of the tasks.
    package static func run(
        _ stage: Stage, over frame: DataFrame, origin: PlanOrigin?, settings: QuerySettings,
        python: PythonPool, in environment: QueryEnvironment,
        isCancelled: @escaping @Sendable () -> Bool
    ) throws -> BlockSet.Builder {
        var context = ScanContext(
            settings: settings, environment: environment,
            provenance: origin.map { QueryProvenance(origin: $0, relation: frame.relation) },
            isCancelled: isCancelled)
        context.opensTables = false
        let resources = settings.resources
        let bytes = stage.tasks.sum { $0.inputs.joined().sum(of: \.bytes.count) }
        let isWorthSpreading =
            origin != nil && stage.tasks.count > 1
            && (stage.maybeSlow || bytes > resources.splitBytes / 2)
        let spread = isWorthSpreading ? QuerySpread(in: environment, isCancelled: isCancelled) : nil
        let count = min(stage.tasks.count, max(lanesMax, resources.threadCount))
        while true {
            let result = BlockSet.Builder(budget: resources.memoryBytes)
            guard count > 0 else { return result }
            let compiled = try BatchQuery.compile(
                frame.relation, isPlanned: false, order: .rows, columns: nil, context)
            func load(own: [Int32]?) throws -> QueryLanes {
                try .empty(
                    compiled, lanes: count, own: own, in: environment, isCancelled: isCancelled)
            }
            do {
                var task = QueryTask(order: QueryTask.orders.firstIndex(of: .rows))
                task.lanes = count
                task.stage = StageTasks.Definition(
                    broadcasts: stage.broadcasts.map(\.name), live: stage.liveBroadcasts)
                let lanes =
                    try spread?.load(compiled, task, states: nil, loadOwn: load) ?? load(own: nil)
                try lanes.begin(BeginCommand(wallTime: SystemClock.milliseconds()))
                try lanes.group?.send(broadcasts: stage.broadcasts)
                let tasks = StageTasks(
                    python, resources: resources,
                    broadcasts: stage.broadcasts.map(\.blocks))
                try lanes.run(
                    .bounded, feeds: [StageFeed(stage, tasks)],
                    receive: { rows, _ in try result.rows.adopt(rows) }, perform: { _ in })
                return result
            } catch let loss as AttemptLost { try spread?.note(loss) }
        }
    }
}

/// Gives each lane the next task, in the order of the lanes.
private final class StageFeed: LaneFeed {
    private let stage: Stage
    private let tasks: StageTasks
    private var next = 0

    init(_ stage: Stage, _ tasks: StageTasks) {
        self.stage = stage
        self.tasks = tasks
    }

    func next(for query: QueryLanes) throws -> [DrivenLanes.Input?]? {
        let numbers = next..<min(next + query.count, stage.tasks.count)
        guard !numbers.isEmpty else { return nil }
        next = numbers.upperBound
        return try numbers.enumerated().map { lane, number in
            let task = stage.tasks[number]
            let description = [stage.description, task.description]
            guard let group = query.group, group.layout.owners[lane] > 0 else {
                return tasks.input(number, description, task.inputs, in: query)
            }
            let budget = query.memoryBytes
            try group.send(
                try StageTasks.encode(number, description, task.inputs, budget: budget),
                ofScan: 0, to: lane)
            return nil
        }
    }
}
