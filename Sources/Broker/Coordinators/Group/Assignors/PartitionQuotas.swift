/// Decides how many partitions of each pool each member owns under the uniform assignor.
///
/// Pools are leveled one at a time until none changes. At that point no member owns a partition
/// that a member with at least two partitions fewer subscribes to. Every change improves the
/// balance or, at equal balance, moves fewer partitions, so the iteration terminates.
struct PartitionQuotas {
    /// One member's part of a pool.
    struct Share: Equatable {
        let member: Int
        /// The number of partitions in the member's previous assignment.
        let current: Int
        var quota: Int
    }

    /// For each pool, in member order, the shares that have current partitions or a quota.
    private(set) var shares: [[Share]]
    private let index: SubscriptionIndex
    /// The sum of each member's quotas.
    private var loads: [Int]

    /// The number of subscribers visited after which no further pass starts. It bounds the time
    /// for long chains of overlapping subscriptions, which converge slowly. The assignment is
    /// complete after the first pass, and the next rebalance continues from the result.
    private static let visitsMax = 1_000_000

    /// - Parameter currentCounts: the number of partitions of a pool that each member owns.
    init(_ index: SubscriptionIndex, currentCounts: (SubscriptionIndex.Pool) -> [Int: Int]) {
        self.index = index
        shares = index.pools.map { pool in
            currentCounts(pool).map { Share(member: $0.key, current: $0.value, quota: $0.value) }
                .sorted { $0.member < $1.member }
        }
        loads = Array(repeating: 0, count: index.memberCount)
        for share in shares.joined() { loads[share.member] += share.quota }
    }

    mutating func balance() {
        // Pools with few subscribers have the fewest options, so they go first.
        let pools = index.pools
        let order = pools.indices.sorted {
            (pools[$0].subscriberCount, $0) < (pools[$1].subscriberCount, $1)
        }
        var visits = 0
        var hasChanged = true
        while hasChanged, visits < Self.visitsMax {
            hasChanged = false
            for pool in order {
                if level(pool) { hasChanged = true }
                visits += pools[pool].subscriberCount
            }
        }
    }

    /// Divides a pool so that its subscribers' loads are as even as the other pools allow.
    /// - Returns: whether a quota changed.
    private mutating func level(_ pool: Int) -> Bool {
        var known = shares[pool][...]
        let before = index.subscribers(of: index.pools[pool]).map { member in
            known.first?.member == member
                ? known.removeFirst() : Share(member: member, current: 0, quota: 0)
        }
        let otherLoads = before.map { loads[$0.member] - $0.quota }
        var remaining = index.pools[pool].partitionCount
        let level = Self.highestLevel(over: otherLoads, adding: remaining)
        var after = before
        for position in after.indices {
            after[position].quota = max(0, level - otherLoads[position])
            remaining -= after[position].quota
        }
        // The remainder goes first to members that can keep a partition with it, and among
        // equals to those that had it in the previous pass.
        for (keeps, had) in [(true, true), (true, false), (false, true), (false, false)] {
            for position in after.indices where remaining > 0 {
                let quota = after[position].quota
                guard otherLoads[position] + quota == level,
                    (before[position].current > quota) == keeps,
                    (before[position].quota > quota) == had
                else { continue }
                after[position].quota += 1
                remaining -= 1
            }
        }
        guard after != before else { return false }
        for (share, other) in zip(after, otherLoads) { loads[share.member] = other + share.quota }
        shares[pool] = after.filter { $0.current > 0 || $0.quota > 0 }
        return true
    }

    /// The highest level to which `count` partitions can raise all loads that are below it.
    private static func highestLevel(over loads: [Int], adding count: Int) -> Int {
        var low = loads.min() ?? 0
        var high = low + count
        while low < high {
            let level = (low + high + 1) / 2
            let needed = loads.reduce(0) { $0 + max(0, level - $1) }
            if needed <= count { low = level } else { high = level - 1 }
        }
        return low
    }
}
