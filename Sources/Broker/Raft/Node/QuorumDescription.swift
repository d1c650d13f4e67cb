package import MillraceBase

/// What a leader can tell of its quorum: the content of a DescribeQuorum answer.
package struct QuorumDescription: Hashable, Sendable {
    /// A replica as the leader sees it.
    package struct Replica: Hashable, Sendable {
        package var key: ReplicaKey
        /// All before it is on the replica's disk; `.none` if it has not fetched in this term.
        package var end: Offset
        package var lastFetch: Timestamp
        /// When it last had all that was committed.
        package var lastCaughtUp: Timestamp
    }

    package var leader: NodeID
    package var epoch: LeaderEpoch
    package var highWatermark: Offset
    package var voters: [Replica]
    package var observers: [Replica]
    /// The voters with their listeners.
    package var endpoints: [Voter]
}

extension QuorumNode {
    /// Nil on a node that does not lead.
    package func description(at now: Moment) -> QuorumDescription? {
        guard let term else { return nil }
        let voters = voters.voters.map(\.key)
        // A node that fetched while the voters were static is listed once, with its directory id.
        let keys = term.tracker.followers.map(\.key)
        let identified = Set(keys.filter { $0.directory != .zero }.map(\.id))
        let observers = term.tracker.followers.filter {
            !voters.contains($0.key)
                && ($0.key.directory != .zero || !identified.contains($0.key.id))
                && now.instant - $0.askedAt < FollowerTracker.sessionTimeout
        }
        return QuorumDescription(
            leader: me.id, epoch: epoch, highWatermark: highWatermark,
            voters: voters.map { replica($0, term.tracker, at: now) },
            observers: observers.map(\.key).sorted().map { replica($0, term.tracker, at: now) },
            endpoints: self.voters.voters)
    }

    private func replica(
        _ key: ReplicaKey, _ tracker: FollowerTracker, at now: Moment
    ) -> QuorumDescription.Replica {
        if key == me {
            return QuorumDescription.Replica(
                key: key, end: end, lastFetch: now.timestamp, lastCaughtUp: now.timestamp)
        }
        let follower = tracker.follower(key)
        func time(_ instant: Instant?) -> Timestamp {
            guard let instant else { return .none }
            return Timestamp(now.timestamp.rawValue - now.instant.milliseconds(since: instant))
        }
        return QuorumDescription.Replica(
            key: key, end: follower?.end ?? .none, lastFetch: time(follower?.askedAt),
            lastCaughtUp: time(follower?.caughtUpAt))
    }
}
