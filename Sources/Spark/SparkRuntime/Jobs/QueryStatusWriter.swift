internal import Glibc
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceRuntime
internal import MillraceStreamCore
internal import QueryHost
internal import SparkWire

/// Writes the reports of a job's queries to its status topic, where `job describe` reads them.
final class QueryStatusWriter {
    private static let batchBytes = 64 << 10
    /// The longest time for one round of reports.
    private static let timeout = Duration.seconds(5)
    /// Larger rounds are written less often, but often enough not to count as stale.
    private static let pace = (bytesPerSecond: 256.0 * 1024, pauseMax: 4.0)

    /// The seconds until the next round.
    private(set) var pause = 1.0
    private let job: SubmittedJob
    private let cluster: SparkCluster
    private let topic: String
    private var producer: Producer?
    /// The reports in the topic, by number. They may be those of an earlier process.
    private var written: [Int32: LaneStatus] = [:]
    /// The outlines that this process has written, by number.
    private var outlines: [Int32: QueryOutline] = [:]
    /// The latest error of each query, by name.
    private var errors: [String: (message: String?, time: Timestamp?)] = [:]
    /// The partition ends of the last lookup that succeeded, by the address of the cluster.
    private var knownEnds: [String: Offsets] = [:]
    private var sampler = LaneSampler()
    private var filter = StatusFilter()

    init(_ job: SubmittedJob, cluster: SparkCluster) {
        self.job = job
        self.cluster = cluster
        topic = JobTopics(job.name).status
    }

    /// A job runs on whether or not its status can be written.
    func write(_ reports: [QueryReport]) {
        do {
            let producer = try producer ?? open()
            var clients: [ObjectIdentifier: TopicClient] = [:]
            var shared = SharedInput()
            var statuses = reports.enumerated().map {
                status(of: $1, number: $0, &clients, &shared)
            }
            var records = try statuses.indices.compactMap { sampler.note(&statuses[$0]) }.map {
                ProducerRecord(topic: topic, partition: 0, key: $0.key, value: try $0.json)
            }
            let current = reports.map { $0.outline(submitted: job.submitted) }
            let numbered = zip(statuses, current).compactMap { status, outline in
                outline.map { (status.lane, $0) }
            }
            records += try numbered.filter { outlines[$0] != $1 }.map {
                record(QueryOutline.key($0), try $1.json)
            }
            records += try statuses.compactMap { try filter.record(for: $0) }.map {
                record($0.key, $0.value)
            }
            for number in written.keys where number >= statuses.count {
                records += [record("\(number)", nil), record(QueryOutline.key(number), nil)]
            }
            let bytes = Double(records.sum { $0.value?.count ?? 0 })
            pause = min(max(bytes / Self.pace.bytesPerSecond, 1), Self.pace.pauseMax)
            guard !records.isEmpty else { return }

            // After a failure, the topic may be a new one.
            outlines = [:]
            try wait(unless: newClient().isCancelled) { [records] in
                for result in try await producer.send(records) { _ = try result.get() }
            }
            written = Dictionary(uniqueKeysWithValues: statuses.map { ($0.lane, $0) })
            outlines = Dictionary(uniqueKeysWithValues: numbered)
        } catch {
            filter = StatusFilter()
            guard (error as? HostError)?.isInterruption != true else { return }
            cluster.warn("cannot write to \(topic): \(SparkError(running: error).message)")
        }
    }

    private func newClient(of other: SparkCluster? = nil) -> TopicClient {
        let deadline = ContinuousClock.now + Self.timeout
        return TopicClient(other ?? cluster, timeout: Self.timeout) { .now > deadline }
    }

    private func open() throws -> Producer {
        let client = newClient()
        _ = try client.createMissing(
            TopicPolicy.status(JobTopics(job.name)).newTopic(partitions: 1))
        for value in try client.newestValues(of: topic).values {
            guard let status = try? LaneStatus.read(value) else { continue }
            written[status.lane] = status
            if let query = status.query {
                errors[query.name] = (query.lastError, query.lastErrorAt)
            }
        }

        var settings = ProducerSettings.forQuery(batchBytes: Self.batchBytes)
        settings.codec = .gzip
        let connection = try cluster.connect().settings
        let opened = try wait(unless: client.isCancelled) { [settings] in
            try await Producer.open(connection, settings)
        }
        producer = opened
        return opened
    }

    /// - Parameter clients: Those of this round, by cluster. Each has its own deadline.
    private func status(
        of report: QueryReport, number: Int, _ clients: inout [ObjectIdentifier: TopicClient],
        _ shared: inout SharedInput
    ) -> LaneStatus {
        var status = report.status(number: number, submitted: job.submitted, shared: &shared) {
            partitions, source in
            let client = clients[ObjectIdentifier(source)] ?? newClient(of: source)
            clients[ObjectIdentifier(source)] = client
            let ends = try? client.offsets(of: partitions, at: .latest, .readCommitted)
            knownEnds[source.address, default: [:]].merge(ends ?? [:]) { $1 }
            return knownEnds[source.address] ?? [:]
        }
        // The worker knows the process by the id of the program, whose child this server is.
        status.process = StatusWriter.name(ofProcess: getpgrp())
        if let processes = job.processes {
            status.query?.droppedExchangeRecords = processes.endpoint.read(\.roster.droppedCount)
            status.query?.exchangedBytes = processes.endpoint.read(\.roster.sentBytes)
            status.warnings = (status.warnings ?? []) + processes.warnings
        }
        let (name, failure) = report.state.read { ($0.name, $0.failure) }
        if let failure {
            status.stoppedBy = job.summary(of: failure.message)
            errors[name] = (status.stoppedBy, Timestamp(failure.time))
        }
        status.query?.lastError = errors[name]?.message
        status.query?.lastErrorAt = errors[name]?.time
        return status
    }

    private func record(_ key: String, _ value: [UInt8]?) -> ProducerRecord {
        ProducerRecord(topic: topic, partition: 0, key: Array(key.utf8), value: value)
    }
}
