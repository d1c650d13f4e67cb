package import MillraceBase
package import MillraceClientCore
internal import MillraceProtocol
package import MillraceStreams

/// One lane of a job: reads its partitions, runs the operators, and commits results, what operators
/// keep and how far it has read in one transaction.
///
/// Whoever last initialised the lane's transactional id owns the lane, whatever anybody else
/// believes (KIP-98). There is one way to recover: after any failure the lane begins a new life,
/// fences all earlier ones and reads from the committed state where to go on.
package final class Lane {
    package enum Event {
        /// The lane is to be run here.
        case granted
        /// It is to be run elsewhere: it ends after the commit that is under way.
        case revoked
        case answered(LaneCall, ClientResponse)
        case failed(LaneCall, ClientError)
        case tick
    }

    package enum Effect {
        case send(LaneCall, RequestTarget, ClientRequest)
        /// Where a coordinator is: the runner keeps addresses.
        case located(NodeID, host: String, port: Int32)
        case committed(LaneBatch)
        /// It begins anew; nothing is lost.
        case interrupted(ClientError)
        /// So many records of a partition were gone before they were read.
        case lost(NamedPartition, Int64)
        /// The broker lost records that the lane had processed; it continues where the logs differ.
        case truncated(LogTruncation)
        /// A partition is another one than before, and is read from its beginning.
        case renewed(NamedPartition)
        /// It is run here no more.
        case released
        /// It cannot go on before somebody has mended this. Whether that is so it tries again and
        /// again, after pauses that grow.
        case stopped(LaneFailure)
    }

    private enum Phase: Equatable {
        case idle
        /// Between two lives.
        case pausing(until: Instant)
        case initialising
        /// Looks for the beginning of the committed state.
        case locating
        /// Writes behind all that earlier lives have committed: there the state ends that it is to
        /// load. What a leader tells may be older, if it is cut off and was replaced.
        case claiming(at: Offset?)
        case loading(end: Offset)
        case ready
        /// Functions of the job have run, for as long as they liked. The transaction begins at a
        /// later moment, so that its time does not count from before they did.
        case flushed
        case committing
        /// Between two lives, of which the last one could not go on.
        case stopped(until: Instant)
    }

    package let settings: LaneSettings
    private let plan: Plan
    private let topics: JobTopics
    private let lane: Int32
    package var number: Int32 { lane }
    private let lanes: Int32
    private let partitions: [NamedPartition]
    private let topicIDs: [String: String]
    private var stateLog: NamedPartition { NamedPartition(topics.state, lane) }
    /// Where other lanes write what is this one's.
    private var shuffle: NamedPartition? {
        lanes > 1 && plan.hasShuffle ? NamedPartition(topics.shuffle, lane) : nil
    }

    private var phase = Phase.idle
    private var isLeaving = false
    private var life: UInt64 = 0
    private var attempts = 0
    /// Why it has stopped, until it gets further than that.
    private var failure: LaneFailure?
    /// How often it has stopped since it last got further.
    private var stops = 0
    /// Of what operators draw.
    private let seed: UInt64
    private var random: SeededGenerator
    private var producer: ProducerCore
    private var state: ConsumerCore
    private var input: ConsumerCore
    package private(set) var task: StreamTask
    /// Until when the leader of its state may lack what is committed.
    private var behindUntil: Instant?
    /// Fetched, and not yet run through the operators.
    private var pending: [FetchedRecords] = []
    private var lastTrigger = Instant.zero
    /// The next record of each partition.
    private var next: [NamedPartition: Offset] = [:]
    /// How far it has committed.
    private var committed: [NamedPartition: Offset] = [:]
    private var lostRecords: Int64 = 0
    /// When what asks for input was sent, until it is answered.
    private var sentAt: [RequestToken: Instant] = [:]
    /// When the last answer about each partition was asked for. More may have come until it was
    /// handled: functions of the job run for as long as they like.
    private var askedAt: [NamedPartition: Instant] = [:]
    /// Since when brokers say of a partition that it has nothing more.
    private var emptySince: [NamedPartition: Instant] = [:]
    /// Partitions that have had nothing for long.
    private var silent: Set<NamedPartition> = []
    /// Since when clocks see nothing of partitions that have records.
    private var unseenSince: [StreamTask.Unseen: Instant] = [:]
    /// Of the next life. What could not be written in time gets more.
    private var transactionTimeoutMs: Int32
    /// Of this one, and how many commits it has made.
    private var lifeTimeoutMs: Int32
    private var commitsOfLife = 0
    private static let transactionTimeoutMaxMs: Int32 = 300_000
    /// Since when time stands for lanes that may have something after the silence of all.
    private var awaitingSince: Instant?
    private var batch = LaneBatch()
    private var batches = 0
    private var lastBatch = LaneBatch()
    /// Where partitions ended when they were last read.
    private var ends: [NamedPartition: Offset] = [:]

    /// - Parameters:
    ///   - partitions: those of the job's topics that are this lane's.
    ///   - topicIDs: of these topics and of the job's state and shuffle topics, where known.
    package init(
        _ plan: Plan, lane: Int32, lanes: Int32, partitions: [NamedPartition],
        topicIDs: [String: String] = [:], settings: LaneSettings, seed: UInt64
    ) {
        (self.plan, self.lane, self.lanes) = (plan, lane, lanes)
        (self.partitions, self.topicIDs, self.settings) = (partitions, topicIDs, settings)
        topics = JobTopics(plan.job)
        self.seed = seed
        random = SeededGenerator(seed: seed)
        transactionTimeoutMs = settings.transactionTimeoutMs
        lifeTimeoutMs = transactionTimeoutMs
        (producer, state, input) = Self.clients(
            plan, lane, settings, settings.transactionTimeoutMs, &random)
        task = StreamTask(
            plan, lane: lane, lanes: lanes, partitions: partitions, topicIDs: topicIDs, seed: seed)
    }

    private static func clients(
        _ plan: Plan, _ lane: Int32, _ settings: LaneSettings, _ transactionTimeoutMs: Int32,
        _ random: inout SeededGenerator
    ) -> (ProducerCore, ConsumerCore, ConsumerCore) {
        var writing = ProducerSettings()
        writing.transactionalID = "\(plan.job)/\(lane)"
        writing.transactionTimeoutMs = transactionTimeoutMs
        writing.requestTimeoutMs = Int32(
            clamping: settings.answerTimeout.nanosecondsClamped / 1_000_000)
        // By then the transaction is over.
        writing.deliveryTimeout = .milliseconds(Int64(transactionTimeoutMs))
        writing.linger = .zero
        writing.createsTopics = false
        writing.batchBytes = 512 << 10
        // What a batch makes of its input must have room, however much that is.
        writing.bufferBytes = .max / 2
        var reading = ConsumerSettings()
        reading.isolation = .readCommitted
        reading.bufferBytes = settings.batchBytes
        // Where it goes on then is compared with where it was.
        reading.reset = .earliest
        var state = reading
        // Nothing of the state may be missing; what is waited for is there, or will be in a moment.
        (state.reset, state.maxWaitMs) = (nil, 10)
        return (
            ProducerCore(writing, seed: random.next()), ConsumerCore(state, seed: random.next()),
            ConsumerCore(reading, seed: random.next())
        )
    }

    /// Whether it is run here.
    package var isIdle: Bool { phase == .idle }

    /// What it does, for people and tools.
    package func status(at time: Timestamp) -> LaneStatus {
        var status = task.status
        status.at = time
        status.sources = partitions.map { partition in
            let position = committed[partition] ?? .zero
            let end = max(ends[partition] ?? position, position)
            let last = task.lastTimes[partition]?.rawValue ?? time.rawValue
            return LaneStatus.Source(
                partition: "\(partition)", position: position.rawValue, end: end.rawValue,
                behindMs: position < end ? max(time.rawValue - last, 0) : 0)
        }
        status.batches = batches
        status.lastBatch.bytes = lastBatch.bytes
        status.lastBatch.records = lastBatch.records
        (status.restarts, status.lostRecords) = (Int(max(life, 1) - 1), Int(lostRecords))
        status.stoppedBy = failure.map { "\($0)" }
        return status
    }

    // MARK: events

    package func step(_ event: Event, at now: Instant, _ time: Timestamp, into out: inout [Effect])
    {
        // In the step that began it functions may have run for long.
        if phase == .ready, task.isAwaiting { awaitingSince = awaitingSince ?? now }
        switch event {
        case .granted:
            isLeaving = false
            if phase == .idle || isStopped { begin(at: now, time, into: &out) }
        case .revoked:
            isLeaving = true
            // What a function has had is noted first, or the next owner hands it out again.
            if phase == .ready, task.wantsCommit { trigger(at: now, time, into: &out) }
            if phase != .flushed, phase != .committing { leave(into: &out) }
        case .answered(let call, let response):
            guard isAwaited(call) else { return }
            pass(call, .success(response), at: now, time, into: &out)
        case .failed(let call, let error):
            guard isAwaited(call) else { return }
            pass(call, .failure(error), at: now, time, into: &out)
        case .tick:
            switch phase {
            case .pausing(let until), .stopped(let until):
                if now >= until { return begin(at: now, time, into: &out) }
            default: break
            }
            guard isAlive || isStopped else { return }
            if let behindUntil, now >= behindUntil {
                return fail(.unreachable(isBehind), at: now, into: &out)
            }
            stepProducer(.tick, at: now, time, into: &out)
            if isLoading { stepState(.tick, at: now, time, into: &out) }
            if phase == .ready || phase == .committing {
                stepInput(.tick, at: now, time, into: &out)
            }
        }
        trigger(at: now, time, into: &out)
    }

    /// When `tick` is next needed.
    package var deadline: Instant {
        switch phase {
        case .idle: return .distantFuture
        case .pausing(let until): return until
        case .stopped(let until): return min(until, producer.deadline)
        case .initialising: return producer.deadline
        case .locating, .claiming, .loading:
            return min(producer.deadline, state.deadline, behindUntil ?? .distantFuture)
        case .flushed: return batch.began + .nanoseconds(1)
        case .committing: return min(producer.deadline, input.deadline)
        case .ready:
            var next = min(producer.deadline, input.deadline)
            if !pending.isEmpty || task.wantsCommit || task.hasBegun {
                next = min(next, triggerAt)
            }
            return next
        }
    }

    private var isLoading: Bool {
        switch phase {
        case .locating, .claiming, .loading: true
        default: false
        }
    }

    private var isStopped: Bool { if case .stopped = phase { true } else { false } }

    /// Whether the answer to a call still matters. A lane that has stopped reads no more, but ends
    /// its transaction.
    private func isAwaited(_ call: LaneCall) -> Bool {
        call.life == life && (call.part == .producer || !isStopped)
    }

    private var isAlive: Bool {
        switch phase {
        case .idle, .stopped, .pausing: false
        default: true
        }
    }

    private func pass(
        _ call: LaneCall, _ result: Result<ClientResponse, ClientError>, at now: Instant,
        _ time: Timestamp, into out: inout [Effect]
    ) {
        switch (call.part, result) {
        case (.producer, .success(let response)):
            stepProducer(.answered(call.token, response), at: now, time, into: &out)
        case (.producer, .failure(let error)):
            stepProducer(.failed(call.token, error), at: now, time, into: &out)
        case (.state, .success(let response)):
            stepState(.answered(call.token, response), at: now, time, into: &out)
        case (.state, .failure(let error)):
            stepState(.failed(call.token, error), at: now, time, into: &out)
        case (.input, .success(let response)):
            stepInput(.answered(call.token, response), at: now, time, into: &out)
        case (.input, .failure(let error)):
            // An outage is no silence: what could not be written meanwhile is still to come.
            (emptySince, unseenSince) = ([:], [:])
            stepInput(.failed(call.token, error), at: now, time, into: &out)
        }
    }

    // MARK: lives

    private func begin(at now: Instant, _ time: Timestamp, into out: inout [Effect]) {
        life += 1
        (lifeTimeoutMs, commitsOfLife) = (transactionTimeoutMs, 0)
        (producer, state, input) = Self.clients(
            plan, lane, settings, transactionTimeoutMs, &random)
        task = StreamTask(
            plan, lane: lane, lanes: lanes, partitions: partitions, topicIDs: topicIDs,
            seed: seed &+ life)
        (pending, emptySince, silent, awaitingSince) = ([], [:], [], nil)
        (unseenSince, sentAt, askedAt) = ([:], [:], [:])
        behindUntil = nil
        phase = .initialising
        // Ends whatever a predecessor has left open, and lets it write no more.
        stepProducer(.transaction(.initialize, ticket: 1), at: now, time, into: &out)
    }

    private func fail(_ error: ClientError, at now: Instant, into out: inout [Effect]) {
        guard isAlive else { return }
        adaptTimeout(to: error)
        guard error.endsLifeOnly else { return stop(.client(error), at: now, into: &out) }
        out.append(.interrupted(error))
        behindUntil = nil
        attempts += 1
        // Another owner is not thrown out at once: the group tells soon who it is to be.
        let pause = error.isFenced ? settings.fencedBackoff : settings.backoff
        phase = .pausing(until: now + pause.delay(attempt: attempts, random: &random))
        if isLeaving { leave(into: &out) }
    }

    /// A batch may make more than can be written while a transaction lasts, as where a window of
    /// very many keys closes. It would fail again in the same way.
    private func adaptTimeout(to error: ClientError) {
        switch error {
        case .refused(.invalidTransactionTimeout, _):
            transactionTimeoutMs = settings.transactionTimeoutMs
        case .timedOut where phase == .committing, _ where phase == .committing && error.isFenced:
            // After many commits it is another trouble, and the next life begins as the first.
            let before = commitsOfLife > 100 ? transactionTimeoutMs : lifeTimeoutMs
            transactionTimeoutMs = max(
                min(before * 2, Self.transactionTimeoutMaxMs),
                settings.transactionTimeoutMs)
        default: break
        }
    }

    private func stop(_ failure: LaneFailure, at now: Instant, into out: inout [Effect]) {
        guard isAlive else { return }
        (self.failure, stops, behindUntil) = (failure, stops + 1, nil)
        let pause = settings.stoppedBackoff.delay(attempt: stops, random: &random)
        phase = .stopped(until: now + pause)
        pending = []
        out.append(.stopped(failure))
        if isLeaving { leave(into: &out) }
    }

    private func leave(into out: inout [Effect]) {
        guard phase != .idle else { return }
        // Answers to what was asked before are another life's.
        life += 1
        phase = .idle
        pending = []
        out.append(.released)
    }

    // MARK: writing

    private func stepProducer(
        _ event: ProducerCore.Event, at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) {
        var effects: [ProducerCore.Effect] = []
        producer.step(event, at: now, into: &effects)
        for effect in effects {
            switch effect {
            case .send(let token, let target, let request):
                out.append(.send(LaneCall(life, .producer, token), target, request))
            case .located(let node, let host, let port):
                out.append(.located(node, host: host, port: port))
            // Of other records the transaction's end tells.
            case .delivered(let delivery):
                guard case .claiming = phase, case .success(let offset) = delivery.result else {
                    continue
                }
                phase = .claiming(at: offset)
            case .completed(let ticket, let error):
                completed(ticket, error, at: now, time, into: &out)
            }
        }
    }

    private func completed(
        _ ticket: UInt64, _ error: ClientError?, at now: Instant, _ time: Timestamp,
        into out: inout [Effect]
    ) {
        if let error { fail(error, at: now, into: &out) }
        switch (ticket, phase) {
        case (1, .initialising):
            phase = .locating
            let id = topicIDs.filter { $0.key == topics.state }.compactMapValues { Uuid($0) }
            stepState(.assigned([stateLog: .earliest], topicIDs: id), at: now, time, into: &out)
        case (4, .claiming(let offset)):
            guard let offset, offset >= .zero else {
                let why = "the broker did not return the end offset of \(stateLog)"
                return fail(.unreachable(why), at: now, into: &out)
            }
            phase = .loading(end: offset)
        case (3, .committing):
            stepProducer(.transaction(.commit, ticket: 4), at: now, time, into: &out)
        case (4, .committing):
            (attempts, stops, failure) = (0, 0, nil)
            transactionTimeoutMs = max(transactionTimeoutMs / 2, settings.transactionTimeoutMs)
            commitsOfLife += 1
            phase = .ready
            committed.merge(batch.offsets) { $1 }
            batch.duration = now - batch.began
            (lastBatch, batches) = (batch, batches + 1)
            out.append(.committed(batch))
            // The next owner hands out what waited for this commit: nothing that a function gets
            // here now would be noted any more.
            guard !isLeaving else { return leave(into: &out) }
            tellCommitted(at: now, into: &out)
        case (3, .stopped), (4, .stopped):
            // Whoever reads what is committed waits at an open transaction, though what comes
            // behind it is another lane's.
            stepProducer(.transaction(.abort, ticket: 5), at: now, time, into: &out)
        default: break
        }
    }

    /// Hands out what waited for its commit. If nobody can take it now, a new life tries again.
    private func tellCommitted(at now: Instant, into out: inout [Effect]) {
        do { try task.committed() } catch { fail(.unreachable("\(error)"), at: now, into: &out) }
    }

    // MARK: loading

    private var isBehind: String { "the leader of \(stateLog) is missing committed records" }

    /// Marks the end of what earlier lives have committed.
    private func claim(at now: Instant, _ time: Timestamp, into out: inout [Effect]) {
        phase = .claiming(at: nil)
        stepProducer(.transaction(.begin, ticket: 2), at: now, time, into: &out)
        stepProducer(
            .appended([task.claim], tickets: [0], timestamp: time), at: now, time, into: &out)
        stepProducer(.transaction(.commit, ticket: 4), at: now, time, into: &out)
    }

    private func stepState(
        _ event: ConsumerCore.Event, at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) {
        var effects: [ConsumerCore.Effect] = []
        state.step(event, at: now, into: &effects)
        for effect in effects {
            switch effect {
            case .send(let token, let target, let request):
                out.append(.send(LaneCall(life, .state, token), target, request))
            case .found(_, let start):
                // Compaction never moves the log start offset; retention and DeleteRecords do.
                guard start == .zero else {
                    let why = JobClaim.stateStartIsLost(of: plan.job, in: stateLog, before: start)
                    return stop(.client(.settings(why)), at: now, into: &out)
                }
                if phase == .locating { claim(at: now, time, into: &out) }
            case .reachedEnd(_, let offset, _):
                guard case .loading(let end) = phase else { continue }
                if offset >= end { return loaded(at: now, time, into: &out) }
                behindUntil = behindUntil ?? now + settings.answerTimeout
            case .fetched(let fetched):
                guard isLoading else { continue }
                behindUntil = nil
                do throws(ClientError) { try task.restore(fetched) } catch {
                    return fail(error, at: now, into: &out)
                }
                if case .loading(let end) = phase, fetched.next >= end {
                    return loaded(at: now, time, into: &out)
                }
                stepState(.taken(bytes: fetched.bytes.count), at: now, time, into: &out)
            case .stopped(_, .refused(.offsetOutOfRange, _)), .truncated:
                return fail(.unreachable(isBehind), at: now, into: &out)
            case .stopped(_, let error): return fail(error, at: now, into: &out)
            }
        }
    }

    private func loaded(at now: Instant, _ time: Timestamp, into out: inout [Effect]) {
        behindUntil = nil
        task.settle()
        if let shuffle, task.renewed.contains(shuffle) {
            let why = JobClaim.shuffleIsLost(of: plan.job)
            return stop(.client(.settings(why)), at: now, into: &out)
        }
        for partition in task.renewed { out.append(.renewed(partition)) }
        phase = .ready
        tellCommitted(at: now, into: &out)
        guard phase == .ready else { return }
        stepState(.assigned([:]), at: now, time, into: &out)
        // What an earlier life had read and not committed is read again.
        next = [:]
        var starts: [NamedPartition: StartPosition] = [:]
        for partition in partitions + [shuffle].compactMap({ $0 }) {
            next[partition] = task.position(of: partition)
            starts[partition] = next[partition].map { .offset($0) } ?? .earliest
        }
        for partition in partitions { committed[partition] = next[partition] }
        if .milliseconds(time.rawValue - task.stateTime.rawValue) > settings.idleAfter {
            task.doubtSilence()
        }
        // Of another topic with the same name nothing may count as read from here.
        let ids = topicIDs.compactMapValues { Uuid($0) }
        stepInput(
            .assigned(starts, topicIDs: ids, epochs: task.leaderEpochs), at: now, time, into: &out)
    }

    // MARK: reading

    private func stepInput(
        _ event: ConsumerCore.Event, at now: Instant, _ time: Timestamp, into out: inout [Effect]
    ) {
        // When that was asked for which this is the answer to.
        var asked = now
        switch event {
        case .answered(let token, _), .failed(let token, _):
            asked = sentAt.removeValue(forKey: token) ?? now
        default: break
        }
        var effects: [ConsumerCore.Effect] = []
        input.step(event, at: now, into: &effects)
        for effect in effects {
            switch effect {
            case .send(let token, let target, let request):
                sentAt[token] = now
                out.append(.send(LaneCall(life, .input, token), target, request))
            case .fetched(let fetched):
                // A gap in the shuffle topic means that it was compacted.
                let missing = fetched.partition == shuffle ? fetched.missing : 0
                guard skip(missing, of: fetched.partition, at: now, into: &out) else { return }
                askedAt[fetched.partition] = asked
                emptySince[fetched.partition] = nil
                silent.remove(fetched.partition)
                next[fetched.partition] = fetched.next
                ends[fetched.partition] = fetched.highWatermark
                pending.append(fetched)
            case .reachedEnd(let partition, let offset, let highWatermark):
                askedAt[partition] = asked
                // What an open transaction has written there is still to come.
                guard offset >= highWatermark else {
                    emptySince[partition] = nil
                    silent.remove(partition)
                    continue
                }
                let since = emptySince[partition] ?? now
                emptySince[partition] = since
                if isLong(since, for: partition), partition.topic != topics.shuffle {
                    silent.insert(partition)
                }
                // Nothing is left that could stop it again.
                if failure != nil, hasReadAll { (stops, failure) = (0, nil) }
            case .stopped(let partition, let error):
                // Records that the lane has not read are gone, or the topic is.
                return stop(.unreadable(partition, error), at: now, into: &out)
            case .found(let partition, let offset):
                guard found(partition, offset, at: now, into: &out) else { return }
            case .truncated(let truncation):
                guard truncated(truncation, at: now, into: &out) else { return }
            }
        }
    }

    /// Handles the first offset of a partition that has no position or whose position is gone.
    /// - Returns: whether the lane continues.
    private func found(
        _ partition: NamedPartition, _ offset: Offset, at now: Instant, into out: inout [Effect]
    ) -> Bool {
        // Every record of the shuffle topic counts, from offset 0 on.
        guard let before = next[partition] ?? (partition == shuffle ? Offset.zero : nil) else {
            next[partition] = offset
            task.begin(partition, at: offset)
            return true
        }
        guard before <= offset else {
            lacks(partition, at: now, into: &out)
            return false
        }
        next[partition] = offset
        return skip(offset - before, of: partition, at: now, into: &out)
    }

    /// Applies `job.lostRecords` to records that were deleted before the lane read them.
    /// - Returns: whether the lane continues.
    private func skip(
        _ count: Int64, of partition: NamedPartition, at now: Instant, into out: inout [Effect]
    ) -> Bool {
        guard count > 0 else { return true }
        guard plan.lostRecords == .skip else {
            let error = ClientError.refused(.offsetOutOfRange, "\(partition)")
            stop(.unreadable(partition, error), at: now, into: &out)
            return false
        }
        lostRecords += count
        out.append(.lost(partition, count))
        return true
    }

    /// Applies `job.lostRecords` to records that the broker lost after the lane read them.
    /// - Returns: whether the lane continues.
    private func truncated(
        _ truncation: LogTruncation, at now: Instant, into out: inout [Effect]
    ) -> Bool {
        let (partition, offset) = (truncation.partition, truncation.offset)
        guard offset < task.position(of: partition) ?? .zero else {
            // The lost records were fetched but not processed: a restart discards them.
            fail(.unreachable("\(truncation)"), at: now, into: &out)
            return false
        }
        guard plan.lostRecords == .skip else {
            stop(.truncated(truncation), at: now, into: &out)
            return false
        }
        // An empty fetch stores the new position even if no record follows.
        var rewind = FetchedRecords(
            partition: partition, from: offset, next: offset, bytes: [], highWatermark: offset)
        rewind.leaderEpoch = truncation.epoch
        pending.append(rewind)
        (next[partition], ends[partition]) = (offset, offset)
        lostRecords += truncation.position - offset
        out.append(.truncated(truncation))
        return true
    }

    /// A partition ends before what was read of it. Its leader was replaced and does not know it,
    /// which passes, or records are lost.
    private func lacks(
        _ partition: NamedPartition, at now: Instant, into out: inout [Effect]
    ) {
        let error = ClientError.unreachable(
            "the leader's log of \(partition) ends before the job's position")
        guard attempts >= Self.patience else { return fail(error, at: now, into: &out) }
        stop(.unreadable(partition, error), at: now, into: &out)
    }

    /// So many lives, of about a second each, may fail before the lane stops by a fault that may
    /// pass.
    private static let patience = 20

    /// When a batch may begin. Who is far behind gathers more first: of each key's results only the
    /// last of a batch is written.
    private var triggerAt: Instant {
        let isBehind = pending.contains {
            next[$0.partition] ?? .zero < ends[$0.partition] ?? .zero
        }
        let bytes = pending.reduce(0) { $0 + $1.bytes.count }
        let isLarge = bytes >= settings.batchBytes / 2
        return lastTrigger + settings.interval * (isBehind && !isLarge ? 10 : 1)
    }

    private var hasReadAll: Bool {
        phase == .ready && pending.isEmpty
            && (partitions + [shuffle].compactMap { $0 }).allSatisfy { emptySince[$0] != nil }
    }

    /// Whether a silence that began then is long, as far as the partition was asked for since.
    private func isLong(_ since: Instant, for partition: NamedPartition) -> Bool {
        askedAt[partition].map { $0 >= since + settings.idleAfter } ?? false
    }

    /// Whether the lanes that time stands for have told nothing for long.
    private var hasAwaited: Bool {
        guard let awaitingSince, let shuffle else { return false }
        return isLong(awaitingSince, for: shuffle)
    }

    /// Runs what has come through the operators, if it is time, and commits what they have made.
    private func trigger(at now: Instant, _ time: Timestamp, into out: inout [Effect]) {
        if phase == .flushed, now > batch.began { return commit(at: now, time, into: &out) }
        guard phase == .ready, now >= triggerAt || isLeaving else { return }
        guard
            !pending.isEmpty || task.wantsCommit || silent != task.idle || hasAwaited
                || task.hasBegun
        else { return }
        // If what has come stops the lane, it must be known where it began, and that other lanes
        // wait for a partition that was silent: that is committed before any of it is read. Who
        // leaves reads nothing more.
        let isEarly =
            isLeaving || task.hasBegun || task.tellsTime && !task.idle.isSubset(of: silent)
        if !isEarly { lastTrigger = now }
        // What the others have told may be among what is read now.
        if !isEarly, hasAwaited { task.awaitNoLonger() }
        task.idle = silent
        batch = LaneBatch(lane: lane, began: now)
        let fetched = isEarly ? [] : pending
        if !isEarly { pending = [] }
        let recordsBefore = task.counts.recordsIn
        for records in fetched {
            do throws(ClientError) { try task.read(records) } catch {
                return fail(error, at: now, into: &out)
            }
            batch.bytes += records.bytes.count
        }
        if !isEarly {
            unseenSince = Dictionary(
                uniqueKeysWithValues: task.unseen.map { ($0, unseenSince[$0] ?? now) })
            task.overlooked = Set(
                unseenSince.filter { isLong($0.value, for: $0.key.partition) }.map(\.key))
        }
        let offsets = task.offsets
        let hasResults = task.flush()
        if task.idle != silent {
            // Those that still have nothing fall silent before the one that has ended the silence:
            // in between, time goes on.
            emptySince = Dictionary(uniqueKeysWithValues: silent.map { ($0, now) })
            silent = task.idle
        }
        if !task.isAwaiting { awaitingSince = nil }
        if let failure = task.failure {
            return stop(.record(failure), at: now, into: &out)
        }
        // Whatever is read has results: at least how far it was read.
        guard hasResults else { return }
        batch.offsets = offsets.mapValues(\.offset)
        batch.shuffled = task.position(of: NamedPartition(topics.shuffle, lane))
        batch.counts = task.counts
        batch.records = task.counts.recordsIn - recordsBefore
        phase = .flushed
    }

    /// Begins to commit what operators have made.
    private func commit(at now: Instant, _ time: Timestamp, into out: inout [Effect]) {
        stepInput(.taken(bytes: batch.bytes), at: now, time, into: &out)
        guard phase == .flushed else { return }
        phase = .committing
        stepProducer(.transaction(.begin, ticket: 2), at: now, time, into: &out)
        task.takeRecords { records in
            let tickets = Array(repeating: 0 as UInt64, count: records.count)
            stepProducer(
                .appended(records, tickets: tickets, timestamp: time), at: now, time, into: &out)
        }
        let offsets = batch.offsets.mapValues { CommittedOffset(offset: $0) }
        let group = GroupMembership(groupID: plan.job)
        stepProducer(
            .transaction(.sendOffsets(offsets, group), ticket: 3), at: now, time, into: &out)
    }
}
