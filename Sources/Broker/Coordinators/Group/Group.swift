internal import MillraceBase
internal import MillraceProtocol

/// Where a classic group stands.
enum GroupState: String {
    case empty = "Empty"
    /// Members are joining.
    case preparingRebalance = "PreparingRebalance"
    /// The leader's assignment is awaited.
    case completingRebalance = "CompletingRebalance"
    case stable = "Stable"
}

/// One member of a classic group.
struct Member {
    struct GroupProtocol: Equatable {
        var name: String
        var metadata: [UInt8]
    }

    var id: String
    /// `group.instance.id` of a static member (KIP-345).
    var instanceID: String?
    var client: GroupClient
    var rebalanceTimeoutMs: Int32
    var sessionTimeoutMs: Int32
    var protocols: [GroupProtocol]
    var assignment: [UInt8] = []
    /// A JoinGroup that waits for the join phase's end.
    var awaitingJoin: RequestToken?
    /// A SyncGroup that waits for the leader's assignment.
    var awaitingSync: RequestToken?
    var session: TimerID?
    /// Whether it has not been part of a generation yet: it may be slow to come back (KIP-394).
    var isNew = true
    /// Whether its connection was closed, and it was not heard of since.
    var isDisconnected = false
    /// Its epoch in the consumer group that this group replaced, until the next generation.
    var epochBeforeDowngrade: Int32?

    /// The metadata that it sent for a protocol.
    func metadata(of name: String) -> [UInt8] {
        protocols.first { $0.name == name }?.metadata ?? []
    }

    func matches(_ others: [GroupProtocol]) -> Bool { protocols == others }
}

/// The delay of a rebalance from the empty state.
struct InitialDelay: Equatable {
    /// How much it may be extended, in all.
    var left: Duration
    /// Somebody joined since it was last extended.
    var hasNewMember = false
}

/// A classic group: its members and where the rebalance stands. Offsets are kept beside it.
struct ClassicGroup {
    let id: String
    var state = GroupState.empty
    var generation: Int32 = 0
    var protocolType: String?
    var protocolName: String?
    var leader: String?
    var members: NameMap<Member> = [:]
    /// Member ids in the order of joining: votes and lists go by it, not by hash order.
    var order: [String] = []
    /// Instance id → member id.
    var statics: NameMap<String> = [:]
    /// Ids that were given out and have not come back to join.
    var pending: NameMap<TimerID> = [:]
    /// Members that have not sent SyncGroup in this generation.
    var pendingSync: Set<ExactName> = []
    /// Set while a rebalance from the empty state waits for members to come
    /// (`group.initial.rebalance.delay.ms`).
    var initialDelay: InitialDelay?
    var joinTimer: TimerID?
    var syncTimer: TimerID?
    /// The leader's assignment, while its record is not committed.
    var appendedAssignment: NameMap<[UInt8]> = [:]
    var stateTimestamp: Timestamp

    init(id: String, now: Timestamp) {
        self.id = id
        stateTimestamp = now
    }

    /// Members in the order of joining.
    var joined: [Member] { order.compactMap { members[$0] } }

    /// Whether a member may use this generation. After a downgrade, a member that was behind the
    /// group epoch can still commit its offsets before it rejoins.
    func accepts(generation: Int32, of member: String) -> Bool {
        generation == self.generation || generation == members[member]?.epochBeforeDowngrade
    }

    func isLeader(_ member: String) -> Bool { member.isSameID(as: leader) }

    mutating func add(_ member: Member) {
        precondition(
            member.instanceID.map { statics[$0] == nil } ?? true,
            "group instance ids must be unique")
        if members.updateValue(member, forKey: member.id) == nil { order.append(member.id) }
        if let instance = member.instanceID { statics[instance] = member.id }
        if leader == nil { leader = member.id }
    }

    @discardableResult
    mutating func remove(_ id: String) -> Member? {
        guard let member = members.removeValue(forKey: id) else { return nil }
        order.removeAll { $0.isSameID(as: id) }
        pendingSync.remove(ExactName(id))
        if let instance = member.instanceID, id.isSameID(as: statics[instance]) {
            statics[instance] = nil
        }
        // The next leader is one that has joined, if there is one.
        if isLeader(id) {
            leader = joined.first { $0.awaitingJoin != nil }?.id ?? order.first
        }
        return member
    }

    /// A static member comes back under a new id, in the old one's place.
    mutating func replace(_ old: String, with id: String) {
        guard var member = members.removeValue(forKey: old),
            let place = order.firstIndex(where: old.hasSameBytes)
        else { return }
        member.id = id
        members[id] = member
        order[place] = id
        if let instance = member.instanceID { statics[instance] = id }
        if isLeader(old) { leader = id }
        if pendingSync.remove(ExactName(old)) != nil { pendingSync.insert(ExactName(id)) }
    }

    /// The JoinGroup that a member waits with, which is to be answered now.
    mutating func takeJoin(of member: String) -> RequestToken? {
        defer { members[member]?.awaitingJoin = nil }
        return members[member]?.awaitingJoin
    }

    /// The SyncGroup that a member waits with, which is to be answered now.
    mutating func takeSync(of member: String) -> RequestToken? {
        defer { members[member]?.awaitingSync = nil }
        return members[member]?.awaitingSync
    }

    /// Whether all members are in the join phase and nobody who got an id is awaited.
    var haveAllJoined: Bool {
        pending.isEmpty && members.values.allSatisfy { $0.awaitingJoin != nil }
    }

    /// Protocols that every member knows.
    private var candidates: Set<String> {
        var common: Set<String>?
        for member in members.values {
            let names = Set(member.protocols.map(\.name))
            common = common.map { $0.intersection(names) } ?? names
        }
        return common ?? []
    }

    /// Whether a member with these protocols fits in.
    func supports(type: String, _ protocols: [Member.GroupProtocol]) -> Bool {
        guard state != .empty else { return !type.isEmpty && !protocols.isEmpty }
        // Its last member may have left while it waits for others: then nobody is in the way.
        let common = members.isEmpty ? Set(protocols.map(\.name)) : candidates
        return protocolType == type && protocols.contains { common.contains($0.name) }
    }

    /// The protocol with the most votes: each member votes for the first of its own that all know.
    func votedProtocol() -> String? {
        let common = candidates
        var votes: [(name: String, count: Int)] = []
        for member in joined {
            guard let vote = member.protocols.first(where: { common.contains($0.name) }) else {
                continue
            }
            if let index = votes.firstIndex(where: { $0.name == vote.name }) {
                votes[index].count += 1
            } else {
                votes.append((vote.name, 1))
            }
        }
        guard let most = votes.map(\.count).max() else { return nil }
        return votes.first { $0.count == most }?.name
    }

    /// The longest time that a member may take to join again.
    var rebalanceTimeoutMs: Int32 { members.values.map(\.rebalanceTimeoutMs).max() ?? 0 }

    /// The topics that consumers of the group subscribe to; nil where a subscription cannot be
    /// read: they might subscribe to any.
    func subscribedTopics() -> Set<String>? {
        guard protocolType == "consumer", !members.isEmpty else { return [] }
        guard let name = protocolName else { return nil }
        var all: Set<String> = []
        for member in members.values {
            guard let topics = Self.topics(of: member.metadata(of: name)) else { return nil }
            all.formUnion(topics)
        }
        return all
    }

    /// The topics of an embedded consumer subscription: `int16 version`, then the message.
    private static func topics(of metadata: [UInt8]) -> [String]? {
        let decoded: ConsumerProtocolSubscription? = EmbeddedProtocol.decode(metadata)?.body
        return decoded?.topics
    }

    mutating func move(to state: GroupState, at now: Timestamp) {
        self.state = state
        stateTimestamp = now
    }
}
