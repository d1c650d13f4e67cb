internal import MillraceBase

/// What a leader knows of those who fetch from it, voters and observers: how far their disks are,
/// and when they asked last. One per term.
struct FollowerTracker: Equatable {
    /// One of them.
    struct Follower: Equatable {
        var key: ReplicaKey
        /// All before it is on the follower's disk; nil before its first fetch in this term.
        var end: Offset?
        var askedAt: Instant
        /// When it last had all that was committed.
        var caughtUpAt: Instant?
    }

    /// More observers are served, but not remembered.
    private static let countMax = 1000
    /// Kafka's time after which an observer that does not ask is none any more.
    static let sessionTimeout = Duration.seconds(300)

    private let startedAt: Instant
    private(set) var followers: [Follower] = []

    init(at now: Instant) { startedAt = now }

    func follower(_ key: ReplicaKey) -> Follower? { followers.first { $0.key == key } }

    /// A voter that has not fetched in this term is taken as heard when the term began.
    func askedAt(_ key: ReplicaKey) -> Instant { follower(key)?.askedAt ?? startedAt }

    mutating func fetched(by key: ReplicaKey, end: Offset, committed: Offset, at now: Instant) {
        let caughtUp = end >= committed ? now : nil
        if let index = followers.firstIndex(where: { $0.key == key }) {
            followers[index].end = end
            followers[index].askedAt = now
            if let caughtUp { followers[index].caughtUpAt = caughtUp }
        } else {
            append(Follower(key: key, end: end, askedAt: now, caughtUpAt: caughtUp))
        }
    }

    /// It asks for a snapshot, or its log is another's: alive, but its end says nothing.
    mutating func heard(_ key: ReplicaKey, at now: Instant) {
        if let index = followers.firstIndex(where: { $0.key == key }) {
            followers[index].askedAt = now
        } else {
            append(Follower(key: key, end: nil, askedAt: now, caughtUpAt: nil))
        }
    }

    /// Keeps the progress of static voters when they get their directory ids.
    mutating func identify(_ voters: VoterSet) {
        followers.removeAll { voters.contains($0.key) }
        for index in followers.indices where followers[index].key.directory == .zero {
            if let voter = voters.voter(followers[index].key.id) {
                followers[index].key = voter.key
            }
        }
    }

    private mutating func append(_ new: Follower) {
        if followers.count == Self.countMax {
            followers.removeAll { new.askedAt - $0.askedAt >= Self.sessionTimeout }
        }
        if followers.count < Self.countMax { followers.append(new) }
    }

    /// The offset up to which a majority of the voters has the log on disk.
    ///
    /// - Parameter ownEnd: counts only if the leader votes: one that was removed leads on until
    ///   that is committed, by the others alone.
    func majorityEnd(of voters: VoterSet, leader: ReplicaKey, ownEnd: Offset) -> Offset {
        let ends = voters.voters.map { voter in
            voter.key == leader ? ownEnd : follower(voter.key)?.end ?? .zero
        }
        return ends.sorted(by: >)[voters.majority - 1]
    }

    /// Since when no majority has been heard, the leader counted as one that is always heard.
    func majorityAskedAt(of voters: VoterSet, leader: ReplicaKey) -> Instant {
        let times = voters.voters.map { $0.key == leader ? .distantFuture : askedAt($0.key) }
        return times.sorted(by: >)[voters.majority - 1]
    }

    /// The voters, those with the longest log first: who should lead next.
    func successors(of voters: VoterSet, leader: ReplicaKey) -> [ReplicaKey] {
        voters.voters.map(\.key).filter { $0 != leader }.sorted { a, b in
            let ends = (follower(a)?.end ?? .zero, follower(b)?.end ?? .zero)
            return ends.0 == ends.1 ? a < b : ends.0 > ends.1
        }
    }
}
