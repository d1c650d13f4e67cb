package import MillraceBase
package import MillraceRecords
package import Storage

/// This node's replica of a partition: its log, its role, what is committed, and who waits for it.
/// Owned by one shard.
///
/// A leader counts a record as committed once all replicas in sync have it (`CommitTracker`); with
/// one replica that is as soon as it is written. A follower copies its leader's log and learns from
/// it what is committed. Roles change by the metadata log alone.
/// Rules: KIP-101 and KIP-279 (logs are cut where epochs part), KIP-320 (all is fenced by the
/// leader epoch), KIP-966 (the high watermark stands still below `min.insync.replicas`).
package final class Partition {
    package let id: TopicPartition
    /// `topic-0`
    package let name: String
    package let log: PartitionLog
    /// What its topic takes.
    private(set) var rules: AppendRules
    let nodeID: NodeID
    let limits: CommitTracker.Limits
    package private(set) var role = ReplicaRole.idle
    private(set) var assignment: ReplicaAssignment?
    /// Everything below is committed. It goes back only where the log is cut below it, after an
    /// unclean election.
    package internal(set) var highWatermark: Offset {
        didSet { stableMark = log.lastStable(committed: highWatermark) }
    }
    private var stableMark: Offset

    /// The log start offset that survives a restart. DeleteRecords waits for it.
    package internal(set) var savedStartOffset: Offset
    /// When the pending `flush.ms` timer fires.
    var flushTimer: Instant?
    /// Whether it is among `DiskWaits.slots`.
    var awaitsJournal = false

    /// Records from `previous` on were written in the last two seconds, so they are cached.
    var recentEnds: (previous: Offset, latest: Offset)

    /// The last run of stable batches without committed records that a read has skipped.
    package var emptyRun = Offset.zero..<Offset.zero

    var queue = AppendQueue()
    var watches = FetchWatches()

    // As leader
    private(set) var tracker: CommitTracker?
    private var trackerEffects: [CommitTracker.Effect] = []
    /// Whether acks=all may be asked for now.
    package private(set) var hasEnoughInSync = false
    /// Until then a batch whose predecessor is unknown may have overtaken it.
    private var settledAt = Instant.zero
    /// Which life of each broker may be in an ISR.
    private(set) var lives: [(node: NodeID, epoch: Int64?)] = []
    private var fullBrokers: Set<NodeID> = []
    /// Where the followers' logs begin, as their fetches of this term said.
    var followerStarts: [NodeID: Offset] = [:]

    /// The offset below which every group and job has read this term's records; nil if unknown.
    package var readEnd: Offset?

    /// Compaction may have removed tombstones and markers before this offset. The log does not
    /// store that, so it starts at the log's end.
    var deletionsKeptFrom: Offset
    /// Whether the cleaning in progress may remove tombstones and markers.
    var isForgettingDeletions = false

    // As follower
    /// The leader from which the whole log was copied, and its `deletionsKeptFrom` at that time.
    var copySource: (role: ReplicaRole, keptFrom: Offset)?
    /// Set if the log is damaged and must be copied again. That starts in the next leader epoch in
    /// which enough other replicas are in sync, and this one is not.
    package var needsRebuild = false
    /// What the leader last told to be committed; the log may not reach there yet.
    var leaderMark = Offset.zero

    /// How many fetches are told of what is new; one more learns of it when its time is up.
    package static let watchesMax = FetchWatches.most
    /// How long unknown producers are asked to come again, after a term's beginning or a refusal.
    /// Answers leave in the order of requests: a producer hears of a refusal once all that it had
    /// asked before is answered, maybe after a client's usual patience, and sends on meanwhile.
    static let settlingTime = Duration.seconds(30)
    /// The same in a new partition: a topic that is made again under a living producer begins
    /// anywhere, and soon.
    static let firstSettlingTime = Duration.seconds(1)

    /// A replica without a role: `assign` gives it one.
    ///
    /// - Parameter savedHighWatermark: the checkpoint's. It is synced and the log may not be: after
    ///   a power cut it can lie beyond the log's end.
    package init(
        id: TopicPartition, name: String, log: PartitionLog, nodeID: NodeID,
        savedHighWatermark: Offset, limits: CommitTracker.Limits
    ) {
        (self.id, self.name, self.log) = (id, name, log)
        (self.nodeID, self.limits) = (nodeID, limits)
        rules = log.config.appendRules(partitionName: name)
        highWatermark = max(log.localStartOffset, min(savedHighWatermark, log.endOffset))
        stableMark = log.lastStable(committed: highWatermark)
        savedStartOffset = log.startOffset
        recentEnds = (log.endOffset, log.endOffset)
        deletionsKeptFrom = log.endOffset
    }

    /// The end of the records that count as stored on this replica: written, and synced if
    /// `flush.messages` requires it.
    var acknowledgeableEnd: Offset {
        let ignoresSyncs =
            limits.mutations.contains(.acknowledgeUnsynced)
            || limits.mutations.contains(isLeader ? .exposeUnsynced : .reportUnsynced)
        return ignoresSyncs ? log.endOffset : log.acknowledgeableEnd
    }

    /// The high watermark for a checkpoint. A follower can know of a commit before it has synced
    /// the records, and a log that ends before its checkpoint counts as damaged.
    var savedHighWatermark: Offset {
        log.syncsEachRecord ? min(highWatermark, log.acknowledgeableEnd) : highWatermark
    }

    /// The last stable offset: everything below is committed, and its transactions are decided.
    package var lastStableOffset: Offset { max(log.startOffset, stableMark) }

    package var isLeader: Bool { role == .leader }
    package var leaderEpoch: LeaderEpoch { assignment?.leaderEpoch ?? .none }
    /// Counts the changes of the partition that are known here; −1 before the first.
    package var partitionEpoch: Int32 { assignment?.partitionEpoch ?? -1 }
    /// Replicas in sync, this one included; 0 unless it leads.
    package var inSyncCount: Int { tracker?.inSyncCount ?? 0 }
    /// Who is in sync, as the metadata has it; it may lack who leads at this moment.
    package var inSync: [NodeID] { assignment?.isr ?? [] }
    /// Since when every replica is in sync, as the metadata has it; nil if one is not.
    private(set) var completeSince: Instant?
    /// `min.insync.replicas`, but never more than the partition has replicas.
    package var inSyncMin: Int { assignment?.minimum ?? 1 }
    /// ListOffsets may tell the high watermark: it is not less than the last leader's (KIP-207).
    package var isProved: Bool {
        guard let tracker else { return false }
        return tracker.isProved || limits.mutations.contains(.listUnproved)
    }

    /// Whether all that a leader has taken is committed.
    package var isSettled: Bool { isLeader && highWatermark == log.stagedEndOffset }

    // MARK: Roles

    /// What the metadata log says of the partition now; what is older than known changes nothing.
    /// Where a term ends, everybody who waits is told.
    ///
    /// - Parameter brokerEpoch: this node's own, of its present registration.
    package func assign(
        _ new: ReplicaAssignment, brokerEpoch: Int64, now: Moment,
        into effects: inout [PartitionEffect]
    ) throws(StorageError) {
        guard new.partitionEpoch > partitionEpoch else { return }
        let isSameTerm = new.leaderEpoch == leaderEpoch && role(in: new) == role
        let isNext = new.partitionEpoch == partitionEpoch &+ 1
        let formerMinimum = inSyncMin
        let isLaterEpoch = new.leaderEpoch > leaderEpoch
        assignment = new
        // Somebody may have left and come back in what was not told one by one.
        let since = isNext ? completeSince ?? now.instant : now.instant
        completeSince = new.replicas.allSatisfy(new.isr.contains) ? since : nil
        // A replica that starts over could copy a record, and then miss its tombstone.
        if completeSince == nil, isForgettingDeletions { log.voidCleaning() }
        if isSameTerm {
            // Neither ISR may commit records under the other's lower minimum.
            track(.minimumChanged(max(formerMinimum, new.minimum)), now, into: &effects)
            track(.replicasChanged(new.replicas), now, into: &effects)
            track(.isrChanged(to: new.isr, partitionEpoch: new.partitionEpoch), now, into: &effects)
            track(.minimumChanged(new.minimum), now, into: &effects)
            tellLives()
            return
        }
        endTerm(into: &effects)
        switch role(in: new) {
        case .leader: try lead(new, brokerEpoch: brokerEpoch, now: now, into: &effects)
        case .follower(let leader):
            role = .follower(of: leader)
            if needsRebuild, isLaterEpoch, !new.isr.contains(nodeID), new.isr.count >= new.minimum,
                !log.hasAppendsInFlight
            {
                try startOver(now: now, into: &effects)
            }
            if limits.mutations.contains(.truncateToHighWatermark), !log.hasAppendsInFlight {
                try cut(to: highWatermark, now: now, into: &effects)
            }
        case .idle: break
        }
    }

    private func role(in assignment: ReplicaAssignment) -> ReplicaRole {
        guard assignment.replicas.contains(nodeID), assignment.leader != .none else { return .idle }
        return assignment.leader == nodeID ? .leader : .follower(of: assignment.leader)
    }

    private func endTerm(into effects: inout [PartitionEffect]) {
        (role, tracker, hasEnoughInSync, leaderMark) = (.idle, nil, false, .zero)
        followerStarts = [:]
        readEnd = nil
        emptyRun = .zero ..< .zero
        abandonAll(into: &effects)
    }

    private func lead(
        _ new: ReplicaAssignment, brokerEpoch: Int64, now: Moment,
        into effects: inout [PartitionEffect]
    ) throws(StorageError) {
        try log.beginEpoch(new.leaderEpoch)
        log.keepHole()
        if limits.mutations.contains(.exposeOwnEnd) { highWatermark = log.endOffset }
        if limits.mutations.contains(.leadWithoutProducers) { log.forgetProducers() }
        role = .leader
        tracker = CommitTracker(
            own: ISRMember(node: nodeID, brokerEpoch: brokerEpoch), end: log.endOffset,
            storedEnd: acknowledgeableEnd, termStart: log.stagedEndOffset,
            highWatermark: highWatermark, replicas: new.replicas,
            isr: new.isr.contains(nodeID) ? new.isr : new.isr + [nodeID],
            partitionEpoch: new.partitionEpoch, inSyncMin: new.minimum, limits: limits,
            at: now.instant)
        tellLives()
        // The last leader may have died with a batch that its producer sends again, or this one has
        // refused it a moment ago, as it did not know yet that it leads, or that there is such a
        // topic: the next batch must not be taken for the producer's first. Who is alone from the
        // beginning takes any sequence, as in Kafka.
        settledAt = .zero
        let isFirst = new.leaderEpoch.rawValue == 0
        if new.replicas.count > 1 || !isFirst {
            unsettle(
                at: now.instant, for: isFirst ? Self.firstSettlingTime : Self.settlingTime)
        }
        // Alone in sync it has committed all that it has.
        track(.tick, now, into: &effects)
    }

    /// A batch was rejected with a retriable error before it reached this partition. Its
    /// successors must not be taken for their producer's first batch.
    package func noteRejectedAppend(at now: Instant) { unsettle(at: now) }

    /// Whether a reassignment is adding this replica, and it has not joined the ISR yet.
    package var awaitsFirstSync: Bool {
        assignment?.adding.contains(nodeID) == true && !inSync.contains(nodeID)
    }

    /// Batches are on their way again whose successors may come first.
    private func unsettle(at now: Instant, for time: Duration = settlingTime) {
        guard !limits.mutations.contains(.unknownProducerAtAnySequence) else { return }
        settledAt = max(settledAt, now + time)
    }

    /// Its topic has these settings from now on.
    func configure(_ config: LogConfig) {
        log.config = config
        rules = config.appendRules(partitionName: name)
    }

    /// `min.insync.replicas` of the topic is another now.
    package func change(
        inSyncMin: Int, now: Moment, into effects: inout [PartitionEffect]
    ) {
        guard let known = assignment, known.inSyncMin != inSyncMin else { return }
        assignment?.inSyncMin = inSyncMin
        track(.minimumChanged(self.inSyncMin), now, into: &effects)
    }

    /// Which life of a broker may be in an ISR; nil while it is fenced or shutting down.
    package func brokerChanged(_ node: NodeID, brokerEpoch: Int64?) {
        guard node != nodeID else { return }
        lives.removeAll { $0.node == node }
        if let brokerEpoch { lives.append((node, brokerEpoch)) }
        tracker?.note(node, brokerEpoch: brokerEpoch)
    }

    func fullBrokersChanged(_ new: Set<NodeID>) {
        fullBrokers = new
        tracker?.fullBrokers = new
    }

    private func tellLives() {
        tracker?.fullBrokers = fullBrokers
        for (node, epoch) in lives { tracker?.note(node, brokerEpoch: epoch) }
    }

    /// Steps the leader's tracker, if there is one, and does what it says.
    func track(
        _ event: CommitTracker.Event, _ now: Moment, into effects: inout [PartitionEffect]
    ) {
        guard tracker != nil else { return }
        tracker?.step(event, at: now.instant, into: &trackerEffects)
        hasEnoughInSync = tracker?.hasEnough ?? false
        for effect in trackerEffects {
            switch effect {
            case .advanceHighWatermark(let mark): advance(to: mark, into: &effects)
            case .proposeISR(let proposal): effects.append(.proposeISR(leaderEpoch, proposal))
            }
        }
        trackerEffects.removeAll(keepingCapacity: true)
    }

    // MARK: Appends of a leader

    /// Takes a client's batch that the validator found good.
    ///
    /// - Parameters:
    ///   - bytes: exactly the batch; offset and epoch are stamped in place.
    ///   - waitsForAll: acks=all.
    package func append(
        _ batch: ValidatedBatch, in bytes: UnsafeMutableRawBufferPointer, waitsForAll: Bool,
        waiter: AppendWaiter, now: Moment, into effects: inout [PartitionEffect]
    ) throws(StorageError) -> PartitionAppend {
        guard isLeader else { return .notLeader }
        guard !waitsForAll || hasEnoughInSync else {
            unsettle(at: now.instant)
            return .notEnoughReplicas
        }
        if now.instant < settledAt, batch.header.hasProducerID, batch.header.baseSequence != 0,
            !log.knows(producer: batch.header.producerID)
        {
            return .refused(.predecessorMissing(producerID: batch.header.producerID))
        }
        let outcome = try log.stage(batch, in: bytes, leaderEpoch: leaderEpoch, now: now)
        // Told that the order is wrong, librdkafka begins a new epoch and sends again what other
        // partitions have already (its issue 4953).
        if case .refused(.outOfOrderSequence(let id, _, _)) = outcome, leaderEpoch.rawValue > 0,
            now.instant < settledAt
        {
            return .refused(.predecessorMissing(producerID: id))
        }
        return took(outcome, waitsForAll: waitsForAll, waiter: waiter, into: &effects)
    }

    /// Takes a batch that this node built; the waiter is told when it is committed.
    package func append(
        built batch: inout [UInt8], waiter: AppendWaiter, now: Moment,
        into effects: inout [PartitionEffect]
    ) throws(StorageError) -> PartitionAppend {
        guard isLeader else { return .notLeader }
        guard hasEnoughInSync else { return .notEnoughReplicas }
        let outcome = try log.stage(built: &batch, leaderEpoch: leaderEpoch, now: now)
        return took(outcome, waitsForAll: true, waiter: waiter, into: &effects)
    }

    /// Takes the end of a transaction; the waiter is told when it is committed.
    /// - Parameter batch: is given what is to be written.
    package func append(
        _ marker: TransactionMarker, as batch: inout [UInt8], waiter: AppendWaiter, now: Moment,
        into effects: inout [PartitionEffect]
    ) throws(StorageError) -> PartitionAppend {
        guard isLeader else { return .notLeader }
        guard hasEnoughInSync else { return .notEnoughReplicas }
        let outcome = try log.stage(marker, as: &batch, leaderEpoch: leaderEpoch, now: now)
        return took(outcome, waitsForAll: true, waiter: waiter, into: &effects)
    }

    private func took(
        _ outcome: AppendOutcome, waitsForAll: Bool, waiter: AppendWaiter,
        into effects: inout [PartitionEffect]
    ) -> PartitionAppend {
        switch outcome {
        case .staged(let append):
            queue.staged(append, waiter: waiter, waitsForAll: waitsForAll)
            return .staged(append)
        case .duplicate(let duplicate):
            queue.repeated(
                duplicate, waiter: waiter, waitsForAll: waitsForAll, logStart: log.startOffset)
            acknowledgeRepeats(into: &effects)
            return .duplicate
        case .refused(let refusal): return .refused(refusal)
        }
    }

    /// An append was written, of a client or of the leader's records, of this term or an earlier
    /// one. Told in the order of staging.
    package func written(_ append: StagedAppend, into effects: inout [PartitionEffect]) {
        log.written(append)
        let stored = acknowledgeableEnd
        queue.written(append, storedEnd: stored, logStart: log.startOffset, into: &effects)
        logGrew(storedEnd: stored, into: &effects)
    }

    /// Consecutive appends were written together.
    package func written(_ appends: [StagedAppend], into effects: inout [PartitionEffect]) {
        for append in appends { log.written(append) }
        let (stored, start) = (acknowledgeableEnd, log.startOffset)
        for append in appends {
            queue.written(append, storedEnd: stored, logStart: start, into: &effects)
        }
        logGrew(storedEnd: stored, into: &effects)
    }

    private func logGrew(storedEnd stored: Offset, into effects: inout [PartitionEffect]) {
        switch role {
        case .leader:
            watches.written(into: &effects)
            if let mark = tracker?.appended(end: log.endOffset, storedEnd: stored) {
                advance(to: mark, into: &effects)
            }
            acknowledgeRepeats(into: &effects)
        case .follower: learn(into: &effects)
        case .idle: break
        }
    }

    /// Acknowledges and commits the records that a sync, or a change of `flush.messages`, has
    /// released.
    func releaseSynced(into effects: inout [PartitionEffect]) {
        guard isLeader else { return }
        let stored = acknowledgeableEnd
        queue.stored(upTo: stored, into: &effects)
        if let mark = tracker?.stored(upTo: stored) { advance(to: mark, into: &effects) }
        acknowledgeRepeats(into: &effects)
    }

    private func acknowledgeRepeats(into effects: inout [PartitionEffect]) {
        guard queue.hasRepeats else { return }
        queue.acknowledgeRepeats(committed: highWatermark, end: acknowledgeableEnd, into: &effects)
    }

    /// Everything below `mark` is committed.
    func advance(to mark: Offset, into effects: inout [PartitionEffect]) {
        let stable = stableMark
        highWatermark = mark
        queue.committed(mark, into: &effects)
        effects.append(.advanced(mark))
        watches.committed(isStable: stableMark > stable, into: &effects)
        acknowledgeRepeats(into: &effects)
    }

    /// A write failed: the log's directory is offline, and nobody who waits gets an
    /// acknowledgement.
    package func failed(_ fault: FileFault, into effects: inout [PartitionEffect]) {
        log.failed(fault)
        abandonAll(.storageFault, into: &effects)
        queue.forgetWrites()
    }

    /// Tells everybody who waits that they wait in vain, for instance when the partition goes.
    package func abandonAll(
        _ cause: AbandonCause = .notLeader, into effects: inout [PartitionEffect]
    ) {
        queue.abandon(cause, into: &effects)
        watches.ended(into: &effects)
    }

    // MARK: Waiting fetches

    /// Tells a consumer's fetch once when more is committed.
    /// - Parameter isStable: only when more is stable (read_committed).
    package func watch(_ watch: FetchWatch, isStable: Bool = false) {
        watches.insert(watch, isStable: isStable)
    }

    /// Tells a follower's session once when there are records that it lacks.
    package func watch(_ session: SessionWatch) { watches.insert(session) }

    /// The operation waits no more.
    package func unwatch(_ watch: FetchWatch) { watches.remove(watch) }

    /// Fetches and sessions that are told of what is new.
    package var watchCount: Int { watches.count }
}
