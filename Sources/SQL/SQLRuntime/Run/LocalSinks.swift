internal import MillraceClient
internal import MillraceClientCore
internal import MillraceRuntime
internal import MillraceStreamCore
internal import MillraceStreams
internal import QueryHost

/// Writes the results of a local query to topics and sink connectors.
final class LocalSinks {
    /// How many bad records are shown; the others are only counted.
    private static let lettersShown = 10

    private let errorsTopic: String
    private var outboxes: [String: LocalOutbox] = [:]
    private var producer: Producer?
    /// When the oldest record was sent whose acknowledgement is not checked yet.
    private var uncheckedSince: ContinuousClock.Instant?
    private var letters = 0
    private var accepted = 0
    /// What the output topics accept.
    private(set) var limits: [String: TopicLimits] = [:]

    /// Opens the connectors and creates the missing topics.
    init(
        _ plan: Plan, compacted: Set<String>, cluster: Cluster,
        context: (PlannedSink) -> ConnectorContext
    ) throws(HostError) {
        errorsTopic = JobTopics(plan.job).errors
        for sink in plan.connectors.sinks {
            outboxes[sink.topic] = try LocalOutbox(
                sink, context: context(sink), skipsBadRecords: plan.badRecords == .deadLetter)
        }
        let topics = plan.outputTopics.filter { outboxes[$0] == nil }
        guard !topics.isEmpty else { return }
        let own = JobTopics(plan.job)
        if let name = topics.first(where: { own.owns($0) || $0 == own.errors }) {
            throw HostError(
                "the topic name \(name) is reserved for the query; SET 'pipeline.name' to another "
                    + "name")
        }
        let wanted = topics.map { name in
            if name == plan.dashboardTopic { return OutputTopics.newDashboardTopic(name) }
            return OutputTopics.newTopic(name, isCompacted: compacted.contains(name))
        }
        let created = try cluster.call { try await OutputTopics.createMissing(wanted, admin: $0) }
        for name in created { Console.note("created topic \(name)") }
        limits = try cluster.call { try await OutputTopics.limits(of: topics, admin: $0) }
        let client = try cluster.connect().settings
        var settings = ProducerSettings()
        settings.createsTopics = false
        settings.batchBytes = limits.values.reduce(512 << 10) { min($0, $1.batchBytes) }
        settings.deliveryTimeout = max(client.requestTimeout, .seconds(5))
        producer = try blocking { [settings] in try await Producer.open(client, settings) }
    }

    /// The records that connectors have refused.
    var rejected: Int { outboxes.values.reduce(0) { $0 + $1.rejected } }
    var records: Int { accepted - rejected }

    /// Takes a lane's records if they are for a sink connector.
    func collect(from output: TopicWriter) {
        guard let outbox = outboxes[output.topic] else { return }
        accepted += outbox.add(output.records)
        output.removeAll()
    }

    /// Completes a transaction with the records that `collect` has left.
    func add(_ records: [ProducerRecord]) throws(HostError) {
        var forTopics: [ProducerRecord] = []
        for record in records {
            guard record.topic != errorsTopic else {
                show(letter: record)
                continue
            }
            accepted += 1
            forTopics.append(record)
        }
        for outbox in outboxes.values { try outbox.writeFullBatches() }
        guard let producer, !forTopics.isEmpty else { return }
        uncheckedSince = uncheckedSince ?? .now
        try blocking(isInterruptible: false) { [forTopics] in try await producer.enqueue(forTopics)
        }
    }

    /// A local run has no errors topic, so it reports its dead letters as warnings.
    private func show(letter: ProducerRecord) {
        letters += 1
        guard letters <= Self.lettersShown else { return }
        func header(_ name: String) -> String? {
            LocalConnectors.header(name, of: letter).map { String(decoding: $0, as: UTF8.self) }
        }
        let place =
            header("source")
            ?? header("topic").map {
                "\($0)-\(header("partition") ?? "")@\(header("offset") ?? "")"
            }
        let more = letters == Self.lettersShown ? " (further such records are only counted)" : ""
        Console.warn("skipped \(place ?? "a row"): \(header("cause") ?? "")\(more)")
    }

    /// Writes the batches whose delay is over, and checks the producer's results.
    func writeDue() throws(HostError) {
        for outbox in outboxes.values where outbox.isDue { try outbox.write() }
        if let uncheckedSince, .now - uncheckedSince > .milliseconds(250) { try flushProducer() }
    }

    /// Waits until all records are written.
    func finish() throws(HostError) {
        for outbox in outboxes.values { try outbox.write() }
        try flushProducer()
    }

    private func flushProducer() throws(HostError) {
        guard let producer else { return }
        uncheckedSince = nil
        let summary = try blocking(isInterruptible: false) { await producer.flush() }
        guard let error = summary.firstError else { return }
        throw HostError("cannot write \(counted(summary.failed, "record")) to Kafka: \(error)")
    }

    func close() {
        outboxes = [:]
        if let producer { Task.detached { await producer.close() } }
        producer = nil
    }
}
