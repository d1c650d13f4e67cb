internal import MillraceBase
internal import MillraceClientCore
internal import MillraceRecords
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine

/// Runs all lanes of a job on one thread, with the shuffle in memory. It keeps no input.
final class LocalLanes {
    /// What the lanes have done, over all restarts.
    struct Counts {
        var records = 0
        var late = 0
        /// Records that were skipped or would have been dead letters.
        var bad = 0
    }

    let plan: Plan
    private let scopes: [LaneScope]
    private let limits: [String: TopicLimits]
    /// The lane of each source partition, and its index there.
    private var places: [NamedPartition: (lane: Int, index: Int)] = [:]
    private var tasks: [StreamTask] = []
    /// Each lane's changelog after compaction; nil unless the lanes are restarted.
    private var changelogs: [[[UInt8]: ProducerRecord]]?
    private var caughtUp: Set<NamedPartition> = []
    private var ended: Set<NamedPartition> = []
    private var earlierCounts = Counts()
    /// Gets the records of sinks and dead letters.
    var onOutput: ([ProducerRecord]) throws(ShellError) -> Void = { _ in }
    /// Is called when all lanes have committed a transaction.
    var onCommit: () throws(ShellError) -> Void = {}

    init(
        _ plan: Plan, lanes: Int, partitions: [NamedPartition], limits: [String: TopicLimits],
        keepsChangelogs: Bool
    ) throws(ShellError) {
        (self.plan, self.limits) = (plan, limits)
        scopes = (0..<Int32(lanes)).map { lane in
            let own = partitions.filter { $0.index % Int32(lanes) == lane }
            return LaneScope(plan, lane: lane, lanes: Int32(lanes), partitions: own)
        }
        for (lane, scope) in scopes.enumerated() {
            for (index, partition) in scope.partitions.enumerated() {
                places[partition] = (lane, index)
            }
        }
        changelogs = keepsChangelogs ? Array(repeating: [:], count: lanes) : nil
        try restart()
    }

    /// Replaces the lanes with new ones that restore the changelogs. Call it after `commit`.
    func restart() throws(ShellError) {
        // The number of late records is part of the state.
        (earlierCounts.records, earlierCounts.bad) = (counts.records, counts.bad)
        tasks = []
        for (lane, scope) in scopes.enumerated() {
            let task = StreamTask(scope, outputLimits: limits, seed: .random(in: 0 ... .max))
            let log = Array((changelogs?[lane] ?? [:]).values)
            do throws(LaneFailure) {
                let partition = NamedPartition(scope.topics.state, scope.lane)
                if !log.isEmpty { try task.restore(Self.fetched(log, of: partition, from: .zero)) }
                try task.settle()
            } catch { throw describe(error) }
            tasks.append(task)
        }
        advanceClocks()
        caughtUp.forEach(didCatchUp)
        ended.forEach(didEnd)
    }

    // MARK: Input

    func read(_ fetched: FetchedRecords) throws(ShellError) {
        guard let place = places[fetched.partition] else { return }
        try read(fetched, by: tasks[place.lane])
    }

    private func read(_ fetched: FetchedRecords, by task: StreamTask) throws(ShellError) {
        do { try task.read(fetched) } catch { throw ShellError("\(error)") }
        if let failure = task.failure { throw describe(failure) }
    }

    func didCatchUp(_ partition: NamedPartition) {
        caughtUp.insert(partition)
        if let place = places[partition] { tasks[place.lane].didCatchUp(partition) }
    }

    func didEnd(_ partition: NamedPartition) {
        ended.insert(partition)
        if let place = places[partition] { tasks[place.lane].endTime(ofPartition: place.index) }
    }

    /// The partition's watermark; nil if no operator waits for its time.
    func watermark(of partition: NamedPartition) -> Int64? {
        places[partition].flatMap { tasks[$0.lane].watermark(ofPartition: $0.index) }
    }

    /// The partitions that watermarks do not wait for.
    var idlePartitions: Set<NamedPartition> {
        get { Set(tasks.flatMap(\.idlePartitions)) }
        set {
            for task in tasks { task.idlePartitions = newValue.intersection(task.scope.partitions) }
        }
    }

    /// The partitions that are too far ahead of a watermark to be read.
    var pausedPartitions: Set<NamedPartition> { Set(tasks.flatMap(\.pausedPartitions)) }

    // MARK: Commits

    var isBatchFull: Bool { tasks.contains(where: \.isBatchFull) }

    /// Whether a timer or an operator needs a commit without new input.
    var needsCommit: Bool {
        let now = wallMilliseconds()
        return tasks.contains { $0.wantsCommit || $0.wakeTime <= now }
    }

    func advanceClocks() {
        let now = Timestamp(wallMilliseconds())
        for task in tasks { task.setWallTime(now) }
    }

    /// Ends the batch in all lanes, and repeats that until no lane has work left.
    func commit() throws(ShellError) {
        while try commitOnce() || tasks.contains(where: \.wantsCommit) { try Interrupt.check() }
    }

    /// - Returns: whether the lanes have sent each other anything.
    private func commitOnce() throws(ShellError) -> Bool {
        var sent = Array(repeating: [ProducerRecord](), count: tasks.count)
        for (lane, task) in tasks.enumerated() {
            _ = task.flush()
            if let failure = task.failure { throw describe(failure) }
            if changelogs == nil {
                for changes in task.wiring.changes.values { changes.removeAll() }
            }
            let (state, shuffle) = (task.scope.topics.state, task.scope.topics.shuffle)
            var results: [ProducerRecord] = []
            task.takeRecords { records in
                for record in records {
                    if record.topic == state {
                        changelogs?[lane][record.key ?? []] = record.value == nil ? nil : record
                    } else if record.topic == shuffle, let target = record.partition {
                        sent[Int(target)].append(record)
                    } else {
                        results.append(record)
                    }
                }
            }
            if !results.isEmpty { try onOutput(results) }
            do { try task.committed() } catch { throw ShellError("\(error)") }
        }
        try onCommit()
        for (task, records) in zip(tasks, sent) where !records.isEmpty {
            let partition = NamedPartition(task.scope.topics.shuffle, task.scope.lane)
            let position = task.position(of: partition) ?? .zero
            try read(Self.fetched(records, of: partition, from: position), by: task)
        }
        return sent.contains { !$0.isEmpty }
    }

    /// Closes all windows, then lets the operators emit what they have held until the input ends.
    func finish() throws(ShellError) {
        for task in tasks { task.endTime() }
        try commit()
        let lanes = tasks.map { QueryLane.of($0.wiring) }
        for node in Set(lanes.flatMap(\.finishers.keys)).sorted() {
            var hasWork = true
            while hasWork {
                try Interrupt.check()
                hasWork = lanes.map { $0.finishers[node]?() ?? false }.contains(true)
                try commit()
            }
        }
    }

    private static func fetched(
        _ records: [ProducerRecord], of partition: NamedPartition, from offset: Offset
    ) -> FetchedRecords {
        let size = records.reduce(1024) { $0 + ($1.key?.count ?? 0) + ($1.value?.count ?? 0) + 16 }
        var batch = MillraceRecords.BatchBuilder(baseOffset: offset, capacity: size)
        for record in records {
            batch.append(timestamp: Timestamp(0), key: record.key, value: record.value)
        }
        let next = offset + Int64(records.count)
        return FetchedRecords(
            partition: partition, from: offset, next: next, bytes: batch.finish(),
            highWatermark: next)
    }

    // MARK: Reports

    var counts: Counts {
        tasks.reduce(into: earlierCounts) { sum, task in
            sum.records += task.counts.recordsIn
            sum.late += task.counts.late
            sum.bad += task.counts.bad + QueryLane.of(task.wiring).skippedRecords
        }
    }

    var warnings: [String] { tasks.flatMap(\.wiring.warnings) }

    /// The watermarks of the operators that wait for event time; nil for one that has none yet.
    var operatorWatermarks: [Timestamp?] {
        tasks.prefix(1).flatMap(\.status.times).filter { $0.isUnused != true }.map(\.reached)
    }

    /// A partition's name; for a connector, its table's.
    func name(of partition: NamedPartition) -> String {
        plan.connectors.source(of: partition.topic).map { "table \($0.name)" } ?? "\(partition)"
    }

    private func describe(_ failure: LaneFailure) -> ShellError {
        guard !Interrupt.isSet else { return .interrupted }
        guard case .record(let record) = failure else { return ShellError("\(failure)") }
        let place = record.place.map {
            plan.connectors.source(of: $0.partition.topic) == nil
                ? "\($0.partition)@\($0.offset.rawValue)"
                : "record \($0.offset.rawValue + 1) of \(name(of: $0.partition))"
        }
        return ShellError(((record.location ?? place).map { "\($0): " } ?? "") + record.cause)
    }
}
