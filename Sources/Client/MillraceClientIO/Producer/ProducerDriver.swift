internal import MillraceBase
internal import MillraceClientCore
internal import MillraceNet

/// Runs a `ProducerCore` on a loop: carries its requests and tells what became of records.
final class ProducerDriver {
    private let router: Router
    private var core: ProducerCore
    private let room: SendBuffer
    private let observe: ((Delivery) -> Void)?
    private var timer: LoopTimerID?
    private var idle: [() -> Void] = []
    private var commands: [UInt64: (ClientError?) -> Void] = [:]
    /// What waits until no command is under way; there are no others from then on.
    private var afterCommands: (() -> Void)?
    private var isEnding = false
    private var lastTicket: UInt64 = 0
    private var effects: [ProducerCore.Effect] = []
    private var isClosed = false
    /// The latest connection failure, until a request to the same target succeeds.
    private var unreachable: (target: RequestTarget, cause: String)?

    init(
        _ router: Router, _ settings: ProducerSettings, room: SendBuffer,
        observe: ((Delivery) -> Void)?, seed: UInt64
    ) {
        self.router = router
        self.room = room
        self.observe = observe
        core = ProducerCore(settings, seed: seed)
    }

    func append(_ records: [ProducerRecord], tickets: [UInt64]) {
        guard !isClosed else {
            for (record, ticket) in zip(records, tickets) {
                room.deliver(
                    Delivery(
                        partition: NamedPartition(record.topic, -1), tickets: [ticket],
                        byteCount: record.byteCount, result: .failure(.closed)))
            }
            return
        }
        step(.appended(records, tickets: tickets, timestamp: router.loop.moment.timestamp))
    }

    func append(_ run: RecordRun) {
        guard !isClosed else {
            return room.deliver(
                Delivery(
                    partition: run.partition, tickets: run.records.map { _ in 0 },
                    byteCount: run.byteCount, result: .failure(.closed)))
        }
        withExtendedLifetime(run.owner) {
            run.records.withUnsafeBufferPointer {
                step(.borrowed($0, to: run.partition, timestamp: router.loop.moment.timestamp))
            }
        }
    }

    /// Calls `body` when nothing waits any more.
    func flush(_ body: @escaping () -> Void) {
        step(.flush)
        if core.isIdle { body() } else { idle.append(body) }
    }

    /// Begins, ends or adds to a transaction; `body` gets what became of it.
    func transaction(_ command: TransactionCommand, _ body: @escaping (ClientError?) -> Void) {
        guard !isClosed, !isEnding else { return body(.closed) }
        begin(command, body)
    }

    var canLend: Bool { core.canLend }

    func lend() -> TransactionLoan? { core.lend() }

    private func begin(_ command: TransactionCommand, _ body: @escaping (ClientError?) -> Void) {
        lastTicket += 1
        commands[lastTicket] = body
        step(.transaction(command, ticket: lastTicket))
    }

    /// Aborts the transaction that is open once no command is under way, if there is one.
    func abortWhatIsOpen(_ body: @escaping () -> Void) {
        isEnding = true
        let abort = { [unowned self] in begin(.abort) { _ in body() } }
        if commands.isEmpty { abort() } else { afterCommands = abort }
    }

    func close() {
        isClosed = true
        router.close()
    }

    private func step(_ event: ProducerCore.Event) {
        var now: [ProducerCore.Effect] = []
        swap(&now, &effects)
        core.step(event, at: router.loop.now, into: &now)
        for effect in now { perform(effect) }
        now.removeAll(keepingCapacity: true)
        swap(&now, &effects)
        if core.isIdle, !idle.isEmpty {
            let waiting = idle
            idle = []
            for body in waiting { body() }
        }
        schedule()
        if commands.isEmpty { afterCommands.take()?() }
    }

    private func perform(_ effect: ProducerCore.Effect) {
        switch effect {
        case .delivered(var delivery):
            if case .failure(let error) = delivery.result {
                delivery.result = .failure(explained(error))
            }
            observe?(delivery)
            room.deliver(delivery)
        case .completed(let ticket, let error):
            commands.removeValue(forKey: ticket)?(error.map(explained))
        case .located(let node, let host, let port): router.locate(node, host: host, port: port)
        case .send(let token, let target, let request):
            router.send(request, to: target) { [unowned self] result in
                switch result {
                case .success(let response):
                    if unreachable?.target == target { unreachable = nil }
                    step(.answered(token, response))
                case .failure(let error):
                    if case .unreachable(let cause) = error { unreachable = (target, cause) }
                    step(.failed(token, error))
                }
            }
        }
    }

    /// Adds the latest connection failure or throttle to a timeout.
    private func explained(_ error: ClientError) -> ClientError {
        guard case .timedOut(let what) = error else { return error }
        return .timedOut(what, cause: unreachable?.cause ?? router.throttle?.description)
    }

    private func schedule() {
        if let timer { router.loop.cancel(timer) }
        timer = nil
        guard core.deadline < .distantFuture, !isClosed else { return }
        // What is due but blocked (no leader yet) is not looked at more often than this.
        let next = max(core.deadline, router.loop.now + .milliseconds(1))
        timer = router.loop.schedule(at: next) { [unowned self] in step(.tick) }
    }
}
