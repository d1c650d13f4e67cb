import MillraceBase

/// The subscriptions of a group, with equal subscriptions and interchangeable topics merged.
///
/// Members and topics are identified by their positions. When all members have the same
/// subscription there is one pool, regardless of the number of topics.
struct SubscriptionIndex {
    /// Topics that have the same subscribers.
    struct Pool {
        /// The distinct subscriptions that include these topics.
        let subscriptions: [Int]
        let subscriberCount: Int
        var topics: [Int] = []
        var partitionCount = 0
    }

    /// The topics that have partitions, sorted by id.
    private(set) var topics: [AssignableTopic] = []
    private(set) var topicPositions: [TopicID: Int] = [:]
    /// Topics without subscribers are in no pool.
    private(set) var pools: [Pool] = []
    let memberCount: Int
    private var membersBySubscription: [[Int]] = []

    init(members: [AssignableMember], topics allTopics: [AssignableTopic]) {
        memberCount = members.count
        for topic in allTopics.sorted(by: { $0.id < $1.id })
        where topic.partitionCount > 0 && topic.id != topics.last?.id {
            topicPositions[topic.id] = topics.count
            topics.append(topic)
        }
        var poolPositions: [[Int]: Int] = [:]
        for (topic, subscriptions) in mergeSubscriptions(of: members).enumerated()
        where !subscriptions.isEmpty {
            let pool = poolPositions[subscriptions] ?? pools.count
            if pool == pools.count {
                poolPositions[subscriptions] = pool
                let count = subscriptions.reduce(0) { $0 + membersBySubscription[$1].count }
                pools.append(Pool(subscriptions: subscriptions, subscriberCount: count))
            }
            pools[pool].topics.append(topic)
            pools[pool].partitionCount += Int(topics[topic].partitionCount)
        }
    }

    /// The members that subscribe to a pool, in ascending order.
    func subscribers(of pool: Pool) -> [Int] {
        var members: [Int] = []
        members.reserveCapacity(pool.subscriberCount)
        for subscription in pool.subscriptions { members += membersBySubscription[subscription] }
        members.sort()
        return members
    }

    /// - Returns: for each topic, the distinct subscriptions that include it.
    private mutating func mergeSubscriptions(of members: [AssignableMember]) -> [[Int]] {
        var byTopic = [[Int]](repeating: [], count: topics.count)
        var known: [[TopicID]: Int] = [:]
        var subscription = 0
        for (position, member) in members.enumerated() {
            // Comparing with the previous member avoids hashing in the common case.
            if position == 0 || member.topics != members[position - 1].topics {
                subscription = known[member.topics] ?? known.count
            }
            if subscription == known.count {
                known[member.topics] = subscription
                membersBySubscription.append([])
                for id in member.topics {
                    guard let topic = topicPositions[id], byTopic[topic].last != subscription
                    else { continue }
                    byTopic[topic].append(subscription)
                }
            }
            membersBySubscription[subscription].append(position)
        }
        return byTopic
    }
}
