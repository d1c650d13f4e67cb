internal import Broker
internal import MillraceBase
internal import MillraceProtocol
internal import Settings
internal import Storage

/// One life of a node: the machines of a process, each on its thread.
final class SimulatedProcess {
    unowned let world: World
    let host: Int
    var clock: HostClock
    let checkpoints: CheckpointWriter
    private unowned let node: SimulatedNode
    let directory: LogDirectory
    private(set) lazy var journal = SimulatedJournal(self, directory)
    private(set) var control: ControlThread?
    private(set) var shards: [ShardThread] = []
    private(set) var isServing = false
    private var isDead = false
    private var pausedUntil: Int64 = 0
    /// What threads would have done while the process was paused.
    private var deferred: [() -> Void] = []
    private var brokerEpoch: Int64 = -1
    private var running = 0
    private var isClean = true

    init(_ node: SimulatedNode, _ directory: LogDirectory) {
        (self.node, self.directory) = (node, directory)
        (world, host, clock) = (node.world, node.host, node.clock)
        checkpoints = CheckpointWriter(
            shards: node.world.plan.shards, log: world.record.log(of: node.id, "storage"))
    }

    /// Reports the disk's free space, as the thread that samples it does in a real node.
    func sampleSpace(usable: Int64) {
        let total: Int64 = 1 << 50
        directory.reserve.sample { DiskSpace(total: total, usable: min(usable, total)) }
    }

    func start(bootID: String) throws {
        let (settings, world) = (node.settings, world)
        let listeners = NodeListeners(settings, ports: [:]) { _ in "" }
        let now = clock.moment(at: world.timeline.now)
        var machine = ControlHost(
            now: now, bootID: bootID, random: SeededGenerator(seed: world.random.next()),
            problemOfTLS: { _ in nil })
        machine.brokenRules = world.brokenRules
        machine.metadataBatchMax = world.plan.metadataBatchMax
        let control = ControlThread(
            self,
            try ControlLoop.open(
                settings, directory: directory, listeners: listeners, shards: world.plan.shards,
                on: machine, log: world.record.log(of: node.id, "control")))
        self.control = control
        let quotas = QuotaLedger(settings.security)
        for index in 0..<world.plan.shards {
            var identity = ShardIdentity(
                index: index, count: world.plan.shards, settings: settings,
                clusterID: directory.identity.clusterID, directory: directory, quotas: quotas)
            identity.brokenRules = world.brokenRules
            let shard = Shard(
                identity, metrics: world.metrics, files: OpenFileCache(capacity: 1024),
                log: world.record.log(of: node.id, "broker"), now: now,
                makeRandom: { SeededGenerator(seed: world.random.next()) })
            shards.append(ShardThread(self, shard))
        }
        world.network.listen(
            at: SocketAddress(host: host, port: SimulatedNode.controllerPort)
        ) { control.accept($0, listener: "CONTROLLER") }
        control.post(.started)
    }

    /// Clients may come.
    func serve(brokerEpoch: Int64) {
        self.brokerEpoch = brokerEpoch
        isServing = true
        node.wasDetached = false
        let address = SocketAddress(host: host, port: SimulatedNode.clientPort)
        world.network.listen(at: address) { [unowned self] end in
            let index = Int.random(in: shards.indices, using: &world.random)
            return shards[index].accept(end, listener: "PLAINTEXT")
        }
    }

    /// Its disk failed: clients are to look elsewhere.
    func withdraw() {
        isServing = false
        world.network.stopListening(at: SocketAddress(host: host, port: SimulatedNode.clientPort))
        for shard in shards { shard.stopServing() }
    }

    // MARK: Threads

    /// A thread's turn, unless there is none any more.
    func enter(_ body: @escaping () -> Void) {
        if isDead { return }
        if pausedUntil > world.timeline.now { return deferred.append(body) }
        node.setFileTime()
        body()
    }

    func pause(until: Int64) {
        guard until > pausedUntil else { return }
        pausedUntil = until
        world.timeline.at(until) { [self] in
            if pausedUntil <= world.timeline.now { resume() }
        }
    }

    /// SIGCONT: what was put off is done in its order.
    func resume() {
        pausedUntil = 0
        let bodies = deferred
        deferred = []
        for body in bodies { enter(body) }
    }

    /// Neither dead nor paused.
    var isRunning: Bool { !isDead && pausedUntil <= world.timeline.now }
    /// Whether it leads the quorum.
    var isController: Bool { control?.control.isController == true }

    func syncTime() -> Int64 { world.plan.syncTime(using: &world.random) }
    func isDiskSlow() -> Bool { world.plan.isDiskSlow(using: &world.random) }

    // MARK: The end

    func end(_ body: (LinkEnd) -> Void) {
        isDead = true
        control?.endAll(body)
        for shard in shards { shard.endAll(body) }
        // Threads and process hold each other; one of them may be in the middle of its turn.
        world.timeline.after(0) { [self] in release() }
    }

    func release() {
        control = nil
        shards = []
        deferred = []
    }

    /// As on SIGTERM.
    func stop() { control?.post(.stopping) }

    /// Others have taken over what this node led.
    func saidGoodbye() {
        running = shards.count
        for shard in shards { shard.stop() }
    }

    func stopped(isClean: Bool) {
        running -= 1
        self.isClean = self.isClean && isClean
        guard running == 0 else { return }
        if self.isClean {
            do throws(StorageError) {
                try directory.close(brokerEpoch: brokerEpoch)
            } catch {
                world.record.note("clean shutdown failed: \(error)")
            }
        }
        node.exited()
    }
}
