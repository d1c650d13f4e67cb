internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import Replication
internal import Settings
internal import Storage

/// Keeps the partitions of a shard that follow other nodes level with their leaders: one connection
/// and one fetch session (KIP-227) with each leader, so that a fetch names only what has changed.
final class ReplicaFetchers {
    /// A partition that follows somebody.
    private final class Following {
        let id: TopicPartition
        let slot: PartitionSlot
        /// What the leader's session has of it; nil while it has nothing.
        var asked: FetchPosition?
        /// Where the leader was told that this log begins.
        var toldStart = Offset.none
        /// The end of the synced records that the leader was told.
        var toldSynced = Offset.none
        /// The request that said so: answers to earlier ones speak of another position.
        var askedBy = PeerTicket(0)
        /// After an error it is left alone until then.
        var pausedUntil: Instant?

        init(id: TopicPartition, slot: PartitionSlot) { (self.id, self.slot) = (id, slot) }
    }

    /// One leader, with what is asked of it.
    private final class Leader {
        var followings: [TopicPartition: Following] = [:]
        /// Those that the next request must name.
        var changed: Set<TopicPartition> = []
        /// Those that the leader's session has and that are not to be asked for any more.
        var forgotten: Set<TopicPartition> = []
        /// Those that have synced more than the leader was told.
        var synced: Set<TopicPartition> = []
        /// Whether the leader of this session has announced that it counts synced offsets.
        var countsSyncs = false
        var sessionID: Int32 = 0
        /// Of the next request; 0 begins a session.
        var sessionEpoch: Int32 = 0
        /// Requests without an answer, in their order.
        var tickets: [PeerTicket] = []
        /// Records of the last answer that are not written yet.
        var writes = 0
        /// Calls in a row that were lost.
        var losses = 0
        /// When the first of them was.
        var lostAt = Instant.zero
        var askAt = Instant.zero
        var timer: (id: TimerID, at: Instant)?
    }

    private var leaders: [NodeID: Leader] = [:]
    private var byTicket: [PeerTicket: NodeID] = [:]
    private var leaderOf: [PartitionSlot: NodeID] = [:]
    /// Whose records are being written: also while the partition follows somebody else, or is gone.
    private var writing: [PartitionSlot: NodeID] = [:]

    /// A follower that was refused asks again after this: one of the two knows older metadata.
    private static let refusedDelay = Duration.milliseconds(20)
    /// The longest wait after calls that were lost.
    private static let lostDelayMax = Duration.seconds(1)

    /// How long a leader that is not heard any more may be dead without the controller's word:
    /// after that only this node does not hear it.
    private static let doubtTime = Duration.milliseconds(500)

    /// Whether nobody is followed: as on a sole node.
    var isIdle: Bool { leaders.isEmpty }

    /// When it is certain whether leaders whose connections ended a moment ago are dead; nil if it
    /// is of all.
    func doubtEnds(after now: Instant) -> Instant? {
        guard !leaders.isEmpty else { return nil }
        return leaders.values.lazy.filter { $0.losses > 0 && !$0.followings.isEmpty }
            .map { $0.lostAt + Self.doubtTime }.filter { $0 > now }.max()
    }

    // MARK: Whom to follow

    /// The partition follows this leader from now on, or, with nil, nobody.
    func follow(_ leader: NodeID?, _ id: TopicPartition, _ slot: PartitionSlot) {
        if let former = leaderOf[slot], former != leader {
            leaders[former]?.followings[id] = nil
            leaders[former]?.changed.remove(id)
            leaders[former]?.forgotten.insert(id)
            leaderOf[slot] = nil
        }
        guard let leader else { return }
        leaderOf[slot] = leader
        let known = leaders[leader] ?? Leader()
        leaders[leader] = known
        // Another epoch of the same leader is another position too.
        known.followings[id] = Following(id: id, slot: slot)
        known.forgotten.remove(id)
        known.changed.insert(id)
    }

    /// Asks all leaders of which something is wanted and nothing is asked.
    func askAll(_ shard: Shard) {
        for leader in leaders.keys.sorted() { ask(leader, shard) }
    }

    /// Records were written, of a leader or from the time when this node led.
    func written(_ slot: PartitionSlot, _ shard: Shard) {
        let writer = writing.removeValue(forKey: slot)
        if let writer {
            leaders[writer]?.writes -= 1
            ask(writer, shard)
        }
        // Until it was written, of a client's maybe, the next leader could not be asked.
        if let leader = leaderOf[slot], leader != writer { ask(leader, shard) }
    }

    /// Reports the syncs of partitions, and resumes those that waited for them.
    func synced(_ slots: [PartitionSlot], _ shard: Shard) {
        var nodes: [NodeID] = []
        for slot in slots {
            guard let node = leaderOf[slot], let leader = leaders[node],
                let partition = shard.replicas[slot],
                let following = leader.followings[partition.id]
            else { continue }
            if leader.countsSyncs, following.asked != nil,
                partition.syncedPosition.offset > following.toldSynced
            {
                leader.synced.insert(partition.id)
            } else if !leader.changed.contains(partition.id) {
                continue
            }
            if !nodes.contains(node) { nodes.append(node) }
        }
        for node in nodes { ask(node, shard) }
    }

    /// Reports log start offsets that are now on disk: a DeleteRecords may be waiting for them.
    func startOffsetsSaved(_ slots: [PartitionSlot], _ shard: Shard) {
        var nodes: Set<NodeID> = []
        for slot in slots {
            guard let node = leaderOf[slot], let id = shard.replicas[slot]?.id else { continue }
            leaders[node]?.changed.insert(id)
            nodes.insert(node)
        }
        for node in nodes.sorted() { ask(node, shard) }
    }

    /// The time for a leader has come.
    func tick(_ leader: NodeID, _ shard: Shard) {
        leaders[leader]?.timer = nil
        ask(leader, shard)
    }

    // MARK: Requests

    /// A fetch waits at the leader until there is something new. Whoever has more to ask for
    /// meanwhile does so in a second one, and the leader answers the first.
    private func ask(_ node: NodeID, _ shard: Shard) {
        guard let leader = leaders[node], leader.writes == 0,
            leader.tickets.isEmpty
                || leader.tickets.count == 1 && leader.sessionEpoch > 0
                    && !(leader.changed.isEmpty && leader.synced.isEmpty)
        else { return }
        guard !leader.followings.isEmpty else { return leaders[node] = nil }
        let now = shard.now.instant
        guard leader.askAt <= now else { return wake(node, at: leader.askAt, shard) }
        guard let address = shard.peerAddress(of: node) else {
            leader.askAt = now + Self.lostDelayMax
            return wake(node, at: now + Self.lostDelayMax, shard)
        }
        let settings = shard.identity.settings
        var request = FetchRequest()
        request.replicaState.replicaId = settings.nodeID.rawValue
        request.replicaState.replicaEpoch = shard.replicas.brokerEpoch
        if settings.replication.selectsByRack { request.rackId = settings.rack ?? "" }
        request.maxWaitMs = Int32(
            clamping: settings.replication.fetchWaitMax.nanosecondsClamped / 1_000_000)
        request.minBytes = Int32(clamping: settings.replication.fetchBytesMin)
        request.maxBytes = Int32(clamping: settings.replication.fetchResponseBytesMax)
        (request.sessionId, request.sessionEpoch) = (leader.sessionID, leader.sessionEpoch)
        let ticket = PeerTicket(shard.newOperation())
        let next = name(leader, in: &request, ticket, now, shard)
        if let next { wake(node, at: next, shard) }
        if !leader.synced.isEmpty { reportSyncs(to: leader, in: &request, shard) }
        let isEmpty = request.topics.isEmpty && request.syncs.isEmpty
        // All are paused, or there is nothing that the fetch under way lacks.
        guard !isEmpty || leader.sessionEpoch > 0 && leader.tickets.isEmpty else { return }
        // A fetch without partitions would only be replaced when their syncs complete.
        if isEmpty, next == nil, leader.forgotten.isEmpty,
            leader.changed.count == leader.followings.count
        {
            return
        }
        forget(leader, in: &request)
        let call = PeerCall(
            ticket, to: address, .replicas, request, api: .fetch, version: Self.version,
            from: settings.nodeID, timeout: settings.replication.fetchWaitMax + .seconds(2))
        guard let call else {
            preconditionFailure("a fetch of this version holds what it is given")
        }
        leader.tickets.append(ticket)
        if leader.sessionEpoch > 0 {
            leader.sessionEpoch = leader.sessionEpoch == .max ? 1 : leader.sessionEpoch + 1
        }
        byTicket[ticket] = node
        shard.effects.append(.call(call))
    }

    private static let version: Int16 = 17

    /// Names in a request what the leader's session has otherwise.
    /// - Returns: when the next paused partition may be named.
    private func name(
        _ leader: Leader, in request: inout FetchRequest, _ ticket: PeerTicket, _ now: Instant,
        _ shard: Shard
    ) -> Instant? {
        let settings = shard.identity.settings.replication
        var next: Instant?
        for id in leader.changed.sorted() {
            guard let following = leader.followings[id] else {
                leader.changed.remove(id)
                continue
            }
            if let until = following.pausedUntil, until > now {
                next = min(next ?? until, until)
                continue
            }
            guard let partition = shard.replicas[following.slot],
                let position = partition.fetchPosition,
                partition.mayFetch(reportsSyncs: leader.countsSyncs)
            else { continue }
            let throttle = shard.throttles.receiving(partition, at: position.offset)
            if let until = throttle?.resumeTime(at: now) {
                next = min(next ?? until, until)
                continue
            }
            leader.changed.remove(id)
            if !leader.forgotten.isEmpty { leader.forgotten.remove(id) }
            (following.asked, following.askedBy, following.pausedUntil) = (position, ticket, nil)
            following.toldStart = partition.savedStartOffset
            following.toldSynced = partition.syncedPosition.offset
            var asked = FetchRequest.Topic.Partition()
            if following.toldSynced < position.offset {
                asked.syncedOffset = following.toldSynced.rawValue
            }
            asked.partition = id.index
            asked.currentLeaderEpoch = position.leaderEpoch.rawValue
            asked.fetchOffset = position.offset.rawValue
            asked.lastFetchedEpoch = position.lastEpoch.rawValue
            asked.logStartOffset = partition.savedStartOffset.rawValue
            asked.partitionMaxBytes = Int32(clamping: settings.fetchBytesMax)
            if request.topics.last?.topicId != id.topic.uuid {
                var topic = FetchRequest.Topic()
                topic.topicId = id.topic.uuid
                request.topics.append(topic)
            }
            request.topics[request.topics.count - 1].partitions.append(asked)
        }
        return next
    }

    /// Adds the syncs that the request's partitions do not tell. Naming such a partition again
    /// would make the leader repeat the records that are on their way.
    private func reportSyncs(to leader: Leader, in request: inout FetchRequest, _ shard: Shard) {
        for id in leader.synced.sorted() {
            guard let following = leader.followings[id],
                let position = shard.replicas[following.slot]?.syncedPosition,
                position.offset > following.toldSynced
            else { continue }
            following.toldSynced = position.offset
            var sync = FetchRequest.Sync()
            sync.topicId = id.topic.uuid
            sync.partition = id.index
            sync.currentLeaderEpoch = position.leaderEpoch.rawValue
            sync.offset = position.offset.rawValue
            sync.lastEpoch = position.lastEpoch.rawValue
            request.syncs.append(sync)
        }
        leader.synced.removeAll(keepingCapacity: true)
    }

    /// Names what the leader's session need not have any more.
    private func forget(_ leader: Leader, in request: inout FetchRequest) {
        guard !leader.forgotten.isEmpty else { return }
        defer { leader.forgotten = [] }
        // A new session has only what is named.
        guard leader.sessionEpoch > 0 else { return }
        for id in leader.forgotten.sorted() {
            if request.forgottenTopicsData.last?.topicId != id.topic.uuid {
                var topic = FetchRequest.ForgottenTopicsData()
                topic.topicId = id.topic.uuid
                request.forgottenTopicsData.append(topic)
            }
            request.forgottenTopicsData[request.forgottenTopicsData.count - 1].partitions
                .append(id.index)
        }
    }

    private func wake(_ node: NodeID, at time: Instant, _ shard: Shard) {
        if let timer = leaders[node]?.timer {
            guard time < timer.at else { return }
            shard.upkeep.timers.cancel(timer.id)
        }
        let id = shard.upkeep.timers.schedule(.replicas(of: node), at: time)
        leaders[node]?.timer = (id, time)
    }

    // MARK: Answers

    /// There will be no answer: the leader is gone, or does not hear us.
    func lost(_ ticket: PeerTicket, _ shard: Shard) {
        guard let (node, leader) = take(ticket) else { return }
        restart(leader)
        if leader.losses == 0 {
            leader.lostAt = shard.now.instant
            for index in 0..<shard.identity.count { shard.post(index, .peerLost) }
        }
        leader.losses += 1
        let delay = min(Self.refusedDelay * (1 << min(leader.losses - 1, 6)), Self.lostDelayMax)
        leader.askAt = shard.now.instant + delay
        ask(node, shard)
    }

    /// - Returns: whose request it was; nil if its answer is of no use any more.
    private func take(_ ticket: PeerTicket) -> (NodeID, Leader)? {
        guard let node = byTicket.removeValue(forKey: ticket), let leader = leaders[node],
            let place = leader.tickets.firstIndex(of: ticket)
        else { return nil }
        leader.tickets.remove(at: place)
        return (node, leader)
    }

    /// The session is gone: the next request names everything, and no answer to an earlier counts.
    private func restart(_ leader: Leader) {
        (leader.sessionID, leader.sessionEpoch, leader.forgotten) = (0, 0, [])
        leader.tickets = []
        leader.synced = []
        leader.countsSyncs = false
        for id in leader.followings.keys { leader.followings[id]?.asked = nil }
        leader.changed = Set(leader.followings.keys)
    }

    /// - Parameter frame: valid until the effects of this step have been carried out.
    func answered(_ ticket: PeerTicket, _ frame: UnsafeRawBufferPointer, _ shard: Shard) {
        guard let (node, leader) = take(ticket) else { return }
        leader.losses = 0
        do throws(CodecError) {
            let response = try PeerCall.read(
                FetchResponse.self, from: frame, api: .fetch, version: Self.version)
            take(response, to: ticket, frame, from: node, leader, shard)
        } catch {
            shard.log.warn(
                "cannot decode a fetch response from the leader", code: "replica.answer",
                ["leader": LogValue(node.rawValue), "cause": .text("\(error)")])
            restart(leader)
            leader.askAt = shard.now.instant + Self.lostDelayMax
        }
        ask(node, shard)
    }

    private func take(
        _ response: FetchResponse, to ticket: PeerTicket, _ frame: UnsafeRawBufferPointer,
        from node: NodeID, _ leader: Leader, _ shard: Shard
    ) {
        guard response.errorCode == 0 else {
            let isSessionGone = [
                ErrorCode.fetchSessionIdNotFound, .invalidFetchSessionEpoch,
                .fetchSessionTopicIdError,
            ].contains(ErrorCode(rawValue: response.errorCode))
            if !isSessionGone { leader.askAt = shard.now.instant + Self.lostDelayMax }
            return restart(leader)
        }
        if response.sessionId == 0 {
            restart(leader)
        } else if leader.sessionEpoch == 0 {
            (leader.sessionID, leader.sessionEpoch) = (response.sessionId, 1)
            leader.countsSyncs = response.countsSyncedOffsets
        }
        for topic in response.responses {
            for partition in topic.partitions {
                let id = TopicPartition(
                    topic: TopicID(topic.topicId), index: partition.partitionIndex)
                guard let following = leader.followings[id], following.askedBy <= ticket else {
                    continue
                }
                take(partition, of: following, frame, from: node, leader, shard)
            }
        }
    }

    private func take(
        _ answer: FetchResponse.Response.Partition, of following: Following,
        _ frame: UnsafeRawBufferPointer, from node: NodeID, _ leader: Leader, _ shard: Shard
    ) {
        guard let asked = following.asked, let partition = shard.replicas[following.slot] else {
            return
        }
        let id = following.id
        leader.changed.insert(id)
        do throws(StorageError) {
            switch ErrorCode(rawValue: answer.errorCode) {
            case .none
            where answer.divergingEpoch.epoch >= 0 || answer.divergingEpoch.endOffset >= 0:
                try shard.replicas.diverged(
                    following.slot, epoch: LeaderEpoch(answer.divergingEpoch.epoch),
                    end: Offset(answer.divergingEpoch.endOffset), answering: asked, now: shard.now)
            case .none:
                try append(answer, to: partition, following.slot, asked, frame, from: node, shard)
            case .offsetOutOfRange where answer.logStartOffset > asked.offset.rawValue:
                try shard.replicas.restart(
                    following.slot, at: Offset(answer.logStartOffset), answering: asked,
                    now: shard.now)
            case .offsetMovedToTieredStorage where !partition.log.discardsRemote:
                guard let tiering = shard.tiering, case .frame(let range)? = answer.records,
                    let start = LocalStart.decode(Array(frame[range]))
                else { return pause(id, of: node, for: Self.lostDelayMax, shard) }
                try shard.replicas.restart(
                    following.slot, at: start, answering: asked, now: shard.now)
                tiering.track(following.slot, shard)
            case .fencedLeaderEpoch, .unknownLeaderEpoch, .notLeaderOrFollower, .unknownTopicId,
                .unknownTopicOrPartition:
                pause(id, of: node, for: Self.refusedDelay, shard)
            default:
                pause(
                    id, of: node, for: shard.identity.settings.replication.fetchBackoff, shard)
            }
        } catch {
            shard.replicas.note(error)
            pause(id, of: node, for: Self.lostDelayMax, shard)
        }
        shard.runReplicasEffects()
    }

    private func append(
        _ answer: FetchResponse.Response.Partition, to partition: Partition,
        _ slot: PartitionSlot, _ asked: FetchPosition, _ frame: UnsafeRawBufferPointer,
        from node: NodeID, _ shard: Shard
    ) throws(StorageError) {
        var records = UnsafeRawBufferPointer(start: nil, count: 0)
        if case .frame(let range)? = answer.records {
            records = UnsafeRawBufferPointer(rebasing: frame[range])
        }
        // Without room for the records, the high watermark and the log start offset still apply.
        guard shard.disk.admitsReplicated(records.count, to: partition, in: shard.topics) else {
            var offsets = answer
            offsets.records = nil
            try append(offsets, to: partition, slot, asked, frame, from: node, shard)
            return pause(partition.id, of: node, for: Self.lostDelayMax, shard)
        }
        let taken = try shard.replicas.append(
            replica: records, to: slot, answering: asked,
            leaderHighWatermark: Offset(answer.highWatermark),
            leaderLogStart: Offset(answer.logStartOffset),
            deletionsKeptFrom: Offset(answer.deletionsKeptFrom), now: shard.now)
        switch taken {
        case .staged(let append, let bytes):
            shard.throttles.receiving(partition, at: asked.offset)?
                .charge(bytes.count, at: shard.now.instant)
            leaders[node]?.writes += 1
            writing[slot] = node
            shard.effects.append(.write(slot, append, bytes))
        case .nothing:
            // The leader's session has it as it is, unless the log was cut at one of its ends, or
            // records came that are of no use: the leader takes them for taken.
            let following = leaders[node]?.followings[partition.id]
            if records.isEmpty, partition.fetchPosition == asked,
                partition.savedStartOffset == following?.toldStart,
                partition.syncedPosition.offset == following?.toldSynced
            {
                leaders[node]?.changed.remove(partition.id)
            }
        case .stale: break
        case .damaged(let reason):
            shard.log.error(
                "received corrupt records from the leader; retrying the fetch",
                code: "replica.damaged",
                [
                    "partition": .text(partition.name), "leader": LogValue(node.rawValue),
                    "cause": .text(reason),
                ])
            pause(partition.id, of: node, for: Self.lostDelayMax, shard)
        }
    }

    /// Leaves a partition alone for a while: the leader's session forgets it, else each fetch would
    /// be answered at once with the same error.
    private func pause(
        _ id: TopicPartition, of node: NodeID, for delay: Duration, _ shard: Shard
    ) {
        leaders[node]?.followings[id]?.pausedUntil = shard.now.instant + delay
        leaders[node]?.followings[id]?.asked = nil
        leaders[node]?.forgotten.insert(id)
        leaders[node]?.changed.insert(id)
    }
}
