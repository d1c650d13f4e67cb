/// Broker settings of listeners, connections, quorum and replication, as in Kafka 4.3.
/// The form of a row stands at `ConfigTable`.
enum NetworkKeys {
    static let rows = #"""
        broker.id|int|-1|read-only|-|high
          Older name of `node.id`. If both are set, they must be equal.
        socket.connection.setup.timeout.ms|long|10000|read-only|-|medium
        socket.connection.setup.timeout.max.ms|long|30000|read-only|-|medium
        early.start.listeners|list|null|read-only|-|high
        broker.rack|string|null|read-only|-|medium
          Rack or zone of this node. It is used for replica placement and returned to clients.
        controlled.shutdown.enable|boolean|true|read-only|-|medium
          Whether a broker transfers its partition leaderships before it stops. With `false`, new
          leaders are elected only after the controller detects that the broker has stopped.
        broker.heartbeat.interval.ms|int|2000|read-only|-|medium
          Interval between a broker's heartbeats to the controller. It must be less than
          `broker.session.timeout.ms`. A broker shortens it if it exceeds a third of the active
          controller's timeout.
        broker.session.timeout.ms|int|9000|read-only|-|medium
          Time without a heartbeat after which the controller fences a broker.
        controller.listener.names|list|(required)|read-only|-|high
          Names of the listeners that controllers use for requests from brokers and other
          controllers.
        controller.performance.sample.period.ms|long|60000|read-only|[100,...]|internal
        controller.performance.always.log.threshold.ms|long|2000|read-only|[0,...]|internal
        listeners|list|PLAINTEXT://:9092|per-broker|-|high
          Addresses to listen on, as `NAME://host:port`. An empty host means all interfaces, and
          port 0 means any free port. Without this setting and `advertised.listeners`, the node
          listens only on 127.0.0.1.
        advertised.listeners|list|null|read-only|-|high
          Addresses that clients and other nodes connect to, if they differ from `listeners`.
        listener.security.protocol.map|string|SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,\#
        SASL_PLAINTEXT:SASL_PLAINTEXT|per-broker|-|low
          Security protocol of each listener, as `NAME:PROTOCOL`. The protocols are `PLAINTEXT`,
          `SSL`, `SASL_PLAINTEXT` and `SASL_SSL`.
        socket.send.buffer.bytes|int|102400|read-only|-|high
          SO_SNDBUF of accepted connections. -1 uses the system default. If it is not set, 262144 is
          used, although DescribeConfigs reports Kafka's default.
        socket.receive.buffer.bytes|int|102400|read-only|-|high
          SO_RCVBUF of accepted connections. If it is -1 or not set, the system default is used.
        socket.request.max.bytes|int|104857600|read-only|[1,...]|high
          Maximum size of a request. A larger request closes the connection.
        socket.listen.backlog.size|int|50|read-only|[1,...]|medium
          Maximum number of connections waiting to be accepted. If it is not set, 4096 is used,
          although DescribeConfigs reports Kafka's default.
        max.connections.per.ip|int|2147483647|cluster-wide|[0,...]|medium
          Maximum number of connections from one IP address.
        max.connections.per.ip.overrides|string||cluster-wide|-|medium
          Limits for individual IP addresses, as a comma-separated list of `address:count`. Host
          names are not resolved.
        max.connections|int|2147483647|cluster-wide|[0,...]|medium
          Maximum number of client connections. Further connections are closed immediately.
        max.connection.creation.rate|int|2147483647|cluster-wide|[0,...]|medium
        connections.max.idle.ms|long|600000|read-only|-|medium
          Time without a request after which a connection is closed. A negative value disables the
          timeout.
        connection.failed.authentication.delay.ms|int|100|read-only|[0,...]|low
          Delay before a failed login is answered and its connection closed.
        queued.max.requests|int|500|read-only|[1,...]|high
        queued.max.request.bytes|long|-1|read-only|-|medium
          Maximum memory for received requests before the node stops reading. -1 means 256 MiB.
        num.network.threads|int|3|cluster-wide|[1,...]|high
        controller.socket.timeout.ms|int|30000|read-only|-|medium
        replica.lag.time.max.ms|long|30000|read-only|-|high
          Time without catching up after which a follower is removed from the ISR.
        replica.socket.timeout.ms|int|30000|read-only|-|high
        replica.socket.receive.buffer.bytes|int|65536|read-only|-|high
        replica.fetch.max.bytes|int|1048576|read-only|[0,...]|medium
          Maximum bytes per partition in a follower fetch.
        replica.fetch.wait.max.ms|int|500|read-only|-|high
          Maximum time a follower fetch waits for new records. It must not exceed
          `replica.lag.time.max.ms`.
        replica.fetch.backoff.ms|int|1000|read-only|[0,...]|medium
          Time a follower waits before it retries a partition after an error.
        replica.fetch.min.bytes|int|1|read-only|-|high
          Minimum bytes the leader collects before it responds to a follower fetch.
        replica.fetch.response.max.bytes|int|10485760|read-only|[0,...]|medium
          Maximum size of the response to a follower fetch.
        replica.high.watermark.checkpoint.interval.ms|long|5000|read-only|-|high
        security.inter.broker.protocol|string|PLAINTEXT|read-only|[PLAINTEXT, SSL,\#
         SASL_PLAINTEXT, SASL_SSL]|medium
          Security protocol between brokers. It selects the listener if `inter.broker.listener.name`
          is not set. With `SSL`, the node starts only if that listener uses SSL.
        inter.broker.listener.name|string|null|read-only|-|medium
          Name of the listener for traffic between brokers.
        replica.selector.class|string|null|read-only|-|medium
          Set to `org.apache.kafka.common.replica.RackAwareReplicaSelector` to let consumers fetch
          from an in-sync follower in their `client.rack`. Otherwise they fetch from the leader.
        controller.quorum.voters|list||read-only|non-empty list|high
          Voters of a static controller quorum, as `id@host:port`.
        controller.quorum.bootstrap.servers|list||read-only|non-empty list|high
          Addresses used to find the controller quorum, as `host:port`.
        controller.quorum.election.timeout.ms|int|1000|read-only|[0,...]|high
          Time a candidate waits for votes before it retries the election.
        controller.quorum.fetch.timeout.ms|int|2000|read-only|[0,...]|high
          Time without a successful fetch after which a voter starts an election. A leader resigns
          if a majority stops fetching.
        controller.quorum.election.backoff.max.ms|int|1000|read-only|[0,...]|high
        controller.quorum.append.linger.ms|int|25|read-only|[0,...]|medium
        controller.quorum.request.timeout.ms|int|2000|read-only|[0,...]|medium
          Timeout of a request to a controller of the quorum.
        controller.quorum.retry.backoff.ms|int|20|read-only|[0,...]|low
        controller.quorum.auto.join.enable|boolean|false|read-only|-|low
        controller.quorum.fetch.snapshot.max.bytes|int|1048576|read-only|[1,...]|low
        controller.quorum.fetch.max.bytes|int|1048576|read-only|[1,...]|low
        quota.window.num|int|11|read-only|[1,...]|low
          Number of samples over which client quotas are measured; at most 1000 are used.
        replication.quota.window.num|int|11|read-only|[1,...]|low
        controller.quota.window.num|int|11|read-only|[1,...]|low
          Number of samples over which `controller_mutation_rate` is measured.
        quota.window.size.seconds|int|1|read-only|[1,...]|low
          Length of one sample of client quotas; at most 3600 is used.
        replication.quota.window.size.seconds|int|1|read-only|[1,...]|low
        controller.quota.window.size.seconds|int|1|read-only|[1,...]|low
          Length of one sample of `controller_mutation_rate`.
        """#
}
