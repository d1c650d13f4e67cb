package import MillraceBase
internal import Storage

/// Whether a replica that is not the leader can serve a consumer at an offset (KIP-392).
package enum FollowerAvailability {
    /// The replica serves the fetch, up to its own high watermark.
    case available
    /// The leader has committed the offset, but this replica has not copied it yet.
    case behind
    /// The replica is out of sync or has no leader. The consumer must return to the leader.
    case unavailable

    package init(of partition: Partition, at offset: Offset) {
        guard case .follower = partition.role, partition.inSync.contains(partition.nodeID),
            partition.log.holeAtOpening == nil
        else {
            self = .unavailable
            return
        }
        self = offset > partition.endOffset && offset <= partition.leaderMark ? .behind : .available
    }
}

/// Chooses the follower that a leader refers a consumer to (KIP-392).
package enum ReadReplicaChoice {
    /// The most caught-up of the eligible in-sync followers whose logs contain the offset.
    package static func best(
        of leader: Partition, at offset: Offset, isEligible: (NodeID) -> Bool
    ) -> NodeID? {
        var best: (node: NodeID, lag: Int64)?
        leader.forEachFollower { node, lag in
            // A follower has a start offset here once it has fetched in this leader epoch.
            guard lag < best?.lag ?? .max, leader.inSync.contains(node),
                let start = leader.followerStarts[node], start <= offset,
                offset.rawValue <= leader.endOffset.rawValue - lag, isEligible(node)
            else { return }
            best = (node, lag)
        }
        return best?.node
    }
}
