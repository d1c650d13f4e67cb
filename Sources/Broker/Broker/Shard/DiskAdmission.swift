internal import MillraceBase
internal import Replication
internal import Storage

/// Decides which of a shard's appends fit above the disk reserve. Coordinator records and
/// transaction markers are not checked: the reserve is kept for them and for the metadata log.
struct DiskAdmission {
    private let reserve: DiskReserve
    /// Admitted bytes that the reserve has not counted yet. Batching them keeps shards from
    /// contending for the shared counter.
    private var uncounted = 0

    private static let uncountedMax = 16 << 10
    /// The topics that may use the reserve, so that jobs can be cancelled on a full cluster.
    private static let poolTopics = ["__millrace_jobs", "__millrace_status"]

    init(_ reserve: DiskReserve) { self.reserve = reserve }

    /// Whether a producer's batch may be written.
    mutating func admitsProduced(
        _ bytes: Int, to partition: Partition, in topics: TopicTable
    ) -> Bool {
        guard reserve.admitsProduced(bytes) || admitsReserved(bytes, to: partition, in: topics)
        else { return false }
        count(bytes)
        return true
    }

    /// Whether a follower may write fetched records.
    mutating func admitsReplicated(
        _ bytes: Int, to partition: Partition, in topics: TopicTable
    ) -> Bool {
        guard bytes > 0 else { return true }
        if reserve.isLow, partition.awaitsFirstSync { return false }
        let isInternal = topics.index(id: partition.id.topic).map(topics.isInternal) ?? false
        guard
            isInternal || reserve.admitsReplicated(bytes)
                || admitsReserved(bytes, to: partition, in: topics)
        else { return false }
        count(bytes)
        return true
    }

    private func admitsReserved(_ bytes: Int, to partition: Partition, in topics: TopicTable)
        -> Bool
    {
        let name = topics.name(of: partition.id.topic)
        return Self.poolTopics.contains(name ?? "") && reserve.admitsReserved(bytes)
    }

    private mutating func count(_ bytes: Int) {
        uncounted += bytes
        guard uncounted >= Self.uncountedMax else { return }
        reserve.wrote(uncounted)
        uncounted = 0
    }
}
