internal import CommandIO
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceRecords
internal import Operations

/// `millrace bench`: load on a cluster, and what it took.
enum BenchCommand {
    private static func count(_ number: Int) -> Flag {
        Flag("records", .integer(1...Int.max), "Send N records (default: \(number))")
    }
    private static let shared = [
        Flag("size", .integer(1...10_000_000), "Send values of N bytes (default: 100)"),
        Flag(
            "compression", short: "z", .choice(["none", "gzip", "snappy", "lz4", "zstd"]),
            "Compress batches with this codec (default: none)"),
        Flag(
            "partitions", .integer(1...10_000),
            "Create a missing topic with N partitions (default: 1)"),
    ]
    private static let topicName = Argument(
        "topic", optional: true, "Topic name (default: millrace-bench)")

    static let all: [Command] = [
        Command(
            path: ["bench", "produce"], summary: "Measure produce throughput and batch latency",
            arguments: [topicName], flags: [count(100_000)] + shared, isClient: true, run: produce),
        Command(
            path: ["bench", "consume"],
            summary:
                "Measure consume throughput from the earliest offset",
            arguments: [topicName],
            flags: [
                Flag(
                    "records", .integer(1...Int.max), "Read at most N records (default: all)")
            ],
            isClient: true, run: consume),
        Command(
            path: ["bench", "e2e"], summary: "Measure end-to-end latency",
            arguments: [topicName],
            flags: [count(10_000)] + shared + [
                Flag("rate", .integer(1...1_000_000), "Send N records per second (default: 1000)")
            ],
            isClient: true, run: endToEnd),
    ]

    private static func topic(_ invocation: Invocation) -> String {
        invocation.argument(0) ?? "millrace-bench"
    }

    /// Makes the topic if need be.
    private static func makeTopic(_ invocation: Invocation, _ client: Admin) throws(CLIError) {
        try TopicCommand.make(
            topic(invocation), partitions: Int32(clamping: invocation.integer("partitions") ?? 1),
            client)
    }

    private static func settings(_ invocation: Invocation) -> ProducerSettings {
        var settings = ProducerSettings()
        settings.codec = invocation.text("compression").flatMap(CompressionCodec.init) ?? .none
        settings.deliveryTimeout = invocation.timeout
        settings.batchBytes = 512 << 10
        // More would be memory that is touched for the first time, not speed.
        settings.bufferBytes = 8 << 20
        return settings
    }

    private static func value(_ invocation: Invocation) -> [UInt8] {
        Bench.value(size: invocation.integer("size") ?? 100)
    }

    private static func produce(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        try makeTopic(invocation, try invocation.connect())
        let (client, settings) = (try invocation.clientSettings(), settings(invocation))
        let value = value(invocation)
        let record = ProducerRecord(topic: topic(invocation), value: value)
        let count = invocation.integer("records") ?? 100_000
        let (took, latencies) = try blocking { () async throws(ClientError) in
            try await Bench.send(record, count: count, client, settings)
        }
        show(
            invocation, "produce", count: count, bytes: count * value.count, took: took,
            latencies, what: "batch")
        return .done
    }

    private static func consume(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let cluster = try invocation.operations()
        let partitions = try TopicCommand.describe([topic(invocation)], cluster).namedPartitions
        let starts = try OffsetPosition.earliest.resolve(cluster, partitions)
        let ends = try OffsetPosition.latest.resolve(cluster, partitions)
        let assigned = starts.filter { $0.value < ends[$0.key] ?? $0.value }
        let limit = invocation.integer("records") ?? .max
        let (client, timeout) = (try invocation.clientSettings(), invocation.timeout)
        var settings = ConsumerSettings()
        // What is read ahead is memory that is touched for the first time.
        settings.bufferBytes = 8 << 20
        let wanted = settings
        let began = ContinuousClock.now
        let (count, bytes) = try blocking { () async throws(ClientError) in
            let consumer = try await Consumer.open(client, wanted)
            try await consumer.assign(assigned.mapValues { .offset(Offset($0)) })
            let found = try await Bench.read(
                consumer, until: ends.filter { assigned[$0.key] != nil }, limit, timeout)
            await consumer.close()
            return found
        }
        show(
            invocation, "consume", count: count, bytes: bytes, took: ContinuousClock.now - began,
            LogLinearHistogram(), what: "")
        return .done
    }

    private static func endToEnd(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let cluster = try invocation.operations()
        try makeTopic(invocation, cluster.admin)
        let partitions = try TopicCommand.describe([topic(invocation)], cluster).namedPartitions
        let ends = try OffsetPosition.latest.resolve(cluster, partitions)
        let (client, timeout) = (try invocation.clientSettings(), invocation.timeout)
        var settings = settings(invocation)
        settings.linger = .zero
        let run = EndToEndRun(
            topic: topic(invocation), value: value(invocation),
            count: invocation.integer("records") ?? 10_000,
            rate: invocation.integer("rate") ?? 1000)
        let wanted = settings
        let latencies = try blocking { () async throws(ClientError) in
            let producer = try await Producer.open(client, wanted)
            let consumer = try await Consumer.open(client)
            try await consumer.assign(ends.mapValues { .offset(Offset($0)) })
            async let sent: Void = run.send(producer)
            let latencies = try await run.receive(consumer, timeout: timeout)
            do { try await sent } catch { throw .closed }
            await producer.close()
            await consumer.close()
            return latencies
        }
        show(
            invocation, "e2e", count: run.count, bytes: run.count * run.value.count,
            took: ContinuousClock.now - run.began, latencies, what: "record")
        return .done
    }

    private static func show(
        _ invocation: Invocation, _ kind: String, count: Int, bytes: Int, took: Duration,
        _ latencies: LogLinearHistogram, what: String
    ) {
        QuickBuild.warn()

        let seconds = max(0.001, Double(took.microseconds) / 1e6)
        let rate = Int(Double(count) / seconds)
        let quantiles = [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p999", 0.999)].map {
            (name: $0.0, value: latencies.value(atQuantile: $0.1))
        }
        let hasLatencies = latencies.count > 0
        func milliseconds(_ micros: UInt64) -> String {
            hasLatencies ? "\(Double(micros) / 1000)" : ""
        }
        invocation.show(
            Listing(
                columns: [
                    Column("BENCH"), Column("RECORDS", right: true), Column("SECONDS", right: true),
                    Column("RECORDS/S", right: true), Column("MB/S", right: true),
                ] + quantiles.map { Column("\($0.name.uppercased()) MS", right: true) }
                    + [Column("MAX MS", right: true)],
                rows: [
                    [
                        kind, "\(count)", "\((seconds * 1000).rounded() / 1000)", "\(rate)",
                        "\((Double(bytes) / seconds / 1e4).rounded() / 100)",
                    ] + quantiles.map { milliseconds($0.value) } + [milliseconds(latencies.max)]
                ],
                json: .object([
                    ("bench", .text(kind)), ("records", JSONValue(count)),
                    ("bytes", JSONValue(bytes)), ("took_ms", JSONValue(took.milliseconds)),
                    ("records_per_second", JSONValue(rate)),
                    ("latency_of", hasLatencies ? .text(what) : .null),
                    (
                        "latency_us",
                        hasLatencies
                            ? .object(
                                quantiles.map { ($0.name, JSONValue($0.value)) }
                                    + [("max", JSONValue(latencies.max))]) : .null
                    ),
                ])))
    }
}
