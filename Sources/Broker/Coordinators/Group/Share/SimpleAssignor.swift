/// The `simple` assignor of share groups. For each topic, every subscriber gets a partition and
/// every partition a subscriber, as evenly as possible.
struct SimpleAssignor {
    /// Spreads the remainders of several topics over different members.
    private var turn = 0

    /// - Parameter previous: each subscriber's partitions so far. Neither list may be empty.
    /// - Returns: each subscriber's partitions.
    mutating func assign(_ partitions: [Int32], previous: [[Int32]]) -> [[Int32]] {
        guard previous.count <= partitions.count else {
            let former = previous.map { $0.first.flatMap(partitions.firstIndex) }
            return spread(former, over: partitions.count).map { [partitions[$0]] }
        }
        var owners: [Int32: Int] = [:]
        for (member, owned) in previous.enumerated() {
            for partition in owned { owners[partition] = member }
        }
        var shares = [[Int32]](repeating: [], count: previous.count)
        let members = spread(partitions.map { owners[$0] }, over: previous.count)
        for (partition, member) in zip(partitions, members) { shares[member].append(partition) }
        return shares
    }

    /// Puts each item into a bin. It stays in its former bin while that is below the average.
    private mutating func spread(_ former: [Int?], over bins: Int) -> [Int] {
        var room = [Int](repeating: former.count / bins, count: bins)
        let kept = former.map { bin -> Int? in
            guard let bin, room[bin] > 0 else { return nil }
            room[bin] -= 1
            return bin
        }
        var free = room.enumerated().flatMap { repeatElement($0.offset, count: $0.element) }
        return kept.map { bin in
            if let bin = bin ?? free.popLast() { return bin }
            turn += 1
            return turn % bins
        }
    }
}
