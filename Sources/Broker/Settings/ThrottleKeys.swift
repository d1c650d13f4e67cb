/// Replication throttles of a broker: dynamic, not in server.properties.
/// The form of a row stands at `ConfigTable`.
enum ThrottleKeys {
    static let rows = #"""
        leader.replication.throttled.rate|long|9223372036854775807|per-broker|[0,...]|medium
          Maximum bytes per second that the broker sends to out-of-sync followers of the replicas
          in `leader.replication.throttled.replicas`. It can only be set at run time.
        follower.replication.throttled.rate|long|9223372036854775807|per-broker|[0,...]|medium
          Maximum bytes per second that the broker fetches for its out-of-sync replicas in
          `follower.replication.throttled.replicas`. It can only be set at run time.
        replica.alter.log.dirs.io.max.bytes.per.second|long|9223372036854775807|per-broker|[0,..\#
        .]|medium
        """#
}
