/// Broker settings of coordinators: groups, offsets, transactions, share groups, as in Kafka 4.3.
/// The form of a row stands at `ConfigTable`.
enum GroupKeys {
    static let rows = #"""
        group.coordinator.rebalance.protocols|list|classic,consumer,streams|read-only|[consumer,\#
         classic, share, streams]|medium
          Enabled group protocols. Omit `consumer` to disable the consumer protocol (KIP-848).
          `classic` is always enabled; `share` and `streams` have no effect.
        group.coordinator.threads|int|4|read-only|[1,...]|high
        group.coordinator.background.threads|int|2|read-only|[1,...]|high
        group.coordinator.append.linger.ms|int|-1|read-only|[-1,...]|medium
        offsets.commit.timeout.ms|int|5000|read-only|[1,...]|high
          Minimum time an OffsetFetch with `require_stable` waits for the replicas to confirm that
          the coordinator is still the leader. Unlike in Kafka, it does not limit offset commits.
        offsets.load.buffer.size|int|5242880|read-only|[1,...]|high
        offsets.topic.replication.factor|short|3|read-only|[1,...]|high
          Replication factor of `__consumer_offsets`. If it is not set, a cluster of fewer than
          three nodes uses all of them.
        offsets.topic.num.partitions|int|50|read-only|[1,...]|high
          Partition count of `__consumer_offsets`. It applies only when the topic is created.
        offsets.topic.segment.bytes|int|104857600|read-only|[1,...]|high
          Segment size of `__consumer_offsets`.
        offsets.topic.compression.codec|int|0|read-only|-|high
        group.coordinator.cached.buffer.max.bytes|int|1048588|cluster-wide|[524288,...]|medium
        offset.metadata.max.bytes|int|4096|read-only|-|high
          Maximum size of the metadata string of a committed offset.
        offsets.retention.minutes|int|10080|read-only|[1,...]|high
          Time that committed offsets are kept after their group becomes empty. If it is not set,
          an offset that is still in its log stays for up to a year.
        offsets.retention.check.interval.ms|long|600000|read-only|[1,...]|high
          Interval between checks for expired offsets.
        group.min.session.timeout.ms|int|6000|read-only|-|medium
          Minimum session timeout that a member of a classic group can request. Unless this is set
          explicitly, the minimum for Millrace jobs is 1000.
        group.max.session.timeout.ms|int|1800000|read-only|-|medium
          Maximum session timeout that a member of a classic group can request.
        group.initial.rebalance.delay.ms|int|3000|read-only|-|medium
          Time an empty group waits for more members before its first rebalance.
        group.max.size|int|2147483647|read-only|[1,...]|medium
          Maximum number of members in a classic group.
        group.consumer.session.timeout.ms|int|45000|read-only|[1,...]|medium
          Time without a heartbeat after which a member that uses the consumer protocol is removed.
        group.consumer.min.session.timeout.ms|int|45000|read-only|[1,...]|medium
          Minimum value of the group setting `consumer.session.timeout.ms`.
        group.consumer.max.session.timeout.ms|int|60000|read-only|[1,...]|medium
          Maximum value of the group setting `consumer.session.timeout.ms`.
        group.consumer.heartbeat.interval.ms|int|5000|read-only|[1,...]|medium
          Heartbeat interval of members that use the consumer protocol.
        group.consumer.min.heartbeat.interval.ms|int|5000|read-only|[1,...]|medium
          Minimum value of the group setting `consumer.heartbeat.interval.ms`.
        group.consumer.max.heartbeat.interval.ms|int|15000|read-only|[1,...]|medium
          Maximum value of the group setting `consumer.heartbeat.interval.ms`.
        group.consumer.max.size|int|2147483647|read-only|[1,...]|medium
          Maximum number of members in a group that uses the consumer protocol.
        group.consumer.assignors|list|uniform,range|read-only|-|medium
          Server-side assignors that members can select: `uniform` and `range`. The first is the
          default. Custom assignor classes are not supported.
        group.consumer.migration.policy|string|bidirectional|read-only|\#
        (case insensitive) [DISABLED, DOWNGRADE, UPGRADE, BIDIRECTIONAL]|medium
          Directions in which a group with members can change between the classic protocol and the
          consumer protocol. `upgrade` is from classic to consumer; `downgrade` is the reverse.
        group.consumer.assignment.interval.ms|int|1000|cluster-wide|[0,...]|medium
          Minimum time between two target assignments of a group that uses the consumer protocol.
        group.consumer.min.assignment.interval.ms|int|0|read-only|[0,...]|medium
          Minimum value of the group setting `consumer.assignment.interval.ms`.
        group.consumer.max.assignment.interval.ms|int|15000|read-only|[0,...]|medium
          Maximum value of the group setting `consumer.assignment.interval.ms`.
        group.consumer.regex.refresh.interval.ms|int|600000|read-only|[10000,...]|internal
          Maximum time before a regex subscription is resolved again, which applies changed ACLs.
        group.share.session.timeout.ms|int|45000|read-only|[1,...]|medium
          Default of the group setting `share.session.timeout.ms`.
        group.share.min.session.timeout.ms|int|45000|read-only|[1,...]|medium
          Minimum value of the group setting `share.session.timeout.ms`.
        group.share.max.session.timeout.ms|int|60000|read-only|[1,...]|medium
          Maximum value of the group setting `share.session.timeout.ms`.
        group.share.heartbeat.interval.ms|int|5000|read-only|[1,...]|medium
          Default of the group setting `share.heartbeat.interval.ms`.
        group.share.min.heartbeat.interval.ms|int|5000|read-only|[1,...]|medium
          Minimum value of the group setting `share.heartbeat.interval.ms`.
        group.share.max.heartbeat.interval.ms|int|15000|read-only|[1,...]|medium
          Maximum value of the group setting `share.heartbeat.interval.ms`.
        group.share.max.size|int|200|read-only|[1,...,1000]|medium
          Maximum number of members of a share group.
        group.share.assignors|list|simple|read-only|-|medium
        group.share.assignment.interval.ms|int|1000|cluster-wide|[0,...]|medium
          Default of the group setting `share.assignment.interval.ms`.
        group.share.min.assignment.interval.ms|int|0|read-only|[0,...]|medium
          Minimum value of the group setting `share.assignment.interval.ms`.
        group.share.max.assignment.interval.ms|int|15000|read-only|[0,...]|medium
          Maximum value of the group setting `share.assignment.interval.ms`.
        group.share.initialize.retry.interval.ms|int|30000|read-only|[1,...]|internal
        group.streams.session.timeout.ms|int|45000|read-only|[1,...]|medium
        group.streams.min.session.timeout.ms|int|45000|read-only|[1,...]|medium
        group.streams.max.session.timeout.ms|int|60000|read-only|[1,...]|medium
        group.streams.heartbeat.interval.ms|int|5000|read-only|[1,...]|medium
        group.streams.min.heartbeat.interval.ms|int|5000|read-only|[1,...]|medium
        group.streams.max.heartbeat.interval.ms|int|15000|read-only|[1,...]|medium
        group.streams.max.size|int|2147483647|read-only|[1,...]|medium
        group.streams.num.standby.replicas|int|0|read-only|[0,...]|medium
        group.streams.max.standby.replicas|int|2|read-only|[0,...]|medium
        group.streams.initial.rebalance.delay.ms|int|3000|read-only|[0,...]|medium
        group.streams.assignment.interval.ms|int|1000|cluster-wide|[0,...]|medium
        group.streams.min.assignment.interval.ms|int|0|read-only|[0,...]|medium
        group.streams.max.assignment.interval.ms|int|15000|read-only|[0,...]|medium
        group.share.delivery.count.limit|int|5|read-only|[2,...,10]|medium
          Default of the group setting `share.delivery.count.limit`.
        group.share.max.delivery.count.limit|int|10|read-only|[5,...,25]|medium
          Maximum value of the group setting `share.delivery.count.limit`.
        group.share.min.delivery.count.limit|int|2|read-only|[2,...,5]|medium
          Minimum value of the group setting `share.delivery.count.limit`.
        group.share.record.lock.duration.ms|int|30000|read-only|[1000,...,3600000]|medium
          Default of the group setting `share.record.lock.duration.ms`.
        group.share.min.record.lock.duration.ms|int|15000|read-only|[1000,...,30000]|medium
          Minimum value of the group setting `share.record.lock.duration.ms`.
        group.share.max.record.lock.duration.ms|int|60000|read-only|[30000,...,3600000]|medium
          Maximum value of the group setting `share.record.lock.duration.ms`.
        group.share.partition.max.record.locks|int|2000|read-only|[100,...,10000]|medium
          Default of the group setting `share.partition.max.record.locks`.
        group.share.max.partition.max.record.locks|int|4000|read-only|[2000,...,10000]|medium
          Maximum value of the group setting `share.partition.max.record.locks`.
        group.share.min.partition.max.record.locks|int|100|read-only|[100,...,2000]|medium
          Minimum value of the group setting `share.partition.max.record.locks`.
        share.fetch.purgatory.purge.interval.requests|int|1000|read-only|-|medium
        group.share.max.share.sessions|int|2000|read-only|[1,...]|medium
          Maximum number of share sessions on a broker. Each consumer uses one.
        group.share.persister.class.name|string|org.apache.kafka.server.share.persister.\#
        DefaultStatePersister|read-only|-|internal
        share.coordinator.state.topic.num.partitions|int|50|read-only|[1,...]|high
          Partition count of `__share_group_state`. It applies only when the topic is created.
        share.coordinator.state.topic.replication.factor|short|3|read-only|[1,...]|high
          Replication factor of `__share_group_state`. If it is not set,
          `offsets.topic.replication.factor` applies.
        share.coordinator.state.topic.min.isr|short|2|read-only|[1,...]|high
          Minimum ISR of `__share_group_state`. If it is not set, `min.insync.replicas` applies.
        share.coordinator.state.topic.segment.bytes|int|104857600|read-only|[1,...]|high
          Segment size of `__share_group_state`.
        share.coordinator.threads|int|1|read-only|[1,...]|medium
        share.coordinator.snapshot.update.records.per.snapshot|int|500|read-only|[0,...,500]|\#
        medium
          Updates of a share group's partition between two snapshots.
        share.coordinator.load.buffer.size|int|5242880|read-only|[1,...]|high
        share.coordinator.state.topic.compression.codec|int|0|read-only|-|high
        share.coordinator.append.linger.ms|int|-1|read-only|[-1,...]|medium
        share.coordinator.write.timeout.ms|int|5000|read-only|[1,...]|high
          Time that an acknowledgement waits for the share coordinator.
        share.coordinator.state.topic.prune.interval.ms|int|300000|read-only|[1,...]|internal
          Interval between deletions of obsolete records from `__share_group_state`.
        share.coordinator.cold.partition.snapshot.interval.ms|int|300000|read-only|[1,...]|\#
        internal
        share.coordinator.cached.buffer.max.bytes|int|1048588|cluster-wide|[524288,...]|medium
        transaction.state.log.min.isr|int|2|read-only|[1,...]|high
          `min.insync.replicas` of `__transaction_state`.
        transaction.state.log.load.buffer.size|int|5242880|read-only|[1,...]|high
        transaction.state.log.replication.factor|short|3|read-only|[1,...]|high
          Replication factor of `__transaction_state`. If it is not set, a cluster of fewer than
          three nodes uses all of them.
        transaction.state.log.num.partitions|int|50|read-only|[1,...]|high
          Partition count of `__transaction_state`. It applies only when the topic is created.
        transaction.state.log.segment.bytes|int|104857600|read-only|[1,...]|high
          Segment size of `__transaction_state`.
        transaction.partition.verification.enable|boolean|true|cluster-wide|-|low
        transactional.id.expiration.ms|int|604800000|read-only|[1,...]|high
          Time after its last transaction at which a transactional id expires.
        transaction.max.timeout.ms|int|900000|read-only|[1,...]|high
          Maximum transaction timeout that a producer can request.
        transaction.abort.timed.out.transaction.cleanup.interval.ms|int|10000|read-only|[1,...]|\#
        low
          Interval between checks for transactions that have timed out.
        transaction.remove.expired.transaction.cleanup.interval.ms|int|3600000|read-only|[1,...\#
        ]|low
          Interval between checks for expired transactional ids.
        transaction.two.phase.commit.enable|boolean|false|read-only|-|low
        add.partitions.to.txn.retry.backoff.max.ms|int|100|read-only|[0,...]|high
        add.partitions.to.txn.retry.backoff.ms|int|20|read-only|[1,...]|high
        """#
}
