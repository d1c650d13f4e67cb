internal import Metadata
internal import MillraceBase
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRecords
internal import MillraceStreamCore
internal import MillraceStreams

/// A streaming job that counts each producer's records of a topic. Its lanes die at any step, are
/// frozen, and are run twice at a time; in the end each record counts once.
final class SimulatedJob {
    private unowned let world: World
    private let links: ClientLinks
    private let plan: MillraceStreams.Plan
    private let partitions: [NamedPartition]
    private let lanes: Int32
    private let output: SimulatedOutput
    private var counts: [Int: Int] = [:]
    private var settings = LaneSettings()
    /// By lane; the last is its rightful owner.
    private var owners: [[SimulatedLane]] = []
    private var isCalm = false
    private static let topic = "topic-1"
    private static let result = "job-counts"
    private static let retryDelay: Int64 = 50_000_000

    /// The operators between the source and the count.
    enum Variant {
        case plain, joins, supersteps

        init(seed: UInt64) {
            self = seed % 20 == 18 ? .joins : seed % 100 == 28 ? .supersteps : .plain
        }
    }

    init(_ world: World, partitions: Int32, variant: Variant) throws {
        self.world = world
        let job = Job(name: "job")
        let producers =
            switch variant {
            case .plain: job.topic(Self.topic, as: .bytes).map(Self.producer)
            case .joins: Self.joined(job)
            case .supersteps:
                RelayProgram.relay(job.topic(Self.topic, as: .bytes).map(Self.producer))
            }
        producers.keyBy { $0 }.countByKey().to(.topic(Self.result, as: .json))
        if world.plan.spillsJobState {
            job.state.spillPool = MemoryPool(limit: 4 << 10, space: MemorySpillSpace())
        }
        plan = try MillraceStreams.Plan(job)
        self.partitions = (0..<partitions).map { NamedPartition(Self.topic, $0) }
        lanes = min(partitions, 2)
        links = ClientLinks(world, timeout: 5_000_000_000)
        output = SimulatedOutput(world, NamedPartition(Self.result, 0))
        settings.interval = .milliseconds(100)
        settings.pace = world.plan.hasAutomaticInterval ? .fastest : .fixed
        settings.transactionTimeoutMs = Int32(4 * world.plan.patienceMs)
        settings.fencedBackoff = Backoff(first: .milliseconds(100), longest: .seconds(1))
    }

    @Sendable private static func producer(of value: [UInt8]) -> Int {
        Int(value.first ?? 0) << 8 | Int(value.dropFirst().first ?? 0)
    }

    /// The producer of each record, after keyed state and a join. Together they pass each record on
    /// exactly once, unless state or a shuffled element is lost or repeated.
    private static func joined(_ job: Job) -> DataStream<Int> {
        let records = job.records(topic, as: .bytes).compactMap { record in
            record.value.map { [producer(of: $0), record.partition, Int(record.offset)] }
        }
        let unique = records.union(records.repartition()).distinct()
        return unique.keyBy { $0 }.join(records.keyBy { $0 }, within: .days(1)) { left, _ in left[0]
        }
    }

    /// Makes the job's topics, and then runs it.
    func begin() {
        let topics = JobTopics(plan.job)
        var request = CreateTopicsRequest()
        request.topics = [(topics.state, lanes), (topics.shuffle, lanes), (Self.result, 1)].map {
            var topic = CreateTopicsRequest.Topic()
            (topic.name, topic.numPartitions, topic.replicationFactor) = ($0, $1, -1)
            guard $0 == topics.state else { return topic }
            var config = CreateTopicsRequest.Topic.Config()
            (config.name, config.value) = ("cleanup.policy", "compact")
            topic.configs = [config]
            return topic
        }
        request.timeoutMs = 3000
        let node = Int.random(in: world.nodes.indices, using: &world.random)
        links.ask(node, request, .createTopics, version: 7, as: CreateTopicsResponse.self) {
            [unowned self] answer, _ in
            let exists = ErrorCode.topicAlreadyExists.rawValue
            guard let answer, answer.topics.allSatisfy({ [0, exists].contains($0.errorCode) })
            else { return world.timeline.after(Self.retryDelay) { [weak self] in self?.begin() } }
            owners = (0..<lanes).map { [run($0)] }
            output.begin { [unowned self] in take($0, $1, at: $2) }
        }
    }

    /// Counts only grow, so a count that does not is a duplicate.
    private func take(
        _ key: UnsafeRawBufferPointer?, _ value: UnsafeRawBufferPointer?, at offset: Offset
    ) {
        let key = key?.reduce(0) { $0 << 8 | Int($1) } ?? -1
        let count = value.flatMap { Int(String(decoding: $0, as: UTF8.self)) } ?? -1
        if count <= counts[key] ?? 0 {
            world.violated(
                "each job result is emitted exactly once",
                "\(key): \(count) after \(counts[key] ?? 0) at \(offset.rawValue)")
        }
        counts[key] = count
    }

    private func run(_ lane: Int32) -> SimulatedLane {
        let own = partitions.filter { $0.index % lanes == lane }
        let id = world.metadata.newest?.topic(named: Self.topic)?.id.uuid
        let lane = SimulatedLane(
            world,
            Lane(
                LaneScope(
                    plan, lane: lane, lanes: lanes, partitions: own,
                    topicIDs: id.map { [Self.topic: "\($0)"] } ?? [:]),
                settings: settings, seed: world.random.next()))
        lane.isMortal = !isCalm
        return lane
    }

    /// Looks after one of the lanes: one that died is run again, another may be given to a second
    /// process before the first has heard of it.
    func act() {
        guard !owners.isEmpty else { return }
        let lane = Int.random(in: owners.indices, using: &world.random)
        owners[lane].removeAll { $0.isGone }
        if owners[lane].isEmpty || (!isCalm && world.random.next() % 32 == 0) {
            owners[lane].append(run(Int32(lane)))
        } else if owners[lane].count > 1 {
            owners[lane][0].release()
        } else if !isCalm, world.random.next() % 32 == 0 {
            owners[lane][0].freeze(
                for: Int64.random(in: 0...8 * Int64(world.plan.patienceMs), using: &world.random)
                    * Plan.ms)
        }
    }

    /// From now on no lane dies. What is frozen would be for longer than there is time: others take
    /// its place.
    func calm() {
        isCalm = true
        for lane in owners.joined() {
            lane.isMortal = false
            if lane.isFrozen { lane.end() }
        }
    }

    /// Whether the output differs from the records that were produced.
    func isBehind(_ histories: Histories) -> Bool {
        let partitions = partitions.map { PartitionID(topic: $0.topic, index: $0.index) }
        return counts != histories.recordsByProducer(in: partitions)
    }

    /// All records count, and each once.
    func judge(_ histories: Histories) {
        let partitions = partitions.map { PartitionID(topic: $0.topic, index: $0.index) }
        let expected = histories.recordsByProducer(in: partitions)
        guard counts != expected else { return }
        world.violated(
            "a job counts each record exactly once",
            "\(counts.sorted { $0.key < $1.key }), expected "
                + "\(expected.sorted { $0.key < $1.key })")
    }
}

/// One process's run of a lane.
final class SimulatedLane {
    private unowned let world: World
    private let links: ClientLinks
    private let lane: Lane
    private let alarm: Alarm
    private var frozenUntil: Int64 = 0
    private(set) var isGone = false
    /// Whether it may die after anything that it sends.
    var isMortal = true

    init(_ world: World, _ lane: Lane) {
        (self.world, self.lane) = (world, lane)
        links = ClientLinks(world)
        alarm = Alarm(world.timeline)
        step(.granted)
    }

    /// Somebody else has it now.
    func release() { step(.revoked) }

    /// It does nothing for a while, and then goes on as if no time had passed.
    func freeze(for time: Int64) { frozenUntil = world.timeline.now + time }

    var isFrozen: Bool { world.timeline.now < frozenUntil }

    private func step(_ event: Lane.Event) {
        guard !isGone else { return }
        guard world.timeline.now >= frozenUntil else {
            return world.timeline.at(frozenUntil) { [weak self] in self?.step(event) }
        }
        var effects: [Lane.Effect] = []
        let now = world.timeline.now
        lane.step(
            event, at: Instant(nanoseconds: now), HostClock.timestamp(at: now), into: &effects)
        for effect in effects where !isGone { run(effect) }
        if !isGone { alarm.set(lane.deadline) { [weak self] in self?.step(.tick) } }
    }

    private func run(_ effect: Lane.Effect) {
        switch effect {
        case .send(let call, let target, let request):
            links.ask(request, of: target) { [weak self] answer in
                self?.step(
                    answer.map { .answered(call, $0) }
                        ?? .failed(call, .unreachable("no response")))
            }
            if isMortal, world.random.next() % 256 == 0 { end() }
        case .committed(let batch):
            world.record.detail("lane \(lane.number): \(batch.records) records, \(batch.offsets)")
        case .located, .lost, .renewed: break
        case .truncated(let truncation): world.violated("jobs do not stop", "\(truncation)")
        case .interrupted(let error): world.record.detail("lane \(lane.number): \(error)")
        case .released: end()
        case .stopped(let failure): world.violated("jobs do not stop", "\(lane.number): \(failure)")
        }
    }

    func end() {
        isGone = true
        links.closeAll()
    }
}

/// Reads the committed records of a partition that a job writes.
final class SimulatedOutput {
    typealias Receiver = (
        _ key: UnsafeRawBufferPointer?, _ value: UnsafeRawBufferPointer?, Offset
    ) -> Void

    private unowned let world: World
    private let links: ClientLinks
    private let partition: NamedPartition
    private var machine: ConsumerCore
    private let alarm: Alarm
    private var receiver: Receiver?

    init(_ world: World, _ partition: NamedPartition) {
        (self.world, self.partition) = (world, partition)
        links = ClientLinks(world)
        alarm = Alarm(world.timeline)
        var settings = ConsumerSettings()
        settings.isolation = .readCommitted
        machine = ConsumerCore(settings, seed: world.random.next())
    }

    func begin(_ receiver: @escaping Receiver) {
        self.receiver = receiver
        step(.assigned([partition: .earliest]))
    }

    private func step(_ event: ConsumerCore.Event) {
        var effects: [ConsumerCore.Effect] = []
        machine.step(event, at: Instant(nanoseconds: world.timeline.now), into: &effects)
        for effect in effects {
            switch effect {
            case .send(let token, let target, let request):
                links.ask(request, of: target) { [weak self] answer in
                    self?.step(
                        answer.map { .answered(token, $0) }
                            ?? .failed(token, .unreachable("no response")))
                }
            case .fetched(let fetched):
                take(fetched)
                step(.taken(bytes: fetched.bytes.count))
            case .stopped(_, let error): world.violated("a result can be read", "\(error)")
            case .truncated(let truncation): world.violated("a result can be read", "\(truncation)")
            case .found, .reachedEnd: break
            }
        }
        alarm.set(machine.deadline) { [weak self] in self?.step(.tick) }
    }

    private func take(_ fetched: FetchedRecords) {
        var next = fetched.from
        do {
            try fetched.forEachRecord { key, value, offset in
                receiver?(key, value, offset)
                next = offset + 1
            }
        } catch {
            world.violated("a result can be read", "\(partition) at \(next.rawValue): \(error)")
        }
    }
}

extension FetchedRecords {
    /// Visits the requested records of uncompressed batches.
    func forEachRecord(_ body: SimulatedOutput.Receiver) throws {
        try bytes.withUnsafeBytes { bytes in
            var batches = BatchIterator(bytes)
            while let (header, batch) = try batches.next() {
                try header.checkCRC(batch)
                guard !header.attributes.isControl else { continue }
                let payload = UnsafeRawBufferPointer(rebasing: batch[RecordBatchHeader.size...])
                var records = RecordIterator(payload: payload, count: header.recordCount)
                while let record = try records.next() {
                    let offset = header.baseOffset + Int64(record.offsetDelta)
                    if offset >= from { body(record.key, record.value, offset) }
                }
            }
        }
    }
}
