internal import Coordinators
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import Replication
internal import Storage

/// Aborts open transactions that no coordinator will ever end.
///
/// A power cut can keep a transaction's records and lose its entry in `__transaction_state`, or
/// keep its completion and lose its marker. Either would block `read_committed` consumers for ever.
/// A partition joins a transaction before its first record and leaves it after its marker, so a
/// transaction is orphaned if it is open before and after the coordinators report that it is not
/// theirs.
final class OrphanedTransactions {
    /// A transaction that has been open since the previous scan.
    private struct Suspect {
        let partition: TopicPartition
        let name: NamedPartition
        let leaderEpoch: LeaderEpoch
        let producerID: Int64
        let start: Offset
    }

    /// When a partition's oldest open transaction was first seen, and the log end at that time.
    private struct Sighting {
        let oldest: Offset
        let end: Offset
        let time: Instant
    }

    private static let scanInterval = Duration.seconds(10)

    private var sightings: [TopicPartition: Sighting] = [:]
    private var nextScan = Instant.zero
    private var isChecking = false

    /// Scans the shard's partitions if the interval has passed.
    func tick(_ shard: Shard) {
        let now = shard.now.instant
        guard now >= nextScan, !isChecking else { return }
        nextScan = now + Self.scanInterval
        // A Kafka coordinator omits the transactions that this node's principal may not describe.
        guard shard.view?.image.hasKafkaBrokers == false else { return }
        let suspects = scan(shard)
        guard !suspects.isEmpty else { return }
        isChecking = true
        TransactionCensus.take(of: Set(suspects.map(\.producerID)), shard) { [self] shard, known in
            isChecking = false
            guard let known else { return }
            for suspect in suspects where known[suspect.producerID]?.contains(suspect.name) != true
            {
                abort(suspect, shard)
            }
        }
    }

    private func scan(_ shard: Shard) -> [Suspect] {
        let previous = sightings
        sightings = [:]
        var suspects: [Suspect] = []
        for partition in shard.replicas.all where partition.isLeader {
            guard let oldest = partition.log.oldestOpenTransaction else { continue }
            guard let seen = previous[partition.id], seen.oldest == oldest else {
                sightings[partition.id] = Sighting(
                    oldest: oldest, end: partition.endOffset, time: shard.now.instant)
                continue
            }
            sightings[partition.id] = seen
            // Older metadata could name a coordinator that was replaced before the transaction.
            guard let known = shard.replicas.assignmentsKnownUntil, known >= seen.time,
                let name = PartitionName(partition.name)
            else { continue }
            for producer in partition.producers
            where producer.transactionStart >= .zero && producer.transactionStart < seen.end {
                suspects.append(
                    Suspect(
                        partition: partition.id, name: NamedPartition(name.topic, name.index),
                        leaderEpoch: partition.leaderEpoch, producerID: producer.id,
                        start: producer.transactionStart))
            }
        }
        return suspects
    }

    private func abort(_ suspect: Suspect, _ shard: Shard) {
        guard let partition = shard.replica(suspect.partition), partition.isLeader,
            partition.leaderEpoch == suspect.leaderEpoch, partition.hasEnoughInSync,
            let producer = partition.producers.first(where: { $0.id == suspect.producerID }),
            producer.transactionStart == suspect.start
        else { return }
        shard.log.warn(
            "aborting an orphaned transaction: no coordinator has a record of it; its state or "
                + "its marker was probably lost in a power cut", code: "transaction.orphaned",
            about: partition.name,
            [
                "partition": .text(partition.name), "producer_id": LogValue(producer.id),
                "offset": LogValue(suspect.start.rawValue),
            ])
        var topic = WriteTxnMarkersRequest.Marker.Topic()
        topic.name = suspect.name.topic
        topic.partitionIndexes = [suspect.name.index]
        var marker = WriteTxnMarkersRequest.Marker()
        // The higher epoch fences a surviving producer, which could otherwise add more records and
        // commit the remainder of the transaction.
        marker.producerId = producer.id
        marker.producerEpoch = Int16(clamping: Int(producer.epoch) + 1)
        marker.transactionResult = false
        marker.coordinatorEpoch = producer.coordinatorEpoch
        marker.topics = [topic]
        var request = WriteTxnMarkersRequest()
        request.markers = [marker]
        // The partition is on this shard, so the marker is staged before this returns. If it is
        // refused, the next scan finds the transaction again.
        shard.markers.write(request, shard) { _, _ in }
    }
}
