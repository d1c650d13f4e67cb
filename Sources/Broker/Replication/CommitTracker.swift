package import MillraceBase

/// A replica that is to be in sync, in the life that its fetches came from (KIP-903).
package struct ISRMember: Hashable, Sendable {
    package var node: NodeID
    package var brokerEpoch: Int64

    package init(node: NodeID, brokerEpoch: Int64) {
        (self.node, self.brokerEpoch) = (node, brokerEpoch)
    }
}

/// Asks the controller for another ISR: granted only if `partitionEpoch` is still current.
package struct ISRProposal: Hashable, Sendable {
    /// The leader's own replica is among them.
    package var members: [ISRMember]
    package var partitionEpoch: Int32

    package init(members: [ISRMember], partitionEpoch: Int32) {
        (self.members, self.partitionEpoch) = (members, partitionEpoch)
    }
}

/// Decides how far a partition is committed, and who is in sync. One per leader term; owned by one
/// shard. Offsets are exclusive log ends. Followers copy all that the leader has written, while
/// each copy counts only as far as it is synced, so that all replicas sync in parallel.
///
/// Rules: KIP-101 and KIP-207 (a new leader exposes only what it has proved), KIP-497 (who joins
/// holds the mark), KIP-841 and KIP-903 (who may join, in which life), KIP-966 (the minimum).
package struct CommitTracker {
    package enum Event {
        case appended(end: Offset)
        /// A fetch of this leader epoch whose log does not part from ours. `end` is the end of the
        /// follower's records that wait for no sync.
        case fetched(by: NodeID, brokerEpoch: Int64, end: Offset)
        /// The follower of that fetch has written more than it has synced.
        case written(by: NodeID, end: Offset)
        /// By the metadata log, which alone settles a question. No answer does: silence and "not
        /// current" leave open whether it was granted before, and after a refusal another copy of
        /// it may be granted.
        case isrChanged(to: [NodeID], partitionEpoch: Int32)
        /// The exception: a Kafka controller reports a refusal only in its response.
        case declined(ISRProposal)
        /// Which life of a broker may be in an ISR; nil while it is fenced or shutting down.
        case brokerChanged(NodeID, brokerEpoch: Int64?)
        /// A reassignment within the term. `isrChanged` follows, as it has another partition epoch.
        case replicasChanged([NodeID])
        case minimumChanged(Int)
        case tick
    }

    package enum Effect: Equatable {
        case advanceHighWatermark(to: Offset)  // completes acks=all, wakes fetches
        case proposeISR(ISRProposal)  // the ISR changes only by the controller's answer
    }

    /// Times and sizes that a term does not change.
    package struct Limits: Sendable {
        /// `replica.lag.time.max.ms`
        package var lagMax: Duration
        /// After so long without an answer the same question is sent again.
        package var repeatAfter: Duration
        /// A follower that was refused asks again after this.
        package var refusedBackOff = Duration.milliseconds(20)
        package var mutations: Mutations

        package init(lagMax: Duration, repeatAfter: Duration, mutations: Mutations = Mutations()) {
            (self.lagMax, self.repeatAfter) = (lagMax, repeatAfter)
            self.mutations = mutations
        }
    }

    private struct Follower {
        let node: NodeID
        /// The life that its fetches came from; −1 before its first in this term.
        var brokerEpoch: Int64 = -1
        /// Unknown until its first fetch in this term.
        var end: Offset = .none
        var fetchedAt: Instant
        /// Our end at `fetchedAt`. Both stay until it has reached that end.
        var logEndThen: Offset = .none
        /// When it last had all that we had.
        var caughtUpAt: Instant
        var isInSync: Bool
        /// The open question would have it in the ISR.
        var isProposed = false
        /// The life that may join, as the metadata has it.
        var eligibleEpoch: Int64?
        /// Until then the high watermark waits for its sync, after which it can join.
        var holdsUntil: Instant?
        /// After a hold has expired, there is no other until then.
        var nextHoldAt = Instant.zero
    }

    private static let holdTime = Duration.seconds(1)

    /// One at a time. It may have been granted without our knowing.
    private struct Question {
        var proposal: ISRProposal
        var askedAt: Instant
    }

    private let own: ISRMember
    private let limits: Limits
    package let termStart: Offset
    package private(set) var logEnd: Offset
    /// The end of the leader's records that do not wait for a sync.
    private var storedEnd: Offset
    package private(set) var highWatermark: Offset
    package private(set) var partitionEpoch: Int32
    private var inSyncMin: Int
    private var followers: [Follower]
    private var question: Question?
    /// Brokers whose disk is full or slow. They join the ISR only while its members are too few.
    package var fullBrokers: Set<NodeID> = []

    /// - Parameters:
    ///   - termStart: where this term's epoch begins: beyond `end` while appends of an earlier term
    ///     are in flight.
    ///   - highWatermark: what this replica knew as a follower. Never its own end: the tail may be
    ///     on no other replica, and what a consumer has read must survive the next election.
    package init(
        own: ISRMember, end: Offset, storedEnd: Offset? = nil, termStart: Offset,
        highWatermark: Offset, replicas: [NodeID], isr: [NodeID],
        partitionEpoch: Int32, inSyncMin: Int, limits: Limits, at now: Instant
    ) {
        precondition(highWatermark <= end, "a replica cannot know more committed than it has")
        precondition(isr.contains(own.node), "a leader is in sync with itself")
        (self.own, self.limits, self.inSyncMin) = (own, limits, inSyncMin)
        (self.termStart, logEnd, self.highWatermark) = (termStart, end, highWatermark)
        (self.storedEnd, self.partitionEpoch) = (storedEnd ?? end, partitionEpoch)
        followers = replicas.filter { $0 != own.node }.map {
            Follower(node: $0, fetchedAt: now, caughtUpAt: now, isInSync: isr.contains($0))
        }
    }

    /// Replicas that surely are in sync, the leader included.
    package var inSyncCount: Int {
        followers.reduce(1) { $0 + ($1.isInSync ? 1 : 0) }
    }

    /// Whether acks=all may be asked for now.
    package var hasEnough: Bool { inSyncCount >= inSyncMin }

    /// Until then `highWatermark` may be less than what the last leader told: ListOffsets waits
    /// (KIP-207).
    package var isProved: Bool { highWatermark >= termStart }

    /// How many records each follower lacks. Of one that was not heard in this term it is not known
    /// what it had before: only what came since is counted.
    func forEachFollower(_ body: (NodeID, _ lag: Int64) -> Void) {
        for follower in followers {
            let end = follower.end == .none ? min(termStart, logEnd) : follower.end
            body(follower.node, logEnd.rawValue - end.rawValue)
        }
    }

    /// Whoever may lead next, as far as a leader can know: those in sync, also those that may be by
    /// now without our knowing.
    var heirs: [NodeID] {
        followers.filter { $0.isInSync || $0.isProposed }.map(\.node)
    }

    /// The life of each follower whose fetches count; −1 before its first in this term.
    func forEachLife(_ body: (NodeID, _ brokerEpoch: Int64) -> Void) {
        for follower in followers { body(follower.node, follower.brokerEpoch) }
    }

    package mutating func step(_ event: Event, at now: Instant, into effects: inout [Effect]) {
        switch event {
        case .appended(let end):
            guard let mark = appended(end: end, storedEnd: end) else { return }
            effects.append(.advanceHighWatermark(to: mark))
            return
        case .fetched(let node, let brokerEpoch, let end):
            fetched(by: node, brokerEpoch: brokerEpoch, end: end, at: now, into: &effects)
        case .written(let node, let end): awaitSync(of: node, upTo: end, at: now)
        case .isrChanged(let isr, let epoch):
            guard epoch > partitionEpoch else { return }  // old news, or the same twice
            partitionEpoch = epoch
            settle { isr.contains($0) }
        case .declined(let proposal):
            guard question?.proposal == proposal else { return }
            let inSync = followers.filter(\.isInSync).map(\.node)
            settle { inSync.contains($0) }
        case .brokerChanged(let node, let epoch): note(node, brokerEpoch: epoch)
        case .replicasChanged(let replicas): change(replicas, at: now)
        case .minimumChanged(let count): inSyncMin = count
        case .tick:
            noteLevel(at: now)
            endHolds(at: now)
            askAgain(at: now, into: &effects)
            removeLate(at: now, into: &effects)
            admitLevel(at: now, into: &effects)
        }
        if let mark = advanced() { effects.append(.advanceHighWatermark(to: mark)) }
    }

    /// The leader's own log grew: the step of the hot path.
    /// - Returns: the high watermark if it moved.
    package mutating func appended(end: Offset, storedEnd: Offset) -> Offset? {
        precondition(end > logEnd, "an append moves the log end forward")
        logEnd = end
        return stored(upTo: storedEnd)
    }

    /// The leader's records before `end` no longer wait for a sync.
    /// - Returns: the high watermark if it moved.
    package mutating func stored(upTo end: Offset) -> Offset? {
        storedEnd = max(storedEnd, end)
        return advanced()
    }

    /// Under steady load, the syncs of a follower outside the ISR may never reach the high
    /// watermark, unless that waits for one of them.
    private mutating func awaitSync(of node: NodeID, upTo end: Offset, at now: Instant) {
        guard let index = followers.firstIndex(where: { $0.node == node }),
            followers[index].holdsUntil == nil, now >= followers[index].nextHoldAt
        else { return }
        var synced = followers[index]
        synced.end = end
        if canJoin(synced) { followers[index].holdsUntil = now + Self.holdTime }
    }

    private mutating func endHolds(at now: Instant) {
        for index in followers.indices where followers[index].holdsUntil ?? .distantFuture <= now {
            followers[index].holdsUntil = nil
            followers[index].nextHoldAt = now + limits.lagMax
        }
    }

    /// Which life of a broker may join from now on: nothing follows from it at once.
    package mutating func note(_ node: NodeID, brokerEpoch: Int64?) {
        guard let index = followers.firstIndex(where: { $0.node == node }) else { return }
        followers[index].eligibleEpoch = brokerEpoch
    }

    private mutating func change(_ replicas: [NodeID], at now: Instant) {
        followers.removeAll { !replicas.contains($0.node) }
        for node in replicas
        where node != own.node && !followers.contains(where: { $0.node == node }) {
            followers.append(
                Follower(node: node, fetchedAt: now, caughtUpAt: now, isInSync: false))
        }
    }

    /// The open question is answered, or was overtaken.
    private mutating func settle(isInSync: (NodeID) -> Bool) {
        question = nil
        for index in followers.indices {
            followers[index].isProposed = false
            followers[index].holdsUntil = nil
            followers[index].isInSync = isInSync(followers[index].node)
        }
    }

    private mutating func fetched(
        by node: NodeID, brokerEpoch: Int64, end: Offset, at now: Instant,
        into effects: inout [Effect]
    ) {
        // A peer's number is not trusted.
        guard end <= logEnd, let index = followers.firstIndex(where: { $0.node == node }) else {
            return
        }
        var follower = followers[index]
        // What an earlier life had may be lost: a request of it can come late, by a connection that
        // was read late. It would hold the mark where this life's log does not reach.
        guard
            brokerEpoch >= follower.brokerEpoch || limits.mutations.contains(.countEarlierLives)
                || limits.mutations.contains(.ignoreBrokerEpochs)
        else { return }
        // Within a term a life's log only grows: one that says less was sent before another.
        guard brokerEpoch != follower.brokerEpoch || end >= follower.end else { return }
        if end == logEnd {
            follower.caughtUpAt = now
        } else if follower.logEndThen != .none, end >= follower.logEndThen {
            // Under steady load nobody is ever level: compare with last time.
            follower.caughtUpAt = max(follower.caughtUpAt, follower.fetchedAt)
        }
        // A fetch that says the same was sent before the answer to the last one was written.
        let isNew = end != follower.end || brokerEpoch != follower.brokerEpoch
        if end == logEnd || isNew && end >= follower.logEndThen {
            (follower.fetchedAt, follower.logEndThen) = (now, logEnd)
        }
        follower.end = end
        follower.brokerEpoch = brokerEpoch
        followers[index] = follower
        if canJoin(follower) {
            propose(into: &effects, at: now) { $0.isInSync || $0.node == node }
        }
    }

    /// It has all that is committed, also what we do not know to be: that is below the term's
    /// start.
    private func canJoin(_ follower: Follower) -> Bool {
        guard !follower.isInSync, question == nil, follower.end >= highWatermark else {
            return false
        }
        guard follower.end >= termStart || limits.mutations.contains(.joinBelowEpochStart) else {
            return false
        }
        if fullBrokers.contains(follower.node), hasEnoughWithSpace { return false }
        return follower.eligibleEpoch == follower.brokerEpoch
            || limits.mutations.contains(.ignoreBrokerEpochs)
            || limits.mutations.contains(.admitFenced)
    }

    private var hasEnoughWithSpace: Bool {
        let others = followers.count { $0.isInSync && !fullBrokers.contains($0.node) }
        return others + (fullBrokers.contains(own.node) ? 0 : 1) >= inSyncMin
    }

    /// Who has everything does not fetch again before there is more: it is not late then, and joins
    /// without another fetch once it may.
    private mutating func noteLevel(at now: Instant) {
        for index in followers.indices where followers[index].end == logEnd {
            followers[index].caughtUpAt = now
        }
    }

    private mutating func admitLevel(at now: Instant, into effects: inout [Effect]) {
        let joining = followers.filter { $0.end == logEnd && canJoin($0) }.map(\.node)
        guard !joining.isEmpty else { return }
        propose(into: &effects, at: now) { $0.isInSync || joining.contains($0.node) }
    }

    private func isLate(_ follower: Follower, at now: Instant) -> Bool {
        follower.end != logEnd && now - follower.caughtUpAt > limits.lagMax
    }

    private mutating func removeLate(at now: Instant, into effects: inout [Effect]) {
        guard question == nil, followers.contains(where: { $0.isInSync && isLate($0, at: now) })
        else { return }
        let late = followers.filter { isLate($0, at: now) }.map(\.node)
        propose(into: &effects, at: now) { $0.isInSync && !late.contains($0.node) }
    }

    private mutating func propose(
        into effects: inout [Effect], at now: Instant, _ isMember: (Follower) -> Bool
    ) {
        precondition(question == nil, "one question at a time")
        var members = [own]
        for index in followers.indices where isMember(followers[index]) {
            followers[index].isProposed = true
            // One that was not heard in this term is in the ISR already, in the life that the
            // metadata knows.
            let heard = followers[index].brokerEpoch
            let epoch = heard >= 0 ? heard : followers[index].eligibleEpoch ?? -1
            members.append(ISRMember(node: followers[index].node, brokerEpoch: epoch))
        }
        let proposal = ISRProposal(members: members, partitionEpoch: partitionEpoch)
        question = Question(proposal: proposal, askedAt: now)
        effects.append(.proposeISR(proposal))
    }

    /// Silence says nothing: the same is asked again, and can be granted only once.
    private mutating func askAgain(at now: Instant, into effects: inout [Effect]) {
        guard let open = question, now - open.askedAt >= limits.repeatAfter else { return }
        question?.askedAt = now
        effects.append(.proposeISR(open.proposal))
    }

    /// Who is in the ISR, or may be by now without our knowing, holds the mark; only who surely is
    /// counts for the minimum.
    private mutating func advanced() -> Offset? {
        var committed = storedEnd
        for follower in followers where holdsMark(follower) {
            guard follower.end != .none else { return nil }  // not yet heard in this term
            committed = min(committed, follower.end)
        }
        guard committed > highWatermark,
            hasEnough || limits.mutations.contains(.advanceBelowMinimum)
        else { return nil }
        highWatermark = committed  // it never goes back
        return committed
    }

    private func holdsMark(_ follower: Follower) -> Bool {
        if follower.isInSync {
            return question == nil || follower.isProposed
                || !limits.mutations.contains(.leaversDoNotHold)
        }
        return (follower.isProposed || follower.holdsUntil != nil)
            && !limits.mutations.contains(.joinersDoNotHold)
    }
}
