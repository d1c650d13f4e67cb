internal import MillraceBase
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRecords

/// A consumer in a group: the client's own machine is its member, and what it is given is read on
/// from where the group was.
final class SimulatedMember {
    private unowned let world: World
    /// A static one takes over its predecessor's partitions, in the same generation.
    private let number: Int
    private let group: GroupHistory
    private let guide: ClusterGuide
    private let links: ClientLinks
    private var machine: GroupMember
    /// The next record of each partition that it has.
    private var positions: [NamedPartition: Int64] = [:]
    /// The one that was asked for last.
    private var last: NamedPartition?
    /// Partitions that are being read.
    private var asked: Set<NamedPartition> = []
    private var generation: Int32 = -1
    /// Where its partitions begin at least, as of its question.
    private var least: [PartitionID: Int64] = [:]
    private var lastTicket: UInt64 = 0
    private let alarm: Alarm
    private(set) var isGone = false

    init(
        _ world: World, number: Int, topic: String, settings: GroupSettings, guide: ClusterGuide,
        group: GroupHistory
    ) {
        (self.world, self.number, self.guide, self.group) = (world, number, guide, group)
        links = ClientLinks(world)
        alarm = Alarm(world.timeline)
        machine = GroupMember(settings, seed: world.random.next())
        step(.subscribed([topic]))
    }

    // MARK: The machine

    private func step(_ event: GroupMember.Event) {
        guard !isGone else { return }
        var effects: [GroupMember.Effect] = []
        machine.step(event, at: Instant(nanoseconds: world.timeline.now), into: &effects)
        for effect in effects { run(effect) }
        alarm.set(machine.deadline) { [weak self] in self?.step(.tick) }
    }

    private func run(_ effect: GroupMember.Effect) {
        switch effect {
        case .send(let token, let target, let request): send(token, target, request)
        case .assigned(let offsets, let generation): begin(offsets, generation)
        case .revoking: step(.processed(processed))
        case .revoked: positions = [:]
        case .committed, .located: break
        case .left: isGone = true
        case .stopped(let error):
            isGone = true
            // Another process has its name, or had it: a late request of that one came last.
            if case .refused(.fencedInstanceId, _) = error { return }
            world.violated("group members do not fail", "\(group.name), \(number): \(error)")
        }
    }

    private func begin(_ offsets: [NamedPartition: Offset?], _ generation: Int32) {
        self.generation = generation
        world.record.detail("\(group.name), \(number): \(offsets) in generation \(generation)")
        for (partition, offset) in offsets.sorted(by: { $0.key < $1.key }) {
            let start = offset?.rawValue ?? 0
            positions[partition] = start
            let id = PartitionID(partition)
            group.assigned(
                id, from: start, least: least[id] ?? 0, generation: generation, to: number)
        }
    }

    private func send(_ token: RequestToken, _ target: RequestTarget, _ request: ClientRequest) {
        if case .offsetFetch(let request) = request { note(request) }
        links.ask(request, of: target) { [unowned self] answer in
            if case .offsetCommit(let request) = request { note(request, answer) }
            if let answer { return step(.answered(token, answer)) }
            step(.failed(token, .unreachable("no response")))
        }
    }

    // MARK: Offsets

    private var processed: [NamedPartition: CommittedOffset] {
        positions.mapValues { CommittedOffset(offset: Offset($0)) }
    }

    /// Commits how far it is.
    func commit() {
        guard !positions.isEmpty else { return }
        lastTicket += 1
        step(.commit(ticket: lastTicket, processed))
    }

    private func note(_ request: OffsetFetchRequest) {
        least = [:]
        for topic in request.groups.first?.topics ?? [] {
            for index in topic.partitionIndexes {
                let id = PartitionID(topic: topic.name, index: index)
                least[id] = group.least(of: id)
            }
        }
    }

    private func note(_ request: OffsetCommitRequest, _ answer: ClientResponse?) {
        var codes: [PartitionID: Int16] = [:]
        if case .offsetCommit(let answer)? = answer {
            for topic in answer.topics {
                for partition in topic.partitions {
                    let id = PartitionID(topic: topic.name, index: partition.partitionIndex)
                    codes[id] = partition.errorCode
                }
            }
        }
        for topic in request.topics {
            for partition in topic.partitions {
                let id = PartitionID(topic: topic.name, index: partition.partitionIndex)
                // A coordinator that has lost its log's lead does not know what becomes of it.
                let isConfirmed = codes[id].flatMap { code in
                    code == 0 ? true : Self.refusals.contains(code) ? false : nil
                }
                group.committed(
                    partition.committedOffset, of: id,
                    generation: request.generationIdOrMemberEpoch, isConfirmed: isConfirmed)
            }
        }
    }

    /// Nothing of such a commit is carried out.
    private static let refusals = Set(
        [
            ErrorCode.rebalanceInProgress, .illegalGeneration, .unknownMemberId, .fencedInstanceId,
        ].map(\.rawValue))

    // MARK: Records

    /// Reads one of its partitions on.
    /// - Parameter inTurn: else chance says which: a few are behind for long.
    func read(inTurn: Bool) {
        let free = positions.keys.filter { !asked.contains($0) }.sorted()
        let chosen =
            inTurn
            ? free.first { partition in last.map { $0 < partition } ?? true } ?? free.first
            : free.randomElement(using: &world.random)
        guard let partition = chosen, let offset = positions[partition] else { return }
        last = partition
        let id = PartitionID(partition)
        guard let leader = guide.leader(of: id) else { return guide.refresh() }
        asked.insert(partition)
        let generation = generation
        let request = FetchRequest(of: id, epoch: leader.epoch, from: offset, waitMs: 0)
        links.ask(leader.node, request, .fetch, version: 12, as: FetchResponse.self) {
            [unowned self] answer, frame in
            asked.remove(partition)
            guard let answer, answer.responses.first?.partitions.first?.errorCode == 0 else {
                return guide.refresh()
            }
            // It may have been taken away meanwhile, and given back.
            guard self.generation == generation, positions[partition] == offset else { return }
            var next = offset
            // Readers tell what is wrong with records.
            try? answer.withBatches(in: frame) { header, _ in
                next = max(next, header.nextOffset.rawValue)
            }
            positions[partition] = next
            group.read(id, to: next)
        }
    }

    // MARK: The end

    /// It says that it goes.
    func leave() { step(.leave) }

    func die() {
        isGone = true
        links.closeAll()
    }
}

extension PartitionID {
    init(_ partition: NamedPartition) { self.init(topic: partition.topic, index: partition.index) }
}
