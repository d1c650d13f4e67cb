internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol
internal import Replication
internal import Settings
internal import Storage

/// Carries out the Fetch requests of a shard's connections, and the parts of others' that are for
/// its partitions; keeps the sessions of its clients.
final class FetchRequests {
    private var waiting: [UInt64: FetchOperation] = [:]
    private var byConnection = ConnectionOperations()
    private var sessions: FetchSessions
    private var followerReads = FollowerReads()
    /// Fetches of other shards' connections that partitions of this shard tell of what is new.
    private var watched: [FetchWatch: [PartitionSlot]] = [:]
    var gathersForFollowers = false
    /// The followers' fetches that have news and wait for `wakeFollowers`.
    private var followersToWake: [UInt64] = []
    /// Until then, consumers wait at most `hurriedWait`.
    private var hurriesUntil = Instant.zero

    /// A fetch that waits for many bytes is read again after so long at the soonest.
    private static let gatheringTime = Duration.milliseconds(5)
    /// The step by which a fetch's wait grows while its records are loaded from the disk.
    private static let loadingTime = Duration.milliseconds(100)

    private static let hurriedWait = Duration.milliseconds(20)
    private static let hurryingTime = Duration.seconds(3)

    init(sessionsMax: Int, shard: Int, shards: Int) {
        sessions = FetchSessions(max: sessionsMax, shard: shard, shards: shards)
    }

    // MARK: Sessions

    func handle(_ request: FetchRequest, _ context: RequestContext, _ shard: Shard) {
        let wanted = FetchTarget.all(in: request)
        let isFull = request.sessionEpoch <= 0
        let replica = Self.replica(request, version: context.version)
        guard replica == nil || shard.hasNodeCertificate(context) else {
            return refuse(.clusterAuthorizationFailed, context, shard)
        }
        // Nodes name partitions by id. A follower without a session is answered at once.
        let follower = replica != nil && context.version >= 13 ? context.token.connection : nil
        if let follower, let operation = sessions.of(follower)?.operation {
            hasten(operation, shard)
        }
        var sessionID: Int32 = 0
        var targets = wanted
        if isFull {
            if let old = sessions[request.sessionId, of: context] { sessions[old.id] = nil }
            if request.sessionEpoch == 0, context.version >= 7 {
                let session = sessions.make(
                    wanted, usesTopicIDs: context.version >= 13, follower: follower,
                    owner: context.connection, now: shard.now.instant)
                sessionID = session?.id ?? 0
                if let session, !session.isFollowers { targets = session.targets }
            }
        } else {
            switch sessions.update(request, wanted, context) {
            case .failure(let code): return refuse(code, context, shard)
            case .success(let session):
                // With its last partition a session ends; the answer's id says so.
                sessionID = session.isEmpty ? 0 : session.id
                if !session.isFollowers { targets = session.targets }
            }
        }
        let isFollowing = sessions[sessionID]?.isFollowers ?? false
        var wait = Duration.milliseconds(max(0, request.maxWaitMs))
        if replica == nil, shard.now.instant < hurriesUntil { wait = min(wait, Self.hurriedWait) }
        var limit = min(Int(request.maxBytes), shard.identity.settings.fetchBytesMax)
        if shard.quotas.isEnabled, replica == nil {
            limit = shard.quotas.fetchLimit(limit, on: context.token.connection, shard)
        }
        let operation = FetchOperation(
            token: context.token, connection: context.connection,
            bytesMin: min(Int(request.minBytes), limit), bytesMax: limit,
            deadline: shard.now.instant + (replica == nil || isFollowing ? wait : .zero),
            sessionID: sessionID,
            isCommittedOnly: request.isolationLevel == 1, isIncremental: !isFull,
            replica: replica, isFollowing: isFollowing, targets: isFollowing ? [] : targets,
            client: FetchClient(request, isReplica: replica != nil, context, shard))
        // Followers come to the listener that is for them, and are known.
        if replica != nil,
            context.connection.listener != shard.identity.settings.interBrokerListener
        {
            return refuseReplica(operation, context, shard)
        }
        if let replica, !request.syncs.isEmpty { FollowerSync.route(request, of: replica, shard) }
        let id = shard.newOperation()
        byConnection.add(id, of: context.token.connection)
        start(operation, id: id, shard)
    }

    static func replica(_ request: FetchRequest, version: Int16) -> ISRMember? {
        let state = request.replicaState
        let id = version >= 15 ? state.replicaId : request.replicaId
        guard id >= 0 else { return nil }
        return ISRMember(node: NodeID(id), brokerEpoch: version >= 15 ? state.replicaEpoch : -1)
    }

    private func refuse(_ code: ErrorCode, _ context: RequestContext, _ shard: Shard) {
        var response = FetchResponse()
        response.errorCode = code.rawValue
        shard.metrics.failed(api: ApiKey.fetch.rawValue, errorCode: code.rawValue)
        shard.reply(context.token, response)
    }

    /// Who says on a clients' listener that it is a follower gets nothing.
    private func refuseReplica(
        _ operation: FetchOperation, _ context: RequestContext, _ shard: Shard
    ) {
        let (connection, settings) = (context.connection, shard.identity.settings)
        shard.log.warn(
            "rejected a follower fetch on a client listener: all brokers must have the "
                + "same inter.broker.listener.name", code: "replica.listener",
            about: connection.clientHost,
            [
                "peer": .text(connection.clientHost), "listener": .text(connection.listener),
                "expected": .text(settings.interBrokerListener),
            ])
        // A session names nothing that could be refused: its follower is to ask less often.
        guard !operation.targets.isEmpty else {
            return refuse(.clusterAuthorizationFailed, context, shard)
        }
        operation.outcomes = operation.targets.map { _ in
            FetchOutcome(errorCode: ErrorCode.notLeaderOrFollower.rawValue)
        }
        finish(operation, shard)
    }

    // MARK: Reading

    /// Reads all partitions; waits if there is too little and time is left.
    private func start(_ operation: FetchOperation, id: UInt64, _ shard: Shard) {
        let waits = operation.deadline > shard.now.instant && operation.bytesMin > 0
        if operation.isFollowing { renew(operation, id, at: shard.now.instant) }
        operation.outcomes.removeAll(keepingCapacity: true)
        operation.outcomes.reserveCapacity(operation.targets.count)
        (operation.wasWoken, operation.readAt) = (false, shard.now.instant)
        var remote: [Int: [FetchItem]] = [:]
        var remaining = operation.bytesMax
        var isFirst = true
        var access = FetchAccess(operation, shard)
        for (index, target) in operation.targets.enumerated() {
            switch access?.denies(target, shard) == true
                ? .failure(.topicAuthorizationFailed)
                : operation.resolve(target, shard)
            {
            case .failure(let code):
                operation.outcomes.append(FetchOutcome(errorCode: code.rawValue))
            case .success(let entry):
                var item = item(index, target, entry)
                item.client = operation.client
                item.isOldVersion = operation.token.version <= 4
                guard entry.shard == shard.identity.index else {
                    remote[entry.shard ?? 0, default: []].append(item)
                    operation.outcomes.append(nil)
                    continue
                }
                let outcome = read(
                    item, for: operation.replica, operation.session(of: shard.identity.index),
                    isCommittedOnly: operation.isCommittedOnly, bytesMax: remaining,
                    minOneBatch: isFirst, canWait: waits, shard)
                guard !outcome.needsConfirmation else {
                    // As a part, it is read again and can wait.
                    remote[shard.identity.index, default: []].append(item)
                    operation.outcomes.append(nil)
                    continue
                }
                if remaining > 0 { remaining = max(0, remaining - outcome.byteCount) }
                if outcome.byteCount > 0 { isFirst = false }
                operation.outcomes.append(outcome)
            }
        }
        operation.awaited = remote.count
        guard !remote.isEmpty else { return settle(operation, id, shard) }
        // What comes while the other shards read must not be missed.
        if waits, !operation.isFollowing { watch(operation, id, shard) }
        waiting[id] = operation
        for (owner, items) in remote.sorted(by: { $0.key < $1.key }) {
            shard.post(
                owner,
                .fetch(
                    FetchPart(
                        shard: shard.identity.index, operation: id, bytesMax: operation.bytesMax,
                        watches: waits && !operation.isFollowing, bytesMin: operation.bytesMin,
                        isCommittedOnly: operation.isCommittedOnly, replica: operation.replica,
                        session: operation.session(of: shard.identity.index), items: items)))
        }
    }

    /// A follower's fetch reads those partitions that may have something new, and again those whose
    /// news it was not told yet.
    private func renew(_ operation: FetchOperation, _ id: UInt64, at now: Instant) {
        let session = sessions[operation.sessionID]
        for (target, outcome) in zip(operation.targets, operation.outcomes) {
            let told = target.entry?.told
            guard
                outcome?.isWatched != true || outcome?.highWatermark != told?.highWatermark
                    || outcome?.logStartOffset != told?.logStartOffset
            else { continue }
            session?.markDue(target.entry)
        }
        session?.operation = id
        guard let session else { return operation.targets = [] }
        session.takeDue(at: now, into: &operation.targets)
    }

    private func item(_ index: Int, _ target: FetchTarget, _ entry: PartitionEntry) -> FetchItem {
        FetchItem(
            index: index, partition: entry.id, offset: Offset(target.offset),
            bytesMax: Int(target.bytesMax),
            currentLeaderEpoch: target.currentLeaderEpoch,
            lastFetchedEpoch: target.lastFetchedEpoch, logStart: Offset(target.logStart),
            synced: target.synced < 0 ? nil : Offset(target.synced))
    }

    /// Reads one partition of this shard.
    /// - Parameter session: a follower's, to be told when there is more than it has.
    private func read(
        _ item: FetchItem, for replica: ISRMember?, _ session: SessionWatch?,
        isCommittedOnly: Bool, bytesMax: Int, minOneBatch: Bool, canWait: Bool, _ shard: Shard
    ) -> FetchOutcome {
        guard let slot = shard.topics.slot(of: item.partition), let partition = shard.replicas[slot]
        else {
            return FetchOutcome(errorCode: shard.notServed.rawValue)
        }
        if let code = item.refusal(at: partition, for: replica) {
            return FetchOutcome(errorCode: code.rawValue)
        }
        let parting = partition.divergence(
            lastFetchedEpoch: LeaderEpoch(item.lastFetchedEpoch), fetchOffset: item.offset,
            isReplica: replica != nil)
        if let replica, parting == nil, item.offset >= partition.startOffset {
            // Only after its log was found to be a part of ours does what it has count.
            shard.replicas.fetched(
                slot, by: replica.node, brokerEpoch: replica.brokerEpoch, offset: item.offset,
                synced: item.synced, now: shard.now)
            partition.heard(start: item.logStart, of: replica.node)
            if item.client != nil { followerReads.noteServing(replica) }
            if !shard.deletions.isIdle { shard.deletions.settle(shard) }
        }
        var outcome = FetchOutcome(
            highWatermark: partition.highWatermark.rawValue,
            lastStableOffset: partition.lastStableOffset.rawValue,
            logStartOffset: partition.startOffset.rawValue)
        if let parting {
            guard parting.end >= .zero else {
                return FetchOutcome(
                    errorCode: ErrorCode.offsetOutOfRange.rawValue,
                    needsConfirmation: replica == nil && partition.isLeader)
            }
            outcome.divergingEpoch = parting.epoch.rawValue
            outcome.divergingEnd = parting.end.rawValue
            return outcome
        }
        guard item.offset >= partition.startOffset, item.offset <= partition.endOffset else {
            return Self.outOfRange(item.offset, of: partition, isReplica: replica != nil)
        }
        guard item.bytesMax >= 0, bytesMax >= 0 else {
            return FetchOutcome(errorCode: ErrorCode.invalidRequest.rawValue)
        }
        if replica == nil, followerReads.refer(item, of: partition, in: &outcome, shard) {
            return outcome
        }
        if replica != nil, shard.identity.settings.imitatedRelease == nil {
            outcome.deletionsKeptFrom = partition.deletionsKept(after: item.offset)?.rawValue ?? -1
        }
        let isRepair = item.client?.isRepair == true
        let filters =
            partition.log.config.isCommittedOnly && replica == nil && !isCommittedOnly && !isRepair
        let reader: LogReader =
            replica != nil ? .replica : isCommittedOnly || filters ? .committedOnly : .consumer
        let read = PartitionRead(
            partition: partition, offset: item.offset, bytesMax: min(item.bytesMax, bytesMax),
            minOneBatch: minOneBatch, reader: reader, follower: replica?.node,
            canWait: canWait || session != nil, isRepair: isRepair)
        let filter = filters ? CommittedRead(read: read, hidesMarkers: item.isOldVersion) : nil
        let hasRead = filter?.perform(into: &outcome, shard) ?? read.perform(into: &outcome, shard)
        if !hasRead, let session {
            partition.watch(session)
            outcome.isWatched = true
        }
        return outcome
    }

    private static func outOfRange(_ offset: Offset, of partition: Partition, isReplica: Bool)
        -> FetchOutcome
    {
        var outcome = FetchOutcome(errorCode: ErrorCode.offsetOutOfRange.rawValue)
        // A follower that is behind the log's start begins anew there.
        if isReplica { outcome.logStartOffset = partition.startOffset.rawValue }
        outcome.needsConfirmation = !isReplica && partition.isLeader && offset > partition.endOffset
        return outcome
    }

    /// Reads for another shard's connection.
    func read(_ part: FetchPart, _ shard: Shard) {
        var answer = FetchPartAnswer(shard: shard.identity.index, isWatched: false, results: [])
        var bytes = 0
        var doubtful: [TopicPartition] = []
        for item in part.items {
            // A limit below zero is no limit that is used up: it is refused.
            let left = bytes == 0 ? part.bytesMax : max(0, part.bytesMax - bytes)
            let outcome = read(
                item, for: part.replica, part.session, isCommittedOnly: part.isCommittedOnly,
                bytesMax: left, minOneBatch: bytes == 0, canWait: part.watches, shard)
            bytes += outcome.byteCount
            if outcome.needsConfirmation { doubtful.append(item.partition) }
            answer.results.append(FetchPartResult(index: item.index, outcome: outcome))
        }
        let watch = FetchWatch(shard: part.shard, operation: part.operation)
        unwatch(watch, shard)
        if part.watches, bytes < part.bytesMin, !answer.results.contains(where: \.outcome.isUrgent)
        {
            answer.isWatched = true
            watched[watch] = part.items.compactMap { shard.topics.slot(of: $0.partition) }
            for slot in watched[watch] ?? [] {
                shard.replicas[slot]?.watch(watch, isStable: part.isCommittedOnly)
            }
        }
        guard doubtful.isEmpty else { return confirm(doubtful, in: answer, to: part, shard) }
        shard.post(part.shard, .fetched(operation: part.operation, answer))
    }

    /// Sends a part's answer once the leadership of these partitions is confirmed or in doubt.
    private func confirm(
        _ partitions: [TopicPartition], in answer: FetchPartAnswer, to part: FetchPart,
        _ shard: Shard
    ) {
        shard.leadershipProofs.confirm(all: partitions, shard) { shard, unconfirmed in
            var answer = answer
            for (index, item) in part.items.enumerated() where unconfirmed.contains(item.partition)
            {
                answer.results[index].outcome = FetchOutcome(
                    errorCode: ErrorCode.notLeaderOrFollower.rawValue)
            }
            shard.post(part.shard, .fetched(operation: part.operation, answer))
        }
    }

    /// A fetch of another shard's connection waits no more.
    func unwatch(_ watch: FetchWatch, _ shard: Shard) {
        for slot in watched.removeValue(forKey: watch) ?? [] {
            shard.replicas[slot]?.unwatch(watch)
        }
    }

    /// Another shard has read its part.
    func fetched(_ id: UInt64, _ answer: FetchPartAnswer, _ shard: Shard) {
        guard let operation = waiting[id] else {
            // Its connection was closed meanwhile.
            if answer.isWatched { endWatch(at: answer.shard, id, shard) }
            return
        }
        for result in answer.results { operation.outcomes[result.index] = result.outcome }
        if answer.isWatched { operation.watching.insert(answer.shard) }
        operation.awaited -= 1
        if operation.awaited == 0 { settle(operation, id, shard) }
    }

    private func endWatch(at other: Int, _ id: UInt64, _ shard: Shard) {
        shard.post(other, .fetchEnded(shard: shard.identity.index, operation: id))
    }

    // MARK: Waiting and answering

    /// All has been read: answers, or waits for more.
    private func settle(_ operation: FetchOperation, _ id: UInt64, _ shard: Shard) {
        let bytes = operation.outcomes.reduce(0) { $0 + ($1?.byteCount ?? 0) }
        let isUrgent = operation.outcomes.contains { $0?.isUrgent == true }
        // A consumer can take an empty response for the end of the log, so a slow disk delays it.
        if operation.deadline <= shard.now.instant, bytes == 0,
            operation.outcomes.contains(where: { $0?.isLoading == true })
        {
            operation.deadline = shard.now.instant + Self.loadingTime
            // Other shards watch their partitions only for a fetch that has time left.
            operation.wasWoken = true
        }
        let timeIsUp = operation.deadline <= shard.now.instant
        let isEmpty = operation.targets.isEmpty && !operation.isFollowing
        if timeIsUp || isUrgent || isEmpty || bytes >= operation.bytesMin
            || operation.isFollowing && hasNews(operation)
        {
            end(operation, id, shard)
            if shard.quotas.isEnabled { shard.quotas.charge(operation, shard) }
            return finish(operation, shard)
        }
        if operation.wasWoken { return start(operation, id: id, shard) }
        if !operation.isFollowing { watch(operation, id, shard) }
        if operation.timer == nil {
            operation.timer = shard.upkeep.timers.schedule(.fetch(id), at: operation.deadline)
            shard.effects.append(.wake(operation.deadline))
        }
        waiting[id] = operation
    }

    /// Whether a follower is to know something at once though there are no records for it: what is
    /// committed in a partition that it asks for the first time, and what was deleted.
    private func hasNews(_ operation: FetchOperation) -> Bool {
        guard sessions[operation.sessionID] != nil else { return true }
        return zip(operation.targets, operation.outcomes).contains { target, outcome in
            guard let entry = target.entry, !entry.isRemoved, let told = entry.told else {
                return true
            }
            guard let outcome else { return false }
            // A follower that serves consumers needs each new high watermark.
            return outcome.logStartOffset != told.logStartOffset
                || operation.client != nil && outcome.highWatermark != told.highWatermark
        }
    }

    /// A partition has something new for a follower.
    func news(of partition: TopicPartition, for id: Int32, isWritten: Bool, _ shard: Shard) {
        guard let session = sessions[id] else { return }
        session.markDue(
            FetchTargetKey(topicName: "", topicID: partition.topic, partition: partition.index))
        guard let operation = session.operation else { return }
        guard isWritten || waiting[operation]?.client != nil else { return }
        guard gathersForFollowers else { return wake(operation, shard) }
        if !followersToWake.contains(operation) { followersToWake.append(operation) }
    }

    var hasFollowersToWake: Bool { !followersToWake.isEmpty }

    func wakeFollowers(_ shard: Shard) {
        while let operation = followersToWake.popLast() { wake(operation, shard) }
    }

    /// Another broker may have died. kafka-python sends its next requests to the broker with the
    /// fewest open ones, which is the dead one while the others hold its fetches.
    func hurryConsumers(_ shard: Shard) {
        hurriesUntil = shard.now.instant + Self.hurryingTime
        for id in waiting.filter({ $0.value.replica == nil }).keys.sorted() { hasten(id, shard) }
    }

    /// A follower asks for more while its fetch waits: that is answered as it stands.
    private func hasten(_ id: UInt64, _ shard: Shard) {
        guard let operation = waiting[id] else { return }
        operation.deadline = shard.now.instant
        if operation.awaited == 0 { settle(operation, id, shard) }
    }

    private func watch(_ operation: FetchOperation, _ id: UInt64, _ shard: Shard) {
        unwatch(operation, id, shard)
        operation.watched.removeAll(keepingCapacity: true)
        for target in operation.targets {
            guard
                case .success(let entry) = operation.resolve(target, shard),
                entry.shard == shard.identity.index, let slot = entry.slot,
                let partition = shard.replicas[slot]
            else { continue }
            partition.watch(
                FetchWatch(shard: shard.identity.index, operation: id),
                isStable: operation.isCommittedOnly)
            operation.watched.append(slot)
        }
    }

    /// The operation is over: nobody tells it anything any more.
    private func end(_ operation: FetchOperation, _ id: UInt64, _ shard: Shard) {
        waiting[id] = nil
        byConnection.remove(id, of: operation.token.connection)
        if let session = sessions[operation.sessionID], session.operation == id {
            session.operation = nil
        }
        unwatch(operation, id, shard)
        if let timer = operation.timer { shard.upkeep.timers.cancel(timer) }
        guard !operation.watching.isEmpty else { return }
        for other in operation.watching.sorted() { endWatch(at: other, id, shard) }
    }

    /// Fetches of a connection that is gone wait no more.
    func end(of key: ConnectionKey, _ shard: Shard) {
        for id in byConnection[key] {
            if let operation = waiting[id] { end(operation, id, shard) }
        }
        sessions.end(of: key)
    }

    private func unwatch(_ operation: FetchOperation, _ id: UInt64, _ shard: Shard) {
        for slot in operation.watched {
            shard.replicas[slot]?.unwatch(FetchWatch(shard: shard.identity.index, operation: id))
        }
    }

    /// A fetch's time is up.
    func expire(_ id: UInt64, _ shard: Shard) {
        guard let operation = waiting[id] else { return }
        operation.timer = nil
        readAgain(operation, id, shard)
    }

    /// A partition has something new.
    func wake(_ id: UInt64, _ shard: Shard) {
        guard let operation = waiting[id] else { return }
        let next = operation.readAt + Self.gatheringTime
        // Who wants many bytes would have all its partitions read after each small batch.
        guard operation.bytesMin > 1, operation.awaited == 0, shard.now.instant < next else {
            return readAgain(operation, id, shard)
        }
        if let timer = operation.timer { shard.upkeep.timers.cancel(timer) }
        let time = min(next, operation.deadline)
        operation.timer = shard.upkeep.timers.schedule(.fetch(id), at: time)
        shard.effects.append(.wake(time))
    }

    private func readAgain(_ operation: FetchOperation, _ id: UInt64, _ shard: Shard) {
        guard operation.awaited == 0 else { return operation.wasWoken = true }
        start(operation, id: id, shard)
    }

    private func finish(_ operation: FetchOperation, _ shard: Shard) {
        operation.respond(in: operation.sessionID == 0 ? nil : sessions[operation.sessionID], shard)
    }
}
