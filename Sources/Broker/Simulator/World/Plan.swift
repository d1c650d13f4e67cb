internal import MillraceBase

/// What a seed decides before a run: how large the cluster is, how patient, how slow its network
/// and its disks are.
struct Plan {
    var nodes: Int
    var shards: Int
    /// Nanoseconds between two hosts, at most.
    private var delayMax: Int64
    private var syncMax: Int64
    private var slowWritesPerMille: Int
    private var driftMax: Int64
    private var offsetMsMax: Int64
    let patienceMs: Int
    private var lagMaxMs: Int
    /// How much of a partition a follower gets at a time.
    private var fetchBytesMax: Int
    private var snapshotBytes: Int
    /// Of a million frames so many stop their connection for a while, or end it.
    private var stallsPerMillion: Int
    private var breaksPerMillion: Int
    /// Whether, and how small, the controller cuts its decisions: nil for one batch each.
    let metadataBatchMax: Int?
    let replicationFactor: Int
    let minInSync: Int
    /// Whether voters are taken out of the quorum by hand, and put in again.
    let changesVoters: Bool
    /// How long an empty group waits for more members.
    private var groupDelayMs: Int
    var faults: FaultPlan
    var workload = Workload.records
    var storageFaults: StorageFaults?
    /// Whether the faults have ended.
    private(set) var isCalm = false
    /// Whether some transaction markers are delayed beyond their request timeout.
    var delaysMarkers = false
    /// Whether some coordinator responses to partition leaders arrive after the transaction ended.
    var delaysVerifications = false

    /// The number of hosts that are controllers, if the others are brokers only.
    var controllers: Int?
    /// Whether topics are tiered.
    var tiers = false
    /// Whether partitions are reassigned during the run.
    var reassigns = false
    /// Whether the controller replaces the replicas of fenced brokers.
    var repairs = false
    /// Whether a group uses the consumer protocol (KIP-848).
    var hasConsumerGroup = false
    var hasShareGroup = false
    var expiresTransactionalIDs = false
    /// Whether the job adapts its commit interval to the load.
    var hasAutomaticInterval = false
    /// Whether a job's lanes move their state to temporary files.
    var spillsJobState = false

    /// Small files are reused often, and let more appends sync their own segments.
    private let journalFileBytes: Int

    /// Only unsynced records can be lost with a volume's writes.
    var syncsRecords: Bool { storageFaults != .lostWrites }

    static let ms: Int64 = 1_000_000

    init(nodes: Int?, random: inout SeededGenerator) {
        self.nodes = nodes ?? random.pick([3, 3, 3, 5])
        shards = random.pick([1, 1, 2])
        delayMax = Self.ms * Int64(random.pick([1, 5, 20]))
        syncMax = Self.ms * Int64(random.pick([1, 8, 40]))
        slowWritesPerMille = random.pick([0, 0, 50])
        driftMax = random.pick([0, 20, 200])
        // Less than `message.timestamp.after.max.ms`: records from the future are refused.
        offsetMsMax = random.pick([0, 100, 3_000_000])
        patienceMs = random.pick([400, 1000, 2000])
        lagMaxMs = patienceMs * random.pick([1, 1, 4]) / 2
        fetchBytesMax = random.pick([1 << 20, 1 << 20, 300])
        snapshotBytes = random.pick([4096, 65_536, 20 << 20])
        stallsPerMillion = random.pick([0, 500, 5000])
        breaksPerMillion = random.pick([0, 0, 500])
        metadataBatchMax = random.pick([nil, nil, nil, 5])
        replicationFactor = min(self.nodes, random.pick([3, 3, 3, 3, 2, 1]))
        minInSync = min(replicationFactor, random.pick([2, 2, 2, 2, 1, 3]))
        changesVoters = self.nodes > 1 && random.next() % 3 == 0
        groupDelayMs = random.pick([0, 100, 500])
        faults = FaultPlan(patienceMs: patienceMs, random: &random)
        journalFileBytes = random.pick([1 << 10, 16 << 10, 256 << 10])
    }

    // MARK: How long things take

    func delay(using random: inout SeededGenerator) -> Int64 {
        Int64.random(in: 50_000...delayMax, using: &random)
    }

    /// How long a frame that is lost on its way holds up its connection: others overtake it.
    func stall(using random: inout SeededGenerator) -> Int64 {
        guard stallsPerMillion > 0,
            Int.random(in: 0..<1_000_000, using: &random) < stallsPerMillion
        else { return 0 }
        let most = Self.ms * Int64(2 * patienceMs)
        return Int64.random(in: 0...most >> Int64.random(in: 0..<6, using: &random), using: &random)
    }

    /// From now on every frame arrives, and writes are quick.
    mutating func calm() {
        (stallsPerMillion, breaksPerMillion, slowWritesPerMille) = (0, 0, 0)
        isCalm = true
        (delaysMarkers, delaysVerifications) = (false, false)
    }

    /// Whether a connection ends instead of bringing a frame.
    func breaks(using random: inout SeededGenerator) -> Bool {
        breaksPerMillion > 0 && Int.random(in: 0..<1_000_000, using: &random) < breaksPerMillion
    }

    /// Until a thread comes to what it was told.
    func lag(using random: inout SeededGenerator) -> Int64 {
        random.next() % 64 == 0 ? Int64.random(in: 0...3 * Self.ms, using: &random) : 5_000
    }

    /// A disk hangs as often as a frame is lost.
    func syncTime(using random: inout SeededGenerator) -> Int64 {
        Int64.random(in: 100_000...syncMax, using: &random) + stall(using: &random)
    }

    func isDiskSlow(using random: inout SeededGenerator) -> Bool {
        slowWritesPerMille > 0 && Int.random(in: 0..<1000, using: &random) < slowWritesPerMille
    }

    func clock(bootedAt: Int64, using random: inout SeededGenerator) -> HostClock {
        HostClock(
            bootedAt: bootedAt, drift: Int64.random(in: -driftMax...driftMax, using: &random),
            offsetMs: clockOffsetMs(using: &random))
    }

    /// How far a wall clock is from the true time.
    func clockOffsetMs(using random: inout SeededGenerator) -> Int64 {
        Int64.random(in: -offsetMsMax...offsetMsMax, using: &random)
    }

    // MARK: Settings

    /// The lines of a node's `server.properties`.
    func settings(of host: Int) -> [String] {
        let name = SimulatedNode.name(host)
        let (client, controller) = (SimulatedNode.clientPort, SimulatedNode.controllerPort)
        let isController = host < controllers ?? nodes
        var common =
            [
                "node.id=\(host + 1)", "log.dirs=/data",
                "process.roles=\(isController ? "broker,controller" : "broker")",
                "millrace.shards=\(shards)", "offsets.topic.num.partitions=3",
                "offsets.topic.replication.factor=\(replicationFactor)",
                "default.replication.factor=\(replicationFactor)",
                "min.insync.replicas=\(minInSync)", "auto.create.topics.enable=false",
                "transaction.state.log.replication.factor=\(replicationFactor)",
                "transaction.state.log.min.isr=\(minInSync)",
                "metadata.log.max.record.bytes.between.snapshots=\(snapshotBytes)",
                "group.min.session.timeout.ms=100",
                "millrace.journal.file.bytes=\(journalFileBytes)",
                "group.initial.rebalance.delay.ms=\(groupDelayMs)",
            ]
            + (workload == .records ? [] : Ledger.settings)
            + (syncsRecords ? [] : ["log.flush.interval.messages=\(Int64.max)"])
            + (repairs ? ["millrace.repair.after.ms=\(patienceMs)"] : [])
        if hasConsumerGroup { common += MixedGroup.settings(timeoutMs: patienceMs) }
        if hasShareGroup { common += SimulatedShareGroup.settings(timeoutMs: patienceMs) }
        if expiresTransactionalIDs { common += TriggerJob.expirySettings }
        if tiers { common += SimulatedStore.settings }
        guard nodes > 1 else {
            return common + [
                "listeners=PLAINTEXT://:\(client)",
                "advertised.listeners=PLAINTEXT://\(name):\(client)",
            ]
        }
        let servers = (0..<(controllers ?? nodes)).map { "\(SimulatedNode.name($0)):\(controller)" }
        func listeners(at host: String) -> String {
            "PLAINTEXT://\(host):\(client)"
                + (isController ? ",CONTROLLER://\(host):\(controller)" : "")
        }
        return common + [
            "listeners=" + listeners(at: ""), "advertised.listeners=" + listeners(at: name),
            "controller.listener.names=CONTROLLER", "inter.broker.listener.name=PLAINTEXT",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "controller.quorum.bootstrap.servers=" + servers.joined(separator: ","),
            "controller.quorum.fetch.timeout.ms=\(patienceMs)",
            "controller.quorum.election.timeout.ms=\(patienceMs / 2)",
            "controller.quorum.request.timeout.ms=\(patienceMs)",
            "broker.session.timeout.ms=\(2 * patienceMs)",
            "broker.heartbeat.interval.ms=\(patienceMs / 4)",
            "replica.lag.time.max.ms=\(lagMaxMs)",
            "replica.fetch.max.bytes=\(fetchBytesMax)",
            "replica.fetch.wait.max.ms=\(patienceMs / 4)",
        ]
    }
}

extension SeededGenerator {
    /// One of these, of which there is at least one.
    mutating func pick<Element>(_ elements: [Element]) -> Element {
        elements[Int.random(in: elements.indices, using: &self)]
    }
}
