internal import Coordinators
package import MillraceBase

/// The metrics of a node. Made once, before the shards; each shard takes a `ShardMetrics` of its
/// own, so that counting a request costs no locked instruction.
package final class NodeMetrics: Sendable {
    package let registry: MetricsRegistry
    /// From a disk thread's start of an fdatasync to its end.
    package let flushTime: Histogram
    /// From the staging of an append to its being written.
    package let appendTime: Histogram
    /// From the append of a metadata change to its commit.
    package let metadataCommitTime: Histogram
    /// Requests to other nodes that were not answered.
    package let peerFailures: Counter

    package init(registry: MetricsRegistry = MetricsRegistry()) {
        self.registry = registry
        flushTime = registry.latency(
            "millrace_storage_flush_seconds", help: "Duration of a log fdatasync.")
        appendTime = registry.latency(
            "millrace_storage_append_seconds",
            help: "Time from queuing an append until it is written.")
        metadataCommitTime = registry.latency(
            "millrace_metadata_commit_seconds",
            help: "Time from appending a metadata change until it is committed.")
        peerFailures = registry.counter(
            "millrace_net_peer_requests_failed_total",
            help: "Requests to other nodes that got no response.")
    }

    /// A gauge of bytes that one part of the node holds, read when it is asked for.
    package func memory(owner: String, reading: @escaping @Sendable () -> Double?) {
        registry.gauge(
            "millrace_node_memory_bytes", help: "Memory in use, by owner.", [("owner", owner)],
            reading: reading)
    }

    /// The expiry of a listener's certificate, in seconds since 1970.
    package func certificateExpiry(
        listener: String, reading: @escaping @Sendable () -> Double?
    ) {
        registry.gauge(
            "millrace_net_certificate_expiry_timestamp_seconds",
            help: "Earliest expiry in a listener's certificate chain, as a Unix timestamp.",
            [("listener", listener)], reading: reading)
    }

    /// The part of one shard.
    /// - Parameter apis: key and name of every API that is served.
    package func shard(apis: [(key: Int16, name: String)]) -> ShardMetrics {
        ShardMetrics(registry: registry, apis: apis)
    }
}

/// What one shard counts. Owned by its thread.
package final class ShardMetrics {
    private final class API: Sendable {
        let name: String
        let requests: CounterCell
        let latency: HistogramCell

        init(name: String, requests: CounterCell, latency: HistogramCell) {
            (self.name, self.requests, self.latency) = (name, requests, latency)
        }
    }

    let registry: MetricsRegistry
    /// By API key; APIs that are not served share the first entry.
    private var apis: [API?]
    /// By API key, then error code.
    private var errors: [[Int16: Counter]]
    package let bytesIn: CounterCell
    package let bytesOut: CounterCell
    package let recordsIn: CounterCell
    private let shrinks: CounterCell
    private let expansions: CounterCell
    let transactionTimeouts: CounterCell
    /// By state: transactional ids of this node's coordinators.
    private var transactions: [TransactionState: Gauge] = [:]
    /// This shard's part of each follower's lag.
    private var lags: [NodeID: (gauge: Gauge, records: Int64)] = [:]

    /// Error codes beyond this many of one API are counted together.
    private static let errorsMax = 32

    init(registry: MetricsRegistry, apis served: [(key: Int16, name: String)]) {
        self.registry = registry
        let last = served.map(\.key).max() ?? 0
        apis = Array(repeating: nil, count: Int(last) + 1)
        errors = Array(repeating: [:], count: Int(last) + 1)
        for (key, name) in served where key >= 0 {
            apis[Int(key)] = API(
                name: name,
                requests: registry.counter(
                    "millrace_broker_requests_total", help: "Requests completed, by API.",
                    [("api", name)]
                ).cell(),
                latency: registry.latency(
                    "millrace_broker_request_seconds",
                    help: "Time from receiving a request to its response, by API.",
                    [("api", name)]
                ).cell())
        }
        bytesIn = registry.counter(
            "millrace_broker_received_bytes_total", help: "Request bytes received."
        ).cell()
        bytesOut = registry.counter(
            "millrace_broker_sent_bytes_total", help: "Response bytes sent, including records."
        ).cell()
        recordsIn = registry.counter(
            "millrace_broker_records_appended_total", help: "Records appended by producers."
        ).cell()
        shrinks = registry.counter(
            "millrace_replication_isr_shrinks_total",
            help: "Replicas removed from the ISR of partitions that this node leads."
        ).cell()
        expansions = registry.counter(
            "millrace_replication_isr_expansions_total",
            help: "Replicas added to the ISR of partitions that this node leads."
        ).cell()
        transactionTimeouts = registry.counter(
            "millrace_transactions_timed_out_total",
            help: "Transactions that this node aborted after their timeout."
        ).cell()
    }

    /// Counts a request that was answered after so many nanoseconds.
    package func answered(api: Int16, after nanoseconds: Int64) {
        guard api >= 0, Int(api) < apis.count, let entry = apis[Int(api)] else { return }
        entry.requests.add()
        entry.latency.record(UInt64(clamping: nanoseconds))
    }

    /// Counts a change of who is in sync.
    func inSyncChanged(from before: Int, to now: Int) {
        if now < before { shrinks.add(before - now) } else { expansions.add(now - before) }
    }

    /// Notes that so many more transactional ids are in a state.
    func transactionsChanged(_ state: TransactionState, by count: Int) {
        let gauge =
            transactions[state]
            ?? registry.gauge(
                "millrace_transactions", help: "Transactional ids on this node, by state.",
                [("state", state.name)])
        gauge.add(count)
        transactions[state] = gauge
    }

    /// Notes how many records followers lack of what this shard leads.
    func followersLag(_ new: [NodeID: Int64]) {
        for node in Set(new.keys).union(lags.keys) {
            let known = lags[node]
            let gauge =
                known?.gauge
                ?? registry.gauge(
                    "millrace_replication_follower_lag_records",
                    help: "A follower's total lag on the partitions that this node leads.",
                    [("follower", "\(node.rawValue)")])
            let records = new[node] ?? 0
            gauge.add(Int(records - (known?.records ?? 0)))
            lags[node] = (gauge, records)
        }
    }

    /// Counts an error code in an answer; 0 is none.
    package func failed(api: Int16, errorCode: Int16) {
        guard errorCode != 0, api >= 0, Int(api) < apis.count, let entry = apis[Int(api)] else {
            return
        }
        if let counter = errors[Int(api)][errorCode] { return counter.add() }
        let code = errors[Int(api)].count < Self.errorsMax ? errorCode : -1
        let counter = registry.counter(
            "millrace_broker_errors_total", help: "Error responses, by API and Kafka error code.",
            [("api", entry.name), ("error", String(code))])
        counter.add()
        errors[Int(api)][errorCode] = counter
    }
}
