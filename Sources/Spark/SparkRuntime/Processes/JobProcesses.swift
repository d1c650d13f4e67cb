internal import Glibc
internal import LaneHost
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRuntime
package import MillraceStreamCore
internal import PeerSockets
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// This process's place among the others of its job.
///
/// The *driver* runs the program. *Executors* run only lanes. They find each other by their
/// heartbeats in the topic `JOB.exchange`, and send all messages over direct connections.
package final class JobProcesses: Sendable {
    /// What the worker has told the process.
    package struct Role: Sendable {
        package let isDriver: Bool
        /// The processes of the job, including the driver, when this one started.
        let count: Int
        /// Nil if the worker has no pool key.
        let handover: PeerHandover?
        package var hasKey: Bool { handover != nil }

        /// Takes the worker's variables. It is nil for a job with one process.
        package init?() {
            guard let count = environmentVariable("MILLRACE_JOB_PROCESSES").flatMap({ Int($0) })
            else { return nil }
            self.count = count
            isDriver = !Self.isExecutor
            handover = environmentVariable("MILLRACE_JOB_KEY_FD").flatMap { Int32($0) }
                .flatMap(PeerHandover.init)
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
    private static let connectionWarningsMax = 8

    let role: Role
    let endpoint: Monitor<ExchangeEndpoint>
    let connections: PeerConnections
    private let key: [UInt8]
    private let topic: String
    private let startedAt = ContinuousClock.now
    private let hasLeft = Monitor(false)

    /// - Returns: nil without a key.
    package init?(_ role: Role, job: String, build: ProcessHeartbeat.Build) {
        guard let handover = role.handover else { return nil }
        self.role = role
        topic = "\(job).exchange"
        key = handover.key
        var heartbeat = ProcessHeartbeat(
            isDriver: role.isDriver, worker: environmentVariable("MILLRACE_WORKER") ?? "",
            name: StatusWriter.name(ofProcess: getpgrp()), build: build)
        heartbeat.address = .init(host: handover.host, port: handover.port, route: handover.route)
        let roster = ProcessRoster(id: .random(in: 1 ... .max), heartbeat)
        endpoint = Monitor(ExchangeEndpoint(roster))
        connections = PeerConnections(handover, endpoint)
    }

    /// Joins the job's processes in the background.
    package func start(in cluster: SparkCluster) {
        if role.isDriver { DriverSteps.start() }
        spawn("peer-listener", cluster) { [connections] in connections.acceptAll() }
        spawn("heartbeats", cluster) { [self] in
            let own = try Self.withShortTimeouts(cluster)
            if role.isDriver { retry("prepare", own) { try prepareTopic(own) } }
            spawn("exchange", cluster) { [self] in
                try HeartbeatReader(
                    NamedPartition(topic, 0), in: cluster,
                    settings: try Self.shortTimeoutSettings(of: cluster), for: connections
                ).run()
            }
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
        try client.createMissing(TopicPolicy.exchange(topic).newTopic(partitions: 1))
        // A user's topic of this name must be left alone.
        let configs = try client.call { [topic] in try await $0.describeConfigs(of: .topic(topic)) }
        guard
            configs.contains(where: { $0.name == "max.message.bytes" && $0.value == "\(64 << 20)" })
        else {
            throw SparkError(
                .runtime,
                "no job has created it, or its max.message.bytes was changed; delete it, or give "
                    + "the job another name")
        }
    }

    private static func producer(for cluster: SparkCluster) throws -> Producer {
        var settings = ProducerSettings.forQuery(batchBytes: 64 << 10)
        settings.deliveryTimeout = .seconds(30)
        settings.requestTimeoutMs = Int32(requestTimeout / .milliseconds(1))
        let client = try shortTimeoutSettings(of: cluster)
        return try wait { [settings] in try await Producer.open(client, settings) }
    }

    // MARK: Heartbeats

    /// Sends one heartbeat at a time, so no timeout advances while the partition is unavailable.
    private func sendHeartbeats(_ own: SparkCluster, _ cluster: SparkCluster) throws {
        let producer = try Self.producer(for: cluster)
        let seal = HeartbeatSeal(key: key)
        endpoint.wait { $0.roster.isListening ? () : nil }
        var due = ContinuousClock.now
        var dropped = 0
        while true {
            _ = endpoint.wait(seconds: (due - .now) / .seconds(1)) {
                $0.roster.wantsHeartbeat ? () : nil
            }
            let isTick = .now >= due
            if isTick { due = .now + Self.heartbeatInterval }
            let (envelope, heartbeat) = endpoint.update { $0.makeHeartbeat(isTick: isTick) }
            let record = ProducerRecord(
                topic: topic, partition: 0, value: try seal.seal(try heartbeat.json, in: envelope))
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
        let versions = refused.map { other in
            let (name, theirs, ours) =
                other.build.millrace == own.build.millrace
                ? ("Python", other.build.python, own.build.python)
                : ("Millrace", other.build.millrace, own.build.millrace)
            return "worker \(other.worker) runs no lanes, because it has \(name) \(theirs) and "
                + "the driver on worker \(own.worker) has \(ours); install the same version on "
                + "all workers"
        }
        return connectionWarnings + Set(versions).sorted()
    }

    private var connectionWarnings: [String] {
        let all = endpoint.read(\.roster.blocked).compactMap { sender, receiver, cause in
            receiver.address.map {
                "worker \(sender.worker) cannot connect to port \($0.port) of worker "
                    + "\(receiver.worker) at \($0.host) (\(cause)), so one of them runs no "
                    + "lanes; open that port between the workers, or set millrace.worker.listener"
            }
        }
        return Array(Set(all).sorted().prefix(Self.connectionWarningsMax))
    }
}
