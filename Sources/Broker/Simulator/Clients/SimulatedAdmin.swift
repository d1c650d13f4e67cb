internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords

/// Creates topics, and changes and deletes some.
final class SimulatedAdmin {
    private unowned let world: World
    private let histories: Histories
    private let links: ClientLinks
    private var lastTopic = 0
    /// How many partitions each topic has, as far as is known.
    private var counts: [String: Int32] = [:]
    private var hasScratch = false
    /// What nobody led when it last looked.
    private var abandoned: Set<PartitionID> = []
    private static let partitionsMax: Int32 = 12
    private static let allPartitionsMax = 30
    private static let retryDelay: Int64 = 50_000_000

    init(_ world: World, histories: Histories) {
        (self.world, self.histories) = (world, histories)
        links = ClientLinks(world, timeout: 5_000_000_000)
    }

    /// Asks until the topic is there, unless there are enough.
    func createTopic(partitions: Int32) {
        guard histories.partitions.count < Self.allPartitionsMax else { return }
        lastTopic += 1
        create("topic-\(lastTopic)", partitions)
    }

    private func create(_ name: String, _ partitions: Int32) {
        var topic = CreateTopicsRequest.Topic()
        (topic.name, topic.numPartitions, topic.replicationFactor) = (name, partitions, -1)
        if world.plan.tiers { topic.configs = SimulatedStore.topicSettings }
        var request = CreateTopicsRequest()
        (request.topics, request.timeoutMs) = ([topic], 3000)
        let node = Int.random(in: world.nodes.indices, using: &world.random)
        links.ask(node, request, .createTopics, version: 7, as: CreateTopicsResponse.self) {
            [unowned self] answer, _ in
            let code = answer?.topics.first?.errorCode
            guard code == 0 || code == ErrorCode.topicAlreadyExists.rawValue else {
                world.timeline.after(Self.retryDelay) { [weak self] in
                    self?.create(name, partitions)
                }
                return
            }
            begin(partitions, of: name)
        }
    }

    /// There are so many partitions from now on. They are used once all nodes know them: a leader
    /// that learns late refuses a producer's first batch, and forgets it after a second.
    private func begin(_ count: Int32, of topic: String, since end: Offset? = nil) {
        let end = end ?? world.metadata.newest?.end ?? .zero
        guard world.metadata.isKnown(since: end) else {
            return world.timeline.after(Plan.ms) { [weak self] in
                self?.begin(count, of: topic, since: end)
            }
        }
        for index in counts[topic, default: 0]..<count {
            histories.begin(PartitionID(topic: topic, index: index))
        }
        counts[topic] = count
    }

    // MARK: Changes

    /// Changes something, whether or not it is heard.
    func act() {
        let topic = counts.keys.sorted().randomElement(using: &world.random)
        switch (world.random.next() % 4, topic) {
        case (0, let topic?): addPartition(to: topic)
        case (1, let topic?): changeMinimum(of: topic)
        default: toggleScratch()
        }
    }

    private func ask<Answer: Message>(
        _ request: some Message, _ api: ApiKey, _ version: Int16, as type: Answer.Type,
        _ done: @escaping (Answer?) -> Void = { _ in }
    ) {
        let node = Int.random(in: world.nodes.indices, using: &world.random)
        links.ask(node, request, api, version: version, as: type) { answer, _ in done(answer) }
    }

    private func addPartition(to name: String) {
        guard let count = counts[name], count < Self.partitionsMax,
            histories.partitions.count < Self.allPartitionsMax
        else { return }
        var topic = CreatePartitionsRequest.Topic()
        (topic.name, topic.count, topic.assignments) = (name, count + 1, nil)
        var request = CreatePartitionsRequest()
        (request.topics, request.timeoutMs) = ([topic], 3000)
        ask(request, .createPartitions, 3, as: CreatePartitionsResponse.self) {
            [unowned self] answer in
            // Of a lost answer nothing follows: the partition is used once it is asked for again.
            if answer?.results.first?.errorCode == 0 { begin(count + 1, of: name) }
        }
    }

    /// Never below the cluster's: so many replicas must be lost before a record is.
    private func changeMinimum(of name: String) {
        let minimum = Int.random(
            in: world.plan.minInSync...world.plan.replicationFactor, using: &world.random)
        var config = IncrementalAlterConfigsRequest.Resource.Config()
        (config.name, config.value) = ("min.insync.replicas", "\(minimum)")
        var resource = IncrementalAlterConfigsRequest.Resource()
        (resource.resourceType, resource.resourceName, resource.configs) = (2, name, [config])
        var request = IncrementalAlterConfigsRequest()
        request.resources = [resource]
        ask(request, .incrementalAlterConfigs, 1, as: IncrementalAlterConfigsResponse.self)
    }

    // MARK: Partitions that nobody leads

    /// Gives up what only a lost disk had, as an operator does who has waited for it: all replicas
    /// are there, and none is known to have everything.
    func rescue() {
        guard let image = world.metadata.newest else { return }
        var found: Set<PartitionID> = []
        for (_, topic) in image.topics {
            for (index, partition) in topic.partitions.enumerated()
            where partition.leader == .none && partition.replicas.allSatisfy(image.isActive) {
                found.insert(PartitionID(topic: topic.name, index: Int32(index)))
            }
        }
        for partition in found.intersection(abandoned).sorted() { elect(partition) }
        abandoned = found
    }

    private func elect(_ partition: PartitionID) {
        world.replicas.giveUp(partition)
        var topic = ElectLeadersRequest.TopicPartition()
        (topic.topic, topic.partitions) = (partition.topic, [partition.index])
        var request = ElectLeadersRequest()
        (request.electionType, request.topicPartitions, request.timeoutMs) = (1, [topic], 3000)
        world.record.note("request an unclean leader election for \(partition)")
        ask(request, .electLeaders, 2, as: ElectLeadersResponse.self)
    }

    // MARK: A topic that comes and goes

    private static let scratch = "scratch"

    private func toggleScratch() {
        hasScratch.toggle()
        if hasScratch {
            var topic = CreateTopicsRequest.Topic()
            (topic.name, topic.numPartitions, topic.replicationFactor) = (Self.scratch, 2, -1)
            if world.plan.tiers { topic.configs = SimulatedStore.topicSettings }
            var request = CreateTopicsRequest()
            (request.topics, request.timeoutMs) = ([topic], 3000)
            ask(request, .createTopics, 7, as: CreateTopicsResponse.self)
        } else {
            var request = DeleteTopicsRequest()
            (request.topicNames, request.timeoutMs) = ([Self.scratch], 3000)
            ask(request, .deleteTopics, 5, as: DeleteTopicsResponse.self)
        }
    }

    /// A record for it, to whoever leads it or not, and whatever becomes of it.
    func scribble() {
        guard hasScratch else { return }
        var builder = BatchBuilder()
        builder.append(
            timestamp: HostClock.timestamp(at: world.timeline.now), key: nil as [UInt8]?,
            value: [UInt8](repeating: UInt8(truncatingIfNeeded: world.random.next()), count: 20))
        var item = ProduceRequest.TopicData.PartitionData()
        item.index = Int32.random(in: 0..<2, using: &world.random)
        item.records = .bytes(builder.finish(codec: .none))
        var data = ProduceRequest.TopicData()
        (data.name, data.partitionData) = (Self.scratch, [item])
        var request = ProduceRequest()
        (request.acks, request.timeoutMs, request.topicData) = (
            world.random.pick([-1, 1]), 1000, [data]
        )
        ask(request, .produce, 9, as: ProduceResponse.self)
    }
}
