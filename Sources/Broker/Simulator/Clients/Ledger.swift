internal import MillraceBase
internal import MillraceProtocol

/// What clients do in a run.
enum Workload {
    /// Idempotent producers, readers, groups, topics and voters that change.
    case records
    /// Transactions, and logs that are cleaned all the time.
    case transactions
}

/// Clients that write transactions, and read what is committed of them: from a topic that keeps
/// all, and from a compacted one.
final class Ledger {
    private unowned let world: World
    let history: TransactionHistory
    let guide: ClusterGuide
    private let links: ClientLinks
    private let straggler: SimulatedStraggler
    private var producers: [SimulatedTransactor] = []
    /// How many have had each transactional id.
    private var lives = Array(repeating: 0, count: producersCount)
    private var readers: [CommittedReader] = []
    private(set) var partitions: [PartitionID] = []
    /// No transaction begins any more.
    private(set) var isClosed = false
    private var calmSince: Int64?
    private var closedAt: Int64 = 0
    private var turns = 0

    static let topic = "ledger"
    private static let words = "words"
    private static let partitionsCount: Int32 = 4
    private static let wordsCount: Int32 = 2
    private static let producersCount = 3
    private static let readersCount = 2
    private static let interval: Int64 = 10 * Plan.ms
    /// Nanoseconds that a way through a compacted partition may take: half of the time for which
    /// deletions stay.
    static let scanMax = Int64(deletionsStayMs / 2) * Plan.ms
    private static let deletionsStayMs = 5000

    init(_ world: World) {
        self.world = world
        history = TransactionHistory(world)
        guide = ClusterGuide(world)
        straggler = SimulatedStraggler(world)
        links = ClientLinks(world, timeout: 5_000 * Plan.ms)
    }

    /// What nodes are told beside the rest: logs are cleaned within seconds.
    static let settings = [
        "transaction.state.log.num.partitions=3",
        "transaction.abort.timed.out.transaction.cleanup.interval.ms=500", "log.roll.ms=1000",
        "log.cleaner.backoff.ms=500", "log.cleaner.min.cleanable.ratio=0.01",
        "log.cleaner.delete.retention.ms=\(deletionsStayMs)",
        "log.segment.delete.delay.ms=500",
    ]

    // MARK: Values

    static func bytes(_ number: Int) -> [UInt8] {
        (0..<4).map { UInt8(truncatingIfNeeded: number >> (24 - 8 * $0)) }
    }

    static func number(_ bytes: UnsafeRawBufferPointer) -> Int? {
        bytes.count == 4 ? bytes.reduce(0) { $0 << 8 | Int($1) } : nil
    }

    /// Where the records with a key are.
    static func partition(of key: String) -> PartitionID {
        PartitionID(topic: words, index: Int32(key.utf8.reduce(0) { $0 + Int($1) }) % wordsCount)
    }

    // MARK: The run

    func begin() {
        create(Self.topic, Self.partitionsCount, [("millrace.committed.only", "true")])
        create(Self.words, Self.wordsCount, [("cleanup.policy", "compact")])
        readers = (0..<Self.readersCount).map { CommittedReader(world, self, number: $0) }
        turn()
    }

    private func create(_ name: String, _ count: Int32, _ configs: [(String, String)]) {
        var topic = CreateTopicsRequest.Topic()
        (topic.name, topic.numPartitions, topic.replicationFactor) = (name, count, -1)
        topic.configs = configs.map { name, value in
            var config = CreateTopicsRequest.Topic.Config()
            (config.name, config.value) = (name, value)
            return config
        }
        if world.plan.tiers, name == Self.topic { topic.configs += SimulatedStore.topicSettings }
        var request = CreateTopicsRequest()
        (request.topics, request.timeoutMs) = ([topic], 3000)
        let node = Int.random(in: world.nodes.indices, using: &world.random)
        links.ask(node, request, .createTopics, version: 7, as: CreateTopicsResponse.self) {
            [unowned self] answer, _ in
            let code = answer?.topics.first?.errorCode
            guard code == 0 || code == ErrorCode.topicAlreadyExists.rawValue else {
                return world.timeline.after(50 * Plan.ms) { [weak self] in
                    self?.create(name, count, configs)
                }
            }
            guard name == Self.topic else { return }
            partitions = (0..<count).map { PartitionID(topic: name, index: $0) }
        }
    }

    /// Nothing goes wrong any more.
    func calm() { calmSince = world.timeline.now }

    func close() { (isClosed, closedAt) = (true, world.timeline.now) }

    private func turn() {
        turns += 1
        if !partitions.isEmpty {
            if turns % 5 == 0 { tendProducers() }
            // With tiering, one reader falls behind, so that it reads remote records.
            let lags = world.plan.tiers && calmSince == nil && turns % 1000 < 700
            for reader in readers.dropLast(lags ? 1 : 0) {
                if let place = partitions.randomElement(using: &world.random) { reader.read(place) }
            }
            let index = Int32.random(in: 0..<Self.wordsCount, using: &world.random)
            readers.randomElement(using: &world.random)?
                .look(at: PartitionID(topic: Self.words, index: index))
        }
        if turns % 2 == 0 { world.replicas.check() }
        if turns % 20 == 0 { straggler.act() }
        world.timeline.after(Self.interval) { [weak self] in self?.turn() }
    }

    /// Who has ended is followed by another of its name, and now and then one is too early.
    private func tendProducers() {
        for number in 0..<Self.producersCount {
            let last = producers.last { $0.number == number }
            let isEarly = calmSince == nil && world.random.next() % 64 == 0
            guard last?.isGone ?? true || isEarly else { continue }
            if Bool.random(using: &world.random) { last?.die() }
            lives[number] += 1
            producers.append(SimulatedTransactor(world, self, number: number, life: lives[number]))
        }
    }

    /// When nothing is wrong any more, transactions come to their ends.
    func judge() {
        for number in 0..<Self.producersCount {
            let own = producers.filter { $0.number == number }
            if own.last?.isIdle != true {
                world.violated("every transaction completes", "producer \(number) is not idle")
            }
            // Many may have fenced each other until then: the last needs a while for itself.
            let isLate = own.last.map { $0.beganAt > closedAt - 2000 * Plan.ms } ?? false
            if !isLate, !own.contains(where: { $0.committedAt >= calmSince ?? 0 }) {
                world.violated("producers can commit", "producer \(number) has no recent commit")
            }
        }
        history.judge(readers: Self.readersCount)
    }
}
