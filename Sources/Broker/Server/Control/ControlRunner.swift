package import Broker
package import MillraceBase
internal import MillraceNet
package import Settings
internal import Storage
internal import Synchronization

/// What other threads give to the control loop's.
enum ControlInput: Sendable {
    case message(ControlMessage)
    case diskDone(MetadataDiskJob, FileFault?)
    /// Hand over what this node leads: it is to end.
    case sayGoodbye
    /// End.
    case stop
}

/// Runs the control loop on a thread and an event loop of its own: an election never waits behind a
/// large produce. Started and stopped from outside; safe on any thread.
package final class ControlRunner: Sendable {
    /// What the control loop needs of the rest of the node.
    package struct Surroundings: Sendable {
        /// Gives a message to a shard; on the control thread.
        var post: @Sendable (Int, ShardMessage) -> Void
        /// Called once, on the control thread, when every shard has taken up metadata in which this
        /// broker is unfenced.
        var onServing: @Sendable () -> Void
        /// Called once, if this node can serve nobody any more.
        var onFailure: @Sendable (_ problem: String) -> Void
        /// Called once, on the control thread, when this node has been decommissioned.
        var onDecommissioned: (@Sendable () -> Void)?
        var metrics: NodeMetrics?
        var cluster: ClusterMetrics?
        var health: NodeHealth?
        var audit: DynamicSettingsAudit?
        var security: NodeSecurity?
        var log: Log

        package init(
            post: @escaping @Sendable (Int, ShardMessage) -> Void,
            onServing: @escaping @Sendable () -> Void,
            onFailure: @escaping @Sendable (String) -> Void = { _ in }, metrics: NodeMetrics? = nil,
            cluster: ClusterMetrics? = nil, health: NodeHealth? = nil,
            audit: DynamicSettingsAudit? = nil, security: NodeSecurity? = nil, log: Log
        ) {
            (self.audit, self.security) = (audit, security)
            (self.post, self.onServing, self.onFailure) = (post, onServing, onFailure)
            (self.metrics, self.cluster, self.health, self.log) = (metrics, cluster, health, log)
        }
    }

    private let inbox: Mailbox<ControlInput>
    private let thread: WorkerThread
    private let disk: DiskThreads
    private let state: State

    /// What the thread tells.
    final class State: Sendable {
        let epoch = Atomic<Int64>(-1)
        let hasSaidGoodbye = Semaphore()
        private let hasBegun = Semaphore()
        private let problem = Mutex<String?>(nil)

        /// - Parameter problem: why the loop cannot run; nil if it does.
        func begin(problem: String?) {
            self.problem.withLock { $0 = problem }
            hasBegun.signal()
        }

        func waitUntilBegun() -> String? {
            hasBegun.wait()
            return problem.withLock { $0 }
        }
    }

    /// The epoch of this broker's registration; −1 before there is one.
    package var brokerEpoch: Int64 { state.epoch.load(ordering: .relaxed) }

    /// Starts the thread and returns when it has opened the metadata log.
    /// - Parameters:
    ///   - make: makes the control loop, on its thread.
    ///   - listening: what other nodes connect to.
    /// - Throws: `CommandError`: the one line that says why the log cannot be used.
    package init(
        _ around: Surroundings, listening: [Listening], links: LinkSettings,
        make: @escaping @Sendable () throws(CommandError) -> ControlLoop
    ) throws(CommandError) {
        let state = State()
        let (waker, disk) = try CommandError.wrapping {
            (try Waker(), try DiskThreads(count: 2))
        }
        let inbox = Mailbox<ControlInput>(waker: waker)
        (self.state, self.disk, self.inbox) = (state, disk, inbox)
        thread = try CommandError.wrapping {
            try WorkerThread(name: "control") {
                do throws(CommandError) {
                    let loop = try CommandError.wrapping {
                        try EventLoop(waker: waker, log: around.log)
                    }
                    let driver = ControlDriver(
                        loop: loop, waker: waker, control: try make(), inbox: inbox, disk: disk,
                        around: around, linking: links, state: state)
                    try CommandError.wrapping {
                        for entry in listening {
                            try loop.listen(
                                on: entry.socket, settings: entry.settings, handler: driver)
                        }
                    }
                    state.begin(problem: nil)
                    around.health?.follow(loop, as: "control")
                    driver.run()
                } catch {
                    state.begin(problem: error.description)
                }
            }
        }
        if let problem = state.waitUntilBegun() {
            thread.join()
            disk.stop()
            throw CommandError(problem)
        }
    }

    /// Gives the control loop a message. Any thread.
    package func post(_ message: ControlMessage) { inbox.post(.message(message)) }

    /// Has others take over what this node leads, and waits for that, within limits.
    package func sayGoodbye() {
        inbox.post(.sayGoodbye)
        state.hasSaidGoodbye.wait()
    }

    /// Ends the thread.
    package func stop() {
        inbox.post(.stop)
        thread.join()
        disk.stop()
    }
}

/// Carries events to the control loop and its effects out. Loop's thread only.
final class ControlDriver: ConnectionHandler, EventLoopDelegate {
    private let loop: EventLoop
    private let waker: Waker
    private let control: ControlLoop
    private let inbox: Mailbox<ControlInput>
    private let disk: DiskThreads
    private let around: ControlRunner.Surroundings
    private let state: ControlRunner.State
    private var links: PeerLinks?
    private var sessions: SessionDriver?
    private var pending = Deque<ControlEvent>()
    private var isRunning = false
    private var timer: (deadline: Instant, id: LoopTimerID)?
    /// When the next event is due at the latest.
    private var expectedBy = Instant.distantFuture
    /// A shorter delay is ordinary scheduling.
    private static let stallMin = Duration.milliseconds(50)
    private var statusAt = Instant.zero
    private static let statusInterval = Duration.milliseconds(500)
    private var audit: DynamicSettingsAudit?
    private var auditAt = Instant.zero
    private var onDecommissioned: (@Sendable () -> Void)?
    /// Long enough that the rate limit of the log code never drops a report.
    private static let auditInterval = Duration.milliseconds(1500)

    init(
        loop: EventLoop, waker: Waker, control: ControlLoop, inbox: Mailbox<ControlInput>,
        disk: DiskThreads, around: ControlRunner.Surroundings, linking: LinkSettings,
        state: ControlRunner.State
    ) {
        (self.loop, self.waker, self.control, self.inbox) = (loop, waker, control, inbox)
        (self.disk, self.around, self.state) = (disk, around, state)
        (audit, onDecommissioned) = (around.audit, around.onDecommissioned)
        loop.delegate = self
        loop.attach(inbox) { [unowned self] inputs in for input in inputs { receive(input) } }
        sessions = SessionDriver(loop: loop, security: around.security) { [unowned self] in
            tell(.session($0, $1))
        }
        links = PeerLinks(
            loop: loop, settings: linking, failures: around.metrics?.peerFailures, log: around.log
        ) { [unowned self] ticket, outcome in
            switch outcome {
            case .answered(let frame, let version):
                tell(.answered(ticket, UnsafeRawBufferPointer(frame), version: version))
            case .lost(let isRefused): tell(.lost(ticket, isRefused: isRefused))
            }
        }
    }

    func run() {
        tell(.started)
        loop.run()
    }

    private func receive(_ input: ControlInput) {
        switch input {
        case .message(let message): tell(.message(message))
        case .diskDone(let job, let fault): tell(.diskDone(job, fault))
        case .sayGoodbye: tell(.stopping)
        case .stop: waker.stop()
        }
    }

    // MARK: Connections

    func opened(_ connection: Connection) {
        if let info = sessions?.opened(connection) { tell(.opened(connection.key, info)) }
    }

    func received(_ frame: UnsafeMutableRawBufferPointer, on connection: Connection) {
        tell(.frame(connection.key, frame))
    }

    func closed(_ connection: Connection, reason: CloseReason) {
        sessions?.closed(connection, reason: reason)
        tell(.closed(connection.key))
    }

    func turnEnded(_ loop: EventLoop) {
        if onDecommissioned != nil, control.isDecommissioned { onDecommissioned.take()?() }
        if let cluster = around.cluster, case let status = control.status,
            loop.now >= statusAt || cluster.changesHealth(status)
        {
            statusAt = loop.now + Self.statusInterval
            cluster.update(status)
        }
        if audit != nil, loop.now >= auditAt {
            auditAt = loop.now + Self.auditInterval
            if let findings = audit?.newFindings(in: control.status.image), !findings.isEmpty {
                around.log.warn(findings.joined(separator: "; "), code: "config.ignored")
            }
        }
        let deadline = control.deadline
        expectedBy = max(deadline, loop.now)
        if let timer {
            if timer.deadline == deadline { return }
            loop.cancel(timer.id)
            self.timer = nil
        }
        guard deadline != .distantFuture else { return }
        let id = loop.schedule(at: deadline) { [unowned self] in
            timer = nil
            tell(.tick)
        }
        timer = (deadline, id)
    }

    // MARK: Effects

    private func tell(_ event: ControlEvent) {
        // A frame's bytes do not outlast the call: nothing of the kind comes while another runs.
        guard !isRunning else { return pending.append(event) }
        isRunning = true
        if loop.now > expectedBy, loop.now - expectedBy >= Self.stallMin {
            carryOut(.stalled(loop.now - expectedBy))
            expectedBy = loop.now
        }
        carryOut(event)
        while let event = pending.popFirst() { carryOut(event) }
        isRunning = false
    }

    private func carryOut(_ event: ControlEvent) {
        var effects: [ControlEffect] = []
        control.step(event, at: loop.moment, into: &effects)
        for effect in effects { run(effect) }
    }

    private func run(_ effect: ControlEffect) {
        switch effect {
        case .post(let shard, let message): around.post(shard, message)
        case .send(let key, let reply): connection(key)?.send(reply.bytes)
        case .close(let key, let reason): connection(key)?.closeAfterFlush(reason)
        case .session(let key, let effect): sessions?.run(effect, on: key)
        case .call(let call): links?.send(call)
        case .unreachable(let ticket): pending.append(.lost(ticket, isRefused: false))
        case .dial(let ticket, let host, let port, let delay):
            loop.schedule(at: loop.now + delay) { [unowned self] in
                links?.dial(host: host, port: port) { [unowned self] isRefused in
                    tell(.dialed(ticket, isRefused: isRefused))
                }
            }
        case .disk(let job): submit(job)
        case .serve(let epoch):
            state.epoch.store(epoch, ordering: .relaxed)
            around.log.info("broker registered and unfenced", ["epoch": LogValue(epoch)])
            around.onServing()
        case .withdraw:
            around.onFailure(
                control.contradiction ?? "the metadata log is unusable: restart the node")
        case .stopped: state.hasSaidGoodbye.signal()
        }
    }

    private func connection(_ key: ConnectionKey) -> Connection? {
        loop.connection(ConnectionID(slot: key.slot, generation: key.generation))
    }

    private func submit(_ job: MetadataDiskJob) {
        let (inbox, time) = (inbox, around.metrics?.metadataCommitTime)
        disk.submit(lane: job.isLong ? 1 : 0) {
            let begin = SystemClock.instant()
            var fault: FileFault?
            do throws(FileFault) { try job.perform() } catch { fault = error }
            if case .flush = job.work {
                time?.record(UInt64(clamping: (SystemClock.instant() - begin).nanosecondsClamped))
            }
            inbox.post(.diskDone(job, fault))
        }
    }
}
