internal import Broker
package import MillraceBase
internal import MillraceHTTP
internal import MillraceNet
package import Settings
internal import Storage
internal import Synchronization

/// A running node: its threads, listeners, disks and HTTP pages. Started and stopped from outside;
/// safe on any thread.
package final class NodeProcess: Sendable {
    /// A listener as it is reached.
    package struct Listener: Sendable {
        package var name: String
        package var host: String
        package var port: UInt16
    }

    package let listeners: [Listener]
    /// 0 if there is no HTTP.
    package let httpPort: UInt16
    private let directory: LogDirectory
    private let inboxes: [Mailbox<ShardInput>]
    private let shardThreads: [WorkerThread]
    private let control: ControlRunner
    private let disks: LogThreads
    private let cleaner: LogCleaner
    private let remote: RemoteThreads?
    private let diskSpace: DiskSpaceMonitor
    private let http: HTTPServer?
    private let health: NodeHealth
    private let stops: StopCount
    private let log: Log

    /// Starts a node and returns once its shards run; it serves when `waitUntilServing` returns.
    /// - Throws: one line that says what, where and how to mend it.
    package init(
        _ settings: NodeSettings, version: String? = nil, sink: LogSink,
        reload: (@Sendable () throws -> ServerConfig)? = nil,
        onDecommissioned: (@Sendable () -> Void)? = nil
    ) throws(CommandError) {
        let log = sink.logger("node")
        self.log = log
        log.warn(settings: [settings.ownClusterWarning].compactMap { $0 } + settings.warnings)
        if let openAccess = settings.openAccess {
            log.warn("\(openAccess); see docs/cluster/security.md", code: "security.open")
        }
        _ = ProcessLimits.raiseDescriptorLimit()
        health = NodeHealth(clock: { SystemClock.instant() })
        health.report("metadata", problem: "not loaded yet")
        directory = try Self.openDirectory(settings)
        let data = directory
        if let id = settings.config.containerClusterID, id != data.identity.clusterID {
            log.warn(settings: [
                "CLUSTER_ID=\(id) is ignored: the data directory belongs to cluster "
                    + data.identity.clusterID
            ])
        }
        health.watch("log directory") { data.offlineCause?.description }
        health.watch("disk speed", isNeededToServe: false) {
            data.isSlow(at: SystemClock.instant()) ? "syncs take more than a second" : nil
        }
        data.reserve.configure(
            minFreeBytes: BrokerConfigView(fixed: settings.config).diskMinFreeBytes)
        let metrics = NodeMetrics()
        metrics.observe(directory)
        remote = try RemoteThreads.make(settings, directory, reload: reload)
        (remote?.status ?? TieringStatus()).register(in: metrics.registry)
        if let status = remote?.status {
            health.watch("remote storage", isNeededToServe: false) { status.problem }
        }
        let parts = NodeParts(
            settings: settings, directory: directory, metrics: metrics, sink: sink,
            ledger: QuotaLedger(settings.security), onDecommissioned: onDecommissioned,
            remote: remote, version: version)
        let sockets = try parts.bind()
        listeners = sockets.map {
            Listener(name: $0.name, host: "\($0.address.ip)", port: $0.address.port)
        }
        let sampler = ShardSampler(log: log)
        http = try parts.startHTTP(health, sampler)
        httpPort = http?.port ?? 0
        disks = try CommandError.wrapping {
            try LogThreads(count: settings.diskThreads, for: data, syncTime: metrics.flushTime)
        }
        let cleanerSettings = CleanerSettings(BrokerConfigView(fixed: settings.config))
        cleaner = try CommandError.wrapping {
            try LogCleaner(shards: parts.shardCount, cleanerSettings)
        }
        // Its thread holds the directory's lock, so it starts after the steps that usually fail.
        diskSpace = try CommandError.wrapping { [health] in
            try DiskSpaceMonitor(data, health: health, log: sink.logger("storage"))
        }
        let started = try parts.start(
            sockets: sockets, disks: disks, cleaner: cleaner, health: health)
        (inboxes, shardThreads, control) = (started.inboxes, started.threads, started.control)
        stops = started.stops
        sampler.connect(started.inboxes)
        log.info(
            "node started",
            [
                "directory": .text(directory.path),
                "shards": LogValue(inboxes.count), "version": .text(version ?? "unknown"),
            ])
    }

    private static func openDirectory(
        _ settings: NodeSettings
    ) throws(CommandError) -> LogDirectory {
        guard settings.logDirectories.count == 1, let path = settings.logDirectories.first else {
            throw CommandError(
                "log.dirs lists \(settings.logDirectories.count) directories, but this version "
                    + "supports only one")
        }
        try DecommissionMark(settings).refuseStart()
        if settings.formatsEmptyDirectory { try StorageCommand.formatIfEmpty(settings) }
        return try CommandError.wrapping {
            // A port in use, or a certificate that has expired, must not make the last clean stop
            // an unclean one: it begins when these are there.
            try LogDirectory.open(
                path, fileSystem: PosixFileSystem(), nodeID: settings.nodeID,
                clusterID: settings.clusterID, begins: false)
        }
    }

    /// Whether the node serves clients.
    package var isServing: Bool { health.isReady }

    /// Whether a write has failed on a full disk, and the disk accepts writes again.
    var canReturnFromFullDisk: Bool {
        guard directory.offlineCause?.isDiskFull == true, !directory.reserve.isFull else {
            return false
        }
        return DiskProbe.failure(in: directory.path, bytes: 4 << 20) == nil
    }

    /// Stops: others take over what this node leads; then no new connections, logs closed and
    /// flushed, the mark of a clean stop.
    /// - Returns: whether the stop was clean.
    package func stop() -> Bool {
        health.stop()
        cleaner.stop()
        control.sayGoodbye()
        for inbox in inboxes { inbox.post(.stopServing) }
        let brokerEpoch = control.brokerEpoch
        for inbox in inboxes { inbox.post(.stop) }
        for thread in shardThreads { thread.join() }
        control.stop()
        remote?.stop()
        disks.stop()
        diskSpace.stop()
        http?.stop()
        guard stops.areClean else {
            log.error("failed to close the logs; the next start will recover them")
            return false
        }
        do throws(StorageError) {
            try directory.close(brokerEpoch: brokerEpoch)
            log.info("node stopped")
            return true
        } catch {
            log.error("failed to record a clean shutdown", ["cause": .text(error.description)])
            return false
        }
    }
}

/// Counts how the shards ended.
final class StopCount: Sendable {
    private let unclean = Atomic<Int>(0)

    func stopped(isClean: Bool) {
        if !isClean { unclean.wrappingAdd(1, ordering: .relaxed) }
    }

    var areClean: Bool { unclean.load(ordering: .acquiring) == 0 }
}
