internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceNet
internal import MillraceStreamCore
internal import MillraceStreams

/// What a connector tells its process.
enum ConnectorReport: Sendable {
    case status(ConnectorStatus)
    case failed(ConnectorError, attempts: Int)
    case interrupted(ClientError)
    case warning(String)
}

/// Runs a `ConnectorMachine` on an event loop, and its connector on a second thread.
final class ConnectorDriver: ReleasableDriver {
    private let machine: any ConnectorMachine
    private let context: ConnectorContext
    private let thread: ConnectorThread
    private let loop: EventLoop
    /// Long polls have connections of their own, so that no commit waits behind one.
    private let reading: Router
    private let writing: Router
    private let tell: (ConnectorReport) -> Void
    private let closings: Mailbox<Void>
    private var timer: LoopTimerID?
    private var onRelease: (() -> Void)?

    init(
        _ machine: any ConnectorMachine, _ connector: ConnectorHost.Connector,
        context: ConnectorContext, loop: EventLoop, client: ClientSettings,
        tell: @escaping (ConnectorReport) -> Void
    ) throws(ClientError) {
        self.machine = machine
        self.context = context
        self.loop = loop
        self.tell = tell
        reading = try Router(loop, client)
        writing = try Router(loop, client)
        let replies = Mailbox<ConnectorReply>(waker: loop.waker)
        closings = Mailbox(waker: loop.waker)
        do throws(NetError) {
            thread = try ConnectorThread(connector, context: context) { replies.post($0) }
        } catch { throw .settings("\(error)") }
        loop.attach(replies) { [unowned self] in for reply in $0 { step(.replied(reply)) } }
        loop.attach(closings) { [unowned self] _ in finishRelease() }
    }

    /// Commits what is in progress and closes the connector. A connector that does not return from
    /// a call is left behind after five seconds.
    func release(_ done: @escaping () -> Void) {
        onRelease = done
        loop.schedule(at: loop.now + .seconds(2)) { [context] in context.cancel() }
        loop.schedule(at: loop.now + .seconds(5)) { [unowned self] in finishRelease() }
        step(.revoked)
    }

    private func finishRelease() {
        onRelease?()
        onRelease = nil
    }

    func step(_ event: ConnectorEvent) {
        var effects: [ConnectorEffect] = []
        machine.step(event, at: loop.now, loop.moment.timestamp, into: &effects)
        for effect in effects { perform(effect) }
        loop.reschedule(&timer, at: machine.deadline) { [unowned self] in step(.tick) }
    }

    func tellStatus() {
        var status = machine.status
        status.counters = context.counters
        if case let warnings = context.conditions, !warnings.isEmpty { status.warnings = warnings }
        tell(.status(status))
    }

    private func perform(_ effect: ConnectorEffect) {
        switch effect {
        case .send(let call, let target, let request):
            let router = call.part == .producer ? writing : reading
            router.send(request, to: target) { [unowned self] result in
                switch result {
                case .success(let response): step(.answered(call, response))
                case .failure(let error): step(.failed(call, error))
                }
            }
        case .located(let node, let host, let port): writing.locate(node, host: host, port: port)
        case .call(let call): thread.perform(call)
        case .failed(let error, let attempts):
            tellStatus()
            tell(.failed(error, attempts: attempts))
        case .interrupted(let error):
            tell(.interrupted(error))
            // New connections may reach brokers with newer metadata.
            loop.schedule(at: loop.now) { [unowned self] in disconnect() }
        case .warning(let text): tell(.warning(text))
        case .completed: tellStatus()
        case .released:
            context.cancel()
            disconnect()
            thread.close { [closings] in closings.post(()) }
        }
    }

    private func disconnect() {
        reading.close()
        writing.close()
    }
}
