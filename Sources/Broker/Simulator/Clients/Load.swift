internal import MillraceBase

/// What the clients do: 100 batches, 100 fetches and 5 commits a second, over more and more topics.
/// Some of the fetches and commits are those of a group's members.
final class Load {
    private unowned let world: World
    private let histories: Histories
    private let guide: ClusterGuide
    private let admin: SimulatedAdmin
    /// Those that have been replaced end what they have begun.
    private var producers: [SimulatedProducer] = []
    private let readers: [SimulatedReader]
    /// Readers that start at the beginning of a partition with a flipped bit.
    private var rereaders: [(reader: SimulatedReader, partition: PartitionID)] = []
    private let committers: [SimulatedCommitter]
    private let group: SimulatedGroup
    private let voters: SimulatedOperator?
    private let job: SimulatedJob?
    private var isProducing = true
    private var isCalm = false
    private let impostor: SimulatedImpostor
    private var turns = 0
    /// How many turns a producer lives: the cluster knows nothing of the next one.
    private let producerLife: Int
    private let firstPartitions: Int32
    private let changesTopics: Bool

    /// Nanoseconds between two batches, and between two fetches.
    private static let interval: Int64 = 10_000_000
    private static let producersCount = 2
    private static let busyMax = 20

    init(_ world: World, _ histories: Histories, job variant: SimulatedJob.Variant?) throws {
        (self.world, self.histories) = (world, histories)
        let guide = ClusterGuide(world)
        self.guide = guide
        admin = SimulatedAdmin(world, histories: histories)
        readers = (0..<2).map { _ in SimulatedReader(world, guide: guide, histories: histories) }
        committers = (0..<3).map { SimulatedCommitter(world, number: $0) }
        group = SimulatedGroup(world, guide: guide)
        voters = world.plan.changesVoters ? SimulatedOperator(world) : nil
        impostor = SimulatedImpostor(world)
        producerLife = world.random.pick([50, 500, 100_000])
        changesTopics = Bool.random(using: &world.random)
        firstPartitions = world.random.pick([1, 8, 8, 24])
        job = try variant.map { [firstPartitions] in
            try SimulatedJob(world, partitions: firstPartitions, variant: $0)
        }
    }

    var commits: Int { committers.reduce(group.history.commits) { $0 + $1.commits } }

    func begin() {
        admin.createTopic(partitions: firstPartitions)
        job?.begin()
        for _ in 0..<Self.producersCount { addProducer() }
        turn()
    }

    /// Nothing goes wrong any more.
    func calm() {
        isCalm = true
        group.calm()
        voters?.calm()
        job?.calm()
    }

    /// What is on its way is sent until it is acknowledged.
    func stopProducing() {
        isProducing = false
        group.settle()
    }

    /// Whether not too many of those that were replaced still have something to send: in an outage
    /// of minutes they would become thousands, and leave a cluster no time for anything else.
    private var isUpToDate: Bool { producers.count { !$0.waiting.isEmpty } < Self.busyMax }

    private func addProducer() {
        producers.append(
            SimulatedProducer(
                world, number: UInt16(producers.count), guide: guide, histories: histories))
    }

    private func turn() {
        let partitions = histories.partitions
        if isProducing, let partition = partitions.randomElement(using: &world.random) {
            producers.suffix(Self.producersCount).randomElement(using: &world.random)?
                .produce(to: partition)
        }
        if turns % 4 == 0 {
            group.read()
        } else {
            read(partitions)
        }
        turns += 1
        // In the end nobody has much time.
        let interval = isProducing ? 20 : 5
        if turns % interval == 0 {
            let number = turns / interval % (2 * committers.count)
            if number < committers.count { committers[number].act() } else { group.act() }
        }
        if turns % 10 == 3, world.plan.storageFaults == .flippedBits { reread(partitions) }
        if turns % 20 == 10 { voters?.act() }
        if turns % 10 == 5 { job?.act() }
        if isProducing, turns % 1000 == 0 { admin.createTopic(partitions: 2) }
        if isProducing, turns % 10 == 0 { admin.scribble() }
        if isProducing, turns % 100 == 0, changesTopics { admin.act() }
        if isProducing, turns % producerLife == 0, isUpToDate { addProducer() }
        if isCalm, turns % 100 == 0 { admin.rescue() }
        if !isProducing, turns % 100 == 50 { impostor.act() }
        if turns % 2 == 0 { world.replicas.check() }
        world.timeline.after(Self.interval) { [weak self] in self?.turn() }
    }

    private func read(_ partitions: [PartitionID]) {
        guard let reader = readers.randomElement(using: &world.random) else { return }
        // With tiering, one reader falls behind, so that it reads remote records.
        let lags = world.plan.tiers && isProducing && world.timeline.now / Plan.ms % 10_000 < 7000
        if lags, reader === readers.last { return }
        // In the end it is about what is missing.
        let late = partitions.filter {
            !isProducing && reader.offset(in: $0) < histories.acknowledgedEnd(of: $0)
        }
        let chosen = (late.isEmpty ? partitions : late).randomElement(using: &world.random)
        guard let partition = chosen else { return }
        if world.random.next() % 4 == 0 { reader.askEnd(of: partition) }
        reader.read(partition)
    }

    private func reread(_ partitions: [PartitionID]) {
        for partition in partitions where world.flippedPartitions.contains("\(partition)") {
            let reader = SimulatedReader(world, guide: guide, histories: histories)
            rereaders.append((reader, partition))
        }
        world.flippedPartitions = []

        for (reader, partition) in unfinishedRereaders { reader.read(partition) }
    }

    private var unfinishedRereaders: [(reader: SimulatedReader, partition: PartitionID)] {
        rereaders.filter {
            $0.reader.offset(in: $0.partition) < histories.acknowledgedEnd(of: $0.partition)
        }
    }

    /// Whether something is not acknowledged yet, or not read.
    var isBehind: Bool {
        producers.contains { !$0.waiting.isEmpty } || job?.isBehind(histories) == true
            || !unfinishedRereaders.isEmpty
            || histories.partitions.contains { partition in
                let end = histories.acknowledgedEnd(of: partition)
                let hasGroup = partition.topic == SimulatedGroup.topic
                return readers.contains { $0.offset(in: partition) < end }
                    || hasGroup && group.history.readEnd(of: partition) < end
            }
    }

    /// After healing everyone makes progress, and nothing that was promised is missing.
    func judge(since calm: Int64) {
        for producer in producers {
            if let partition = producer.waiting.first {
                world.violated(
                    "every produced record is acknowledged",
                    "pending in \(partition): " + world.replicas.description(of: "\(partition)"))
            }
        }
        for partition in histories.partitions {
            let end = histories.acknowledgedEnd(of: partition)
            for reader in readers where reader.offset(in: partition) < end {
                world.violated(
                    "consumers read every acknowledged record",
                    "\(partition): \(reader.offset(in: partition)) of \(end): "
                        + world.replicas.description(of: "\(partition)"))
            }
        }
        if let (reader, partition) = unfinishedRereaders.first {
            world.violated(
                "a damaged record is read from an intact copy",
                "\(partition) at \(reader.offset(in: partition))")
        }
        // In a short run there is no time for the last rebalance.
        if world.timeline.now - calm >= 3 * Int64(world.plan.patienceMs) * Plan.ms {
            group.history.judge(histories, topic: SimulatedGroup.topic)
        }
        voters?.judge()
        job?.judge(histories)
        if let late = committers.first(where: { $0.committedAt < calm }) {
            world.violated("groups can commit", "\(late.group): last commit at \(late.committedAt)")
        }
    }
}
