internal import MillraceBase
internal import MillraceProtocol
internal import Replication

/// A follower's report that more of a partition is on its disk.
package struct FollowerSync: Sendable {
    var partition: TopicPartition
    var follower: ISRMember
    var position: FetchPosition

    /// Passes the reports of a follower's fetch to the shards that lead their partitions.
    static func route(_ request: FetchRequest, of follower: ISRMember, _ shard: Shard) {
        var byShard: [Int: [FollowerSync]] = [:]
        for sync in request.syncs {
            let id = TopicPartition(topic: TopicID(sync.topicId), index: sync.partition)
            guard let topic = shard.topics.index(id: id.topic),
                let owner = shard.topics.partition(topic, id.index)?.shard
            else { continue }
            let position = FetchPosition(
                offset: Offset(sync.offset), lastEpoch: LeaderEpoch(sync.lastEpoch),
                leaderEpoch: LeaderEpoch(sync.currentLeaderEpoch))
            byShard[owner, default: []].append(
                FollowerSync(partition: id, follower: follower, position: position))
        }
        for (owner, syncs) in byShard.sorted(by: { $0.key < $1.key }) {
            shard.post(owner, .followersSynced(syncs))
        }
    }

    /// Counts the report if it is of this term, and the synced records are the leader's.
    func apply(_ shard: Shard) {
        guard let slot = shard.topics.slot(of: partition), let leader = shard.replicas[slot],
            leader.leaderEpoch == position.leaderEpoch,
            leader.divergence(
                lastFetchedEpoch: position.lastEpoch, fetchOffset: position.offset,
                isReplica: true) == nil
        else { return }
        shard.replicas.fetched(
            slot, by: follower.node, brokerEpoch: follower.brokerEpoch, offset: position.offset,
            now: shard.now)
    }
}
