/// Broker settings of storage and tiered storage, as in Kafka 4.3.
/// The form of a row stands at `ConfigTable`.
enum LogKeys {
    static let rows = #"""
        remote.log.storage.system.enable|boolean|false|read-only|-|medium
          Whether topics can use the store at `millrace.remote.url`.
        remote.log.storage.manager.impl.prefix|string|rsm.config.|read-only|non-empty string|\#
        medium
        remote.log.metadata.manager.impl.prefix|string|rlmm.config.|read-only|non-empty string|\#
        medium
        remote.log.storage.manager.class.name|string|null|read-only|non-empty string|medium
        remote.log.storage.manager.class.path|string|null|read-only|-|medium
        remote.log.metadata.manager.class.name|string|org.apache.kafka.server.log.remote.\#
        metadata.storage.TopicBasedRemoteLogMetadataManager|read-only|non-empty string|medium
        remote.log.metadata.manager.class.path|string|null|read-only|-|medium
        remote.log.metadata.manager.listener.name|string|null|read-only|non-empty string|medium
        remote.log.metadata.custom.metadata.max.bytes|int|128|read-only|[0,...]|low
        remote.log.index.file.cache.total.size.bytes|long|1073741824|cluster-wide|[1,...]|low
        remote.log.index.file.cache.ttl.ms|long|900000|read-only|[-1,...]|internal
        remote.log.manager.thread.pool.size|int|2|read-only|[1,...]|medium
        remote.log.manager.copier.thread.pool.size|int|10|cluster-wide|[1,...]|medium
          Maximum number of concurrent uploads.
        remote.log.manager.expiration.thread.pool.size|int|10|cluster-wide|[1,...]|medium
        remote.log.manager.follower.thread.pool.size|int|2|cluster-wide|[1,...]|medium
        remote.log.manager.task.interval.ms|long|30000|read-only|[1,...]|low
          Longest time between checks for uploads and expiry, and between retries.
        remote.log.manager.task.retry.backoff.ms|long|500|read-only|[1,...]|internal
        remote.log.manager.task.retry.backoff.max.ms|long|30000|read-only|[1,...]|internal
        remote.log.manager.task.retry.jitter|double|0.2|read-only|[0,...,0.5]|internal
        remote.log.reader.threads|int|10|cluster-wide|[1,...]|medium
          Maximum number of concurrent downloads.
        remote.log.reader.max.pending.tasks|int|100|read-only|[1,...]|medium
        log.local.retention.ms|long|-2|cluster-wide|[-2,...]|medium
          Time that uploaded records of a tiered topic stay on the local disk. -2 means the total
          limit.
        log.local.retention.bytes|long|-2|cluster-wide|[-2,...]|medium
          Local size of a tiered partition above which uploaded segments leave the disk. -2 means
          the total limit.
        remote.log.manager.copy.max.bytes.per.second|long|9223372036854775807|cluster-wide|[1,..\#
        .]|medium
          Maximum rate at which a broker uploads to the remote store.
        remote.log.manager.copy.quota.window.num|int|11|read-only|[1,...]|medium
        remote.log.manager.copy.quota.window.size.seconds|int|1|read-only|[1,...]|medium
        remote.log.manager.fetch.max.bytes.per.second|long|9223372036854775807|cluster-wide|[1,.\#
        ..]|medium
          Maximum rate at which a broker downloads from the remote store.
        remote.log.manager.fetch.quota.window.num|int|11|read-only|[1,...]|medium
        remote.log.manager.fetch.quota.window.size.seconds|int|1|read-only|[1,...]|medium
        remote.fetch.max.wait.ms|int|500|cluster-wide|[1,...]|medium
        remote.list.offsets.request.timeout.ms|long|30000|cluster-wide|[1,...]|medium
        log.cleaner.threads|int|1|cluster-wide|[0,...]|medium
          Number of logs compacted concurrently, at most one per shard (broker event loop).
        log.cleaner.io.max.bytes.per.second|double|1.7976931348623157E308|cluster-wide|-|medium
          Maximum combined read and write rate of compaction.
        log.cleaner.dedupe.buffer.size|long|134217728|cluster-wide|-|medium
          Total memory for compaction's key tables. Each key takes 16 bytes.
        log.cleaner.io.buffer.size|int|524288|cluster-wide|[0,...]|medium
        log.cleaner.io.buffer.load.factor|double|0.9|cluster-wide|-|medium
        log.cleaner.backoff.ms|long|15000|cluster-wide|[0,...]|medium
          Time to wait when no log needs compaction. Values below 100 are treated as 100.
        log.cleaner.min.cleanable.ratio|double|0.5|cluster-wide|[0,...,1]|medium
          Fraction of uncompacted bytes above which a log is compacted.
        log.cleaner.enable|boolean|true|read-only|-|medium
          Whether compaction runs.
        log.cleaner.delete.retention.ms|long|86400000|cluster-wide|[0,...]|medium
          Minimum time that tombstones and transaction markers remain in a compacted topic.
        log.cleaner.min.compaction.lag.ms|long|0|cluster-wide|[0,...]|medium
          Minimum age of a record before it can be compacted.
        log.cleaner.max.compaction.lag.ms|long|9223372036854775807|cluster-wide|[1,...]|medium
          Age at which a record becomes eligible for compaction regardless of the dirty ratio.
        log.dir|list|/tmp/kafka-logs|read-only|-|high
          Data directory, if `log.dirs` is not set. One of the two is required.
        log.dirs|list|null|read-only|-|high
          Data directory. This version supports exactly one.
        cordoned.log.dirs|list||per-broker|-|medium
          With `*`, the broker gets no new replicas. It takes effect only as a dynamic setting,
          which `millrace broker drain` sets.
        log.segment.bytes|int|1073741824|cluster-wide|[1048576,...]|high
          Size at which a new log segment is started.
        log.roll.ms|long|null|cluster-wide|-|high
          Age at which a new log segment is started.
        log.roll.hours|int|168|read-only|[1,...]|high
          Age at which a new log segment is started, if `log.roll.ms` is not set.
        log.roll.jitter.ms|long|null|cluster-wide|-|high
          Maximum random time subtracted from the roll age, so that segments do not roll together.
        log.roll.jitter.hours|int|0|read-only|[0,...]|high
          Maximum random time subtracted from the roll age, if `log.roll.jitter.ms` is not set.
        log.retention.ms|long|null|cluster-wide|-|high
          Time that records are kept before their segment is deleted. -1 means no limit.
        log.retention.minutes|int|null|read-only|-|high
          Retention time, if `log.retention.ms` is not set.
        log.retention.hours|int|168|read-only|-|high
          Retention time, if neither `log.retention.ms` nor `log.retention.minutes` is set.
        log.retention.bytes|long|-1|cluster-wide|-|high
          Partition size above which the oldest segments are deleted. -1 means no limit.
        log.retention.check.interval.ms|long|300000|read-only|[1,...]|medium
          Interval between checks for segments to delete.
        log.cleanup.policy|list|delete|cluster-wide|[compact, delete]|medium
          Default cleanup policy of topics: `delete`, `compact` or both.
        log.index.size.max.bytes|int|10485760|cluster-wide|[4,...]|medium
          Maximum size of a segment's offset index or time index.
        log.index.interval.bytes|int|4096|cluster-wide|[0,...]|medium
          Bytes of log data between index entries.
        log.flush.interval.messages|long|1|cluster-wide|[1,...]|high
          Number of records after which a partition is synced to disk. With 1, a record is
          acknowledged and visible only when it is synced. With a larger value, a power cut can
          lose acknowledged records. Kafka's default is 9223372036854775807.
        log.segment.delete.delay.ms|long|60000|cluster-wide|[0,...]|high
          Time between renaming a segment to `.deleted` and removing it.
        log.flush.scheduler.interval.ms|long|9223372036854775807|read-only|-|high
          Time after which unsynced records are synced to disk, if `log.flush.interval.ms` is not
          set.
        log.flush.interval.ms|long|null|cluster-wide|-|high
          Time after which unsynced records are synced to disk.
        log.flush.offset.checkpoint.interval.ms|int|60000|read-only|[0,...]|high
          Interval between writes of the recovery point checkpoint. Values below 100 are treated as
          100.
        log.flush.start.offset.checkpoint.interval.ms|int|60000|read-only|[0,...]|high
          Interval between writes of the log start offset checkpoint. Values below 100 are treated
          as 100.
        log.preallocate|boolean|false|cluster-wide|-|medium
        num.recovery.threads.per.data.dir|int|2|cluster-wide|[1,...]|high
        log.message.timestamp.type|string|CreateTime|cluster-wide|[CreateTime, LogAppendTime]|\#
        medium
          Whether records keep the producer's timestamp (`CreateTime`) or get the broker's
          (`LogAppendTime`).
        log.message.timestamp.before.max.ms|long|9223372036854775807|cluster-wide|[0,...]|medium
          Maximum time by which a record's timestamp can precede the broker's clock.
        log.message.timestamp.after.max.ms|long|3600000|cluster-wide|[0,...]|medium
          Maximum time by which a record's timestamp can exceed the broker's clock.
        log.dir.failure.timeout.ms|long|30000|read-only|[1,...]|low
        log.initial.task.delay.ms|long|30000|read-only|[0,...]|internal
          Delay between startup and the first retention check.
        producer.id.expiration.ms|int|86400000|cluster-wide|[1,...]|low
          Time without writes after which a partition discards a producer's sequence state.
        producer.id.expiration.check.interval.ms|int|600000|read-only|[1,...]|internal
        """#
}
