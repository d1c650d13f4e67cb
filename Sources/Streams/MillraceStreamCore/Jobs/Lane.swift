package import MillraceBase
internal import MillraceClientCore
package import MillraceStreams

/// The life cycle of one lane of a job. Each batch commits its results, state changes and positions
/// in one transaction.
///
/// The process that last initialized the lane's transactional id owns the lane (KIP-98). There is
/// one way to recover: the lane starts a new run, which fences all earlier ones and restores the
/// committed state.
package final class Lane {
    private enum Phase: Equatable {
        case idle
        /// Waits to restart after a transient failure.
        case pausing(until: Instant)
        case initializing
        /// Checks that the changelog is complete.
        case locating
        /// Commits the marker that ends the restore.
        case marking(at: Offset?)
        case loading
        case ready
        /// A sink's function has thrown. Input is fetched meanwhile, so that the lag stays current.
        case retryingSink(at: Instant)
        /// The operators have run. The transaction begins at a later event, so that their time does
        /// not count against its timeout.
        case flushed
        case committing
        /// Waits to restart after a failure that is likely to recur.
        case stopped(until: Instant)
    }

    /// Identifies a transaction command in the producer's answer.
    private enum Ticket: UInt64 { case initialize = 1, begin, offsets, commit, abort }

    /// The restarts, about a second each, after which a fault that might be transient stops the
    /// lane.
    private static let restartLimit = 20

    package let settings: LaneSettings
    private let scope: LaneScope
    private let openCopy: (() throws -> any StateCopy)?
    private let seed: UInt64
    private var random: SeededGenerator
    private var phase = Phase.idle
    private var isLeaving = false
    /// Numbers the lane's runs in this process.
    private var life: UInt64 = 0
    /// Restarts, stops and failed calls of a sink since the last success.
    private var setbacks = (restarts: 0, stops: 0, sinkCalls: 0)
    private var timeout: TransactionTimeout
    private var trigger: Trigger
    private var history = LaneHistory()

    // The parts of the current run.
    package private(set) var task: StreamTask
    private var producer: ProducerCore
    private var loader: StateLoader?
    private var inputs: LaneInputs?
    /// Nil in a transaction that only updates the group's offsets.
    private var batch: LaneBatch?
    /// When the batch's transaction began.
    private var commitStart = Instant.zero
    private var groupOffsets = GroupOffsets()
    /// The offset after the last changelog record that this run has written.
    private var changelogEnd = Offset.zero

    /// - Parameter openCopy: opens the local copy of the changelog; nil keeps the state in memory.
    package init(
        _ scope: LaneScope, settings: LaneSettings, seed: UInt64,
        openCopy: (() throws -> any StateCopy)? = nil
    ) {
        self.scope = scope
        self.settings = settings
        self.seed = seed
        self.openCopy = openCopy
        random = SeededGenerator(seed: seed)
        timeout = TransactionTimeout(configuredMs: settings.transactionTimeoutMs)
        trigger = Trigger(settings)
        producer = ProducerCore(ProducerSettings(), seed: seed)
        task = StreamTask(scope, seed: seed)
    }

    package var number: Int32 { scope.lane }
    package var isIdle: Bool { phase == .idle }
    /// Whether a batch has run and the next event starts its transaction.
    package var isFlushed: Bool { phase == .flushed }

    /// Counts CPU time of the lane's thread against the budget of the automatic interval.
    package func charge(cpu: Duration, at now: Instant) { trigger.pacer?.charge(cpu: cpu, at: now) }

    /// What the lane is doing, for people and tools.
    package func status(at time: Timestamp) -> LaneStatus {
        var status = history.status(of: task, inputs, at: time)
        let rates = history.throughput.rates(at: time)
        status.inputRate = rates?.input
        status.outputRate = rates?.output
        status.restarts = Int(max(life, 1) - 1)
        if phase == .ready, task.isComplete { status.isComplete = true }
        return status
    }

    // MARK: Events

    package func step(_ event: Event, at now: Instant, _ time: Timestamp, into out: inout [Effect])
    {
        let first = out.count
        trigger.observe(now, time)
        // The wait starts here, because the job's functions may have run long in the last step.
        if phase == .ready, task.isAwaiting { inputs?.idleness.noteAwaiting(true, at: now) }
        do throws(LaneFailure) {
            try handle(event, at: now, time, into: &out)
            try runBatch(at: now, time, into: &out)
        } catch { recover(from: error, at: now, into: &out) }
        history.note(out[first...])
    }

    private func handle(
        _ event: Event, at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        switch event {
        case .granted:
            isLeaving = false
            if phase == .idle || isStopped { try begin(at: now, time, into: &out) }
        case .revoked:
            isLeaving = true
            // Batches that a sink has received are recorded first, or the next owner repeats them.
            if phase == .ready, task.sinkWantsCommit { try runBatch(at: now, time, into: &out) }
            try leaveAfterCommit(at: now, time, into: &out)
        case .answered(let call, let response):
            try pass(
                call, .answered(call.token, response), .answered(call.token, response), at: now,
                time, into: &out)
        case .failed(let call, let error):
            try pass(
                call, .failed(call.token, error), .failed(call.token, error), at: now, time,
                into: &out)
        case .outboxBacklogs(let backlogs):
            task.note(outboxBacklogs: backlogs)
            if phase == .ready { try inputs?.updatePauses(at: now, into: &out) }
        case .tick:
            switch phase {
            case .pausing(let until), .stopped(let until):
                if now >= until { return try begin(at: now, time, into: &out) }
            case .retryingSink(let until): if now >= until { notifySinks(at: now) }
            default: break
            }
            guard isAlive || isStopped else { return }
            try stepProducer(.tick, at: now, time, into: &out)
            try stepLoader(at: now, time, into: &out) { loader, effects throws(LaneFailure) in
                try loader.step(.tick, at: now, into: &effects)
            }
            if loader == nil, phase != .flushed { try inputs?.step(.tick, at: now, into: &out) }
        }
    }

    /// Passes an answer to the part that asked. A stopped lane reads no more, but still ends its
    /// transaction.
    private func pass(
        _ call: LaneCall, _ written: ProducerCore.Event, _ read: ConsumerCore.Event,
        at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        guard call.life == life else { return }
        switch call.part {
        case .producer: try stepProducer(written, at: now, time, into: &out)
        case .state:
            try stepLoader(at: now, time, into: &out) { loader, effects throws(LaneFailure) in
                try loader.step(read, at: now, into: &effects)
            }
        case .input:
            try inputs?.step(read, at: now, into: &out)
            // Nothing is left that could stop the lane again.
            let hasTrouble = history.failure != nil || history.commitWait != nil
            if hasTrouble, phase == .ready, inputs?.hasReadAll == true {
                setbacks.stops = 0
                history.failure = nil
                history.commitWait = nil
            }
        }
    }

    /// When `tick` is next needed.
    package var deadline: Instant {
        let network = min(
            producer.deadline, loader?.deadline ?? inputs?.deadline ?? .distantFuture,
            inputs?.gate?.releaseTime(nextBatch: nextBatch) ?? .distantFuture)
        switch phase {
        case .idle: return .distantFuture
        case .pausing(let until): return until
        case .stopped(let until), .retryingSink(let until): return min(until, network)
        case .flushed: return (batch?.began ?? .zero) + .nanoseconds(1)
        case .ready:
            let due = inputs.map { $0.obstacle?.nextCheck ?? trigger.deadline(task, $0) } ?? network
            return min(network, due, groupOffsets.deadline)
        case .initializing, .locating, .marking, .loading, .committing: return network
        }
    }

    private var nextBatch: Instant? { phase == .ready ? trigger.nextBatch : nil }

    private var isStopped: Bool { if case .stopped = phase { true } else { false } }

    private var isAlive: Bool {
        switch phase {
        case .idle, .stopped, .pausing: false
        default: true
        }
    }

    // MARK: Runs

    private func begin(
        at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        life += 1
        phase = .initializing
        history.throughput.didRestart()
        discardTask()
        producer = ProducerCore(
            settings.producer(for: scope, timeoutMs: timeout.startRun()), seed: random.next())
        var copy: (any StateCopy)?
        do { copy = try openCopy?() } catch { throw LaneFailure(storage: error) }
        task = StreamTask(
            scope, mode: settings.mode, copy: copy, outputLimits: settings.outputLimits,
            backpressureBytes: settings.backpressureBytes, seed: seed &+ life)
        loader = StateLoader(task, settings, seed: random.next())
        inputs = LaneInputs(task, settings, life: life, seed: random.next())
        inputs?.hasReachedRestartLimit = setbacks.restarts >= Self.restartLimit
        trigger.start(task)
        if trigger.pacer != nil { inputs?.gate = FetchGate(longestHold: settings.interval) }
        groupOffsets = GroupOffsets(interval: trigger.pacer == nil ? .zero : settings.interval)
        // Aborts what a predecessor left open, and fences it.
        try command(.initialize, .initialize, at: now, time, into: &out)
    }

    /// Frees the state's memory and closes the local copy.
    private func discardTask() {
        stopReading()
        task.changelog.copy?.close()
        task = StreamTask(scope, seed: seed)
    }

    private func stopReading() {
        if let inputs { history.ends.merge(inputs.ends) { $1 } }
        loader = nil
        inputs = nil
    }

    private func recover(from failure: LaneFailure, at now: Instant, into out: inout [Effect]) {
        guard isAlive else { return }
        stopReading()
        if case .client(let error) = failure {
            timeout.didFail(with: error, isCommitting: phase == .committing)
        }
        if case .client(let error) = failure, error.endsLifeOnly {
            setbacks.restarts += 1
            // Another owner is not fenced at once: the group will soon say which process it is.
            let pause = error.isFenced ? settings.fencedBackoff : settings.backoff
            phase = .pausing(until: now + pause.delay(attempt: setbacks.restarts, random: &random))
            out.append(.interrupted(error))
        } else {
            history.failure = scope.plan.vocabulary.translate("\(failure)")
            setbacks.stops += 1
            let pause = settings.stoppedBackoff.delay(attempt: setbacks.stops, random: &random)
            phase = .stopped(until: now + pause)
            out.append(.stopped(failure))
        }
        if isLeaving { leave(into: &out) }
    }

    /// Leaves now, unless a transaction is in progress or the group's offsets need a last one.
    private func leaveAfterCommit(
        at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        if phase == .ready, !groupOffsets.isEmpty {
            try commitGroupOffsets(at: now, time, into: &out)
        } else if phase != .flushed, phase != .committing {
            leave(into: &out)
        }
    }

    private func leave(into out: inout [Effect]) {
        guard phase != .idle else { return }
        // Answers to earlier requests are ignored from now on.
        life += 1
        phase = .idle
        discardTask()
        out.append(.released)
    }

    // MARK: Restoring

    private func stepLoader(
        at now: Instant, _ time: Timestamp, into out: inout [Effect],
        _ body: (inout StateLoader, inout [StateLoader.Effect]) throws(LaneFailure) -> Void
    ) throws(LaneFailure) {
        guard var current = loader else { return }
        var effects: [StateLoader.Effect] = []
        try body(&current, &effects)
        loader = current
        for effect in effects {
            switch effect {
            case .send(let token, let target, let request):
                out.append(.send(LaneCall(life, .state, token), target, request))
            case .located:
                guard phase == .locating else { continue }
                phase = .marking(at: nil)
                try command(.begin, .begin, at: now, time, into: &out)
                let marker = ProducerCore.Event.appended(
                    [current.marker], tickets: [0], timestamp: time)
                try stepProducer(marker, at: now, time, into: &out)
                try command(.commit, .commit, at: now, time, into: &out)
            case .loaded: return try finishRestore(at: now, time, into: &out)
            }
        }
    }

    private func finishRestore(
        at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        loader = nil
        try task.settle()
        if let shuffle = scope.shuffle, task.changelog.renewed.contains(shuffle) {
            throw .client(.settings(JobClaim.shuffleIsLost(of: scope.topics)))
        }
        out += task.changelog.renewed.map { .renewed($0) }
        for partition in scope.partitions {
            history.committed[partition] = task.position(of: partition)
        }
        // The last owner may have died before it sent its last positions to the group.
        if trigger.pacer != nil { groupOffsets.add(history.committed) }
        // Lanes that were idle when this one last ran may have reported otherwise since.
        let age = Duration.milliseconds(time.rawValue - task.changelog.lastWritten.rawValue)
        if age > scope.plan.idleTimeout ?? .zero { task.watermarks.doubtIdleLanes() }
        notifySinks(at: now)
        try inputs?.start(at: now, into: &out)
    }

    // MARK: Batches

    private func runBatch(
        at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        if phase == .flushed, let batch, now > batch.began {
            return try commit(batch, at: now, time, into: &out)
        }
        guard let inputs else { return }
        inputs.releaseFetches(nextBatch: nextBatch, at: now, into: &out)
        guard phase == .ready else { return }
        let isFree = try !inputs.isObstructed(at: now) || isLeaving
        guard isFree, trigger.isDue(task, inputs, isLeaving: isLeaving) else {
            if now >= groupOffsets.deadline { try commitGroupOffsets(at: now, time, into: &out) }
            return
        }
        guard let flushed = try trigger.run(task, inputs, isLeaving: isLeaving) else {
            return try inputs.updatePauses(at: now, into: &out)
        }
        batch = flushed
        phase = .flushed
    }

    private func commit(
        _ batch: LaneBatch, at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        try inputs?.updatePauses(at: now, into: &out)
        try inputs?.release(batch.bytes, at: now, into: &out)
        phase = .committing
        commitStart = now
        try command(.begin, .begin, at: now, time, into: &out)
        var effects: [ProducerCore.Effect] = []
        task.takeRecords { topic in
            scope.outboxPartitions[topic] ?? producer.partitionCount(of: topic)
        } borrowed: { records, partition in
            producer.step(
                .borrowed(records, to: partition, timestamp: time), at: now, into: &effects)
        } copied: { records in
            let tickets = Array(repeating: 0 as UInt64, count: records.count)
            producer.step(
                .appended(records, tickets: tickets, timestamp: time), at: now, into: &effects)
        }
        producer.step(.flush, at: now, into: &effects)
        try perform(effects, at: now, time, into: &out)
        groupOffsets.add(batch.offsets)
        try sendOffsets(at: now, time, into: &out)
    }

    private func commitGroupOffsets(
        at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        batch = nil
        phase = .committing
        try command(.begin, .begin, at: now, time, into: &out)
        try sendOffsets(at: now, time, into: &out)
    }

    private func sendOffsets(
        at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        let offsets = groupOffsets.take(at: now, isFinal: isLeaving)
        let group = GroupMembership(groupID: scope.plan.job)
        try command(.sendOffsets(offsets, group), .offsets, at: now, time, into: &out)
    }

    private func didCommit(
        at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        phase = .ready
        history.commitWait = nil
        guard var batch else { return isLeaving ? leave(into: &out) : () }
        setbacks.restarts = 0
        setbacks.stops = 0
        history.failure = nil
        inputs?.hasReachedRestartLimit = false
        timeout.didCommit()
        batch.duration = now - batch.began
        trigger.pacer?.charge(commit: now - commitStart)
        trigger.pacer?.charge(batchAt: batch.began)
        out.append(.committed(batch))
        task.changelog.copy?.leaderEpoch = producer.leaderEpoch(of: scope.changelog).rawValue
        try task.store(through: changelogEnd)
        // A sink that ran now could not be recorded, so the next owner runs it.
        guard isLeaving else { return notifySinks(at: now) }
        try leaveAfterCommit(at: now, time, into: &out)
    }

    /// Hands committed batches to the sinks that wait for them.
    private func notifySinks(at now: Instant) {
        do {
            try task.committed()
            phase = .ready
            setbacks.sinkCalls = 0
            history.sinkFailure = nil
        } catch {
            setbacks.sinkCalls += 1
            history.sinkFailure = "foreachBatch failed and will be retried: \(error)"
            let pause = settings.sinkBackoff.delay(attempt: setbacks.sinkCalls, random: &random)
            phase = .retryingSink(at: now + pause)
        }
    }

    // MARK: Transactions

    private func command(
        _ command: TransactionCommand, _ ticket: Ticket, at now: Instant, _ time: Timestamp,
        into out: inout [Effect]
    ) throws(LaneFailure) {
        history.awaitCommit(at: time, hasBatch: phase == .committing)
        try stepProducer(.transaction(command, ticket: ticket.rawValue), at: now, time, into: &out)
    }

    private func stepProducer(
        _ event: ProducerCore.Event, at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        var effects: [ProducerCore.Effect] = []
        producer.step(event, at: now, into: &effects)
        try perform(effects, at: now, time, into: &out)
    }

    private func perform(
        _ effects: [ProducerCore.Effect], at now: Instant, _ time: Timestamp,
        into out: inout [Effect]
    ) throws(LaneFailure) {
        for effect in effects {
            switch effect {
            case .send(let token, let target, let request):
                out.append(.send(LaneCall(life, .producer, token), target, request))
            case .located(let node, let host, let port):
                out.append(.located(node, host: host, port: port))
            case .delivered(let delivery): note(delivery, at: now)
            case .completed(let ticket, let error):
                if let error { recover(from: .client(error), at: now, into: &out) }
                try completed(Ticket(rawValue: ticket), at: now, time, into: &out)
            }
        }
    }

    /// Failed deliveries are reported by the end of their transaction.
    private func note(_ delivery: Delivery, at now: Instant) {
        guard case .success(let offset) = delivery.result else { return }
        if case .marking = phase { phase = .marking(at: offset) }
        if delivery.partition == scope.changelog {
            changelogEnd = max(changelogEnd, offset + Int64(delivery.tickets.count))
            trigger.pacer?.charge(changelogBytes: delivery.byteCount, at: now)
        } else if delivery.partition.topic == scope.topics.shuffle {
            task.backpressure.didSend(delivery.byteCount, to: delivery.partition.index, at: offset)
        }
    }

    private func completed(
        _ ticket: Ticket?, at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) throws(LaneFailure) {
        switch (ticket, phase) {
        case (.initialize, .initializing):
            phase = .locating
            changelogEnd = .zero
            try stepLoader(at: now, time, into: &out) { loader, effects throws(LaneFailure) in
                try loader.start(at: now, into: &effects)
            }
        case (.commit, .marking(let offset)):
            guard let offset, offset >= .zero else {
                let why = "the broker did not return the end offset of \(scope.changelog)"
                throw .client(.unreachable(why))
            }
            phase = .loading
            if history.commitWait?.hasBatch == false { history.commitWait = nil }
            try stepLoader(at: now, time, into: &out) { loader, effects throws(LaneFailure) in
                try loader.marked(at: offset, now, into: &effects)
            }
        case (.offsets, .committing): try command(.commit, .commit, at: now, time, into: &out)
        case (.commit, .committing): try didCommit(at: now, time, into: &out)
        case (.offsets, .stopped), (.commit, .stopped):
            // An open transaction would block read-committed readers, other lanes included.
            try command(.abort, .abort, at: now, time, into: &out)
        default: break
        }
    }
}
