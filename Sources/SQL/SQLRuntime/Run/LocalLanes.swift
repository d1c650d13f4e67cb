internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams
internal import QueryHost
internal import SQLConnectors
internal import SQLEngine

/// The driven lanes of a local query, with its input partitions.
final class LocalLanes {
    /// What the lanes have done, over all restarts.
    struct Counts {
        var records = 0
        var late = 0
        /// Records that were skipped or would have been dead letters.
        var bad = 0
    }

    /// Items of the input queues that one lane reads, in order.
    typealias Piece = [(partition: NamedPartition, item: InputQueues.Item)]

    let plan: Plan
    private(set) var driven: DrivenLanes
    private let options: DrivenLanes.Options
    private let prepare: (DrivenLanes) -> Void
    /// The lane of each partition that is not shared.
    let owners: [NamedPartition: Int]
    /// The index of each partition in the lanes that have it.
    private let indices: [NamedPartition: Int]
    /// The `caughtUp` and `end` items so far.
    private var marks: Piece = []
    /// Each lane's changelog after compaction, if the options return it.
    private var logs: [[[UInt8]: ProducerRecord]]
    /// What was counted before the last restart.
    private var earlier = Counts()
    /// The first lane that had each warning, by its text without numbers.
    private var warners: [String: Int] = [:]

    /// - Parameter prepare: connects the sinks, also after a restart.
    init(
        _ plan: Plan, _ given: DrivenLanes.Options, partitions: [NamedPartition],
        owners: [NamedPartition: Int], prepare: @escaping (DrivenLanes) -> Void
    ) throws {
        var options = given
        var indices = [NamedPartition: Int]()
        // The shared partitions have the same index in all lanes only if these have all others.
        let sharesAny = partitions.contains { owners[$0] == nil }
        options.partitions = { lane in partitions.filter { sharesAny || owners[$0] == Int(lane) } }
        self.plan = plan
        self.options = options
        self.owners = owners
        self.prepare = prepare
        driven = DrivenLanes(plan, options)
        for (index, partition) in driven.tasks.flatMap({ $0.scope.partitions.enumerated() }) {
            indices[partition] = index
        }
        self.indices = indices
        logs = Array(repeating: [:], count: driven.all.count)
        try start()
    }

    var count: Int { driven.all.count }

    private func start() throws {
        prepare(driven)
        try driven.settle()
        advanceClocks()
        for mark in marks { apply(mark.item, of: mark.partition) }
    }

    /// Replaces the lanes with new ones that restore the changelogs. They must have settled.
    func restart() throws {
        // The number of late records is part of the state.
        earlier = Counts(records: counts.records, bad: counts.bad)
        driven = DrivenLanes(plan, options)
        try driven.restore(
            logs.enumerated().map { lane, log in
                let sorted = log.sorted { $0.key.lexicographicallyPrecedes($1.key) }
                let partition = NamedPartition(JobTopics(plan.job).state, Int32(lane))
                return FetchedRecords(sorted.map(\.value)[...], in: partition)
            })
        try start()
    }

    /// Waits until the operators have what they need from a schema registry.
    func awaitPrerequisites() throws { for lane in driven.all { try lane.awaitPrerequisites() } }

    func advanceClocks() { driven.setWallTime(Timestamp(SystemClock.milliseconds())) }

    // MARK: Reading

    /// Lets the lanes read at the same time. The next round passes on the results.
    /// - Parameter pieces: by lane.
    func read(_ pieces: [Piece]) throws {
        try driven.read(
            pieces.map { piece -> DrivenLanes.Input? in
                guard !piece.isEmpty else { return nil }
                return { [plan] lane in
                    for case (_, .records(let fetched, _)) in piece {
                        try Self.read(fetched, in: lane, of: plan)
                    }
                }
            })
        for (partition, item) in pieces.joined() { note(item, of: partition) }
    }

    private static func read(_ fetched: FetchedRecords, in lane: DrivenLane, of plan: Plan) throws {
        let before = lane.task.counts.recordsIn
        try lane.read(fetched)
        guard plan.connectors.source(of: fetched.partition.topic) != nil else { return }
        QueryLane.of(lane.task.wiring).directRecords +=
            Int(fetched.next - fetched.from) - (lane.task.counts.recordsIn - before)
    }

    /// Tells the lanes that a partition has caught up or ended.
    func note(_ item: InputQueues.Item, of partition: NamedPartition) {
        if case .records = item { return }
        marks.append((partition, item))
        apply(item, of: partition)
    }

    private func apply(_ item: InputQueues.Item, of partition: NamedPartition) {
        guard let index = indices[partition] else { return }
        for task in driven.tasks
        where index < task.scope.partitions.count && task.scope.partitions[index] == partition {
            if case .end = item {
                task.endTime(ofPartition: index)
            } else {
                task.didCatchUp(partition)
            }
        }
    }

    // MARK: Rounds

    /// Runs a round, and tells the sinks that it is committed.
    /// - Returns: also the records of sinks and the dead letters.
    func run(_ round: TriggerDriver.Round) throws -> (TriggerDriver.Event, [ProducerRecord]) {
        let event = try driven.run(round)
        var results = exchange(&driven.records, with: [])
        if options.returnsLog {
            let state = JobTopics(plan.job).state
            for record in results where record.topic == state {
                logs[Int(record.partition ?? 0)][record.key ?? []] = record
            }
            results.removeAll { $0.topic == state }
        }
        var wantsCommit = false
        for task in driven.tasks {
            do { try task.committed() } catch { throw LaneFailure.client(.unreachable("\(error)")) }
            wantsCommit = wantsCommit || task.wantsCommit
        }
        guard wantsCommit, case .ran(_, let isUnfinished) = event else { return (event, results) }
        return (.ran(isBusy: true, isUnfinished: isUnfinished), results)
    }

    /// Lets the Python functions run to their end.
    func endFunctionInput() throws {
        guard driven.tasks.contains(where: { QueryLane.of($0.wiring).endFunctionInput() }) else {
            return
        }
        try driven.collectChanges()
    }

    /// Whether a round should come before more is read.
    var isBatchFull: Bool { driven.tasks.contains(where: \.isBatchFull) }

    /// Whether a timer or an operator needs a round without new input.
    var needsRound: Bool {
        let now = SystemClock.milliseconds()
        return driven.tasks.contains { $0.wantsCommit || $0.wakeTime <= now }
    }

    // MARK: Event time

    /// The lowest watermark of a partition; nil if it is shared or no operator waits for its time.
    func watermark(of partition: NamedPartition) -> Int64? {
        guard let lane = owners[partition], let index = indices[partition] else { return nil }
        return driven.all[lane].watermark(ofPartition: index)
    }

    /// The partitions that watermarks do not wait for.
    var idlePartitions: Set<NamedPartition> {
        get { Set(driven.all.flatMap(\.idlePartitions)) }
        set { for lane in driven.all { lane.idlePartitions = newValue } }
    }

    var pausedPartitions: Set<NamedPartition> { Set(driven.all.flatMap(\.pausedPartitions)) }

    /// The watermarks of the operators that wait for event time; nil for one that has none yet.
    var operatorWatermarks: [Timestamp?] {
        driven.tasks.prefix(1).flatMap(\.status.times).filter { $0.isUnused != true }.map(\.reached)
    }

    // MARK: Reports

    var unneededTopics: Set<String> { plan.unneededTopics(in: driven.tasks) }

    var counts: Counts {
        driven.tasks.reduce(into: earlier) { sum, task in
            sum.records += task.counts.recordsIn + QueryLane.of(task.wiring).directRecords
            sum.late += task.counts.late
            sum.bad += task.counts.bad + QueryLane.of(task.wiring).skippedRecords
        }
    }

    /// The operators' warnings, without those that repeat another lane's with other numbers.
    func operatorWarnings() -> [String] {
        driven.all.flatMap { lane in
            lane.task.wiring.warnings.filter { text in
                guard count > 1 else { return true }
                let kind = text.filter { !$0.isNumber }
                warners[kind] = warners[kind] ?? lane.number
                return warners[kind] == lane.number
            }
        }
    }

    /// The warnings that later records may end.
    var conditions: [String] {
        let wirings = driven.tasks.map(\.wiring)
        let redundant = count > 1 ? SQLTables.redundantWarnings(of: wirings) : []
        return wirings.flatMap(\.currentConditions).filter { !redundant.contains($0) }
    }
}
