/// Settings of our own, which Kafka does not have.
/// The form of a row stands at `ConfigTable`.
enum MillraceKeys {
    static let rows = #"""
        millrace.shards|int|0|read-only|[0,...,64]|high
          Number of shards (broker event loops). 0 selects one shard with up to two processors, and
          otherwise one less than the processor count, at most 8.
        millrace.http.listener|string|:9644|read-only|-|medium
          Address of the HTTP endpoints for health and metrics, as `host:port`. An empty value
          disables them.
        millrace.http.token.file|string|/etc/millrace/metrics.token|read-only|-|medium
          File with the bearer token that `/metrics` requires outside loopback. It is read for each
          request.
        millrace.storage.format|boolean|false|read-only|-|medium
          Whether an empty data directory is formatted at startup. A single node creates a new
          cluster. A node of a larger cluster requires `millrace.cluster.id`. The nodes in
          `controller.quorum.voters` create a cluster only if all of them are running and new. The
          environment variable `CLUSTER_ID` changes the default to true.
        millrace.cluster.id|string|null|read-only|non-empty string|medium
          Cluster id that `millrace.storage.format` writes. The node does not start with a data
          directory of another cluster. Without this setting, an empty directory gets the id in the
          environment variable `CLUSTER_ID`.
        millrace.decommissioned|boolean|false|per-broker|-|low
          Dynamic setting that `millrace broker decommission` sets before it unregisters a broker.
          Once that broker is unregistered, it exits and its node id cannot be used again.
        millrace.takeover|string|null|cluster-wide|[pending, finalized]|low
          Dynamic setting that the controller sets to `pending` when the cluster has a Kafka node.
          Features that prevent a return to Kafka are refused until `millrace cluster adopt
          --finalize` changes it.
        millrace.test.kafka.release|string|null|read-only|[4.0, 4.1, 4.2, 4.3]|low
          For tests only. The node offers only the API versions and features of this Kafka release,
          and other nodes treat it as a Kafka node.
        millrace.log.level|string|info|read-only|(case insensitive) [trace, debug, info, warn,\#
         error, fatal]|low
          Minimum level of log messages.
        millrace.log.format|string|auto|read-only|[auto, text, json]|low
          Log format. `auto` selects text on a terminal and JSON otherwise.
        millrace.fetch.verify|boolean|false|read-only|-|medium
          Whether the broker also verifies batches that it wrote in the last two seconds before it
          sends them. It always verifies older ones.
        millrace.acks.leader.only|boolean|false|read-only|-|medium
          Whether `acks=1` waits only for the leader, as in Kafka. A failed leader can then lose
          acknowledged records. By default, `acks=1` is treated as `acks=all`.
        millrace.default.min.isr|boolean|true|cluster-wide|-|low
          Whether a topic with at least three replicas gets `min.insync.replicas=2` if that is not
          set. The controller turns it off when a client sets the cluster's minimum to 1.
        millrace.remote.url|string|null|read-only|-|medium
          Store for tiered topics: `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or
          `file:///DIRECTORY`. It must be the same on all nodes.
        millrace.remote.endpoint|string|null|read-only|-|low
          `http[s]://HOST[:PORT]` of an S3-compatible service or a VPC endpoint.
        millrace.remote.region|string|us-east-1|read-only|-|medium
          Region of the bucket.
        millrace.remote.ca.file|string|null|read-only|-|low
          PEM file with the CAs that verify the store, instead of the system's.
        millrace.remote.access.key.id|password|null|read-only|-|medium
          Access key ID for the bucket. For Google Cloud Storage, the ID of an HMAC key.
        millrace.remote.secret.access.key|password|null|read-only|-|medium
          Secret of the access key. A running broker reloads the key when it changes.
        millrace.remote.session.token|password|null|read-only|-|low
          Session token of a temporary access key.
        millrace.gcp.service.account|boolean|false|read-only|-|medium
          Whether a broker without an HMAC key accesses a `gs://` store with the service account of
          its Google Cloud VM.
        millrace.remote.cache.bytes|long|268435456|read-only|[1048576,...]|low
          Memory for downloaded records. Records that no consumer fetches are kept for an hour.
        millrace.remote.chunk.bytes|int|1048576|read-only|[256,...,67108864]|low
          Size of the ranges in which newly uploaded segments are verified and downloaded.
        millrace.repair.after.ms|long|0|cluster-wide|[0,...,31536000000]|medium
          Time after which the controller moves the replicas of a fenced broker to other brokers. 0
          disables self-repair.
        millrace.metrics.topics|list||read-only|-|low
          Names of the topics for which `/metrics` reports traffic and size, and the offsets and
          replication state of at most 1000 partitions per node. Consumer lag does not need it.
        millrace.ssl.certificate.file|string|null|read-only|-|high
          File with the certificate chain, in any order. It is reloaded when it changes, and takes
          precedence over the `ssl.keystore` settings.
        millrace.ssl.key.file|string|null|read-only|-|high
          File with the private key for `millrace.ssl.certificate.file`.
        millrace.ssl.ca.file|string|null|read-only|-|high
          File with the CA certificates that verify clients and other nodes. Use it instead of
          the `ssl.truststore` settings.
        millrace.connection.unsent.max.bytes|int|8388608|read-only|[65536,...]|medium
          Unsent response bytes above which the node stops reading requests from a connection.
        millrace.request.decoded.max.bytes|int|134217728|read-only|[1048576,...]|low
          Maximum memory for the arrays of one decoded request. A request that needs more closes the
          connection.
        millrace.batch.inflated.max.bytes|int|67108864|read-only|[1048576,...,268435456]|low
          Maximum decompressed size of a produced batch. A larger batch is rejected with
          MESSAGE_TOO_LARGE.
        millrace.commit.marker.retention.ms|long|3600000|cluster-wide|[0,...]|low
          How long a compacted topic keeps a commit marker after all records of its transaction
          were removed, unless its `delete.retention.ms` is shorter.
        millrace.disk.drill.end.ms|long|0|per-broker|[0,...]|low
          Time, in milliseconds since 1970, until which the broker reserves its whole disk and so
          behaves as if the disk were full. millrace cluster drill sets it.
        millrace.disk.min.free.bytes|long|-1|cluster-wide|[-1,...]|medium
          Free disk space below which a broker takes no new replicas. Below a tenth of it, the
          broker rejects Produce requests, hands over leadership and leaves the ISR. -1 selects the
          smaller of 1 GiB and 5% of the disk, and 0 disables both limits, and the one for records
          that retention keeps for readers.
        millrace.journal.file.bytes|int|33554432|read-only|[1024,...]|low
          Size of one file of the journal, which usually has two. It is at most a 32nd of
          `millrace.disk.min.free.bytes`. A quarter of it, up to 256 KiB, is the size from which an
          append syncs its own segment instead.
        millrace.disk.threads|int|4|read-only|[1,...,64]|medium
          Number of threads for segment syncs and for loading fetched records that are not in the
          page cache. As many threads sync full segments, and as many again handle segment rolls
          and appends to a slow disk.
        millrace.reassignment.rate|long|67108864|cluster-wide|[1,...]|medium
          Maximum bytes per second that a broker sends, and that it receives, for the replicas that
          reassignments add. In-sync replicas are never throttled.
        """#
}
