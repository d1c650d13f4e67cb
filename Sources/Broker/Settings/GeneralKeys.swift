/// Broker settings of the node as a whole, as in Kafka 4.3.
/// The form of a row stands at `ConfigTable`.
enum GeneralKeys {
    static let rows = #"""
        message.max.bytes|int|1048588|cluster-wide|[0,...]|high
          Maximum size of a record batch after compression.
        num.io.threads|int|8|cluster-wide|[1,...]|high
        num.replica.alter.log.dirs.threads|int|null|read-only|-|high
        background.threads|int|10|cluster-wide|[1,...]|high
        request.timeout.ms|int|30000|read-only|-|high
          Maximum time a request that is forwarded to the controller waits before it fails with a
          timeout.
        config.providers|list||cluster-wide|-|low
          Names of the config providers that resolve `${NAME:[PATH:]KEY}` placeholders in static
          settings. Kafka's environment, file and directory providers are supported.
        delete.topic.enable|boolean|true|read-only|-|high
          Whether topics can be deleted.
        compression.type|string|producer|cluster-wide|[uncompressed, zstd, lz4, snappy, gzip,\#
         producer]|high
          Compression codec of stored batches. `producer` keeps the producer's codec.
        compression.gzip.level|int|-1|cluster-wide|[1,...,9] or -1|medium
          Compression level when the broker compresses with gzip.
        compression.lz4.level|int|9|cluster-wide|[1,...,17]|medium
          Compression level when the broker compresses with LZ4. The default, 9, selects the fast
          compressor, as in Kafka.
        compression.zstd.level|int|3|cluster-wide|[-131072,...,22]|medium
          Compression level when the broker compresses with zstd.
        max.incremental.fetch.session.cache.slots|int|1000|read-only|[0,...]|medium
          Maximum number of incremental fetch sessions.
        fetch.max.bytes|int|57671680|read-only|[1024,...]|medium
          Maximum size of a fetch response. The first batch is returned even if it is larger.
        max.request.partition.size.limit|int|2000|read-only|[1,...]|medium
          Maximum number of partitions in one DescribeTopicPartitions response.
        unstable.api.versions.enable|boolean|false|read-only|-|internal
        unstable.feature.versions.enable|boolean|false|read-only|-|internal
        process.roles|list|(required)|read-only|[broker, controller]|high
          Roles of this node: `broker`, `controller` or both. If it is not set, the node has both.
        node.id|int|(required)|read-only|[0,...]|high
          Id of this node. It must be unique in the cluster.
        initial.broker.registration.timeout.ms|int|60000|read-only|-|medium
        server.max.startup.time.ms|long|9223372036854775807|read-only|[0,...]|internal
        metadata.log.max.record.bytes.between.snapshots|long|20971520|read-only|[1,...]|high
          Bytes of new metadata records that trigger a snapshot.
        metadata.log.max.snapshot.interval.ms|long|3600000|read-only|[0,...]|high
          Maximum time between metadata snapshots when there are new records. 0 disables time-based
          snapshots.
        metadata.log.dir|string|null|read-only|-|high
          Directory of the metadata log. This version always stores that log in `log.dirs`; any
          other value is ignored with a warning.
        metadata.log.segment.bytes|int|1073741824|read-only|[8388608,...]|high
        metadata.log.segment.ms|long|604800000|read-only|-|high
        metadata.max.retention.bytes|long|104857600|read-only|-|high
        metadata.max.retention.ms|long|604800000|read-only|-|high
        metadata.max.idle.interval.ms|int|500|read-only|[0,...]|low
        internal.metadata.log.segment.bytes|int|null|read-only|-|internal
        internal.metadata.max.batch.size.in.bytes|int|8388608|read-only|-|internal
        internal.metadata.delete.delay.millis|long|60000|read-only|-|internal
        default.replication.factor|int|1|read-only|-|medium
          Replication factor of a topic that is created without one. If it is not set, a topic gets
          three replicas, or one on each broker of a smaller cluster.
        num.replica.fetchers|int|1|cluster-wide|[1,...]|high
        fetch.purgatory.purge.interval.requests|int|1000|read-only|-|medium
        producer.purgatory.purge.interval.requests|int|1000|read-only|-|medium
        delete.records.purgatory.purge.interval.requests|int|1|read-only|-|medium
        auto.leader.rebalance.enable|boolean|true|read-only|-|high
          Whether the controller moves leadership back to preferred replicas automatically.
        leader.imbalance.check.interval.seconds|long|300|read-only|[1,...]|high
          Interval between checks for partitions that are not led by their preferred replica.
        unclean.leader.election.interval.ms|long|300000|read-only|[1,...]|internal
        unclean.leader.election.enable|boolean|false|cluster-wide|-|high
          Whether an out-of-sync replica can become leader when no in-sync or eligible replica is
          available. This can lose committed records.
        follower.fetch.last.tiered.offset.enable|boolean|false|cluster-wide|-|medium
        num.partitions|int|1|read-only|[1,...]|medium
          Partition count of a topic that is created without one.
        auto.create.topics.enable|boolean|true|read-only|-|high
          Whether a Metadata request can create topics that do not exist.
        min.insync.replicas|int|1|cluster-wide|[1,...]|high
          Minimum number of in-sync replicas required for a write. If it is not set, a topic with
          at least three replicas gets the value 2.
        create.topic.policy.class.name|class|null|read-only|-|low
        alter.config.policy.class.name|class|null|read-only|-|low
        metrics.num.samples|int|2|read-only|[1,...]|low
        metrics.sample.window.ms|long|30000|read-only|[1,...]|low
        metric.reporters|list|org.apache.kafka.common.metrics.JmxReporter|cluster-wide|-|low
        metrics.recording.level|string|INFO|read-only|-|low
        kafka.metrics.reporters|list||read-only|-|low
        kafka.metrics.polling.interval.secs|int|10|read-only|[1,...]|low
        telemetry.max.bytes|int|1048576|read-only|[1,...]|low
        alter.log.dirs.replication.quota.window.num|int|11|read-only|[1,...]|low
        alter.log.dirs.replication.quota.window.size.seconds|int|1|read-only|[1,...]|low
        client.quota.callback.class|class|null|read-only|-|low
        """#
}
