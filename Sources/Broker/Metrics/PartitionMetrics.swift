package import MillraceBase
internal import Replication
internal import Settings
internal import Synchronization

/// Implements `millrace.metrics.topics`: gauges for each local replica of the listed topics.
/// Each shard samples its own partitions, and the HTTP thread reads the latest samples.
package final class PartitionMetrics: Sendable {
    private struct Key: Hashable {
        var topic: String
        var partition: Int
    }

    private struct Sample {
        var start: Int64
        var end: Int64
        var highWatermark: Int64
        var lastStable: Int64
        var bytes: Int64
        var inSync: Int64
        var isLeader: Bool
    }

    private struct State {
        /// By shard.
        var samples: [Int: [Key: Sample]] = [:]
        var registered: Set<Key> = []
        var hasReportedLimit = false
    }

    private typealias Series = (name: String, help: String, value: @Sendable (Sample) -> Int64)

    /// The registry keeps this many series of one metric.
    private static let partitionsMax = 1000
    private static let series: [Series] = [
        ("millrace_partition_log_start_offset", "First offset in the local log.", { $0.start }),
        ("millrace_partition_log_end_offset", "Next offset of the local log.", { $0.end }),
        (
            "millrace_partition_high_watermark", "High watermark of the local replica.",
            { $0.highWatermark }
        ),
        (
            "millrace_partition_last_stable_offset", "Last stable offset of the local replica.",
            { $0.lastStable }
        ),
        ("millrace_partition_size_bytes", "Size of the local log.", { $0.bytes }),
        ("millrace_partition_in_sync_replicas", "Number of in-sync replicas.", { $0.inSync }),
        (
            "millrace_partition_leader", "1 if this node is the leader, otherwise 0.",
            { $0.isLeader ? 1 : 0 }
        ),
    ]

    private let registry: MetricsRegistry
    private let state = Mutex(State())

    package init(_ registry: MetricsRegistry) { self.registry = registry }

    /// Samples the shard's replicas. Call it on the shard's thread.
    package func sample(_ shard: Shard) {
        let (index, samples) = (shard.identity.index, Self.samples(of: shard))
        var added: [Key] = []
        let hasReachedLimit = state.withLock { state -> Bool in
            state.samples[index] = samples
            for key in samples.keys where !state.registered.contains(key) {
                guard state.registered.count < Self.partitionsMax else {
                    defer { state.hasReportedLimit = true }
                    return !state.hasReportedLimit
                }
                state.registered.insert(key)
                added.append(key)
            }
            return false
        }
        for key in added.sorted(by: { ($0.topic, $0.partition) < ($1.topic, $1.partition) }) {
            let labels = [("topic", key.topic), ("partition", String(key.partition))]
            for (name, help, value) in Self.series {
                registry.gauge(name, help: help, labels) { [weak self] in
                    self?.state.withLock { $0.samples[index]?[key] }.map { Double(value($0)) }
                }
            }
        }
        if hasReachedLimit {
            shard.log.warn(
                "millrace.metrics.topics covers more than \(Self.partitionsMax) partitions on this "
                    + "node; the others have no metrics: list fewer topics", code: "config.ignored")
        }
    }

    private static func samples(of shard: Shard) -> [Key: Sample] {
        var samples: [Key: Sample] = [:]
        for name in shard.identity.settings.topicsWithMetrics {
            guard let index = shard.topics.index(name: name), let topic = shard.topics[index] else {
                continue
            }
            for (number, entry) in topic.partitions.enumerated() {
                guard let slot = entry.slot, let replica = shard.replicas[slot] else { continue }
                samples[Key(topic: name, partition: number)] = Sample(
                    start: replica.startOffset.rawValue, end: replica.endOffset.rawValue,
                    highWatermark: replica.highWatermark.rawValue,
                    lastStable: replica.lastStableOffset.rawValue, bytes: replica.byteCount,
                    inSync: Int64(replica.inSync.count), isLeader: replica.isLeader)
            }
        }
        return samples
    }
}
