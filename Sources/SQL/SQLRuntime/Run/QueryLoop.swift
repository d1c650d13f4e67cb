internal import Glibc
internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine

/// Feeds the lanes and commits them, until the input ends or an error or Ctrl-C stops the query.
struct QueryLoop {
    /// The test mode `MILLRACE_SQL_REPLAY=RECORDS,COMMITS`: small transactions, and restarts.
    struct Replay {
        let records: Int
        let commits: Int

        static func fromEnvironment() throws(ShellError) -> Replay? {
            guard let text = environmentVariable("MILLRACE_SQL_REPLAY") else { return nil }
            let numbers = text.split(separator: ",").map { Int($0) ?? 0 }
            guard numbers.count == 2, numbers.allSatisfy({ $0 > 0 }) else {
                throw .usage("MILLRACE_SQL_REPLAY must be RECORDS,COMMITS, such as 20,4")
            }
            return Replay(records: numbers[0], commits: numbers[1])
        }
    }

    /// What the lanes have done, over all restarts.
    struct Counts {
        var records = 0
        var late = 0
        /// Records that were skipped or would have been dead letters.
        var bad = 0
    }

    /// A transaction ends after this much input, or after `interval`.
    private static let batchBytes = 4 << 20
    private static let interval = Duration.milliseconds(100)

    private let lanes: LocalRun
    private let queues: InputQueues
    private let replay: Replay?
    private let isBounded: Bool
    private let onCommit: ([ProducerRecord]) throws(ShellError) -> Void
    private var scheduler: InputScheduler
    private var commits = 0
    /// What was read since the last commit.
    private var pending = (items: 0, bytes: 0)
    private var committedRecords = 0
    private var lastCommit = ContinuousClock.now
    /// What the lanes' counts lack: the time before a restart, and rows that share a record.
    private var uncounted = Counts()

    /// - Parameter onCommit: gets the records of sinks and the dead letters of each transaction.
    init(
        _ lanes: LocalRun, partitions: [NamedPartition], queues: InputQueues, isBounded: Bool,
        replay: Replay?, onCommit: @escaping ([ProducerRecord]) throws(ShellError) -> Void
    ) {
        self.onCommit = onCommit
        (self.lanes, self.queues, self.isBounded, self.replay) = (lanes, queues, isBounded, replay)
        scheduler = InputScheduler(partitions, queues: queues, lanes: lanes, isBounded: isBounded)
    }

    var counts: Counts {
        lanes.tasks.reduce(into: uncounted) { sum, task in
            sum.records += task.counts.recordsIn + QueryLane.of(task.wiring).directRecords
            sum.late += task.counts.late
            sum.bad += task.counts.bad + QueryLane.of(task.wiring).skippedRecords
        }
    }

    /// - Parameter tick: is called between the steps, with the partitions that have not ended.
    mutating func run(tick: ([NamedPartition]) throws(ShellError) -> Void) throws(ShellError) {
        scheduler.endUnneededPartitions()
        lanes.pause = Self.registryPause()
        try awaitSchemas()
        while !scheduler.hasEnded {
            try Interrupt.check()
            try queues.takeWarnings().forEach(Console.warn)
            let wasLoading = scheduler.isLoadingTables
            if let (partition, item) = scheduler.next() {
                if pending.items == 0 { advanceClocks() }
                try process(item, of: partition)
                // Streams must find the tables' rows in the lanes that own their keys.
                let hasLoaded = wasLoading && !scheduler.isLoadingTables
                if hasLoaded || replay == nil && isCommitDue { try commit() }
            } else if !isBounded, pending.items > 0 || lanes.needsCommit(at: now) {
                try commit()
            } else if scheduler.updateIdlePartitions() {
                try commit()
            } else {
                queues.wait()
            }
            try tick(scheduler.openPartitions)
        }
        try lanes.finishQuery(commit: commitUntilSettled)
    }

    private func awaitSchemas() throws(ShellError) {
        do { try lanes.awaitPrerequisites() } catch { throw ShellError(error, in: lanes.plan) }
    }

    /// Waits for an unreachable schema registry for about 30 s, with one warning.
    private static func registryPause() -> (Obstacle, Int) -> String? {
        var failures = 0
        return { obstacle, earlierCalls in
            if earlierCalls == 0 { failures = 0 }
            if case .retrying(let cause) = obstacle {
                if failures == 0 { Console.warn("\(cause); retrying") }
                failures += 1
                if failures > 600 { return cause }
            }
            usleep(obstacle == .pending ? 1000 : 50_000)
            return Interrupt.isSet ? "interrupted" : nil
        }
    }

    private var now: Timestamp { Timestamp(wallMilliseconds()) }

    private func advanceClocks() { lanes.setWallTime(now) }

    private var isCommitDue: Bool {
        commits == 0 || pending.bytes >= Self.batchBytes || lanes.isBatchFull
            || .now - lastCommit >= Self.interval
    }

    private mutating func process(
        _ item: InputQueues.Item, of partition: NamedPartition
    ) throws(ShellError) {
        pending.items += 1
        switch item {
        case .caughtUp: lanes.didCatchUp(partition)
        case .end: lanes.didEnd(partition)
        case .records(let fetched):
            pending.bytes += fetched.bytes.count
            guard let replay else { return try read(fetched) }
            for batch in fetched.split() {
                try read(batch)
                pending.items += 1
                if counts.records - committedRecords >= replay.records { try commit() }
            }
        }
    }

    private mutating func commit() throws(ShellError) {
        if pending.items == 0 { advanceClocks() }
        _ = scheduler.updateIdlePartitions()
        try commitUntilSettled()
        scheduler.endUnneededPartitions()
        (pending, lastCommit) = ((0, 0), .now)
        commits += 1
        guard let replay else { return }
        committedRecords = counts.records
        guard commits.isMultiple(of: replay.commits) else { return }
        // The number of late records is part of the state.
        uncounted = Counts(records: counts.records, bad: counts.bad)
        advanceClocks()
        do { try lanes.restart() } catch { throw ShellError(error, in: lanes.plan) }
        try awaitSchemas()
    }

    private mutating func read(_ fetched: FetchedRecords) throws(ShellError) {
        let before = lanes.counts.recordsIn
        do { try lanes.read(fetched) } catch { throw ShellError(error, in: lanes.plan) }
        guard lanes.plan.connectors.source(of: fetched.partition.topic) != nil else { return }
        uncounted.records += Int(fetched.next - fetched.from) - (lanes.counts.recordsIn - before)
    }

    /// Ends the batch in all lanes, and repeats that until no lane has work left.
    private func commitUntilSettled() throws(ShellError) {
        while true {
            var results: [ProducerRecord] = []
            let hasShuffled: Bool
            do throws(LaneFailure) {
                hasShuffled = try lanes.commitOnce(into: &results)
                try lanes.notifySinks()
            } catch { throw ShellError(error, in: lanes.plan) }
            try onCommit(results)
            guard hasShuffled || lanes.tasks.contains(where: \.wantsCommit) else { return }
            try Interrupt.check()
        }
    }
}
