internal import MillraceBase
internal import MillraceProtocol
internal import Replication
internal import Storage

/// Runs a shard's retention. Before the default retention deletes records that this shard leads,
/// it finds out how far their readers have come.
final class RetentionCheck {
    /// The readers are requested, and reported, this long before their records expire.
    private static let leadMs: Int64 = 86_400_000
    /// How far beyond a reader's position the markers and aborted records are skipped.
    private static let skipBytesMax = 64 << 10

    private var isAsking = false

    func run(_ shard: Shard) {
        guard !isAsking else { return }
        let due = shard.replicas.all.filter { partition in
            let config = partition.log.config
            return partition.isLeader && config.deletes && config.waitsForReaders
                && expiry(at: partition.startOffset, of: partition, shard) != nil
        }
        guard !due.isEmpty else { return finish([], readers: nil, shard) }

        isAsking = true
        // Later records can have readers that the census does not find.
        let ends = due.map { (partition: $0, end: $0.highWatermark) }
        ReaderCensus.take(of: Set(due.map(\.id.topic)), shard) { [self] shard, readers in
            isAsking = false
            finish(ends, readers: readers, shard)
        }
    }

    private func finish(
        _ due: [(partition: Partition, end: Offset)], readers: ReaderCensus.Readers?, _ shard: Shard
    ) {
        for partition in shard.replicas.all { partition.readEnd = nil }
        var behind: [(group: String, partition: Partition, offset: Offset)] = []
        for (partition, end) in due
        where readers != nil && partition.isLeader && shard.replica(partition.id) === partition {
            guard let reader = readers?[partition.id] else {
                partition.readEnd = end
                continue
            }
            let offset = nextRecord(from: Offset(reader.offset), in: partition)
            partition.readEnd = min(offset, end)
            behind.append((reader.groupId, partition, offset))
        }

        shard.replicas.enforceRetention(now: shard.now)
        shard.identity.notices.setHeld(warnings(for: behind, shard), of: shard.identity.index)
    }

    /// When the record at an offset expires; nil if that is not soon.
    private func expiry(at offset: Offset, of partition: Partition, _ shard: Shard) -> Timestamp? {
        let written =
            shard.tiering?.partitions[partition.id]?.uploadTime(at: offset)
            ?? (try? partition.log.retentionStart(at: offset))
        guard let written else { return nil }

        let expiry = written.rawValue &+ partition.log.config.retentionMs
        return expiry &- Self.leadMs < shard.now.timestamp.rawValue ? Timestamp(expiry) : nil
    }

    /// A reader that has read everything can be positioned before a transaction marker.
    private func nextRecord(from position: Offset, in partition: Partition) -> Offset {
        let offset = max(position, partition.startOffset)
        guard
            let slice = try? partition.read(
                from: offset, maxBytes: Self.skipBytesMax, minOneBatch: true, as: .committedOnly),
            let aborted = try? partition.abortedTransactions(in: slice, from: offset),
            let batches = try? CommittedBatches(slice, aborted)
        else { return offset }
        return max(offset, batches.firstRecord ?? batches.end)
    }

    /// One text for each reader and topic, about the records that expire first.
    private func warnings(
        for readers: [(group: String, partition: Partition, offset: Offset)], _ shard: Shard
    ) -> [String] {
        var first: [[String]: (expiry: Timestamp, text: String)] = [:]
        for (group, partition, position) in readers {
            let offset = max(position, partition.startOffset)
            let key = [group, "\(partition.id.topic.uuid)"]
            guard let expiry = expiry(at: offset, of: partition, shard),
                expiry < first[key]?.expiry ?? Timestamp(.max)
            else { continue }

            let latest = Timestamp(expiry.rawValue &+ LogConfig.unreadRetentionMs)
            let name = String(group.prefix(255)).escapedForDisplay()
            first[key] = (
                expiry,
                "group or job \(name) has not read \(partition.name) from offset "
                    + "\(offset.rawValue); those records are deleted at \(latest.rfc3339), or from "
                    + "\(expiry.rfc3339) if a replica's disk is less than a fifth free"
            )
        }
        return first.values.sorted { ($0.expiry, $0.text) < ($1.expiry, $1.text) }.map(\.text)
    }
}
