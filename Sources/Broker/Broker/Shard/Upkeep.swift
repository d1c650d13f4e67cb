internal import MillraceBase
internal import Replication
internal import Settings

/// What happens on a shard by time alone.
enum ShardTimer: Equatable {
    /// A fetch's MaxWaitMs is over.
    case fetch(UInt64)
    /// Metadata requests have waited long enough for the controller.
    case metadata
    /// A Produce request has waited long enough for other replicas.
    case produce
    case retention
    case cleaning
    case recoveryPoints
    case startOffsets
    /// A step of the pass, once a second, for removed files and orphaned transactions.
    case files
    /// A partition's `flush.ms` has passed.
    case flush(PartitionSlot)
    /// A coordinator of groups has something to do.
    case groups(partition: Int32)
    /// A coordinator of transactions has something to do.
    case transactions(partition: Int32)
    indirect case share(ShareTimer)
    /// Late replicas leave their partitions' ISR.
    case inSync
    /// Followed partitions of a leader that were left alone are asked for again.
    case replicas(of: NodeID)
    /// Those who may lead next are asked again whether this node still does.
    case leadership(TopicPartition)
    /// A DeleteRecords has waited long enough for followers.
    case deletion(UInt64)
    /// A connection that exceeded a quota is read again.
    case throttle(ConnectionKey)
    /// Followers that exceeded a replication throttle are served again.
    case throttledReads
    /// The next step of schema validation is due.
    case schemas
    /// Tiered partitions are checked for uploads and expiry.
    case tiering
}

/// Timers of a shard, and the intervals of what is done from time to time.
struct Upkeep {
    var timers = TimerQueue<ShardTimer>()
    private let work: NodeSettings.LogWork
    private var fileSweep: Sweep
    /// Nil while there is no other broker.
    private var replicaSweep: Sweep?
    /// The followers' lag over the slots that the current pass has covered.
    private var lags: [NodeID: Int64] = [:]
    /// Some times in `replica.lag.time.max.ms`: between two looks nobody is known to be level.
    private let inSyncInterval: Duration

    init(_ work: NodeSettings.LogWork, lagMax: Duration, now: Instant) {
        self.work = work
        fileSweep = Sweep(period: .seconds(1), now: now)
        inSyncInterval = max(.milliseconds(10), min(.milliseconds(500), lagMax / 4))
        timers.schedule(.retention, at: now + work.initialDelay)
        if work.cleans { timers.schedule(.cleaning, at: now + work.cleaningInterval) }
        timers.schedule(.recoveryPoints, at: now + work.recoveryPointInterval)
        timers.schedule(.startOffsets, at: now + work.startOffsetInterval)
        timers.schedule(.files, at: now + .seconds(1))
    }

    /// From now on there are other brokers, whose replicas may be late.
    mutating func watchReplicas(now: Instant) {
        guard replicaSweep == nil else { return }
        replicaSweep = Sweep(period: inSyncInterval, now: now)
        timers.schedule(.inSync, at: now + inSyncInterval)
    }

    /// Handles `ShardTimer.files`.
    /// - Returns: whether the pass is complete.
    mutating func sweepFiles(of replicas: Replicas, now: Instant) -> Bool {
        let step = fileSweep.step(slotCount: replicas.slotCount, now: now)
        replicas.tendLogs(in: step.slots, now: now)
        if step.isLast { replicas.tendDirectory(now: now) }
        timers.schedule(.files, at: fileSweep.nextStep(slotCount: replicas.slotCount, after: now))
        return step.isLast
    }

    /// Handles `ShardTimer.inSync`.
    /// - Returns: each follower's lag in records, if the pass is complete.
    mutating func sweepReplicas(of replicas: Replicas, now: Moment) -> [NodeID: Int64]? {
        guard var sweep = replicaSweep else { return nil }
        let step = sweep.step(slotCount: replicas.slotCount, now: now.instant)
        replicaSweep = sweep
        lags.merge(replicas.tendReplicas(in: step.slots, now: now), uniquingKeysWith: &+)
        let next = sweep.nextStep(slotCount: replicas.slotCount, after: now.instant)
        timers.schedule(.inSync, at: next)
        guard step.isLast else { return nil }
        defer { lags = [:] }
        return lags
    }

    /// Schedules the next run of something that recurs.
    mutating func repeatLater(_ timer: ShardTimer, now: Instant) {
        let interval: Duration
        switch timer {
        case .schemas, .tiering: return
        case .retention: interval = work.retentionCheckInterval
        case .cleaning: interval = work.cleaningInterval
        case .recoveryPoints: interval = work.recoveryPointInterval
        case .startOffsets: interval = work.startOffsetInterval
        case .share, .fetch, .metadata, .produce, .groups, .transactions, .replicas, .leadership,
            .deletion, .throttle, .throttledReads, .flush, .files, .inSync:
            return
        }
        timers.schedule(timer, at: now + interval)
    }
}
