internal import Broker
internal import Glibc
internal import MillraceBase
internal import MillraceHTTP
internal import MillraceNet
internal import MillraceProtocol
internal import Settings
internal import Storage

/// Makes the parts of a node, in the order of starting.
struct NodeParts {
    let settings: NodeSettings
    let directory: LogDirectory
    let metrics: NodeMetrics
    let sink: LogSink
    let ledger: QuotaLedger
    let notices = RecordNotices()
    var onDecommissioned: (@Sendable () -> Void)?
    var remote: RemoteThreads?
    var version: String?

    /// What runs once all threads are started.
    struct Started {
        var inboxes: [Mailbox<ShardInput>]
        var threads: [WorkerThread]
        var control: ControlRunner
        var stops: StopCount
    }

    /// Binds the listeners, so that a port in use is known before anything else begins.
    func bind() throws(CommandError) -> [ListeningSocket] {
        var sockets: [ListeningSocket] = []
        for listener in settings.listeners {
            let backlog = Int32(clamping: acceptBacklog)
            do throws(NetError) {
                let socket = try ListeningSocket(
                    name: listener.name, host: listener.host, port: listener.port, backlog: backlog)
                if listener.tls != nil, !listener.isController { socket.acceptOnlyWithData() }
                sockets.append(socket)
            } catch {
                throw CommandError(
                    "listener \(listener.name): \(error.description): "
                        + Self.remedy(for: error, setting: "listeners"))
            }
        }
        return sockets
    }

    /// Kafka's default of 50 makes a burst of clients wait for a second and more: the kernel drops
    /// what does not fit. The kernel's own limit holds in any case.
    private var acceptBacklog: Int {
        let isSet = settings.config.explicit["socket.listen.backlog.size"] != nil
        return isSet ? settings.network.backlog : max(settings.network.backlog, 4096)
    }

    /// What mends an address that cannot be listened on.
    private static func remedy(for error: NetError, setting: String) -> String {
        if case .addressInUse = error { return "stop that process, or change \(setting)" }
        return "change \(setting)"
    }

    /// How many shards there are: `millrace.shards`, or by the number of processors.
    var shardCount: Int {
        guard settings.shards == 0 else { return settings.shards }
        let processors = sysconf(Int32(_SC_NPROCESSORS_ONLN))
        return processors <= 2 ? 1 : min(processors - 1, 8)
    }

    /// Starts shards and control loop. Listeners of clients are opened when the metadata has been
    /// taken up.
    func start(
        sockets: [ListeningSocket], disks: LogThreads, cleaner: LogCleaner, health: NodeHealth
    ) throws(CommandError) -> Started {
        let count = settings.roles.contains(.broker) ? shardCount : 0
        var wakers: [Waker] = []
        var inboxes: [Mailbox<ShardInput>] = []
        for _ in 0..<count {
            let waker = try CommandError.wrapping { try Waker() }
            wakers.append(waker)
            inboxes.append(Mailbox(waker: waker))
        }
        let pools = ConnectionPools(settings, budget: descriptors)
        let memory = MemoryBudget(limit: settings.network.queuedRequestBytesMax)
        let security = try NodeSecurity(
            settings, clusterID: directory.identity.clusterID, registry: metrics.registry,
            log: sink.logger("auth"))
        let listening = try listeningSettings(sockets, pools, memory, security)
        try NodeListenerChecks(settings: settings, security: security, log: sink.logger("net"))
            .run(listening)
        let links = try linkSettings()
        let configure = networkChange(pools, listening, links)
        let controllers = Set(settings.listeners.filter(\.isController).map(\.name))
        let clients = listening.filter { !controllers.contains($0.socket.name) }
        let cluster = ClusterMetrics(metrics.registry, settings)
        Self.watch(cluster, health)
        let boxes = inboxes
        var around = ControlRunner.Surroundings(
            post: { shard, message in boxes[shard].post(.message(message)) },
            onServing: {
                health.report("metadata", problem: nil)
                health.started()
                for box in boxes { box.post(.serve(clients)) }
            },
            onFailure: { problem in
                health.report("metadata", problem: problem)
                for box in boxes { box.post(.stopServing) }
            }, metrics: metrics, cluster: cluster, health: health,
            audit: DynamicSettingsAudit(settings), security: security, log: sink.logger("control"))
        around.onDecommissioned = onDecommissioned
        // Ports and certificates are there: what comes now opens logs.
        try CommandError.wrapping {
            let random = SeededGenerator(seed: .random(in: 0...UInt64.max))
            try directory.start(
                with: Journal.Options(fileBytes: settings.journalFileBytes, random: random))
        }
        if count == 0 { health.report("metadata", problem: nil) }
        let control = try ControlRunner(
            around, listening: listening.filter { controllers.contains($0.socket.name) },
            links: links,
            make: controlLoop(sockets, shards: count))
        let stops = StopCount()
        let surroundings = ShardLoop.Surroundings(
            shards: inboxes, control: { control.post($0) }, disks: disks,
            cleaner: cleaner, remote: remote,
            checkpoints: CheckpointWriter(shards: count, log: sink.logger("storage")),
            metrics: metrics, requestMemory: memory, links: links, security: security,
            configureNetwork: configure,
            stopped: { stops.stopped(isClean: $0) }, log: sink.logger("net"))
        var threads: [WorkerThread] = []
        for index in 0..<count {
            threads.append(try startShard(index, of: count, wakers[index], surroundings, health))
        }
        return Started(inboxes: inboxes, threads: threads, control: control, stops: stops)
    }

    /// What health says of the node's part in the cluster.
    private static func watch(_ cluster: ClusterMetrics, _ health: NodeHealth) {
        health.watch("controller", isNeededToServe: false) { cluster.controllerProblem }
        health.watch("broker", isNeededToServe: false) { cluster.startProblem }
        health.watch("partitions", isNeededToServe: false) { cluster.partitionsProblem }
    }

    /// What makes the control loop, on its thread.
    private func controlLoop(
        _ sockets: [ListeningSocket], shards: Int
    ) -> @Sendable () throws(CommandError) -> ControlLoop {
        let ports = Dictionary(
            sockets.map { ($0.name, $0.address.port) }, uniquingKeysWith: { $1 })
        let log = sink.logger("control")
        let listeners = NodeListeners(settings, ports: ports, log: log)
        let (settings, directory) = (settings, directory)
        return { () throws(CommandError) in
            try ControlLoop.openHere(
                settings, directory: directory, listeners: listeners, shards: shards, log: log)
        }
    }

    private func linkSettings() throws(CommandError) -> LinkSettings {
        var links = LinkSettings(
            controllers: try holder(settings.controller), brokers: try holder(settings.interBroker))
        links.controllerLogin = settings.security.controllerLogin.map(LinkSettings.Login.init)
        links.brokerLogin = settings.security.interBrokerLogin.map(LinkSettings.Login.init)
        links.imitatedRelease = settings.imitatedRelease
        // A leader sends one batch whole, however large, and no request held a larger one.
        links.answerBytesMax = Int32(
            clamping: max(100 << 20, settings.network.requestBytesMax)
                + settings.replication.fetchResponseBytesMax)
        return links
    }

    /// What this node shows and checks where it connects to others.
    private func holder(
        _ link: NodeSettings.Link?
    ) throws(CommandError) -> TLSContextHolder? {
        guard let link, let tls = link.tls else { return nil }
        do throws(NetError) {
            return try TLSContextHolder(MillraceNet.TLSSettings(tls), role: .client)
        } catch {
            throw CommandError("listener \(link.listener): \(error.description)")
        }
    }

    private func startShard(
        _ index: Int, of count: Int, _ waker: Waker, _ around: ShardLoop.Surroundings,
        _ health: NodeHealth
    ) throws(CommandError) -> WorkerThread {
        var identity = ShardIdentity(
            index: index, count: count, settings: settings,
            clusterID: directory.identity.clusterID, directory: directory, quotas: ledger)
        identity.version = version
        identity.notices = notices
        if let remote { identity.tiering = remote.status }
        identity.failingChecks = {
            health.checks().compactMap { check in check.problem.map { (check.name, $0) } }
        }
        let metrics = metrics
        let (netLog, shardLog) = (sink.logger("net"), sink.logger("broker"))
        let filesMax = descriptors.logFilesPerShard
        return try CommandError.wrapping {
            try WorkerThread(name: "shard-\(index)") { [identity] in
                let loop: EventLoop
                do throws(NetError) {
                    loop = try EventLoop(waker: waker, log: netLog)
                } catch {
                    netLog.error(
                        "failed to create an event loop", ["cause": .text(error.description)])
                    health.report("shard-\(index)", problem: error.description)
                    return around.stopped(false)
                }
                let apis = HandlerTable.all.map { ($0.api.rawValue, $0.api.name) }
                let shard = Shard(
                    identity, metrics: metrics.shard(apis: apis),
                    files: OpenFileCache(capacity: filesMax),
                    log: shardLog, now: SystemClock.now(),
                    makeRandom: { SystemRandomNumberGenerator() })
                let runner = ShardLoop(
                    loop: loop, waker: waker, shard: shard, inbox: around.shards[index],
                    around: around)
                health.follow(loop, as: "shard-\(index)")
                runner.run()
            }
        }
    }

    private var descriptors: DescriptorBudget { DescriptorBudget(shards: shardCount) }

    /// What is done when the cluster's metadata changes settings of the network.
    private func networkChange(
        _ pools: ConnectionPools, _ listening: [Listening],
        _ links: LinkSettings
    ) -> @Sendable (DynamicNetwork) -> Void {
        let log = sink.logger("net")
        // Others see the certificate of a listener also where this node comes to them.
        let holders =
            listening.map { ($0.socket.name, $0.settings.tls) } + [
                (settings.controller?.listener ?? "", links.controllers),
                (settings.interBrokerListener, links.brokers),
            ]
        return { network in
            pools.apply(network.limits)
            for (name, holder) in holders {
                guard let holder, let tls = network.tls[name] else { continue }
                do throws(NetError) {
                    guard try holder.replace(MillraceNet.TLSSettings(tls)) else { continue }
                    log.info("TLS settings reloaded", ["listener": .text(name)])
                    holder.warnAboutChain(of: name, log)
                } catch {
                    log.error(
                        "failed to reload the TLS settings; the previous ones remain in use",
                        code: "net.certificate",
                        ["listener": .text(name), "cause": .text(error.description)])
                }
            }
        }
    }

    private func listeningSettings(
        _ sockets: [ListeningSocket], _ pools: ConnectionPools, _ budget: MemoryBudget,
        _ security: NodeSecurity
    ) throws(CommandError) -> [Listening] {
        let network = settings.network
        metrics.memory(owner: "requests") { Double(budget.used) }
        metrics.memory(owner: "process") { ProcessMemory.residentBytes().map(Double.init) }
        let counters = NetCounters()
        metrics.observe(counters)
        var listening: [Listening] = []
        for (socket, listener) in zip(sockets, settings.listeners) {
            var connections = ConnectionSettings()
            connections.frameBytesMax = Int32(clamping: network.requestBytesMax)
            connections.idleMax = network.idle
            connections.unsentBytesMax = network.unsentBytesMax
            // Kafka's defaults of 100 KiB were measured to be no better than what is used here.
            let isSet = settings.config.explicit
            if isSet["socket.send.buffer.bytes"] != nil {
                connections.sendBufferBytes = Int32(clamping: network.sendBufferBytes)
            }
            if isSet["socket.receive.buffer.bytes"] != nil {
                connections.receiveBufferBytes = Int32(clamping: network.receiveBufferBytes)
            }
            connections.budget = budget
            let pool = pools.pool(of: listener)
            connections.quota = pool.quota
            if !settings.isForNodesOnly(listener) {
                connections.rateLimit = AddressQuota(ledger: ledger)
            }
            connections.counters = counters
            connections.login = security.listeners[listener.name]?.limits(
                connectionsMax: pool.capacity,
                loops: listener.isController ? 1 : shardCount)
            if let tls = listener.tls { connections.tls = try holder(listener, tls) }
            listening.append(Listening(socket: socket, settings: connections))
        }
        return listening
    }

    private func holder(
        _ listener: ListenerSettings, _ tls: Settings.TLSSettings
    ) throws(CommandError) -> TLSContextHolder {
        do throws(NetError) {
            let holder = try TLSContextHolder(
                .init(tls, serving: listener, settings), role: .server)
            metrics.certificateExpiry(listener: listener.name) {
                holder.certificateExpiry.map(Double.init)
            }
            warnAboutNames(listener, holder)
            holder.warnAboutChain(of: listener.name, sink.logger("net"))
            return holder
        } catch {
            throw CommandError("listener \(listener.name): \(error.description)")
        }
    }

    /// Clients check the name that they are told against the certificate.
    private func warnAboutNames(_ listener: ListenerSettings, _ holder: TLSContextHolder) {
        guard let host = listener.advertisedHost,
            let certificate = holder.current.certificate,
            !certificate.namesNotCovered(of: [host]).isEmpty
        else { return }
        sink.logger("net").warn(
            "the certificate does not include the advertised host name; clients will reject it",
            code: "net.certificate.name",
            ["listener": .text(listener.name), "host": .text(host)])
    }

    func startHTTP(
        _ health: NodeHealth, _ sampler: ShardSampler
    ) throws(CommandError) -> HTTPServer? {
        guard let (host, port) = settings.http else { return nil }
        let pages = NodePages(
            health: health, registry: metrics.registry, tokenFile: settings.metricsTokenFile
        ) { sampler.text() }
        do throws(NetError) {
            let limit = HTTPConnectionLimit(log: sink.logger("net"), metrics: metrics.registry)
            return try HTTPServer(host: host, port: port, limit: limit) { pages.answer($0) }
        } catch {
            throw CommandError(
                "millrace.http.listener: \(error.description): "
                    + Self.remedy(for: error, setting: "millrace.http.listener"))
        }
    }
}

extension NodeMetrics {
    /// Shows what the network counts.
    fileprivate func observe(_ counters: NetCounters) {
        registry.gauge("millrace_net_connections", help: "Open connections.") {
            Double(counters.connectionsOpen.value)
        }
        let counts: [(name: String, help: String, counter: NetCounter)] = [
            ("connections_accepted_total", "Connections accepted.", counters.connectionsAccepted),
            (
                "connections_refused_total", "Connections rejected by a connection limit.",
                counters.connectionsRefused
            ),
            ("tls_handshakes_failed_total", "Failed TLS handshakes.", counters.handshakesFailed),
            ("received_bytes_total", "Bytes read from sockets.", counters.bytesReceived),
            ("sent_bytes_total", "Bytes written to sockets.", counters.bytesSent),
        ]
        for (name, help, counter) in counts {
            registry.counter("millrace_net_\(name)", help: help) { Int64(counter.value) }
        }
    }
}
