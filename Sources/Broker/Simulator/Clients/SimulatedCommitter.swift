internal import MillraceBase
internal import MillraceProtocol

/// A group that commits offsets, each higher than the last, and finds again what it has committed:
/// committed offsets stay.
final class SimulatedCommitter {
    private unowned let world: World
    let group: String
    private let links: ClientLinks
    private var coordinator: Int?
    private var isAsking = false
    /// What was asked for last, and what was confirmed last.
    private var asked: Int64 = 0
    private(set) var committed: Int64 = -1
    private(set) var commits = 0
    /// Commits without an answer. A node that was paused may carry them out late, behind newer ones
    /// that came on another connection.
    private var unanswered: Set<Int64> = []
    private static let retryDelay: Int64 = 50_000_000

    init(_ world: World, number: Int) {
        (self.world, group) = (world, "group-\(number)")
        links = ClientLinks(world)
    }

    /// When the last commit was confirmed.
    private(set) var committedAt: Int64 = 0

    /// Commits, or looks for what is committed, unless it is busy.
    func act() {
        guard !isAsking else { return }
        isAsking = true
        guard let coordinator else { return find() }
        // It goes on to commit whatever chance says.
        let hasCommitted = world.timeline.now - committedAt < 1_000_000_000
        if world.random.next() % 4 == 0, hasCommitted {
            look(at: coordinator)
        } else {
            commit(at: coordinator)
        }
    }

    private func done() { isAsking = false }

    private func lost(_ what: String, _ code: Int16?) {
        world.record.detail(
            "\(what) \(group): \(code.map { "\(ErrorCode(rawValue: $0))" } ?? "lost")")
        coordinator = nil
        world.timeline.after(Self.retryDelay) { [weak self] in self?.isAsking = false }
    }

    private func find() {
        var request = FindCoordinatorRequest()
        request.coordinatorKeys = [group]
        let node = Int.random(in: world.nodes.indices, using: &world.random)
        links.ask(node, request, .findCoordinator, version: 4, as: FindCoordinatorResponse.self) {
            [unowned self] answer, _ in
            guard let found = answer?.coordinators.first, found.errorCode == 0 else {
                return lost("FindCoordinator", answer?.coordinators.first?.errorCode)
            }
            coordinator = Int(found.nodeId) - 1
            done()
        }
    }

    private func commit(at node: Int) {
        asked += 1
        let offset = asked
        var partition = OffsetCommitRequest.Topic.Partition()
        (partition.partitionIndex, partition.committedOffset) = (0, offset)
        partition.committedMetadata = ""
        var topic = OffsetCommitRequest.Topic()
        (topic.name, topic.partitions) = ("topic-1", [partition])
        var request = OffsetCommitRequest()
        (request.groupId, request.topics) = (group, [topic])
        links.ask(node, request, .offsetCommit, version: 8, as: OffsetCommitResponse.self) {
            [unowned self] answer, _ in
            let code = answer?.topics.first?.partitions.first?.errorCode
            guard code == 0 else {
                if code == nil { unanswered.insert(offset) }
                return lost("OffsetCommit", code)
            }
            (committed, commits) = (offset, commits + 1)
            committedAt = world.timeline.now
            done()
        }
    }

    private func look(at node: Int) {
        let (least, most) = (committed, asked)
        var topic = OffsetFetchRequest.Group.Topic()
        (topic.name, topic.partitionIndexes) = ("topic-1", [0])
        var wanted = OffsetFetchRequest.Group()
        (wanted.groupId, wanted.topics) = (group, [topic])
        var request = OffsetFetchRequest()
        request.groups = [wanted]
        links.ask(node, request, .offsetFetch, version: 8, as: OffsetFetchResponse.self) {
            [unowned self] answer, _ in
            guard let found = answer?.groups.first, found.errorCode == 0,
                let partition = found.topics.first?.partitions.first, partition.errorCode == 0
            else { return lost("OffsetFetch", answer?.groups.first?.errorCode) }
            let offset = partition.committedOffset
            if !(least...most).contains(offset), !unanswered.contains(offset) {
                world.violated(
                    "committed offsets are durable",
                    "\(group): fetched \(offset), expected \(least)...\(most)")
            }
            done()
        }
    }
}
