internal import MillraceBase
internal import MillraceStreamCore

/// The exchange topic and the connections of a `TriggerJob`, in memory and without encryption. All
/// processes read the heartbeats in the same order; they are delayed, lost and replayed.
/// Connections are slow, lose their last messages, and cannot be opened for a while.
final class SimulatedExchange {
    /// Carries messages in one direction.
    final class Connection {
        let sender: RunID
        let receiver: RunID
        let number: Int
        /// When its last message arrives.
        fileprivate var arrival: Int64 = 0
        /// Later messages vanish, also before an end has noticed.
        fileprivate var isBroken = false

        init(from sender: RunID, to receiver: RunID, number: Int) {
            self.sender = sender
            self.receiver = receiver
            self.number = number
        }
    }

    /// What a process reads.
    enum Event {
        case heartbeat(ProcessHeartbeat, ExchangeEndpoint.Envelope)
        case opened(Connection)
        case message(ExchangeMessage, AttemptID, Connection)
        case closed(Connection)
        /// Reaches the sender.
        case failed(Connection)
    }

    /// The time between two ticks. Most runs use less than production, to fit in more failures.
    let tick: Int64
    private var ports: [ExchangePort] = []
    private unowned let world: World
    private unowned let job: TriggerJob
    private let delayMax: Int64
    private let lossInterval: UInt64
    private var connections: [Connection] = []
    /// When the last heartbeat of each process arrives.
    private var arrivals: [RunID: Int64] = [:]
    /// The partition of the heartbeats has no leader until then.
    private var heartbeatsResumeAt: Int64 = 0
    /// The end time of each network partition, by sender and receiver.
    private var cuts: [[RunID]: Int64] = [:]

    init(_ world: World, _ job: TriggerJob) {
        self.world = world
        self.job = job
        tick = Plan.ms * world.random.pick([50, 100, 100, 500])
        delayMax = Plan.ms * world.random.pick([1, 1, 4])
        lossInterval = world.random.pick([4000, 20_000])
    }

    func add(_ port: ExchangePort) { ports.append(port) }

    func remove(_ port: ExchangePort) {
        ports.removeAll { $0 === port }
        for connection in connections
        where [connection.sender, connection.receiver].contains(port.id) {
            sever(connection)
        }
    }

    private func delay() -> Int64 { Int64.random(in: 50_000...delayMax, using: &world.random) }

    /// - Parameter receiver: Nil for all.
    private func deliver(_ event: Event, to receiver: RunID?, at time: Int64) {
        world.timeline.at(time) { [weak self] in
            for port in self?.ports ?? [] where receiver == nil || receiver == port.id {
                port.receive(event)
            }
        }
    }

    func publish(_ heartbeat: ProcessHeartbeat, in envelope: ExchangeEndpoint.Envelope) {
        let now = world.timeline.now
        guard !job.isFault(oneIn: lossInterval) else {
            return world.record.detail("the exchange loses \(envelope)")
        }
        if job.isFault(oneIn: 2000) { heartbeatsResumeAt = now + 15 * tick }
        let arrival = max(max(now, heartbeatsResumeAt) + delay(), arrivals[envelope.sender] ?? 0)
        arrivals[envelope.sender] = arrival
        deliver(.heartbeat(heartbeat, envelope), to: nil, at: arrival)
        guard job.isFault(oneIn: 200) else { return }
        let replay = arrival + Plan.ms * world.random.pick([0, 20, 3000])
        deliver(.heartbeat(heartbeat, envelope), to: nil, at: replay)
    }

    // MARK: Connections

    /// - Returns: nil if the receiver cannot be reached.
    func connect(_ sender: RunID, to receiver: RunID, number: Int) -> Connection? {
        guard ports.contains(where: { $0.id == receiver }),
            world.timeline.now >= cuts[[sender, receiver]] ?? 0
        else { return nil }
        let connection = Connection(from: sender, to: receiver, number: number)
        connections.append(connection)
        transmit(.opened(connection), on: connection, after: delay())
        return connection
    }

    func send(_ message: ExchangeMessage, of attempt: AttemptID, on connection: Connection) {
        let carriesRows = [.rows, .results].contains(message.kind)
        if job.isFault(oneIn: lossInterval)
            || carriesRows && job.pool?.strikes(.lostConnection, oneIn: 800) == true
        {
            let end = world.timeline.now + Plan.ms * world.random.pick([0, 0, 500, 4000])
            cuts[[connection.sender, connection.receiver]] = end
            sever(connection)
        }
        guard !connection.isBroken else { return }

        var delay = delay()
        let isBetweenExecutors = ![connection.sender, connection.receiver].contains(attempt.driver)
        if message.kind == .lastBlocks, isBetweenExecutors,
            job.pool?.strikes(.lateBlock, oneIn: 1600) == true
        {
            world.record.detail("a connection holds back a block of \(attempt)")
            delay += 1200 * Plan.ms
            job.replacesDriver = true
        } else if job.isFault(oneIn: 2000) {
            delay += Plan.ms * world.random.pick([50, 300, 1500])
        }
        transmit(.message(message, attempt, connection), on: connection, after: delay)
    }

    private func transmit(_ event: Event, on connection: Connection, after delay: Int64) {
        connection.arrival = max(world.timeline.now + delay, connection.arrival)
        deliver(event, to: connection.receiver, at: connection.arrival)
    }

    /// Each end notices it at once, or only after a timeout.
    func sever(_ connection: Connection) {
        guard !connection.isBroken else { return }
        world.record.detail("connection \(connection.number) of \(connection.sender) breaks")
        connection.isBroken = true
        connections.removeAll { $0 === connection }
        func notice() -> Int64 { delay() + Plan.ms * world.random.pick([0, 0, 0, 100, 1500]) }
        transmit(.closed(connection), on: connection, after: notice())
        deliver(.failed(connection), to: connection.sender, at: world.timeline.now + notice())
    }
}
