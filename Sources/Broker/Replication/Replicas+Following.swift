package import MillraceBase
package import Storage

// What leaders and followers say to each other about the partitions of a shard.
extension Replicas {
    /// A follower has all before `offset`, and asks for more.
    /// - Parameter synced: the end of its synced records, if it has written more.
    package func fetched(
        _ slot: PartitionSlot, by node: NodeID, brokerEpoch: Int64, offset: Offset,
        synced: Offset? = nil, now: Moment
    ) {
        self[slot]?.fetched(
            by: node, brokerEpoch: brokerEpoch, offset: offset, synced: synced, now: now,
            into: &told)
        tell(slot)
    }

    /// A Kafka controller refused an ISR change without changing the partition.
    package func declined(_ proposal: ISRProposal, _ slot: PartitionSlot, now: Moment) {
        self[slot]?.track(.declined(proposal), now, into: &told)
        tell(slot)
    }

    /// Makes the fetches that wait for a partition read it again.
    package func wakeReaders(_ slot: PartitionSlot) {
        self[slot]?.watches.ended(into: &told)
        tell(slot)
    }

    /// A damaged batch was repaired, so the log can be read and compacted again.
    package func repaired(_ slot: PartitionSlot) {
        if let name = self[slot]?.name { uncleanable.remove(name) }
        wakeReaders(slot)
    }

    /// Deletes a leader's records before a committed offset.
    package func deleteRecords(
        _ slot: PartitionSlot, before offset: Offset
    ) throws(StorageError) {
        defer { tell(slot) }
        try self[slot]?.deleteRecords(before: offset, into: &told)
        saveStartOffset(slot)
    }

    /// Takes records of a partition's leader.
    package func append(
        replica records: UnsafeRawBufferPointer, to slot: PartitionSlot,
        answering position: FetchPosition, leaderHighWatermark: Offset, leaderLogStart: Offset,
        deletionsKeptFrom: Offset = .none, now: Moment
    ) throws(StorageError) -> ReplicaAppend {
        defer {
            tell(slot)
            saveStartOffset(slot)
        }
        return try self[slot]?.append(
            replica: records, answering: position, leaderHighWatermark: leaderHighWatermark,
            leaderLogStart: leaderLogStart, deletionsKeptFrom: deletionsKeptFrom, now: now,
            into: &told) ?? .stale
    }

    /// The leader's log parts from this one.
    package func diverged(
        _ slot: PartitionSlot, epoch: LeaderEpoch, end: Offset, answering position: FetchPosition,
        now: Moment
    ) throws(StorageError) {
        defer { tell(slot) }
        _ = try self[slot]?.diverged(
            epoch: epoch, end: end, answering: position, now: now, into: &told)
    }

    /// The leader's log begins beyond this one's end.
    package func restart(
        _ slot: PartitionSlot, at start: Offset, answering position: FetchPosition, now: Moment
    ) throws(StorageError) {
        defer { tell(slot) }
        _ = try self[slot]?.restart(at: start, answering: position, now: now, into: &told)
    }

    /// The leader's local segments begin beyond this log's end.
    package func restart(
        _ slot: PartitionSlot, at start: LocalStart, answering position: FetchPosition, now: Moment
    ) throws(StorageError) {
        defer { tell(slot) }
        try self[slot]?.restart(at: start, answering: position, now: now, into: &told)
    }

    /// Replicas that are late leave the ISR, and open questions are asked again.
    /// - Returns: how many records each follower lacks, over the slots that are led here.
    package func tendReplicas(in slots: Range<Int>, now: Moment) -> [NodeID: Int64] {
        var lags: [(node: NodeID, records: Int64)] = []
        for index in slots {
            guard let partition = partitions[index], partition.isLeader else { continue }
            partition.tick(now: now, into: &told)
            tell(PartitionSlot(index: index))
            partition.forEachFollower { node, lag in
                // There are few nodes: this is faster than a dictionary.
                if let place = lags.firstIndex(where: { $0.node == node }) {
                    lags[place].records &+= lag
                } else {
                    lags.append((node, lag))
                }
            }
        }
        return Dictionary(uniqueKeysWithValues: lags.map { ($0.node, $0.records) })
    }
}
