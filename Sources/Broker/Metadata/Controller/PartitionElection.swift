internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol

/// What is to become of one partition's ISR.
struct ISRChange {
    var isr: [NodeID]
    /// A broker that came back without what it had not synced: neither in sync nor eligible.
    var lost = NodeID.none
    /// It came back with another disk: it has nothing at all.
    var isEmptied = false
    /// The leader may be the same, but its epoch is another.
    var endsTerm = false
    /// Takes the first replica if it may lead.
    var prefersFirst = false
    /// The new replicas, if a reassignment starts, is replaced or is cancelled.
    var replicas: ReplicaSet?
    /// The leader reports that it has recovered from an unclean election by a Kafka controller.
    var isRecovered = false
    /// A leader whose disk is full gives way to a replica that has space.
    var replacesFullLeader = false
    /// The leader gives way to any other in-sync replica.
    var replacesLeader = false
}

/// The rules by which a partition changes: who is in sync, who is eligible, who leads (KIP-966).
struct PartitionElection {
    /// What a topic's settings say.
    struct Rules {
        /// `min.insync.replicas`
        var minInSync: Int
        /// `unclean.leader.election.enable`
        var allowsUnclean: Bool
        /// An operator gives up what only others may have, and takes even an empty log.
        var takesEmpty = false
        /// The last member stays in the ISR, as in Kafka without eligible leader replicas.
        var keepsLastInSync = false
    }

    private(set) var partition: PartitionImage
    /// Whoever leads now may lack something that was committed.
    private(set) var isUnclean = false
    /// Nobody surely has all that was committed: who leads depends on whose log is the longest.
    private(set) var isContested = false
    /// Where the replicas' logs end, as far as they were asked.
    private let logEnds: [NodeID: LogEnd]?
    /// Brokers that may lead: neither fenced nor shutting down.
    private let active: Set<NodeID>
    /// Brokers whose disk is full, which are elected last.
    private let full: Set<NodeID>
    private let minInSync: Int
    private let takesAny: Bool
    private let takesEmpty: Bool
    private let keepsLastInSync: Bool
    private let mutations: ControllerMutations

    init(
        _ partition: PartitionImage, active: Set<NodeID>, full: Set<NodeID>, rules: Rules,
        logEnds: [NodeID: LogEnd]?, mutations: ControllerMutations
    ) {
        (self.partition, self.active, self.mutations) = (partition, active, mutations)
        self.full = full
        (self.logEnds, takesEmpty) = (logEnds, rules.takesEmpty)
        (minInSync, keepsLastInSync) = (rules.minInSync, rules.keepsLastInSync)
        takesAny = rules.allowsUnclean || mutations.contains(.electAnybody)
    }

    /// Applies a new ISR, completes the reassignment if possible, and elects a leader.
    ///
    /// - Returns: what changed, without the partition's name; nil if nothing did.
    mutating func change(_ change: ISRChange) -> PartitionChangeRecord? {
        let before = partition
        partition.isr = change.isr.isEmpty && keepsLastInSync ? lastInSync(change) : change.isr
        if change.isRecovered { partition.leaderRecoveryState = 0 }
        if let replicas = change.replicas { assign(replicas) }
        completeReassignment()
        settle(change, since: before)
        // Electing a replica from outside the ISR may complete the reassignment too.
        let elected = partition
        if completeReassignment() { settle(ISRChange(isr: partition.isr), since: elected) }
        // A record that names the leader begins a new epoch, even if the leader is the same. The
        // new epoch fences a removed replica.
        let isNamed =
            partition.leader != before.leader || change.endsTerm
            || !before.replicas.allSatisfy(partition.replicas.contains)
        return record(since: before, isNamed: isNamed)
    }

    /// The member that remains when all leave the ISR. An emptied replica does not, because its
    /// election would empty the others.
    private func lastInSync(_ change: ISRChange) -> [NodeID] {
        let isr = partition.isr
        let complete = (isr.filter { $0 == partition.leader } + isr).filter { $0 != change.lost }
        if let first = complete.first { return [first] }
        return change.isEmptied && partition.replicas.count > 1 ? [] : isr
    }

    private var hasEnoughInSync: Bool { partition.hasEnoughInSync(minInSync: minInSync) }

    private mutating func assign(_ new: ReplicaSet) {
        partition.replicas = new.replicas
        (partition.addingReplicas, partition.removingReplicas) = (new.adding, new.removing)
        partition.isr = new.replicas.filter(partition.isr.contains)
    }

    /// Returns whether a reassignment completed.
    @discardableResult
    private mutating func completeReassignment() -> Bool {
        guard partition.canCompleteReassignment else { return false }
        assign(ReplicaSet(replicas: partition.targetReplicas))
        return true
    }

    /// Derives the eligible replicas and the leader from the current replicas and ISR.
    private mutating func settle(_ change: ISRChange, since before: PartitionImage) {
        let candidates = before.eligibleLeaders + before.isr
        let isr = partition.isr
        if hasEnoughInSync, !mutations.contains(.keepEligible) {
            partition.eligibleLeaders = []
        } else {
            partition.eligibleLeaders = partition.replicas.filter {
                candidates.contains($0) && !isr.contains($0) && $0 != change.lost
            }
        }
        // To elect it would empty the others. The only replica has nobody to empty.
        let emptied = change.isEmptied && partition.replicas.count > 1 ? change.lost : .none
        let lost = candidates.contains(change.lost) ? change.lost : .none
        // Nothing was committed since the ISR became too small: whoever was a candidate then has
        // everything, but for what a power cut took. Who led last is the first of them.
        var known: [NodeID] = []
        for node in [before.leader] + partition.lastKnownEligibleLeaders + [lost]
        where node != emptied && partition.replicas.contains(node) && !known.contains(node) {
            known.append(node)
        }
        // The last who surely had everything lost its disk: an operator may give up what was there.
        let isGone =
            candidates.contains(emptied) && isr.isEmpty && partition.eligibleLeaders.isEmpty
        partition.lastKnownEligibleLeaders = isGone ? [] : known
        let next = elect(after: change)
        if hasEnoughInSync || isUnclean {
            partition.lastKnownEligibleLeaders = []
        } else if next != .none {
            partition.lastKnownEligibleLeaders.removeAll {
                partition.isr.contains($0) || partition.eligibleLeaders.contains($0)
            }
        }
        partition.leader = next
        precondition(next == .none || partition.isr.contains(next), "the leader must be in the ISR")
    }

    private func record(since before: PartitionImage, isNamed: Bool) -> PartitionChangeRecord? {
        var record = PartitionChangeRecord()
        if isNamed { record.leader = partition.leader.rawValue }
        if partition.replicas != before.replicas {
            record.replicas = partition.replicas.map(\.rawValue)
        }
        if partition.addingReplicas != before.addingReplicas {
            record.addingReplicas = partition.addingReplicas.map(\.rawValue)
        }
        if partition.removingReplicas != before.removingReplicas {
            record.removingReplicas = partition.removingReplicas.map(\.rawValue)
        }
        if !Self.isSame(partition.isr, before.isr) { record.isr = partition.isr.map(\.rawValue) }
        if !Self.isSame(partition.eligibleLeaders, before.eligibleLeaders) {
            record.eligibleLeaderReplicas = partition.eligibleLeaders.map(\.rawValue)
        }
        if partition.lastKnownEligibleLeaders != before.lastKnownEligibleLeaders {
            record.lastKnownElr = partition.lastKnownEligibleLeaders.map(\.rawValue)
        }
        if partition.leaderRecoveryState != before.leaderRecoveryState {
            record.leaderRecoveryState = partition.leaderRecoveryState
        }
        return record == PartitionChangeRecord() ? nil : record
    }

    /// Whether the same brokers are named, in whatever order.
    private static func isSame(_ a: [NodeID], _ b: [NodeID]) -> Bool {
        a.count == b.count && a.allSatisfy(b.contains)
    }

    private func mayLead(_ node: NodeID) -> Bool {
        let isCandidate =
            partition.isr.isEmpty
            ? partition.eligibleLeaders.contains(node) : partition.isr.contains(node)
        return isCandidate && active.contains(node)
    }

    private mutating func elect(after change: ISRChange) -> NodeID {
        let best =
            partition.replicas.first { mayLead($0) && !full.contains($0) }
            ?? partition.replicas.first(where: mayLead)
        if change.prefersFirst, let best, best == partition.replicas.first { return take(best) }

        let leader = partition.leader
        if change.replacesLeader {
            let others = partition.replicas.filter { $0 != leader && mayLead($0) }
            if let other = others.first(where: { !full.contains($0) }) ?? others.first {
                return take(other)
            }
        }
        let isReplaced = change.replacesFullLeader && full.contains(leader)
        if leader != .none, mayLead(leader), !isReplaced { return take(leader) }
        if let best { return take(best) }

        // Who is in sync or eligible has everything, and is waited for.
        let isLost = partition.isr.isEmpty && partition.eligibleLeaders.isEmpty
        guard isLost || takesAny else { return .none }
        let awaited = partition.lastKnownEligibleLeaders
        let present = partition.replicas.filter(active.contains)
        let isComplete = !awaited.isEmpty && awaited.allSatisfy(present.contains)
        guard takesAny ? !present.isEmpty : isComplete else { return .none }
        guard let next = longest(of: present, awaited: awaited) else { return .none }
        isUnclean = true
        (partition.isr, partition.eligibleLeaders) = ([next], [])
        return next
    }

    /// Who has most. Who leads next cuts the others' logs to its own.
    private mutating func longest(of present: [NodeID], awaited: [NodeID]) -> NodeID? {
        // Of equal logs that of whoever led last is taken.
        let present = awaited.filter(present.contains) + present.filter { !awaited.contains($0) }
        if partition.replicas.count == 1 || mutations.contains(.electAnybody) {
            return present.first
        }
        guard let logEnds else {
            isContested = true
            return nil
        }
        guard takesAny || awaited.allSatisfy({ logEnds[$0] != nil }) else { return nil }
        var best: (node: NodeID, end: LogEnd)?
        for node in present {
            guard let end = logEnds[node] else { continue }
            if best.map({ $0.end < end }) ?? true { best = (node, end) }
        }
        guard let best else { return nil }
        // An empty disk would empty those who are not here.
        let isKnown = partition.replicas.allSatisfy { logEnds[$0] != nil }
        return best.end.epoch == .none && !isKnown && !takesEmpty ? nil : best.node
    }

    /// One that was eligible leads alone; the others stay eligible.
    private mutating func take(_ node: NodeID) -> NodeID {
        if partition.isr.isEmpty {
            partition.isr = [node]
            partition.eligibleLeaders.removeAll { $0 == node }
            if hasEnoughInSync { partition.eligibleLeaders = [] }
        }
        return node
    }
}
