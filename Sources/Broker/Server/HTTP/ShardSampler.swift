internal import Broker
internal import Glibc
internal import MillraceBase
internal import MillraceNet
internal import Synchronization

/// Samples the shards when `/metrics` is requested, so that a node without scrapes does no work.
final class ShardSampler: Sendable {
    private struct Slot {
        let inbox: Mailbox<ShardInput>
        var sample: ShardSample?
        var sampledAt: Instant?
        /// Set while the shard has a request that it has not handled.
        var requestedAt: Instant?
    }

    /// Frequent requests share a sample, which bounds the load that they put on the shards.
    private static let reuseTime = Duration.milliseconds(250)
    /// The HTTP thread also serves the probes, so a busy shard must not block it for long.
    private static let waitMax = Duration.milliseconds(250)
    /// A shard that misses the wait is represented by its previous sample, up to this age.
    private static let ageMax = Duration.seconds(60)

    private let slots = Mutex<[Slot]>([])
    private let hasReportedLimit = Atomic(false)
    private let log: Log

    init(log: Log) { self.log = log }

    /// Starts sampling these shards. The HTTP server starts before they exist.
    func connect(_ inboxes: [Mailbox<ShardInput>]) {
        slots.withLock { $0 = inboxes.map { Slot(inbox: $0) } }
    }

    /// Receives a shard's response, on that shard's thread.
    func store(_ sample: ShardSample?, of shard: Int) {
        let now = SystemClock.instant()
        slots.withLock { slots in
            slots[shard] = Slot(inbox: slots[shard].inbox, sample: sample, sampledAt: now)
        }
    }

    /// The sampled metrics in Prometheus' text format. Empty unless every shard has a sample.
    func text() -> String {
        request()
        while isWaiting { usleep(500) }
        let now = SystemClock.instant()
        let slots = slots.withLock { $0 }
        let samples = slots.compactMap { slot in
            slot.sampledAt.flatMap { now < $0 + Self.ageMax ? slot.sample : nil }
        }
        guard !samples.isEmpty, samples.count == slots.count else { return "" }
        let metrics = SampledMetrics(samples)
        if metrics.omittedReplicas > 0, !hasReportedLimit.exchange(true, ordering: .relaxed) {
            log.warn(
                "millrace.metrics.topics covers more than \(SampledMetrics.Limits().replicas) "
                    + "partitions on this node; the others have no metrics: list fewer topics",
                code: "config.ignored")
        }
        return metrics.text
    }

    private func request() {
        let now = SystemClock.instant()
        slots.withLock { slots in
            for index in slots.indices where slots[index].requestedAt == nil {
                if let time = slots[index].sampledAt, now < time + Self.reuseTime { continue }
                slots[index].requestedAt = now
                slots[index].inbox.post(.sample(self))
            }
        }
    }

    private var isWaiting: Bool {
        let now = SystemClock.instant()
        return slots.withLock { slots in
            slots.contains { slot in slot.requestedAt.map { now < $0 + Self.waitMax } ?? false }
        }
    }
}
