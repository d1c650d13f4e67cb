internal import MillraceBase
internal import Replication
internal import Storage

/// What clients have produced to and fetched from one topic, as counted by one shard.
struct TopicTraffic {
    var receivedBytes: Int64 = 0
    var receivedRecords: Int64 = 0
    var sentBytes: Int64 = 0
    var sentRecords: Int64 = 0

    mutating func received(bytes: Int, records: Int64) {
        receivedBytes &+= Int64(bytes)
        receivedRecords &+= records
    }

    mutating func sent(bytes: Int, records: Int64) {
        sentBytes &+= Int64(bytes)
        sentRecords &+= records
    }
}

// The partition's shard measures a read. The connection's shard counts it when it responds,
// because a waiting fetch may read the same records several times.
extension Shard {
    /// Sets `meteredRecords` if a consumer has read from a topic with metrics.
    func meter(
        _ outcome: inout FetchOutcome, of partition: Partition, _ offset: Offset,
        as reader: LogReader
    ) {
        guard reader != .replica, let slice = outcome.slice, traffic[partition.id.topic] != nil
        else { return }
        // A metric must not fail the fetch.
        let end = try? partition.log.endOffset(of: slice, upTo: partition.end(for: reader))
        outcome.meteredRecords = Int32(clamping: max(0, (end ?? offset) - offset))
    }

    /// Counts a metered outcome that is part of a response.
    func countSent(_ outcome: FetchOutcome, _ target: FetchTarget) {
        guard let records = outcome.meteredRecords, outcome.byteCount > 0,
            let topic = target.topicName.isEmpty
                ? target.topicID : topics.id(of: target.topicName, target.partition)
        else { return }
        traffic[topic]?.sent(bytes: outcome.byteCount, records: Int64(records))
    }
}
