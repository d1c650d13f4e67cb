internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol
internal import Replication

/// A partition as the data plane sees it.
struct PartitionEntry {
    let id: TopicPartition
    var leader: NodeID
    var leaderEpoch: LeaderEpoch
    /// Its slot in this shard, if this node leads it and this shard has it.
    var slot: PartitionSlot?
    /// The shard that has it, if this node leads it.
    var shard: Int?
    /// Whether this node has a replica.
    var isHere = false

    /// Why what is for the leader is refused on this node. A replica looks first what the client
    /// believes of the epoch; −1 believes in none.
    func refusal(ofEpoch epoch: Int32) -> ErrorCode? {
        if isHere, let code = leaderEpoch.refusal(of: epoch) { return code }
        return shard == nil ? .notLeaderOrFollower : nil
    }
}

/// A topic as the data plane sees it: flat, found by one hash of its name or id.
struct TopicEntry {
    let id: TopicID
    let name: String
    var partitions: [PartitionEntry]
    /// Topics that clients do not write to.
    let isInternal: Bool
    /// Set if the records belong to jobs.
    let poolTopic: JobOwnership.Topic?
}

/// The topics of the cluster as a shard's hot path looks them up. Entries keep their index.
/// A class: it is handed on without copies.
final class TopicTable {
    private var entries: [TopicEntry?] = []
    private var byName: [ExactName: Int] = [:]
    private var byID: [TopicID: Int] = [:]
    private var free: [Int] = []
    /// Counts removed topics. An index names the same topic for as long as this does not change.
    private(set) var removals = 0

    /// The last name that was found. Requests tend to repeat it, and comparing is cheaper than
    /// hashing.
    private var recent: (name: String, index: Int)?

    func index(name: String) -> Int? {
        if let recent, recent.name.hasSameBytes(as: name) { return recent.index }
        guard let index = byName[exact: name] else { return nil }
        recent = (name, index)
        return index
    }

    func index(id: TopicID) -> Int? { byID[id] }

    func entry(named name: String) -> TopicEntry? { index(name: name).flatMap { entries[$0] } }

    func name(of id: TopicID) -> String? { byID[id].flatMap { entries[$0]?.name } }

    func entry(of id: TopicPartition) -> PartitionEntry? {
        byID[id.topic].flatMap { partition($0, id.index) }
    }

    /// The partition of an internal topic whose leader coordinates `key`.
    func coordinatorPartition(of key: String, in topic: String) -> PartitionEntry? {
        guard let index = index(name: topic), let entry = entries[index] else { return nil }
        let count = Int32(entry.partitions.count)
        return partition(index, Hashes.coordinatorPartition(key, count: count))
    }

    subscript(index: Int) -> TopicEntry? {
        get { entries[index] }
        set { entries[index] = newValue }
    }

    /// The entry of a partition, if the topic and the partition exist.
    func partition(_ topic: Int, _ index: Int32) -> PartitionEntry? {
        guard index >= 0, index < entries[topic]?.partitions.count ?? 0 else { return nil }
        return entries[topic]?.partitions[Int(index)]
    }

    /// Whether clients do not write to the topic.
    func isInternal(_ topic: Int) -> Bool { entries[topic]?.isInternal ?? false }

    func poolTopic(_ topic: Int) -> JobOwnership.Topic? { entries[topic]?.poolTopic }

    /// The slot of a partition that this shard has.
    func slot(of partition: TopicPartition) -> PartitionSlot? {
        byID[partition.topic].flatMap { self.partition($0, partition.index)?.slot }
    }

    /// The id of a topic, if it exists and has the partition.
    func id(of topic: String, _ partition: Int32) -> TopicID? {
        guard let index = index(name: topic), self.partition(index, partition) != nil else {
            return nil
        }
        return self[index]?.id
    }

    /// The shard that has a partition of a topic by name, and the topic's id.
    func leaderShard(
        _ topic: String, _ partition: Int32, epoch: Int32 = -1
    ) -> Result<(Int, TopicID), ErrorCode> {
        guard let index = index(name: topic), let entry = self[index],
            let place = self.partition(index, partition)
        else { return .failure(.unknownTopicOrPartition) }
        if let code = place.refusal(ofEpoch: epoch) { return .failure(code) }
        guard let shard = place.shard else { return .failure(.notLeaderOrFollower) }
        return .success((shard, entry.id))
    }

    func insert(_ entry: TopicEntry) -> Int {
        let index = free.popLast() ?? entries.count
        if index == entries.count { entries.append(entry) } else { entries[index] = entry }
        recent = nil
        byName[exact: entry.name] = index
        byID[entry.id] = index
        return index
    }

    func remove(_ index: Int) {
        guard let entry = entries[index] else { return }
        // A topic of the same name may have been made before this one was taken out.
        if byName[exact: entry.name] == index { byName[exact: entry.name] = nil }
        recent = nil
        byID[entry.id] = nil
        entries[index] = nil
        free.append(index)
        removals += 1
    }

    /// All topics, in no particular order.
    var all: [TopicEntry] { entries.compactMap { $0 } }

    /// The names of all topics, in order.
    var names: [String] { byName.keys.map(\.text).sorted() }
}
