internal import MillraceBase
internal import MillraceStreamCore

/// Connects the `ExchangeEndpoint` of one process to the exchange.
final class ExchangePort {
    let id: RunID
    var endpoint: ExchangeEndpoint
    /// The attempts of the process, with the newest last.
    private(set) var links: [SimulatedLink] = []
    /// Gets each attempt that a driver starts in this executor.
    var onStart: (SimulatedLink) -> Void = { _ in }
    private unowned let world: World
    private unowned let exchange: SimulatedExchange
    private let steps: StepRunner
    private var unread = Deque<SimulatedExchange.Event>()
    private var outgoing: [RunID: SimulatedExchange.Connection] = [:]

    init(
        _ world: World, _ exchange: SimulatedExchange, _ steps: StepRunner, isDriver: Bool,
        number: Int, worker: Int, bug: TriggerBug?
    ) {
        self.world = world
        self.exchange = exchange
        self.steps = steps
        id = world.random.next() | 1
        let heartbeat = ProcessHeartbeat(
            isDriver: isDriver, worker: "\(worker)", name: "\(number)",
            build: ProcessHeartbeat.Build(millrace: "1", python: "3", bundle: "query"))
        endpoint = ExchangeEndpoint(ProcessRoster(id: id, heartbeat), bug: bug)
        exchange.add(self)
        tick()
    }

    func close() { exchange.remove(self) }

    /// Announces that the process stops.
    func leave() {
        endpoint.roster.own.isLeaving = true
        heartbeat(isTick: false)
    }

    private func tick() {
        steps.run { [weak self] in
            guard let self else { return }
            heartbeat(isTick: true)
            let jitter = Int64.random(in: 0...exchange.tick / 10, using: &world.random)
            world.timeline.after(exchange.tick + jitter) { [weak self] in self?.tick() }
        }
    }

    private func heartbeat(isTick: Bool) {
        let (envelope, heartbeat) = endpoint.makeHeartbeat(isTick: isTick)
        exchange.publish(heartbeat, in: envelope)
    }

    /// - Parameter isLast: Whether to send it even if the attempt has ended.
    func send(_ message: ExchangeMessage, of attempt: AttemptID, to receiver: RunID, isLast: Bool) {
        guard isLast || endpoint.ending(of: attempt) == nil,
            endpoint.connection(to: receiver, for: 0, of: attempt) != nil,
            let connection = outgoing[receiver]
        else { return }
        exchange.send(message, of: attempt, on: connection)
    }

    func receive(_ event: SimulatedExchange.Event) {
        unread.append(event)
        steps.run { [weak self] in self?.readNext() }
    }

    /// Connects to the processes that have appeared, and gives up on those that have gone.
    private func followRoster() {
        let partners = endpoint.roster.partners.map(\.id)
        for (id, connection) in outgoing.sorted(by: { $0.key < $1.key })
        where !partners.contains(id) {
            exchange.sever(connection)
        }
        for partner in partners where outgoing[partner] == nil {
            let number = endpoint.nextConnection
            outgoing[partner] = exchange.connect(id, to: partner, number: number)
            guard outgoing[partner] != nil else {
                endpoint.didFail(to: partner, "cut off")
                continue
            }
            endpoint.didConnect(number, to: partner)
        }
    }

    private func readNext() {
        let changeCount = endpoint.changeCount
        switch unread.popFirst() {
        case nil: return
        case .heartbeat(let heartbeat, let envelope):
            endpoint.note(heartbeat, in: envelope)
            followRoster()
        case .opened(let connection):
            if !endpoint.accept(connection.number, from: connection.sender) {
                exchange.sever(connection)
            }
        case .message(let message, let attempt, let connection):
            guard endpoint.isOpen(connection.number, from: connection.sender) else { return }
            endpoint.deliver(message, of: attempt, from: connection.sender)
        case .closed(let connection):
            endpoint.didClose(connection.number, from: connection.sender, "broken")
        case .failed(let connection):
            outgoing[connection.receiver] = nil
            endpoint.didFail(to: connection.receiver, "broken")
        }
        if endpoint.roster.wantsHeartbeat { heartbeat(isTick: false) }
        for attempt in endpoint.takeStarted() { onStart(add(attempt, [attempt.driver])) }
        guard endpoint.changeCount != changeCount else { return }
        for link in links { link.onChange.take()?() }
    }

    /// Starts an attempt of this driver.
    func open(with executors: [RunID]) -> SimulatedLink {
        add(endpoint.open(with: executors), [id] + executors)
    }

    private func add(_ attempt: AttemptID, _ processes: [RunID]) -> SimulatedLink {
        let link = SimulatedLink(self, attempt, processes)
        links.append(link)
        return link
    }

    func remove(_ link: SimulatedLink) {
        endpoint.remove(link.id)
        links.removeAll { $0 === link }
    }
}
