internal import BrokerProtocol
internal import Coordinators
package import MillraceBase
internal import MillraceProtocol
package import Replication
package import Settings
package import Storage

/// What a shard is, for as long as the node runs.
package struct ShardIdentity: Sendable {
    package var index: Int
    package var count: Int
    package var settings: NodeSettings
    package var clusterID: String
    /// Where new partitions are put.
    package var directory: LogDirectory
    /// The node's quota accounts, which all its shards share.
    package var quotas: QuotaLedger
    /// Returns the node's health checks that fail now.
    package var failingChecks: @Sendable () -> [(name: String, problem: String)] = { [] }
    /// The version of the executable; nil in a simulation.
    package var version: String?
    /// Shared by all shards of the node.
    package var tiering = TieringStatus()
    /// Shared by all shards of the node.
    package var notices = RecordNotices()
    /// In a simulation.
    package var brokenRules = BrokenRules()

    package init(
        index: Int, count: Int, settings: NodeSettings, clusterID: String, directory: LogDirectory,
        quotas: QuotaLedger
    ) {
        (self.index, self.count, self.settings) = (index, count, settings)
        (self.clusterID, self.directory) = (clusterID, directory)
        self.quotas = quotas
    }

    /// As whom a reader is served.
    func seen(by reader: LogReader) -> LogReader {
        reader == .committedOnly && brokenRules.transactions.contains(.exposeOpen)
            ? .consumer : reader
    }
}

/// One shard of the data plane: connections, the partitions that hash to it, and what waits for
/// them.
///
/// A state machine without threads: the runner tells it events (`step`) and does what it asks
/// (`ShardEffect`), in order and before the next event. The only I/O in it is that of
/// `PartitionLog`, through `FileSystem`.
///
/// To add an API: a file in `Handlers` with what answers it, and its entry in `HandlerTable`. It
/// reads `view` (the published metadata), or `topics` (flat, for the hot path); asks the control
/// loop with `control(_:)`; reaches partitions of this shard by `replicas`, those of others by
/// message (`ShardMessage`), never directly; and answers with `reply(_:_:)`, now or later.
package final class Shard {
    package let identity: ShardIdentity
    package let log: Log
    let audit: Audit
    let access: ShardAccess
    /// The published metadata; nil until the first update.
    package internal(set) var view: MetadataView?
    package internal(set) var now: Moment
    /// Whether the shard knows the cluster's metadata: before, its checkpoints say nothing.
    package var hasMetadata: Bool { view != nil }

    let topics = TopicTable()
    /// The partitions that hash to this shard.
    package let replicas: Replicas
    var connections: [ShardConnection?] = []
    let writeOrder = WriteOrder()
    var upkeep: Upkeep
    var disk: DiskAdmission
    var lostBrokers = LostBrokers()

    // What is asked of the shard: each has its requests that wait. They are told the shard with
    // each call and do not refer to it, so that no request counts references.
    let produces = ProduceRequests()
    let fetches: FetchRequests
    let metadataRequests = MetadataRequests()
    let queries = PartitionQueries()
    let deletions = RecordDeletions()
    package let quotas = ShardQuotas()
    let producerIDs = ProducerIDs()
    var creationFailures = CreationFailures()
    let groups: GroupRequests
    let groupCoordinators: CoordinatorRunner<GroupCoordinator>
    /// Nil until the first metadata update.
    var groupEnvironment: ClusterGroupEnvironment?
    let transactions = TransactionRequests()
    let shares = ShareService()
    let fetchers = ReplicaFetchers()
    let deferredReads = DeferredReads()
    let schemas = SchemaAdmissions()
    let tiering: Tiering?
    var throttles: ThrottleRules
    let peerCalls = PeerCalls()
    let leadershipProofs = LeadershipProofs()
    let markers = TransactionMarkers()
    let admissions = TransactionAdmissions()
    let repairs = DamageRepairs()
    private let retention = RetentionCheck()
    private let orphans = OrphanedTransactions()

    let metrics: ShardMetrics
    /// Has an entry for each existing topic in `millrace.metrics.topics`.
    var traffic: [TopicID: TopicTraffic] = [:]
    /// Makes a random source of its own for whatever draws: a simulator's come from its seed.
    let makeRandom: () -> any RandomNumberGenerator & Sendable
    var effects: [ShardEffect] = []
    var writer = ByteWriter(capacity: 16 << 10)
    private var held: [UnsafeMutableRawBufferPointer] = []
    private var nextOperation: UInt64 = 0
    /// What this step would change in the ISRs of partitions that this node leads.
    private var proposals: [(TopicPartition, LeaderEpoch, ISRProposal)] = []
    /// Logs were cut in this step below what the recovery points on disk say.
    private var needsCheckpoint = false

    /// After so long a proposal that nothing came of is sent again.
    private static let proposalRepeat = Duration.seconds(1)

    /// - Parameter makeRandom: is called for each thing of the shard that draws numbers: the
    ///   system's generator in a node, seeded ones where a run is to be repeated.
    package init(
        _ identity: ShardIdentity, metrics: ShardMetrics, files: OpenFileCache, log: Log,
        now: Moment, makeRandom: @escaping () -> any RandomNumberGenerator & Sendable
    ) {
        (self.identity, self.metrics, self.log) = (identity, metrics, log)
        (self.now, self.makeRandom) = (now, makeRandom)
        audit = Audit(log)
        disk = DiskAdmission(identity.directory.reserve)
        throttles = ThrottleRules(identity)
        tiering = identity.settings.remote.map { Tiering($0, identity, random: makeRandom()) }
        access = ShardAccess(policy: identity.settings.security.authorization)
        replicas = Replicas(
            of: identity.settings.nodeID, in: identity.directory, files: files, log: log,
            limits: CommitTracker.Limits(
                lagMax: identity.settings.replication.lagMax, repeatAfter: Self.proposalRepeat,
                mutations: identity.brokenRules.replicas),
            random: makeRandom())
        fetches = FetchRequests(
            sessionsMax: identity.settings.fetchSessionsMax, shard: identity.index,
            shards: identity.count)
        groups = GroupRequests()
        groupCoordinators = CoordinatorRunner(gathering: groups)
        upkeep = Upkeep(
            identity.settings.logWork, lagMax: identity.settings.replication.lagMax,
            now: now.instant)
    }

    deinit { releaseHeld() }

    /// The shard that has a partition. It is told by the name, as the folder's is: where a topic
    /// is deleted and made again, one shard sees both, in their order.
    package static func owner(of topic: String, _ partition: Int32, among count: Int) -> Int {
        guard count > 1 else { return 0 }
        let hash = Array(topic.utf8).withUnsafeBytes { Hashes.murmur2($0) }
        return (Int(UInt32(bitPattern: hash)) + Int(max(0, partition))) % count
    }

    package func step(_ event: ShardEvent, at now: Moment, into effects: inout [ShardEffect]) {
        self.now = now
        releaseHeld()
        // The caller's array is the shard's during the step: its memory serves every event.
        swap(&effects, &self.effects)
        switch event {
        case .opened(let key, let info): opened(key, info)
        case .frame(let key, let bytes): received(bytes, on: key)
        case .inputEnded(let key): writeOrder.inputEnded(key, self)
        case .closed(let key): closed(key)
        case .session(let key, let event): handle(event, on: connection(key))
        case .message(let message): received(message)
        case .written(let slot, let append, let fault):
            replicas.written(slot, append, fault, now: now.instant)
            if !fetchers.isIdle { fetchers.written(slot, self) }
        case .writtenRun(let slot, let appends, let fault):
            replicas.written(slot, appends, fault, now: now.instant)
            if !fetchers.isIdle { fetchers.written(slot, self) }
        case .loaded(let key): deferredReads.finished(key, self)
        case .cleaned(let slot, let result): replicas.cleaned(slot, result, now: now)
        case .flushed(let slot, let job, let fault):
            replicas.flushed(slot, job, fault, now: now.instant)
            if !fetchers.isIdle { fetchers.synced([slot], self) }
        case .journalCommitted:
            let slots = replicas.journalCommitted()
            if !fetchers.isIdle { fetchers.synced(slots, self) }
        case .startOffsetsSaved(let isWritten):
            fetchers.startOffsetsSaved(replicas.startOffsetsSaved(isWritten: isWritten), self)
            deletions.settle(self)
        case .answered(let ticket, let frame, let version):
            guard !peerCalls.answered(ticket, (frame, version), self) else { break }
            fetchers.answered(ticket, frame, self)
        case .lost(let ticket):
            if !peerCalls.answered(ticket, nil, self) { fetchers.lost(ticket, self) }
        case .tick: tick()
        case .lull: fetches.wakeFollowers(self)
        }
        while !replicas.effects.isEmpty { runReplicasEffects() }
        writeOrder.runDueSteps(self)
        if shares.hasWork { shares.runWork(self) }
        if !proposals.isEmpty { propose() }
        if needsCheckpoint { writeNeededCheckpoint() }
        swap(&effects, &self.effects)
    }

    // MARK: Messages

    private func received(_ message: ShardMessage) {
        switch message {
        case .reply(let token, let reply):
            finish(token, with: quotas.mutations.complete(reply, token, self))
        case .metadata(let update): apply(update)
        case .metadataKnown(let time): replicas.assignmentsKnownUntil = time
        case .producerIDs(let block): producerIDs.received(block, self)
        case .creationFailed(let failures): creationFailures.record(failures)
        case .isrDeclined(let changes):
            for change in changes {
                guard let slot = topics.slot(of: change.partition) else { continue }
                replicas.declined(change.proposal, slot, now: now)
            }
        case .peerLost: fetches.hurryConsumers(self)
        case .remoteDone(let ticket): tiering?.jobs.finished(ticket, self)
        case .produce(let part): produces.append(part, self)
        case .produced(let operation, let results): produces.produced(operation, results, self)
        case .fetch(let part): fetches.read(part, self)
        case .fetched(let operation, let answer): fetches.fetched(operation, answer, self)
        case .fetchEnded(let shard, let operation):
            fetches.unwatch(FetchWatch(shard: shard, operation: operation), self)
        case .fetchWake(let operation):
            fetches.wake(operation, self)
            shares.sessions.operations[operation]?.wake(self)
        case .fetchNews(let session, let partition, let isWritten):
            fetches.news(of: partition, for: session, isWritten: isWritten, self)
        case .followersSynced(let syncs): for sync in syncs { sync.apply(self) }
        case .query(let query, let shard, let operation):
            queries.answer(query, from: shard, operation: operation, self)
        case .answer(let operation, let answer): queries.answered(operation, answer, self)
        case .group(let call): groups.coordinate(call, self)
        case .grouped(let answer): groups.answered(answer, self)
        case .transaction(let call): transactions.coordinators.coordinate(call, self)
        case .transacted(let answer): transactions.requests.answered(answer, self)
        case .share(let message): shares.received(message, self)
        }
    }

    /// Asks the control loop.
    package func control(_ message: ControlMessage) { effects.append(.control(message)) }

    func post(_ shard: Int, _ message: ShardMessage) {
        if shard == identity.index {
            received(message)
        } else {
            effects.append(.post(shard: shard, message))
        }
    }

    /// A number for something that this shard waits for. Never used again.
    func newOperation() -> UInt64 {
        nextOperation += 1
        return nextOperation
    }

    /// Keeps a copy of bytes until this step's effects are done.
    func hold(_ bytes: [UInt8]) -> UnsafeMutableRawBufferPointer {
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 8)
        copy.copyBytes(from: bytes)
        held.append(copy)
        return copy
    }

    private func releaseHeld() {
        guard !held.isEmpty else { return }
        for buffer in held { buffer.deallocate() }
        held.removeAll(keepingCapacity: true)
    }

    // MARK: Partitions

    /// This shard's replica of a partition, in any role.
    func replica(_ id: TopicPartition) -> Partition? {
        topics.slot(of: id).flatMap { replicas[$0] }
    }

    /// Why a partition that this node leads is not there: its log could not be opened.
    var notServed: ErrorCode {
        identity.directory.offlineCause == nil ? .notLeaderOrFollower : .kafkaStorageError
    }

    /// Does what the partitions asked for. Done after each event, and before where what follows
    /// builds on it.
    func runReplicasEffects() {
        guard !replicas.effects.isEmpty else { return }
        var taken: [ReplicasEffect] = []
        swap(&taken, &replicas.effects)
        defer {
            // The memory serves the next effects, unless these brought about some already.
            taken.removeAll(keepingCapacity: true)
            if replicas.effects.isEmpty { swap(&taken, &replicas.effects) }
        }
        for effect in taken {
            switch effect {
            case .tell(let slot, let effect): tell(effect, slot)
            case .flush(let slot, let job): effects.append(.flush(slot, job))
            case .commitJournal(let frame): effects.append(.commitJournal(frame: frame))
            case .scheduleFlush(let slot, let time): upkeep.timers.schedule(.flush(slot), at: time)
            case .saveStartOffsets(let directory, let checkpoints):
                effects.append(.saveStartOffsets(directory, checkpoints))
            case .clean(let slot, let job): effects.append(.clean(slot, job))
            case .remove(let job): effects.append(.remove(job))
            case .removeTree(let path, let fileSystem, let delay):
                effects.append(.removeTree(path: path, fileSystem, after: delay))
            case .checkpoint(let directory, let checkpoints, let isUrgent):
                effects.append(.checkpoint(directory, checkpoints, isUrgent: isUrgent))
            case .directoryFailed(let id): control(.directoryFailed(id))
            }
        }
    }

    private func tell(_ effect: PartitionEffect, _ slot: PartitionSlot) {
        switch effect {
        case .acknowledge(let waiter, let result): appended(.success(result), for: waiter)
        case .abandon(let waiter, let cause): appended(.failure(cause.errorCode), for: waiter)
        case .wake(let watch): post(watch.shard, .fetchWake(operation: watch.operation))
        case .news(let watch, let isWritten):
            guard let id = replicas[slot]?.id else { return }
            post(watch.shard, .fetchNews(session: watch.session, id, isWritten: isWritten))
        // Coordinators wait for their own appends, which tell the same, but for one that loads.
        case .advanced:
            if groupCoordinators.isLoading { groupCoordinators.advanced(slot, self) }
            if shares.coordinators.isLoading { shares.coordinators.advanced(slot, self) }
            if transactions.coordinators.isLoading {
                transactions.coordinators.advanced(slot, self)
            }
        case .proposeISR(let epoch, let proposal):
            if let id = replicas[slot]?.id { proposals.append((id, epoch, proposal)) }
        case .truncated(let end, let wasFlushed, let committedEnd):
            if wasFlushed { needsCheckpoint = true }
            guard let committedEnd, let partition = replicas[slot] else { return }
            log.error(
                "truncated committed records that the new leader does not have after an unclean "
                    + "election", code: "replica.lost", about: partition.name,
                [
                    "partition": .text(partition.name), "end": LogValue(end.rawValue),
                    "committed": LogValue(committedEnd.rawValue),
                ])
        }
    }

    /// Asks the controller for other ISRs: one request for all of a step.
    private func propose() {
        var request = AlterPartitionRequest()
        request.brokerId = identity.settings.nodeID.rawValue
        request.brokerEpoch = replicas.brokerEpoch
        for (id, epoch, proposal) in proposals.sorted(by: { $0.0 < $1.0 }) {
            var partition = AlterPartitionRequest.Topic.Partition()
            partition.partitionIndex = id.index
            partition.leaderEpoch = epoch.rawValue
            partition.partitionEpoch = proposal.partitionEpoch
            partition.newIsrWithEpochs = proposal.members.map { member in
                var state = AlterPartitionRequest.Topic.Partition.NewIsrWithEpoch()
                (state.brokerId, state.brokerEpoch) = (member.node.rawValue, member.brokerEpoch)
                return state
            }
            if request.topics.last?.topicId != id.topic.uuid {
                var topic = AlterPartitionRequest.Topic()
                topic.topicId = id.topic.uuid
                request.topics.append(topic)
            }
            request.topics[request.topics.count - 1].partitions.append(partition)
        }
        proposals.removeAll(keepingCapacity: true)
        control(.alterPartition(request))
    }

    private func writeNeededCheckpoint() {
        needsCheckpoint = false
        effects.append(
            .checkpoint(identity.directory, replicas.checkpoints(), isUrgent: true))
    }

    private func appended(_ result: Result<AppendResult, ErrorCode>, for waiter: AppendWaiter) {
        switch waiter {
        case .none: break
        case .coordinator(let token):
            // The token tells which of them it was.
            groupCoordinators.appended(result, token, self)
            transactions.coordinators.appended(result, token, self)
            shares.coordinators.appended(result, token, self)
        case .marker(let token): markers.appended(result, token, self)
        case .produce: produces.appended(result, for: waiter, self)
        }
    }

    // MARK: Time

    /// When the shard next wants to be told that time has passed.
    package var nextDeadline: Instant? { upkeep.timers.nextDeadline }

    /// Whether followers get new records only at a `.lull`, so that one response has the appends of
    /// all events before it.
    package var gathersForFollowers: Bool {
        get { fetches.gathersForFollowers }
        set { fetches.gathersForFollowers = newValue }
    }

    package var awaitsLull: Bool { fetches.hasFollowersToWake }

    private func tick() {
        var hasCheckpointed = false
        while let timer = upkeep.timers.popDue(at: now.instant) {
            switch timer {
            case .fetch(let id): fetches.expire(id, self)
            case .metadata: metadataRequests.expire(self)
            case .produce: produces.expire(self)
            case .retention: retention.run(self)
            case .cleaning: replicas.tendCleaning(now: now)
            case .recoveryPoints, .startOffsets:
                // The two intervals are equal by default, and one checkpoint serves both.
                if !hasCheckpointed { replicas.writeCheckpoints() }
                hasCheckpointed = true
            case .files:
                guard upkeep.sweepFiles(of: replicas, now: now.instant) else { break }
                orphans.tick(self)
                repairs.tick(self)
            case .flush(let slot): replicas.flushTimerFired(slot, now: now.instant)
            case .groups(let partition): groupCoordinators.tick(partition, self)
            case .transactions(let partition): transactions.coordinators.tick(partition, self)
            case .share(let timer): shares.tick(timer, self)
            case .inSync:
                let lags = upkeep.sweepReplicas(of: replicas, now: now)
                if let lags { metrics.followersLag(lags) }
            case .replicas(let leader): fetchers.tick(leader, self)
            case .leadership(let id): leadershipProofs.tick(id, self)
            case .deletion(let id): deletions.expire(id, self)
            case .tiering: tiering?.tick(self)
            case .schemas: schemas.tick(self)
            case .throttledReads: deferredReads.resumeThrottled(self)
            case .throttle(let key): quotas.unmute(connection(key), self)
            }
            upkeep.repeatLater(timer, now: now.instant)
        }
    }
}
