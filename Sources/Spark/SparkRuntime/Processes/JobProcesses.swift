internal import Glibc
internal import LaneHost
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRuntime
package import MillraceStreamCore
internal import SQLEngine
internal import SQLValues
internal import SparkWire
internal import Synchronization

/// This process's connection to the others of its job, through the topic `JOB.exchange`.
///
/// The *driver* runs the program. *Executors* run only lanes. Workers have no inbound port, so all
/// messages pass through the brokers.
package final class JobProcesses: Sendable {
    /// What the worker has told the process.
    package struct Role: Sendable {
        package let isDriver: Bool
        /// The processes of the job, including the driver, when this one started.
        let count: Int
        /// Nil if the worker has no pool key.
        package let key: [UInt8]?

        /// Takes the worker's variables. It is nil for a job with one process.
        package init?() {
            guard let count = environmentVariable("MILLRACE_JOB_PROCESSES").flatMap({ Int($0) })
            else { return nil }
            self.count = count
            isDriver = !Self.isExecutor
            key = environmentVariable("MILLRACE_JOB_KEY_FD").flatMap { Int32($0) }.flatMap { pipe in
                var key = [UInt8](repeating: 0, count: 32)
                defer { close(pipe) }
                return read(pipe, &key, 32) == 32 ? key : nil
            }
        }

        package static var isExecutor: Bool {
            environmentVariable("MILLRACE_JOB_ROLE") == "executor"
        }
    }

    private static let heartbeatInterval = Duration.milliseconds(500)
    /// A frozen broker must be noticed long before a process counts as gone.
    private static let requestTimeout = Duration.seconds(3)
    /// How long after its start the driver lets a query wait for all executors.
    private static let startTime = Duration.seconds(10)
    /// More executors than this share partitions, unless the driver has started with them.
    private static let executorPartitionsMin = 7

    let role: Role
    let endpoint: Monitor<ExchangeEndpoint>
    /// The endpoint's `changeCount` after the latest fetch. The threads of queries wait here, so
    /// that a message does not wake those that wait for the endpoint.
    let arrivals = Monitor(0)
    let key: [UInt8]
    private let topic: String
    private let startedAt = ContinuousClock.now
    /// Is held while records are numbered and handed over, which keeps their order.
    private let sender = Mutex<(cluster: SparkCluster, producer: Producer?, seal: ExchangeSeal)?>(
        nil)
    private let hasLeft = Monitor(false)

    /// - Returns: nil without a key.
    package init?(_ role: Role, job: String, build: ProcessHeartbeat.Build) {
        guard let key = role.key else { return nil }
        self.role = role
        topic = "\(job).exchange"
        self.key = key
        let heartbeat = ProcessHeartbeat(
            isDriver: role.isDriver, worker: environmentVariable("MILLRACE_WORKER") ?? "",
            name: StatusWriter.name(ofProcess: getpgrp()), build: build)
        let roster = ProcessRoster(id: .random(in: 1 ... .max), heartbeat)
        endpoint = Monitor(ExchangeEndpoint(roster))
    }

    /// Joins the job's processes in the background.
    package func start(in cluster: SparkCluster) {
        sender.withLock { $0 = (cluster, nil, ExchangeSeal(key: key)) }
        spawn("heartbeats", cluster) { [self] in
            let own = try Self.withShortTimeouts(cluster)
            if role.isDriver { retry("prepare", own) { try prepareTopic(own) } }
            follow(ProcessRoster.heartbeatPartition, cluster)
            if role.isDriver { follow(ProcessRoster.driverPartition, cluster) }
            try sendHeartbeats(own, cluster)
        }
    }

    /// Tells the others that this process ends, so that they do not wait for it.
    package func leave() {
        endpoint.update { ($0.roster.own.isLeaving, $0.roster.wantsHeartbeat) = (true, true) }
        _ = hasLeft.wait(seconds: 1) { $0 ? true : nil }
    }

    private func spawn(
        _ name: String, _ cluster: SparkCluster, _ body: @escaping @Sendable () throws -> Void
    ) {
        @Sendable func fail(_ cause: String) {
            cluster.warn("this process cannot reach the job's other processes: \(cause)")
        }
        let code = startThread(name, stackBytes: 4 << 20) {
            do { try body() } catch { fail(SparkError(running: error).message) }
        }
        if code != 0 { fail(OutOfMemory.describeThreadFailure(code)) }
    }

    /// The settings of connections whose requests fail early.
    private static func shortTimeoutSettings(of cluster: SparkCluster) throws -> ClientSettings {
        var settings = try cluster.connect().settings
        settings.requestTimeout = requestTimeout
        return settings
    }

    /// The cluster with connections of its own, which have those settings.
    private static func withShortTimeouts(_ cluster: SparkCluster) throws -> SparkCluster {
        let own = cluster.sibling(
            address: cluster.address, settings: try shortTimeoutSettings(of: cluster))
        own.hasResponded = true
        return own
    }

    private func retry(_ verb: String, _ cluster: SparkCluster, _ body: () throws -> Void) {
        while true {
            do { return try body() } catch {
                cluster.notice(
                    "cannot \(verb) topic \(topic): \(SparkError(running: error).message)")
                sleep(1)
            }
        }
    }

    // MARK: The topic

    private func prepareTopic(_ cluster: SparkCluster) throws {
        let client = TopicClient(cluster, timeout: .seconds(10)) { false }
        let wanted = Int32(2 + min(max(role.count - 1, Self.executorPartitionsMin), 255))
        try client.createMissing(TopicPolicy.exchange(topic).newTopic(partitions: wanted))
        // The readers delete records, so a user's topic of this name must be left alone.
        let configs = try client.call { [topic] in try await $0.describeConfigs(of: .topic(topic)) }
        guard
            configs.contains(where: { $0.name == "max.message.bytes" && $0.value == "\(64 << 20)" })
        else {
            throw SparkError(
                .runtime,
                "no job has created it, or its max.message.bytes was changed; delete it, or give "
                    + "the job another name")
        }
        if client.metadata[topic]?.partitions.count ?? 0 < wanted {
            // Without the permission, executors share the partitions that exist.
            _ = try? client.call { [topic] in try await $0.createPartitions(topic, count: wanted) }
        }
        let count = Int32(try client.describe([topic]).count)
        guard count > ProcessRoster.driverPartition + 1 else {
            throw SparkError(.runtime, "it has only \(count) partitions; delete it")
        }
        endpoint.update { $0.roster.partitions = count }
    }

    private func follow(_ index: Int32, _ cluster: SparkCluster) {
        spawn("exchange-\(index)", cluster) { [self] in
            let takesHeartbeats = index == ProcessRoster.heartbeatPartition
            try ExchangeReader(
                NamedPartition(topic, index), in: cluster,
                settings: try Self.shortTimeoutSettings(of: cluster),
                into: ExchangeInbox(of: self, takesHeartbeats: takesHeartbeats)
            )
            .run {
                endpoint.update {
                    if takesHeartbeats { $0.roster.isListening = true }
                    if !takesHeartbeats { $0.roster.own.partition = index }
                    $0.roster.wantsHeartbeat = true
                }
            }
        }
    }

    private static func producer(for cluster: SparkCluster) throws -> Producer {
        var settings = ProducerSettings.forQuery(batchBytes: 1 << 20)
        settings.requestBytes = 4 << 20
        settings.deliveryTimeout = .seconds(30)
        settings.requestTimeoutMs = Int32(requestTimeout / .milliseconds(1))
        let client = try shortTimeoutSettings(of: cluster)
        return try wait { [settings] in try await Producer.open(client, settings) }
    }

    // MARK: Heartbeats

    /// Sends one heartbeat at a time, so no timeout advances while the partition is unavailable.
    private func sendHeartbeats(_ own: SparkCluster, _ cluster: SparkCluster) throws {
        let producer = try Self.producer(for: cluster)
        let seal = ExchangeSeal(key: key)
        endpoint.wait {
            $0.roster.isListening && (!role.isDriver || $0.roster.process != nil) ? () : nil
        }
        var due = ContinuousClock.now
        var isFollowing = role.isDriver
        var dropped = 0
        while true {
            _ = endpoint.wait(seconds: (due - .now) / .seconds(1)) {
                $0.roster.wantsHeartbeat || !isFollowing && $0.roster.offeredPartition != nil
                    ? () : nil
            }
            if !isFollowing, let offered = endpoint.read(\.roster.offeredPartition) {
                isFollowing = true
                follow(offered, cluster)
            }
            let isTick = .now >= due
            if isTick { due = .now + Self.heartbeatInterval }
            let (envelope, heartbeat) = endpoint.update { $0.makeHeartbeat(isTick: isTick) }
            let record = ProducerRecord(
                topic: topic, partition: ProcessRoster.heartbeatPartition,
                value: try seal.seal(try heartbeat.json, in: envelope))
            do { _ = try wait { try await producer.send(record) } } catch {
                own.notice("cannot write to topic \(topic): \(SparkError(running: error).message)")
                if role.isDriver { retry("prepare", own) { try prepareTopic(own) } }
                sleep(1)
            }
            if heartbeat.isLeaving { return hasLeft.update { $0 = true } }
            if heartbeat.dropped > dropped {
                own.notice(
                    "dropped forged, replayed or damaged records of topic \(topic); check who may "
                        + "write to it, and that all workers have the same pool key")
            }
            dropped = heartbeat.dropped
        }
    }

    // MARK: Messages

    /// Numbers, encrypts and hands over records. It waits only while the buffer is full.
    func send(
        _ contents: [(to: LaneLayout.Process, bytes: [UInt8])], unless isCancelled: () -> Bool
    )
        throws
    {
        try sender.withLock { sender in
            guard let (cluster, _, seal) = sender else { return }
            let producer = try sender?.producer ?? Self.producer(for: cluster)
            sender?.producer = producer
            let envelopes = endpoint.take { endpoint in
                contents.map { endpoint.envelope(to: $0.to.id) }
            }
            let records = try zip(contents, envelopes).map {
                ProducerRecord(
                    topic: topic, partition: $0.to.partition, value: try seal.seal($0.bytes, in: $1)
                )
            }
            try wait(unless: isCancelled) { try await producer.enqueue(records) }
        }
    }

    // MARK: The driver's view

    /// The number of lanes of a new query.
    func laneCount(_ resources: ResourceSettings) -> Int {
        let each = min(ResourceSettings.processors, resources.memoryBytes / (32 << 20))
        return resources.lanes ?? min(max(max(each, 1) * role.count, 4), 64)
    }

    /// The executors that can run lanes. Soon after the driver's start, it waits for all.
    func awaitExecutors(unless isCancelled: () -> Bool) -> [LaneLayout.Process] {
        while .now < startedAt + Self.startTime, !isCancelled() {
            let found = endpoint.wait(seconds: 0.1) {
                let roster = $0.roster
                return roster.executors.count + roster.refusals.count + 1 >= role.count ? true : nil
            }
            if found == true { break }
        }
        return endpoint.read(\.roster.executors)
    }

    /// Why some executors get no lanes.
    var warnings: [String] {
        let (own, refused) = endpoint.read { ($0.roster.own, $0.roster.refusals) }
        return Set(
            refused.map { other in
                let (name, theirs, ours) =
                    other.build.millrace == own.build.millrace
                    ? ("Python", other.build.python, own.build.python)
                    : ("Millrace", other.build.millrace, own.build.millrace)
                return "worker \(other.worker) runs no lanes, because it has \(name) \(theirs) and "
                    + "the driver on worker \(own.worker) has \(ours); install the same version on "
                    + "all workers"
            }
        ).sorted()
    }
}
