package import MillraceBase
internal import MillraceProtocol

/// The coordinator of the groups of one partition of `__consumer_offsets`: membership, rebalances,
/// committed offsets and their expiry. A group uses the consumer protocol (KIP-848) or the classic
/// one (KIP-345 and KIP-814 for static members, KIP-394 for member ids, KIP-62 for timeouts).
///
/// Pure: what outlives it is in the log's records, the rest is who waits. A change is appended,
/// replayed and answered when it is committed; if it is lost, so is the state, to be loaded anew.
package struct GroupCoordinator: CoordinatorMachine {
    /// What happens by time.
    enum Timer: Equatable {
        case session(group: String, member: String)
        /// Three quarters of a job process's short session have passed.
        case sessionOverdue(group: String, member: String, due: Instant)
        /// An id that was given out and did not come back.
        case pendingMember(group: String, member: String)
        /// The end of the first rebalance's delay, or of the join phase.
        case joinPhase(group: String)
        case syncPhase(group: String)
        case consumerMember(MemberDeadline)
        /// A share group may have state to initialize or delete.
        case shareTask(group: String)
        case expiry
    }

    /// What waits for a change to be committed.
    enum Waiting {
        case reply(RequestToken, GroupResponse)
        /// A static member that came back in place of itself (KIP-345).
        case returned(group: String, member: String, JoinGroupResponse)
        /// The leader's assignment: it is given out when it is in the log.
        case assignment(group: String, generation: Int32)
        case order(GroupOrder)
    }

    let settings: GroupSettings
    /// The groups that use the classic protocol, and those that only store offsets.
    var classic: NameMap<ClassicGroup> = [:]
    var consumerGroups: NameMap<ConsumerGroup> = [:]
    var shareGroups: NameMap<ShareGroup> = [:]
    var shareTasks: NameMap<ShareTask> = [:]
    var memberDeadlines: [MemberDeadline: TimerID] = [:]
    /// When each group was last reported as too large.
    var sizeWarnings: NameMap<Instant> = [:]
    var environment: (any GroupEnvironment)?
    var offsets = CommittedOffsets()
    var timers = TimerQueue<Timer>()
    var changes = PendingChanges<Waiting>()
    var generator: any RandomNumberGenerator & Sendable
    /// The last change of each group that has one that is not committed.
    var lastChanges: NameMap<ChangeToken> = [:]
    /// Groups whose offsets are still to be looked at, the next one last.
    var expiring: [String] = []
    /// The log start offsets that the last expiry check has requested.
    var logStarts: [NamedPartition: Int64] = [:]
    /// The partitions in which the current check has kept an expired offset.
    var wantedLogStarts: Set<NamedPartition> = []
    /// What the ages of offsets are counted by, from when the log was loaded.
    var clock: WallClockGuard?
    package private(set) var isLoaded = false
    package private(set) var hasLostState = false

    /// How long a member that is new may take in its first join, whatever its session (Kafka's
    /// `group.new.member.join.timeout.ms`).
    static let newMemberTimeout = Duration.seconds(300)

    /// - Parameter generator: draws member ids.
    package init(settings: GroupSettings, generator: any RandomNumberGenerator & Sendable) {
        (self.settings, self.generator) = (settings, generator)
    }

    package func holdsUp(_ call: GroupCall) -> Bool {
        switch call.request {
        case .fetchOffsets(let group, _, _, _), .describe(let group, _),
            .describeConsumerGroup(let group), .share(let group, _):
            lastChanges[group] != nil
        default: false
        }
    }

    /// When the coordinator next wants to be told that time has passed.
    package var nextDeadline: Instant? { timers.nextDeadline }

    /// The names of topics that offsets are committed for, in order.
    package var topicsWithOffsets: [String] { offsets.topics }

    package mutating func step(
        _ event: GroupEvent, at now: Moment, into effects: inout [GroupEffect]
    ) {
        if hasLostState {
            if case .request(_, _, let token) = event {
                effects.append(.reply(token, .failed(.notCoordinator)))
            }
            return
        }
        switch event {
        case .request(let request, let client, let token):
            guard isLoaded else {
                return effects.append(.reply(token, Self.answerWhileLoading(request)))
            }
            handle(request, client, token, now, &effects)
        case .replay(let record, let transaction): replay(record, transaction, now)
        case .replayEnd(let transaction, let isCommit):
            for id in offsets.end(transaction, isCommit: isCommit) { removeIfUnused(id.text) }
        case .loaded: loaded(now, &effects)
        case .committed(let change): committed(change, now, &effects)
        case .lost(let code): lose(code, &effects)
        case .topicsDeleted(let topics):
            // While it is loaded, whoever loads it looks which topics there are when it is done.
            if isLoaded { forget(topics, unless: nil, &effects) }
        case .topicReplaced(let topic, let id):
            if isLoaded { forget([topic], unless: id, &effects) }
        case .environment(let environment): self.environment = environment
        case .shareStateChanged(let id, let codes): finishShareTask(of: id, codes, now, &effects)
        case .logStarts(let starts): logStarts = starts
        case .tick: tick(now, &effects)
        }
    }

    /// Members take some errors for the end, and "loading" for one of them in a heartbeat
    /// (aiokafka) or a SyncGroup (Java): as in Kafka a heartbeat succeeds, and who waits for an
    /// assignment joins again.
    private static func answerWhileLoading(_ request: GroupRequest) -> GroupResponse {
        switch request {
        case .heartbeat: .heartbeat(.none)
        case .sync: .failed(.rebalanceInProgress)
        default: .failed(.coordinatorLoadInProgress)
        }
    }

    private mutating func handle(
        _ request: GroupRequest, _ client: GroupClient, _ token: RequestToken, _ now: Moment,
        _ effects: inout [GroupEffect]
    ) {
        switch request {
        case .join(let body, _): isBack(body.groupId, body.memberId)
        case .sync(let body): isBack(body.groupId, body.memberId)
        case .heartbeat(let body): isBack(body.groupId, body.memberId)
        default: break
        }
        if let (id, response) = handleInConsumerGroup(request, now, &effects) {
            return tell(response, of: id, token, &effects)
        }
        switch request {
        case .join(let body, let version): join(body, version, client, token, now, &effects)
        case .sync(let body): sync(body, token, now, &effects)
        case .heartbeat(let body):
            effects.append(.reply(token, .heartbeat(heartbeat(body, now))))
        case .leave(let body, let version): leave(body, version, token, now, &effects)
        case .commit(let body, let version): commit(body, version, in: nil, token, now, &effects)
        case .commitInTransaction(let body, let transaction):
            commit(body, nil, in: transaction.producer, token, now, &effects)
        case .deleteOffsets(let body): deleteOffsets(body, token, now, &effects)
        case .delete(let group): delete(group, token, now, &effects)
        case .disconnected(let group, let member):
            disconnected(group, member, now)
            effects.append(.reply(token, .heartbeat(.none)))
        case .consumerHeartbeat(let body, let version, let mayDescribe):
            let response = consumerHeartbeat(body, version, client, mayDescribe, now, &effects)
            tell(.consumerHeartbeat(response), of: body.groupId, token, &effects)
        case .describeConsumerGroup(let group):
            tell(.consumerGroup(describeConsumerGroup(group, now)), of: group, token, &effects)
        case .share(let group, let body): handle(body, of: group, client, token, now, &effects)
        case .list(let body): effects.append(.reply(token, .list(list(body))))
        case .fetchOffsets(let group, let topics, let requiresStable, let member):
            if let member, let code = consumerGroups[group]?.refusal(of: member) {
                return effects.append(.reply(token, .failed(code)))
            }
            let found = offsets.fetch(group, topics, requiresStable: requiresStable)
            tell(.offsets(found), of: group, token, &effects)
        case .describe(let group, let version):
            tell(.described(describe(group, version)), of: group, token, &effects)
        }
    }

    /// Handles a request of the classic protocol if it is for a consumer group.
    private mutating func handleInConsumerGroup(
        _ request: GroupRequest, _ now: Moment, _ effects: inout [GroupEffect]
    ) -> (group: String, GroupResponse)? {
        switch request {
        case .sync(let body):
            guard let group = consumerGroups[body.groupId] else { return nil }
            return (group.id, .sync(sync(group, body, now)))
        case .heartbeat(let body):
            guard let group = consumerGroups[body.groupId] else { return nil }
            return (group.id, .heartbeat(heartbeat(group, body, now)))
        case .leave(let body, let version):
            guard let group = consumerGroups[body.groupId] else { return nil }
            return (group.id, .leave(leave(group, body, version, now, &effects)))
        default: return nil
        }
    }

    /// Answers what a group was asked, once all that the answer says is committed. Changes that
    /// come meanwhile do not hold it up: there may always be one more.
    mutating func tell(
        _ response: GroupResponse, of group: String, _ token: RequestToken,
        _ effects: inout [GroupEffect]
    ) {
        guard let change = lastChanges[group] else {
            return effects.append(.reply(token, response))
        }
        changes.wait(for: change, .reply(token, response))
    }

    // MARK: The log

    /// Appends records of a group's change, which the caller has carried out already.
    /// - Returns: the change to wait for; the last, where the records are too many for one batch.
    mutating func append(
        _ records: [CoordinatorRecord], group: String, _ effects: inout [GroupEffect]
    ) -> ChangeToken {
        precondition(!records.isEmpty, "a change must contain records")
        var batch: [CoordinatorRecord] = []
        var bytes = 0
        for record in records {
            if !batch.isEmpty, bytes + record.bytesMax > appendBytesMax {
                effects.append(.append(batch, changes.begin()))
                (batch, bytes) = ([], 0)
            }
            batch.append(record)
            bytes += record.bytesMax
        }
        let change = changes.begin()
        effects.append(.append(batch, change))
        lastChanges[group] = change
        return change
    }

    private mutating func replay(
        _ record: CoordinatorRecord, _ transaction: Int64?, _ now: Moment
    ) {
        guard !isLoaded else { return }
        switch GroupRecords.read(record) {
        case .offset(let group, let topic, let partition, let value):
            let place = CommittedOffsets.Place(topic: topic, partition: partition)
            if let transaction, let value {
                offsets.hold(group, place, value, for: transaction)
            } else {
                offsets.replay(group, place, value)
            }
        case .group(let id, let value):
            classic[id] = value.map { ClassicGroup(id: id, $0, now: now.timestamp) }
            if value != nil { consumerGroups[id] = nil }
        case .consumerGroup(let id, .epoch(nil)): consumerGroups[id] = nil
        case .consumerGroup(let id, let record):
            if consumerGroups[id] == nil, !record.isTombstone {
                (classic[id], consumerGroups[id]) = (nil, ConsumerGroup(id: id))
            }
            consumerGroups[id]?.replay(record)
        case .shareGroup(let key): replay(key, record)
        case .other, nil: break  // another kind of group, or damaged: the log keeps it
        }
    }

    private mutating func loaded(_ now: Moment, _ effects: inout [GroupEffect]) {
        precondition(!isLoaded, "the log is already loaded")
        isLoaded = true
        clock = WallClockGuard(now: now)
        startShareGroups(now)
        for id in offsets.groupIDs where group(id) == nil {
            classic[id] = ClassicGroup(id: id, now: now.timestamp)
        }
        startConsumerGroups(now)
        for id in classic.sortedNames {
            for member in classic[id]?.order ?? [] { resumeSession(id, member, now) }
            // A downgrade stores no leader until its rebalance has completed.
            if classic[id]?.state == .stable, classic[id]?.leader == nil {
                prepareRebalance(id, now, &effects)
            }
        }
        timers.schedule(.expiry, at: now.instant + settings.offsetsRetentionCheckInterval)
    }

    private mutating func committed(
        _ change: ChangeToken, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        let waiting = changes.commit(change)
        lastChanges.removeAll { $0 <= change }
        for waiting in waiting {
            switch waiting {
            case .reply(let token, let response): effects.append(.reply(token, response))
            case .order(let order): effects.append(.order(order))
            case .returned(let group, let member, let response):
                if let token = classic[group]?.takeJoin(of: member) {
                    effects.append(.reply(token, .join(response)))
                }
            case .assignment(let group, let generation):
                giveOutAssignment(group, generation, now, &effects)
            }
        }
    }

    private mutating func lose(_ code: ErrorCode, _ effects: inout [GroupEffect]) {
        hasLostState = true
        for waiting in changes.drain() {
            switch waiting {
            case .reply(let token, _): effects.append(.reply(token, .failed(code)))
            case .assignment, .returned, .order: break  // the members are answered below
            }
        }
        for id in classic.sortedNames {
            for member in classic[id]?.joined ?? [] {
                for token in [member.awaitingJoin, member.awaitingSync].compactMap({ $0 }) {
                    effects.append(.reply(token, .failed(code)))
                }
            }
        }
        for token in shareTasks.sortedNames.flatMap({ shareTasks[$0]?.tokens ?? [] }) {
            effects.append(.reply(token, .failed(code)))
        }
        (classic, consumerGroups, memberDeadlines) = ([:], [:], [:])
        (shareGroups, shareTasks) = ([:], [:])
        lastChanges = [:]
        (offsets, expiring) = (CommittedOffsets(), [])
        timers = TimerQueue()
    }

    // MARK: Time

    private mutating func tick(_ now: Moment, _ effects: inout [GroupEffect]) {
        while let timer = timers.popDue(at: now.instant) {
            switch timer {
            case .session(let group, let member): sessionExpired(group, member, now, &effects)
            case .sessionOverdue(let group, let member, let due):
                sessionOverdue(group, member, due: due, now)
            case .pendingMember(let group, let member):
                classic[group]?.pending[member] = nil
                completeJoinIfAllAreHere(group, now, &effects)
                removeIfUnused(group)
            case .joinPhase(let group):
                classic[group]?.joinTimer = nil
                joinPhaseEnded(group, now, &effects)
            case .syncPhase(let group):
                classic[group]?.syncTimer = nil
                syncPhaseEnded(group, now, &effects)
            case .consumerMember(let deadline): expire(deadline, now, &effects)
            case .shareTask(let group): resumeShareTask(of: group, &effects)
            case .expiry:
                let isDone = expireOffsets(now, &effects)
                let pause = isDone ? settings.offsetsRetentionCheckInterval : .nanoseconds(1)
                timers.schedule(.expiry, at: now.instant + pause)
            }
        }
    }

    /// A member was heard of.
    mutating func restartSession(_ group: String, _ member: String, _ now: Moment) {
        guard let found = classic[group]?.members[member] else { return }
        if let session = found.session { timers.cancel(session) }
        if !found.isDisconnected, !found.isNew, hasShortSession(found, in: group) {
            return startShortSession(of: found, in: group, now)
        }
        let time =
            found.isDisconnected
            ? settings.reconnectTimeout
            : found.isNew ? Self.newMemberTimeout : .milliseconds(found.sessionTimeoutMs)
        expireSession(group, member, after: time, now)
    }

    mutating func expireSession(
        _ group: String, _ member: String, after time: Duration, _ now: Moment
    ) {
        classic[group]?.members[member]?.session = timers.schedule(
            .session(group: group, member: member), at: now.instant + time)
    }

    private mutating func sessionExpired(
        _ group: String, _ member: String, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        guard let found = classic[group]?.members[member] else { return }
        classic[group]?.members[member]?.session = nil
        // Who waits for an answer cannot send a heartbeat, but a new member has its limit.
        if !found.isNew, !found.isDisconnected,
            found.awaitingJoin != nil || found.awaitingSync != nil
        {
            return restartSession(group, member, now)
        }
        drop(member, of: group, .unknownMemberId, &effects)
        afterRemoval(group, now, &effects)
    }

    /// A group that was only asked for leaves nothing behind.
    mutating func removeIfUnused(_ id: String) {
        guard let group = classic[id], group.state == .empty, group.members.isEmpty,
            group.pending.isEmpty, group.generation == 0, group.protocolType == nil,
            !offsets.has(id)
        else { return }
        classic[id] = nil
    }
}

extension CoordinatorRecord {
    /// How many bytes it adds to a batch at most.
    var bytesMax: Int { key.count + (value?.count ?? 0) + 40 }
}
