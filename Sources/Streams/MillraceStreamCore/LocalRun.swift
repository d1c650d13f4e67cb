package import MillraceBase
package import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRecords
package import MillraceStreams

/// Runs a whole job in one thread, with topics in memory and a virtual clock.
package final class LocalRun {
    package internal(set) var plan: Plan
    package internal(set) var lanes: Int32
    let partitions: Int32
    let topics: JobTopics
    /// The value that the lanes expect in their plan records; nil: the plan's fingerprint.
    var planRecord: String?
    package private(set) var tasks: [StreamTask] = []
    /// Each lane's changelog after compaction.
    var states: [[[UInt8]: ProducerRecord]]
    /// The records of each source and shuffle partition.
    var logs: [NamedPartition: [ProducerRecord]] = [:]
    private var output: [String: [ProducerRecord]] = [:]
    private var nextPartition: Int32 = 0
    /// The virtual wall clock, which starts at the beginning of 1970.
    package private(set) var wallTime = Timestamp(0)
    private var lastFed: [NamedPartition: Timestamp] = [:]
    private let outputLimits: [String: TopicLimits]
    private let openCopy: ((Int32) throws -> any StateCopy)?
    private var restarts = 0

    /// - Parameters:
    ///   - partitions: of each topic that the job reads.
    ///   - openCopy: opens a lane's local copy of its state; nil keeps the state in memory.
    package init(
        _ plan: Plan, lanes: Int32 = 2, partitions: Int32 = 4,
        outputLimits: [String: TopicLimits] = [:],
        openCopy: ((_ lane: Int32) throws -> any StateCopy)? = nil
    ) throws(LaneFailure) {
        (self.plan, self.outputLimits, self.openCopy) = (plan, outputLimits, openCopy)
        (self.lanes, self.partitions) = (max(lanes, 1), max(partitions, 1))
        topics = JobTopics(plan.job)
        states = Array(repeating: [:], count: Int(max(lanes, 1)))
        try begin()
    }

    /// Replaces the tasks with new ones that restore `states` and read what is not committed.
    /// - Parameter keepsCopies: the local copies are still equal to `states`.
    func begin(mode: LaneMode = .continuous, keepsCopies: Bool = false) throws(LaneFailure) {
        for task in tasks { task.changelog.copy?.close() }
        tasks = []
        var started: [StreamTask] = []
        for lane in 0..<lanes {
            started.append(try restore(lane, mode: mode, keepsCopy: keepsCopies))
        }
        tasks = started
        for task in tasks {
            try notifySinks(of: task)
            for partition in task.scope.inputs
            where mode != .draining || partition == task.scope.shuffle {
                try read(
                    partition, from: Int(task.position(of: partition)?.rawValue ?? 0), by: task)
                // A table starts empty here, so streams need not wait for it.
                task.didCatchUp(partition)
            }
        }
    }

    private func restore(
        _ lane: Int32, mode: LaneMode, keepsCopy: Bool
    ) throws(LaneFailure) -> StreamTask {
        let own = plan.inputTopics.flatMap { topic in
            (0..<partitionCount(of: topic)).filter { $0 % lanes == lane }
                .map { NamedPartition(topic, $0) }
        }
        let scope = LaneScope(
            plan, lane: lane, lanes: lanes, partitions: own, planRecord: planRecord)
        var copy: (any StateCopy)?
        do {
            copy = try openCopy?(lane)
            if !keepsCopy { try copy?.clear() }
        } catch { throw LaneFailure(storage: error) }
        let seed = UInt64(restarts) << 16 | UInt64(lane)
        let task = StreamTask(scope, mode: mode, copy: copy, outputLimits: outputLimits, seed: seed)
        if copy == nil || copy?.offset == 0 {
            let log = states[Int(lane)].sorted { $0.key.lexicographicallyPrecedes($1.key) }
            try task.restore(Self.fetched(log.map(\.value), scope.changelog))
        }
        try task.settle()
        task.setWallTime(wallTime)
        return task
    }

    /// The partition count of an input topic. A journal may have fewer than other topics.
    func partitionCount(of topic: String) -> Int32 {
        min(partitions, plan.connectors.source(of: topic).map { Int32($0.partitions) } ?? .max)
    }

    // MARK: Input

    /// Sends records to the job: to their `partition` if they name one, else by key, else in turn.
    /// - Throws: why the job has stopped.
    package func feed(_ topic: String, _ records: [ProducerRecord]) throws(LaneFailure) {
        var batches: [Int32: [ProducerRecord]] = [:]
        for record in records {
            let partition: Int32
            if let named = record.partition, (0..<partitions).contains(named) {
                partition = named
            } else if let key = record.key {
                partition = key.withUnsafeBytes { Hashes.partition(forKey: $0, count: partitions) }
            } else {
                partition = nextPartition
                nextPartition = (nextPartition + 1) % partitions
            }
            batches[partition, default: []].append(record)
        }
        for (index, records) in batches.sorted(by: { $0.key < $1.key }) {
            try append(records, to: NamedPartition(topic, index))
        }
    }

    private func append(
        _ records: [ProducerRecord], to partition: NamedPartition
    ) throws(LaneFailure) {
        let end = logs[partition]?.count ?? 0
        logs[partition, default: []] += records
        lastFed[partition] = wallTime
        guard !tasks.isEmpty else { throw .storage("the job is not running: its restart failed") }
        let task = tasks[Int(partition.index % lanes)]
        guard task.scope.inputs.contains(partition) else { return }
        task.watermarks.clocks.idle.remove(partition)
        try read(partition, from: end, by: task)
    }

    private func read(
        _ partition: NamedPartition, from start: Int, by task: StreamTask
    ) throws(LaneFailure) {
        guard let log = logs[partition], start < log.count else { return }
        do throws(ClientError) {
            try task.read(Self.fetched(log, partition, from: start))
        } catch { throw .client(error) }
        if let failure = task.failure { throw failure }
    }

    /// The records from `start` on, as a broker returns them.
    static func fetched(
        _ log: [ProducerRecord], _ partition: NamedPartition, from start: Int = 0
    ) -> FetchedRecords {
        let (from, next) = (Offset(Int64(start)), Offset(Int64(log.count)))
        var batch = BatchBuilder(baseOffset: from)
        for record in log[start...] {
            batch.append(
                timestamp: record.timestamp == .none ? Timestamp(0) : record.timestamp,
                key: record.key, value: record.value, headers: record.headers)
        }
        return FetchedRecords(
            partition: partition, from: from, next: next, bytes: batch.finish(), highWatermark: next
        )
    }

    // MARK: Batches

    /// Ends the batch in all lanes, and repeats that until no lane has anything left to do.
    package func commit() throws(LaneFailure) {
        repeat {
            while try commitOnce() || tasks.contains(where: hasWorkLeft) {}
            for task in tasks { try notifySinks(of: task) }
        } while tasks.contains(where: \.wantsCommit)
    }

    private func hasWorkLeft(_ task: StreamTask) -> Bool {
        task.isBehind || task.wakeTime <= wallTime.rawValue
    }

    /// Commits one transaction in each lane. What they sent each other is then read, uncommitted.
    /// - Returns: whether they sent anything.
    @discardableResult
    package func commitOnce() throws(LaneFailure) -> Bool {
        var sent: [Int32: [ProducerRecord]] = [:]
        var failure: LaneFailure?
        for task in tasks where failure == nil {
            _ = task.flush()
            failure = task.failure
            guard failure == nil else { break }
            task.takeRecords { for record in $0 { keep(record, of: task, sent: &sent) } }
            try task.store(through: Offset(Int64(states[Int(task.scope.lane)].count)))
        }
        for (lane, records) in sent.sorted(by: { $0.key < $1.key }) {
            logs[NamedPartition(topics.shuffle, lane), default: []] += records
        }
        if let failure { throw failure }
        for task in tasks {
            guard let shuffle = task.scope.shuffle else { continue }
            try read(shuffle, from: Int(task.position(of: shuffle)?.rawValue ?? 0), by: task)
        }
        return !sent.isEmpty
    }

    private func keep(
        _ record: ProducerRecord, of task: StreamTask, sent: inout [Int32: [ProducerRecord]]
    ) {
        if record.topic == topics.state {
            states[Int(task.scope.lane)][record.key ?? []] = record
        } else if record.topic == topics.shuffle, let lane = record.partition {
            sent[lane, default: []].append(record)
        } else {
            output[record.topic, default: []].append(record)
        }
    }

    private func notifySinks(of task: StreamTask) throws(LaneFailure) {
        do { try task.committed() } catch { throw .client(.unreachable("\(error)")) }
    }

    // MARK: Time

    /// Makes all partitions idle.
    package func fallSilent() throws(LaneFailure) {
        for task in tasks { task.watermarks.clocks.idle = Set(task.scope.partitions) }
        try commit()
    }

    /// Advances the wall clock. It stops at each timer, and where partitions become idle.
    package func advance(by duration: Duration) throws(LaneFailure) {
        let target = wallTime.rawValue + max(duration.wholeMilliseconds, 0)
        try commit()
        while wallTime.rawValue < target {
            let stops = tasks.flatMap { [$0.wiring.wakeTime] + $0.scope.partitions.map(idleTime) }
            wallTime = Timestamp(
                min(stops.filter { $0 > wallTime.rawValue }.min() ?? target, target))
            for task in tasks {
                task.setWallTime(wallTime)
                task.watermarks.clocks.idle.formUnion(
                    task.scope.partitions.filter { idleTime(of: $0) <= wallTime.rawValue })
            }
            try commit()
        }
    }

    private func idleTime(of partition: NamedPartition) -> Int64 {
        plan.idleTimeout.map { (lastFed[partition]?.rawValue ?? 0) + $0.wholeMilliseconds } ?? .max
    }

    /// Closes all windows: no record can be on time any more.
    package func endTime() throws(LaneFailure) {
        for task in tasks { task.endTime() }
        try commit()
    }

    /// Kills all lanes and starts new ones from what was committed. Local copies are kept and
    /// rebuilt in turn.
    /// - Parameter next: the plan of the build that continues; nil: the same.
    package func restart(as next: Plan? = nil) throws(LaneFailure) {
        if let next { plan = next }
        restarts += 1
        try begin(keepsCopies: next == nil && restarts % 2 == 1)
    }

    // MARK: Results

    /// What the job has written to a topic so far.
    package func records(of topic: String) -> [ProducerRecord] { output[topic] ?? [] }

    /// How many entries each store has in the changelogs; empty stores are left out.
    package var storedEntries: [String: Int] {
        var counts: [String: Int] = [:]
        for (key, record) in states.joined() where record.value != nil {
            key.withUnsafeBufferPointer { key in
                guard let (parts, _) = LaneKey.split(RawRecord(key: key, value: nil, time: 0)),
                    parts.kind == .state
                else { return }
                counts[parts.name, default: 0] += 1
            }
        }
        return counts
    }

    /// The sum of the lanes' counts.
    package var counts: StreamTask.Counts {
        tasks.reduce(into: StreamTask.Counts()) { sum, task in
            sum.recordsIn += task.counts.recordsIn
            sum.recordsOut += task.counts.recordsOut
            sum.bad += task.counts.bad
            sum.late += task.counts.late
        }
    }

    /// The warnings of the plan and of the running operators.
    package var warnings: [String] {
        plan.warnings + Set(tasks.flatMap(\.wiring.warnings)).sorted()
    }
}
