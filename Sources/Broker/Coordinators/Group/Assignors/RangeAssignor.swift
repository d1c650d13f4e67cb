import MillraceBase

/// Splits each topic into contiguous ranges, one per subscriber, in the order of the members.
///
/// Topics with the same subscribers and partition count are co-partitioned: a member owns the same
/// partition numbers of each.
enum RangeAssignor {
    static func assign(_ index: SubscriptionIndex) -> [[TopicID: [Int32]]] {
        var result = [[TopicID: [Int32]]](repeating: [:], count: index.memberCount)
        for pool in index.pools {
            let subscribers = index.subscribers(of: pool)
            for position in pool.topics {
                let topic = index.topics[position]
                let count = Int(topic.partitionCount)
                let (share, extra) = count.quotientAndRemainder(dividingBy: subscribers.count)
                var start: Int32 = 0
                for (rank, member) in subscribers.prefix(count).enumerated() {
                    let end = start + Int32(rank < extra ? share + 1 : share)
                    result[member][topic.id] = Array(start..<end)
                    start = end
                }
            }
        }
        return result
    }
}
