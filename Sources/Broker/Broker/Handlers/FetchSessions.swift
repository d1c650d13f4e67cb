internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

/// One client's fetch session (KIP-227): its partitions, so that a request names only changes.
///
/// A follower has thousands of partitions and fetches after each batch. So of its partitions only
/// those are read that are *due*: they may have something new. The others tell when they have.
final class FetchSession {
    /// The session's state of one partition. Fetches refer to it, so they need no lookup by key.
    final class Entry {
        /// The partition as it was last requested. Its `entry` is nil, which avoids a cycle.
        fileprivate var requested: FetchTarget
        /// The offsets of the last response; nil before the first one and after an error.
        private(set) var told: (highWatermark: Int64, logStartOffset: Int64)?
        /// Whether the partition has left the session.
        fileprivate(set) var isRemoved = false
        /// In a follower's session: whether the next fetch reads the partition.
        fileprivate var isDue = false

        fileprivate init(_ requested: FetchTarget) { self.requested = requested }

        fileprivate var target: FetchTarget {
            var target = requested
            target.entry = self
            return target
        }

        /// Records an outcome as sent. An error is repeated until it ends, as in Kafka.
        func recordSent(_ outcome: FetchOutcome) {
            guard outcome.errorCode == 0 else { return told = nil }
            told = (outcome.highWatermark, outcome.logStartOffset)
            requested.wasFound = true
        }
    }

    let id: Int32
    let usesTopicIDs: Bool
    let isFollowers: Bool
    /// The principal that created the session.
    let owner: Principal
    /// The epoch that the next request must have.
    var epoch: Int32 = 1
    /// In the order in which they are read; those that gave data go to the end.
    private var order: [Entry] = []
    private var entries: [FetchTargetKey: Entry] = [:]
    var lastUsed: Instant
    /// The follower's fetch that is under way.
    var operation: UInt64?
    private var due: [Entry] = []
    private var sweep: Sweep
    private var sweepAt: Instant

    /// So often all partitions are due: of a log's start, which may move, nobody tells.
    private static let allDueInterval = Duration.seconds(10)

    init(id: Int32, usesTopicIDs: Bool, isFollowers: Bool, owner: Principal, now: Instant) {
        self.owner = owner
        (self.id, self.usesTopicIDs, self.isFollowers) = (id, usesTopicIDs, isFollowers)
        sweep = Sweep(period: Self.allDueInterval, now: now)
        (lastUsed, sweepAt) = (now, now)
    }

    var isEmpty: Bool { order.isEmpty }

    /// All partitions, in the order in which they are read.
    var targets: [FetchTarget] { order.map(\.target) }

    func put(_ target: FetchTarget) {
        let entry: Entry
        if let known = entries[target.key] {
            let wasFound = known.requested.wasFound
            known.requested = target
            known.requested.wasFound = wasFound
            entry = known
        } else {
            entry = Entry(target)
            entries[target.key] = entry
            order.append(entry)
        }
        if isFollowers { markDue(entry) }
    }

    /// Stores a follower's reported sync, so that a later read of the partition does not undo it.
    fileprivate func note(_ sync: FetchRequest.Sync) {
        let key = FetchTargetKey(
            topicName: "", topicID: TopicID(sync.topicId), partition: sync.partition)
        guard let entry = entries[key], entry.requested.synced >= 0,
            entry.requested.currentLeaderEpoch == sync.currentLeaderEpoch
        else { return }
        entry.requested.synced = sync.offset
    }

    func markDue(_ key: FetchTargetKey) { markDue(entries[key]) }

    func markDue(_ entry: Entry?) {
        guard let entry, !entry.isDue, !entry.isRemoved else { return }
        entry.isDue = true
        due.append(entry)
    }

    /// Replaces `targets` with the partitions that are due, and clears their due flags.
    func takeDue(at now: Instant, into targets: inout [FetchTarget]) {
        if now >= sweepAt {
            for slot in sweep.step(slotCount: order.count, now: now).slots { markDue(order[slot]) }
            sweepAt = sweep.nextStep(slotCount: order.count, after: now)
        }
        targets.removeAll(keepingCapacity: true)
        for entry in due where !entry.isRemoved {
            entry.isDue = false
            targets.append(entry.target)
        }
        due.removeAll(keepingCapacity: true)
    }

    func remove(_ keys: [FetchTargetKey]) {
        guard !keys.isEmpty else { return }
        for key in keys { entries.removeValue(forKey: key)?.isRemoved = true }
        order.removeAll(where: \.isRemoved)
    }

    /// Those that gave data are read after the others next time.
    func moveToEnd(_ served: [Entry]) {
        guard !served.isEmpty, order.count > 1 else { return }
        let moved = Set(served.lazy.map(ObjectIdentifier.init))
        order.removeAll { moved.contains(ObjectIdentifier($0)) }
        for entry in served where !entry.isRemoved { order.append(entry) }
    }
}

/// The sessions of a shard's clients: at most a number of them. At the limit the one that was not
/// used longest gives way if that is two minutes ago; else a new client gets none, and sends whole
/// requests. Each follower has one for its connection, beyond that number.
struct FetchSessions {
    private let max: Int
    private let shard: Int
    private let shards: Int
    private var counter: Int32 = 0
    private var byID: [Int32: FetchSession] = [:]
    private var followers: [ConnectionKey: Int32] = [:]
    /// No session can be evicted until then. Consumers without a session request one with every
    /// fetch, and would otherwise scan the full cache each time.
    private var earliestEviction: Instant?

    /// Kafka's time before a session may be evicted.
    private static let evictionAge = Duration.seconds(120)

    init(max: Int, shard: Int, shards: Int) {
        (self.max, self.shard, self.shards) = (max, shard, shards)
    }

    var count: Int { byID.count }

    subscript(id: Int32) -> FetchSession? {
        get { byID[id] }
        set { byID[id] = newValue }
    }

    /// The session that a request names. Ids are predictable, so only its owner finds a session.
    subscript(id: Int32, of context: RequestContext) -> FetchSession? {
        guard id != 0, let session = byID[id], session.owner == context.caller.principal else {
            return nil
        }
        return session
    }

    /// A new session, or nil if there are too many.
    /// - Parameter follower: the connection, if it is a follower's.
    mutating func make(
        _ targets: [FetchTarget], usesTopicIDs: Bool, follower: ConnectionKey?,
        owner: ConnectionInfo, now: Instant
    ) -> FetchSession? {
        if let follower {
            end(of: follower)
        } else if byID.count - followers.count >= max, !evict(now) {
            return nil
        }
        repeat {
            counter = counter == Int32.max / Int32(shards) - 1 ? 1 : counter + 1
        } while byID[id(counter)] != nil
        let session = FetchSession(
            id: id(counter), usesTopicIDs: usesTopicIDs, isFollowers: follower != nil,
            owner: owner.caller.principal, now: now)
        for target in targets { session.put(target) }
        byID[session.id] = session
        if let follower { followers[follower] = session.id }
        return session
    }

    func of(_ follower: ConnectionKey) -> FetchSession? { followers[follower].flatMap { byID[$0] } }

    /// A follower's connection is closed, or begins anew.
    mutating func end(of follower: ConnectionKey) {
        if let id = followers.removeValue(forKey: follower) { byID[id] = nil }
    }

    /// Ids of different shards differ, so that one that comes to the wrong shard is not found.
    private func id(_ counter: Int32) -> Int32 { counter * Int32(shards) + Int32(shard) }

    private mutating func evict(_ now: Instant) -> Bool {
        if let earliestEviction, now <= earliestEviction { return false }
        let consumers = byID.values.lazy.filter { !$0.isFollowers }
        guard let oldest = consumers.min(by: { ($0.lastUsed, $0.id) < ($1.lastUsed, $1.id) })
        else { return false }
        earliestEviction = oldest.lastUsed + Self.evictionAge
        guard now - oldest.lastUsed > Self.evictionAge else { return false }
        byID[oldest.id] = nil
        return true
    }
}

extension FetchSessions {
    /// Applies an incremental request to its session.
    mutating func update(
        _ request: FetchRequest, _ wanted: [FetchTarget], _ context: RequestContext
    ) -> Result<FetchSession, ErrorCode> {
        guard let session = self[request.sessionId, of: context] else {
            return .failure(.fetchSessionIdNotFound)
        }
        guard session.epoch == request.sessionEpoch else {
            return .failure(.invalidFetchSessionEpoch)
        }
        guard session.usesTopicIDs == (context.version >= 13) else {
            return .failure(.fetchSessionTopicIdError)
        }
        session.epoch = session.epoch == .max ? 1 : session.epoch + 1
        session.lastUsed = context.now.instant
        for target in wanted { session.put(target) }
        for sync in request.syncs { session.note(sync) }
        var forgotten: [FetchTargetKey] = []
        for topic in request.forgottenTopicsData {
            for partition in topic.partitions {
                forgotten.append(
                    FetchTargetKey(
                        topicName: topic.topic, topicID: TopicID(topic.topicId),
                        partition: partition))
            }
        }
        session.remove(forgotten)
        if session.isEmpty { self[session.id] = nil }
        return .success(session)
    }
}

extension FetchTarget {
    /// Partitions in the order in which they were named first; of one that was named twice the last
    /// words hold, as Kafka's map has it.
    static func all(in request: FetchRequest) -> [FetchTarget] {
        var targets: [FetchTarget] = []
        var places: [FetchTargetKey: Int] = [:]
        let count = request.topics.reduce(0) { $0 + $1.partitions.count }
        let mayRepeat = count > 1
        targets.reserveCapacity(count)
        if mayRepeat { places.reserveCapacity(count) }
        for topic in request.topics {
            for partition in topic.partitions {
                let target = FetchTarget(
                    topicName: topic.topic, topicID: TopicID(topic.topicId),
                    partition: partition.partition, offset: partition.fetchOffset,
                    bytesMax: partition.partitionMaxBytes,
                    currentLeaderEpoch: partition.currentLeaderEpoch,
                    lastFetchedEpoch: partition.lastFetchedEpoch,
                    logStart: partition.logStartOffset, synced: partition.syncedOffset)
                if mayRepeat, let place = places.updateValue(targets.count, forKey: target.key) {
                    (places[target.key], targets[place]) = (place, target)
                } else {
                    targets.append(target)
                }
            }
        }
        return targets
    }
}
