package import MillraceBase
package import Storage

// Retention of the partitions' logs, and its messages.
extension Replicas {
    /// Removes what the topics' settings let go.
    package func enforceRetention(now: Moment) {
        for (index, partition) in partitions.enumerated() {
            guard let partition else { continue }
            enforceRetention(of: partition, PartitionSlot(index: index), now)
            collectRemovals(PartitionSlot(index: index), now.instant)
        }
    }

    func enforceRetention(of partition: Partition, _ slot: PartitionSlot, _ now: Moment) {
        let start = partition.startOffset
        do throws(StorageError) {
            try partition.log.enforceRetention(
                now: now, committed: partition.highWatermark, unread: unreadOffset(of: partition)
            ) { report($0, of: partition) }
        } catch {
            note(error)
        }
        guard partition.isLeader, partition.startOffset > start else { return }
        partition.watches.written(into: &told)
        tell(slot)
    }

    /// The first offset that the default retention keeps for readers. Only the leader knows them,
    /// so a follower keeps all that the leader has.
    package func unreadOffset(of partition: Partition) -> Offset {
        guard partition.log.config.waitsForReaders, directory.reserve.hasRoomForUnread else {
            return Offset(.max)
        }
        return max(partition.readEnd ?? .zero, partition.startOffset)
    }

    package func report(_ notice: RetentionNotice, of partition: Partition) {
        let name = LogValue.text(partition.name)
        switch notice {
        case .blocked(let offset, let time):
            log.warn(
                "a timestamp in the future keeps a segment and all later ones: set "
                    + "millrace.retention.from.write=true on the topic", code: "retention.blocked",
                about: partition.name,
                [
                    "partition": name, "offset": LogValue(offset.rawValue),
                    "timestamp": .text(time.rfc3339),
                ])
        case .deleted(let offsets, let rule, let newest, let wasExpired):
            log.info(
                "deleted records",
                [
                    "partition": name, "from": LogValue(offsets.lowerBound.rawValue),
                    "before": LogValue(offsets.upperBound.rawValue), "rule": .text(rule.rawValue),
                    "newest": .text(newest > .none ? newest.rfc3339 : "none"),
                ])
            if wasExpired {
                log.warn(
                    "deleted records that were older than retention.ms when they arrived: send "
                        + "timestamps in milliseconds, or set millrace.retention.from.write=true "
                        + "on the topic", code: "retention.expired", about: partition.name,
                    ["partition": name, "newest": .text(newest.rfc3339)])
            }
            if rule == .time, let read = partition.readEnd, read < offsets.upperBound {
                let limit = directory.reserve.hasRoomForUnread ? "30 days" : "disk space"
                log.warn(
                    "deleted records that a group or job has not read", code: "retention.unread",
                    about: partition.name,
                    ["partition": name, "from": LogValue(read.rawValue), "limit": .text(limit)])
            }
        }
    }
}
