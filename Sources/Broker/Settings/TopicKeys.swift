/// Settings of a topic; the last column: the broker settings that give the default.
/// The form of a row stands at `ConfigTable`.
enum TopicKeys {
    static let rows = #"""
        segment.bytes|int|1073741824|cluster-wide|[1048576,...]|medium|log.segment.bytes
          Size at which a new log segment is started.
        segment.ms|long|604800000|cluster-wide|[1,...]|medium|log.roll.ms,log.roll.hours*3600000
          Age at which a new log segment is started.
        segment.jitter.ms|long|0|cluster-wide|[0,...]|medium|log.roll.jitter.ms,log.roll.jitter.\#
        hours*3600000
          Maximum random time subtracted from `segment.ms`.
        segment.index.bytes|int|10485760|cluster-wide|[4,...]|medium|log.index.size.max.bytes
          Maximum size of a segment's offset index or time index.
        flush.messages|long|1|cluster-wide|[1,...]|medium|log.flush.interval.messages
          Number of records after which a partition is synced to disk. With 1, a record is
          acknowledged and visible only when it is synced. With a larger value, a power cut can
          lose acknowledged records. Kafka's default is 9223372036854775807.
        flush.ms|long|9223372036854775807|cluster-wide|[0,...]|medium|log.flush.interval.ms,log.\#
        flush.scheduler.interval.ms
          Time after which unsynced records are synced to disk.
        retention.bytes|long|-1|cluster-wide|-|medium|log.retention.bytes
          Partition size above which the oldest segments are deleted. -1 means no limit.
        retention.ms|long|604800000|cluster-wide|[-1,...]|medium|log.retention.ms,log.retention.\#
        minutes*60000,log.retention.hours*3600000
          Time that records are kept before their segment is deleted. -1 means no limit. If neither
          the topic nor the broker sets it, it counts from the write, and unread records stay for up
          to 30 more days.
        max.message.bytes|int|1048588|cluster-wide|[0,...]|medium|message.max.bytes
          Maximum size of a record batch after compression.
        index.interval.bytes|int|4096|cluster-wide|[0,...]|medium|log.index.interval.bytes
          Bytes of log data between index entries.
        delete.retention.ms|long|86400000|cluster-wide|[0,...]|medium|log.cleaner.delete.\#
        retention.ms
          Minimum time that tombstones and transaction markers remain in a compacted topic.
        min.compaction.lag.ms|long|0|cluster-wide|[0,...]|medium|log.cleaner.min.compaction.lag.\#
        ms
          Minimum age of a record before it can be compacted.
        max.compaction.lag.ms|long|9223372036854775807|cluster-wide|[1,...]|medium|log.cleaner.\#
        max.compaction.lag.ms
          Age at which a record becomes eligible for compaction regardless of the dirty ratio.
        file.delete.delay.ms|long|60000|cluster-wide|[0,...]|medium|log.segment.delete.delay.ms
          Time between renaming a segment to `.deleted` and removing it.
        min.cleanable.dirty.ratio|double|0.5|cluster-wide|[0,...,1]|medium|log.cleaner.min.\#
        cleanable.ratio
          Fraction of uncompacted bytes above which the log is compacted.
        cleanup.policy|list|delete|cluster-wide|[compact, delete]|medium|log.cleanup.policy
          How old records are removed: `delete`, `compact` or both.
        unclean.leader.election.enable|boolean|false|cluster-wide|-|medium|unclean.leader.\#
        election.enable
          Whether an out-of-sync replica can become leader when no in-sync or eligible replica is
          available. This can lose committed records.
        min.insync.replicas|int|1|cluster-wide|[1,...]|medium|min.insync.replicas
          Minimum number of in-sync replicas required for a write. If neither the broker nor the
          cluster sets it, a topic with at least three replicas gets the value 2.
        compression.type|string|producer|cluster-wide|[uncompressed, zstd, lz4, snappy, gzip,\#
         producer]|medium|compression.type
          Compression codec of stored batches. `producer` keeps the producer's codec.
        compression.gzip.level|int|-1|cluster-wide|[1,...,9] or -1|medium|compression.gzip.level
          Compression level when the broker compresses with gzip.
        compression.lz4.level|int|9|cluster-wide|[1,...,17]|medium|compression.lz4.level
          Compression level when the broker compresses with LZ4. The default, 9, selects the fast
          compressor, as in Kafka.
        compression.zstd.level|int|3|cluster-wide|[-131072,...,22]|medium|compression.zstd.level
          Compression level when the broker compresses with zstd.
        preallocate|boolean|false|cluster-wide|-|medium|log.preallocate
        message.timestamp.type|string|CreateTime|cluster-wide|[CreateTime, LogAppendTime]|\#
        medium|log.message.timestamp.type
          Whether records keep the producer's timestamp (`CreateTime`) or get the broker's
          (`LogAppendTime`).
        message.timestamp.before.max.ms|long|9223372036854775807|cluster-wide|[0,...]|medium|\#
        log.message.timestamp.before.max.ms
          Maximum time by which a record's timestamp can precede the broker's clock.
        message.timestamp.after.max.ms|long|3600000|cluster-wide|[0,...]|medium|log.message.\#
        timestamp.after.max.ms
          Maximum time by which a record's timestamp can exceed the broker's clock.
        leader.replication.throttled.replicas|list||cluster-wide|[partitionId]:[brokerId],\#
        [partitionId]:[brokerId],...|medium|
          Replicas that `leader.replication.throttled.rate` limits while they lead, or `*` for all.
        follower.replication.throttled.replicas|list||cluster-wide|[partitionId]:[brokerId],\#
        [partitionId]:[brokerId],...|medium|
          Replicas that `follower.replication.throttled.rate` limits while they are out of sync, or
          `*` for all.
        remote.storage.enable|boolean|false|cluster-wide|-|medium|
          Whether closed segments are uploaded to the remote store.
        local.retention.ms|long|-2|cluster-wide|[-2,...]|medium|log.local.retention.ms
          Time that uploaded records of a tiered topic stay on the local disk. -2 means the total
          limit.
        local.retention.bytes|long|-2|cluster-wide|[-2,...]|medium|log.local.retention.bytes
          Local size of a tiered partition above which uploaded segments leave the disk. -2 means
          the total limit.
        remote.log.copy.disable|boolean|false|cluster-wide|-|medium|
          Whether uploads are stopped. Remote records stay readable.
        remote.log.delete.on.disable|boolean|false|cluster-wide|-|medium|
          Must be true to turn off `remote.storage.enable`, which deletes the remote records.
        confluent.key.schema.validation|boolean|false|cluster-wide|-|medium|
          Whether each non-null key must name a schema of the subject `TOPIC-key`.
        confluent.value.schema.validation|boolean|false|cluster-wide|-|medium|
          Whether each non-null value must name a schema of the subject `TOPIC-value`.
        millrace.retention.from.write|boolean|false|cluster-wide|-|medium|
          Whether `retention.ms` counts from a segment's last write instead of its newest
          timestamp. It is true if no retention is set. Jobs set it on new output topics.
        millrace.committed.only|boolean|false|cluster-wide|-|medium|
          Whether consumers that ask for `read_uncommitted` also get only committed records. Jobs
          set it on their output topics, unless it is set already.
        millrace.transient|boolean|false|cluster-wide|-|low|
          Whether losing the topic's records is harmless. They are then not synced, and their loss
          is not reported. Jobs set it on `JOB.exchange`.
        internal.segment.bytes|int|null|cluster-wide|-|internal|
          Segment size without a lower limit, for tests.
        """#
}
