/// Settings of one group; the last column: the broker setting that gives the default.
/// The form of a row stands at `ConfigTable`.
enum GroupConfigKeys {
    static let rows = #"""
        consumer.session.timeout.ms|int|45000|cluster-wide|[1,...]|medium|group.consumer.\#
        session.timeout.ms
          Time without a heartbeat after which a member that uses the consumer protocol is removed.
        consumer.heartbeat.interval.ms|int|5000|cluster-wide|[1,...]|medium|group.consumer.\#
        heartbeat.interval.ms
          Heartbeat interval of members that use the consumer protocol.
        consumer.assignment.interval.ms|int|1000|cluster-wide|[0,...]|medium|group.consumer.\#
        assignment.interval.ms
          Minimum time between two target assignments of the group.
        share.session.timeout.ms|int|45000|cluster-wide|[1,...]|medium|group.share.session.\#
        timeout.ms
          Time without a heartbeat after which a member of a share group is removed.
        share.heartbeat.interval.ms|int|5000|cluster-wide|[1,...]|medium|group.share.heartbeat.\#
        interval.ms
          Heartbeat interval of the members of a share group.
        share.record.lock.duration.ms|int|30000|cluster-wide|[1000,...]|medium|group.share.\#
        record.lock.duration.ms
          Time that a member has to acknowledge a record before it is delivered again.
        share.delivery.count.limit|int|5|cluster-wide|[2,...]|medium|group.share.delivery.count.\#
        limit
          Deliveries after which a record that is released or times out is archived.
        share.partition.max.record.locks|int|2000|cluster-wide|[100,...]|medium|group.share.\#
        partition.max.record.locks
          How many offsets beyond a partition's first unfinished record can be delivered.
        share.auto.offset.reset|string|latest|cluster-wide|[latest, earliest, by_duration:\#
        PnDTnHnMn.nS]|medium|
          Where a share group starts in a topic that it has not read. A partition that is added
          later is read from its start.
        share.isolation.level|string|read_committed|cluster-wide|[read_committed,\#
         read_uncommitted]|medium|
          Whether a share group skips aborted records and waits for open transactions.
        share.renew.acknowledge.enable|boolean|true|cluster-wide|-|medium|
          Whether members may renew their locks.
        share.assignment.interval.ms|int|1000|cluster-wide|[0,...]|medium|group.share.\#
        assignment.interval.ms
          Minimum time between two assignments of a share group, except for a new member.
        streams.session.timeout.ms|int|45000|cluster-wide|[1,...]|medium|group.streams.session.\#
        timeout.ms
        streams.heartbeat.interval.ms|int|5000|cluster-wide|[1,...]|medium|group.streams.\#
        heartbeat.interval.ms
        streams.num.standby.replicas|int|0|cluster-wide|[0,...]|medium|group.streams.num.\#
        standby.replicas
        streams.initial.rebalance.delay.ms|int|3000|cluster-wide|[0,...]|medium|group.streams.\#
        initial.rebalance.delay.ms
        streams.assignment.interval.ms|int|1000|cluster-wide|[0,...]|medium|group.streams.\#
        assignment.interval.ms
        """#
}
