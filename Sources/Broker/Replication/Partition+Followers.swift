package import MillraceBase
internal import Storage

// What a leader does for its followers.
extension Partition {
    /// Whether a node has a replica, as far as is known here.
    package func hasReplica(on node: NodeID) -> Bool {
        assignment?.replicas.contains(node) ?? false
    }

    /// Whether a running reassignment adds the replica on a node.
    package func isAdding(_ node: NodeID) -> Bool { assignment?.adding.contains(node) ?? false }

    /// A follower's fetch of this leader epoch, whose log does not part from ours (`divergence`).
    /// It moves the high watermark, and may bring the follower into the ISR.
    ///
    /// - Parameters:
    ///   - brokerEpoch: of the follower's life that asks, as the request has it (KIP-903).
    ///   - offset: the follower's log end.
    ///   - synced: the end of its synced records, if that is before `offset`. Only they count.
    package func fetched(
        by node: NodeID, brokerEpoch: Int64, offset: Offset, synced: Offset? = nil, now: Moment,
        into effects: inout [PartitionEffect]
    ) {
        guard offset >= .zero else { return }
        let stored = min(offset, synced ?? offset)
        track(.fetched(by: node, brokerEpoch: brokerEpoch, end: stored), now, into: &effects)
        if stored < offset { track(.written(by: node, end: offset), now, into: &effects) }
    }

    /// A follower's log begins there.
    package func heard(start: Offset, of node: NodeID) {
        if followerStarts[node] != start { followerStarts[node] = start }
    }

    /// Where the first log of this replica and its living followers begins: what was deleted before
    /// it comes back with no leader. `.none` until all were heard in this term.
    package var lowWatermark: Offset {
        lives.reduce(startOffset) { low, life in
            hasReplica(on: life.node) ? min(low, followerStarts[life.node] ?? .none) : low
        }
    }

    /// Records before a committed offset are gone from now on; the followers are told at once.
    func deleteRecords(
        before offset: Offset, into effects: inout [PartitionEffect]
    ) throws(StorageError) {
        guard offset > log.startOffset else { return }
        try log.deleteRecords(before: offset)
        watches.written(into: &effects)
    }

    /// Where a reader's log, or what it has read, parts from this one (KIP-595).
    ///
    /// - Parameter isReplica: a follower may have records and know no epoch; a consumer that names
    ///   none is not compared.
    /// - Returns: the latest epoch that both may know, and where it ends here; nil if they do not
    ///   part. Both are `.none` if the reader names an epoch that is later than all.
    package func divergence(
        lastFetchedEpoch: LeaderEpoch, fetchOffset: Offset, isReplica: Bool = false
    ) -> (epoch: LeaderEpoch, end: Offset)? {
        guard lastFetchedEpoch >= LeaderEpoch(0) else {
            guard isReplica, fetchOffset > log.endOffset else { return nil }
            return (log.latestEpoch ?? .none, log.endOffset)
        }
        let common = log.endOffset(for: lastFetchedEpoch)
        guard common.epoch < lastFetchedEpoch || common.end < fetchOffset else { return nil }
        return common
    }

    /// Calls `body` with each follower and how many records it lacks; only a leader knows.
    package func forEachFollower(_ body: (NodeID, _ lag: Int64) -> Void) {
        tracker?.forEachFollower(body)
    }

    /// The other replicas, as far as is known here.
    package var others: [NodeID] { assignment?.replicas.filter { $0 != nodeID } ?? [] }

    /// Whoever else may lead next, as far as is known here; only a leader knows. While too few are
    /// in sync others may, too (KIP-966).
    package var heirs: [NodeID] { tracker?.heirs ?? [] }

    /// Calls `body` with each follower and the life of it that counts; only a leader knows.
    package func forEachLife(_ body: (NodeID, _ brokerEpoch: Int64) -> Void) {
        tracker?.forEachLife(body)
    }

    /// Late replicas leave the ISR, and open questions are asked again: to be called some times in
    /// `replica.lag.time.max.ms`.
    package func tick(now: Moment, into effects: inout [PartitionEffect]) {
        track(.tick, now, into: &effects)
    }
}
