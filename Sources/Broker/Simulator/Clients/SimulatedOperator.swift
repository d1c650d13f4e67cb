internal import MillraceBase
internal import MillraceProtocol

/// Takes controllers out of the quorum by hand, one at a time, and puts them in again.
final class SimulatedOperator {
    private unowned let world: World
    private let links: ClientLinks
    private var absent: SimulatedNode?
    /// Who may still be taken out by a request that had no answer: a node passes it on for a while.
    private var leaving: (node: SimulatedNode, until: Int64)?
    private var isAsking = false
    private var isCalm = false
    /// Who votes for sure since it became calm.
    private var seated: Set<Int> = []

    init(_ world: World) {
        self.world = world
        links = ClientLinks(world, timeout: 5_000_000_000)
    }

    private static let passedOnMax = 35_000 * Plan.ms

    private var voters: ArraySlice<SimulatedNode> { world.nodes.prefix(5) }

    func act() {
        guard !isAsking else { return }
        if isCalm {
            if let node = voters.first(where: { !seated.contains($0.host) }) { add(node) }
        } else if let absent {
            add(absent)
        } else if world.random.next() % 4 == 0,
            let node = voters.randomElement(using: &world.random), isOnlyOne(node),
            world.seats.remove(node.host)
        {
            remove(node)
        }
    }

    /// Whether nobody else is out then.
    private func isOnlyOne(_ node: SimulatedNode) -> Bool {
        guard let leaving, world.timeline.now < leaving.until else { return true }
        return leaving.node === node
    }

    /// Whoever is missing comes back: a late request may still have taken somebody out.
    func calm() { isCalm = true }

    func judge() {
        if let node = voters.first(where: { !seated.contains($0.host) }) {
            world.violated("an added voter joins the quorum", "\(node.id) is not a voter")
        }
    }

    private func remove(_ node: SimulatedNode) {
        var request = RemoveRaftVoterRequest()
        (request.voterId, request.voterDirectoryId) = (node.id.rawValue, node.directoryID)
        request.clusterId = nil
        absent = node
        ask(request, .removeRaftVoter, 0, as: RemoveRaftVoterResponse.self) {
            [unowned self] answer in
            let code = answer.map { ErrorCode(rawValue: $0.errorCode) }
            if code != ErrorCode.none {
                leaving = (node, world.timeline.now + Self.passedOnMax)
            }
            return code
        }
    }

    private func add(_ node: SimulatedNode) {
        var listener = AddRaftVoterRequest.Listener()
        (listener.name, listener.host) = ("CONTROLLER", SimulatedNode.name(node.host))
        listener.port = SimulatedNode.controllerPort
        var request = AddRaftVoterRequest()
        (request.voterId, request.voterDirectoryId) = (node.id.rawValue, node.directoryID)
        (request.clusterId, request.listeners, request.timeoutMs) = (nil, [listener], 3000)
        ask(request, .addRaftVoter, 1, as: AddRaftVoterResponse.self) { [unowned self] answer in
            let code = answer.map { ErrorCode(rawValue: $0.errorCode) }
            if code == ErrorCode.none || code == .duplicateVoter {
                absent = nil
                if isCalm { seated.insert(node.host) }
            }
            return code
        }
    }

    private func ask<Answer: Message>(
        _ request: some Message, _ api: ApiKey, _ version: Int16, as type: Answer.Type,
        _ done: @escaping (Answer?) -> ErrorCode?
    ) {
        isAsking = true
        let node = Int.random(in: world.nodes.indices, using: &world.random)
        links.ask(node, request, api, version: version, as: type) { [unowned self] answer, _ in
            isAsking = false
            let code = done(answer)
            world.record.detail("\(api.name): \(code.map { "\($0)" } ?? "lost")")
        }
    }
}
