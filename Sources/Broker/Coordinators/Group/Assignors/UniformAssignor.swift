import MillraceBase

/// The balanced, sticky assignor.
///
/// It first decides how many partitions of each pool each member owns (`PartitionQuotas`). Each
/// member then keeps as many of its current partitions as its quota allows, and the remaining
/// partitions are distributed round-robin. With equal subscriptions, members differ by at most one
/// partition and the fewest possible partitions move.
enum UniformAssignor {
    private static let unowned = -1

    static func assign(
        _ members: [AssignableMember], _ index: SubscriptionIndex
    ) -> [[TopicID: [Int32]]] {
        var owners = currentOwners(members, index)
        var quotas = PartitionQuotas(index) { pool in
            var counts: [Int: Int] = [:]
            for topic in pool.topics {
                for owner in owners[topic] where owner != unowned { counts[owner, default: 0] += 1 }
            }
            return counts
        }
        quotas.balance()
        var room = [Int](repeating: 0, count: members.count)
        for (pool, shares) in zip(index.pools, quotas.shares) {
            for share in shares { room[share.member] = share.quota - share.current }
            revokeExcess(in: pool, &owners, &room)
            distribute(pool, to: shares.map(\.member).filter { room[$0] > 0 }, &owners, &room)
        }
        var result = [[TopicID: [Int32]]](repeating: [:], count: members.count)
        for (topic, owners) in zip(index.topics, owners) {
            for (partition, owner) in owners.enumerated() where owner != unowned {
                result[owner][topic.id, default: []].append(Int32(partition))
            }
        }
        return result
    }

    /// The current owner of each partition of each subscribed topic. If two subscribers claim a
    /// partition, the first one keeps it.
    private static func currentOwners(
        _ members: [AssignableMember], _ index: SubscriptionIndex
    ) -> [[Int]] {
        var claims = [[(member: Int, partitions: [Int32])]](
            repeating: [], count: index.topics.count)
        for (position, member) in members.enumerated() {
            for (id, partitions) in member.current {
                if let topic = index.topicPositions[id] {
                    claims[topic].append((position, partitions))
                }
            }
        }
        var owners = [[Int]](repeating: [], count: index.topics.count)
        var subscribedPool = [Int?](repeating: nil, count: members.count)
        for (position, pool) in index.pools.enumerated() {
            for member in index.subscribers(of: pool) { subscribedPool[member] = position }
            for topic in pool.topics {
                var row = [Int](repeating: unowned, count: Int(index.topics[topic].partitionCount))
                for claim in claims[topic] where subscribedPool[claim.member] == position {
                    for partition in claim.partitions.lazy.map({ Int($0) })
                    where row.indices.contains(partition) && row[partition] == unowned {
                        row[partition] = claim.member
                    }
                }
                owners[topic] = row
            }
        }
        return owners
    }

    /// Takes partitions from members that are above their quotas. It starts at the end of every
    /// topic, so that each topic is spread over the members and not moved as a whole.
    private static func revokeExcess(
        in pool: SubscriptionIndex.Pool, _ owners: inout [[Int]], _ room: inout [Int]
    ) {
        var candidates: [(fraction: Double, topic: Int, partition: Int)] = []
        for topic in pool.topics {
            let count = Double(owners[topic].count)
            for (partition, owner) in owners[topic].enumerated()
            where owner != unowned && room[owner] < 0 {
                candidates.append(((Double(partition) + 0.5) / count, topic, partition))
            }
        }
        for (_, topic, partition) in candidates.sorted(by: >) {
            let owner = owners[topic][partition]
            guard room[owner] < 0 else { continue }
            room[owner] += 1
            owners[topic][partition] = unowned
        }
    }

    /// Assigns the unowned partitions round-robin to the members that are below their quotas.
    private static func distribute(
        _ pool: SubscriptionIndex.Pool, to members: [Int], _ owners: inout [[Int]],
        _ room: inout [Int]
    ) {
        var queue = members[...]
        for topic in pool.topics {
            for partition in owners[topic].indices where owners[topic][partition] == unowned {
                guard let member = queue.popFirst() else { return }
                owners[topic][partition] = member
                room[member] -= 1
                if room[member] > 0 { queue.append(member) }
            }
        }
    }
}
