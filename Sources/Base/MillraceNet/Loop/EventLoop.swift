internal import CMillrace
internal import CMillraceTLS
internal import Glibc
package import MillraceBase

/// Sizes and times of an event loop.
package struct EventLoopSettings: Sendable {
    /// The receive buffer that the loop's connections share; at least 128 KiB.
    package var receiveBufferBytes = 256 * 1024
    /// What one connection may receive in a turn before the others have theirs.
    package var turnBytesMax = 1024 * 1024
    /// How many frames of one connection are handed over before the others have their turn: small
    /// ones cost their handler far more than their bytes say.
    package var turnFramesMax = 128
    package init() {}
}

/// A timer of a loop, to cancel it by.
package struct LoopTimerID: Hashable, Sendable {
    var id: TimerID
}

/// A timer's action. A closure that is a generic argument by itself needs an allocated thunk.
private struct TimerAction {
    let run: () -> Void
}

/// One thread's epoll loop (edge-triggered) with its connections, listeners, timers and mailboxes.
/// Made and used on the thread that calls `run`; from other threads only mailboxes and the waker
/// are touched.
///
/// A turn handles mailboxes, socket events, mailboxes again, timers and the delegate's `turnEnded`.
/// It then writes what was queued, and reports the connections that were closed.
package final class EventLoop {
    /// When this turn began. Read once a turn.
    package private(set) var now: Instant
    private var timestamp: Timestamp
    package weak var delegate: (any EventLoopDelegate)?

    let settings: EventLoopSettings
    let log: Log
    package let waker: Waker
    let epoll: Int32
    let connections = ConnectionTable()
    var pendingLogins = PendingLogins()
    private(set) lazy var acceptors = AcceptorList(self)
    private(set) lazy var connector = Connector(self)

    /// Connections with output of this turn.
    var dirty: [Connection] = []
    /// Connections that have sent their share of this turn.
    private var postponed: [Connection] = []
    /// Connections that may go on reading in the next turn.
    private var ready: [Connection] = []
    private var finished: [Connection] = []
    private var starved: [Connection] = []
    private var starvedTimer: LoopTimerID?
    private var starvedTurn = 0

    private var timers = TimerQueue<TimerAction>()
    private var ports: [MailboxPort] = []
    private let events: UnsafeMutableBufferPointer<epoll_event>
    private var sweepTimer: LoopTimerID?
    private var sweepInterval: Duration = .seconds(1)
    /// The first connection slot of the next sweep step.
    private var sweepCursor = 0

    let receiveBuffer: UnsafeMutableRawBufferPointer
    let vectors: UnsafeMutableBufferPointer<iovec>
    private var pool = BufferPool()
    /// What TLS needs; made with the first TLS connection.
    private var tlsBuffers: TLSBuffers?

    package init(
        waker: Waker, settings: EventLoopSettings = EventLoopSettings(), log: Log = .disabled
    ) throws(NetError) {
        millrace_ignore_sigpipe()
        epoll = epoll_create1(Int32(EPOLL_CLOEXEC))
        guard epoll >= 0 else { throw .system("epoll_create1", errno) }
        self.waker = waker
        self.settings = settings
        self.log = log
        now = SystemClock.instant()
        timestamp = SystemClock.timestamp()
        events = .allocate(capacity: 256)
        vectors = .allocate(capacity: Connection.vectorsMax)
        receiveBuffer = .allocate(
            byteCount: max(settings.receiveBufferBytes, 128 * 1024), alignment: 64)
        // Edge-triggered and never read: each write to the eventfd is a new edge.
        watch(waker.descriptor, EPOLLIN.rawValue | EPOLLET.rawValue, token: Token.waker)
    }

    deinit {
        close(epoll)
        events.deallocate()
        vectors.deallocate()
        receiveBuffer.deallocate()
    }

    /// Tokens of epoll that are no connection's.
    enum Token {
        static let waker = UInt64.max
        static let acceptorBase: UInt64 = 0xFFFF_FFFF_0000_0000
    }

    /// Both clocks as of the beginning of this turn.
    package var moment: Moment { Moment(instant: now, timestamp: timestamp) }

    // MARK: what others give to the loop

    /// Takes messages from a mailbox on every turn. The array is valid for the call.
    package func attach<Message>(
        _ mailbox: Mailbox<Message>, _ receive: @escaping ([Message]) -> Void
    ) {
        ports.append(TypedPort(mailbox, receive))
    }

    /// Calls `body` once at `deadline`, or soon after (epoll counts in milliseconds).
    @discardableResult
    package func schedule(at deadline: Instant, _ body: @escaping () -> Void) -> LoopTimerID {
        LoopTimerID(id: timers.schedule(TimerAction(run: body), at: deadline))
    }

    /// Forgets a timer; one that has fired already is no error.
    package func cancel(_ timer: LoopTimerID) { timers.cancel(timer.id) }

    /// Accepts from a listening socket, which several loops may share.
    package func listen(
        on socket: ListeningSocket, settings: ConnectionSettings, handler: any ConnectionHandler
    ) throws(NetError) {
        if settings.tls != nil { prepareTLS() }
        try acceptors.add(socket, settings, handler)
        sweep(within: settings)
    }

    /// Accepts no more on any listener; connections stay.
    package func stopListening() { acceptors.removeAll() }

    /// Begins a connection. `handler.opened` or `handler.closed` tells how it went, in a later
    /// turn. A name is resolved on a helper thread; its addresses are tried in their order.
    /// - Parameters:
    ///   - host: an address or a name; with TLS also the name that the certificate must bear.
    ///   - timeout: for look-up, connecting and handshake together.
    package func connect(
        toHost host: String, port: UInt16, settings: ConnectionSettings,
        timeout: Duration, handler: any ConnectionHandler
    ) -> ConnectionID {
        if settings.tls != nil { prepareTLS() }
        var settings = settings
        settings.handshakeTimeout = timeout
        sweep(within: settings)
        return connector.connect(host, port, settings, handler)
    }

    /// The connection of this id, if it is still open.
    package func connection(_ id: ConnectionID) -> Connection? { connections[id] }

    /// Open connections, those in handshake too.
    package var connectionCount: Int { connections.count }

    /// Calls `body` with every open connection.
    package func forEachConnection(_ body: (Connection) -> Void) {
        for connection in connections.all() { body(connection) }
    }

    // MARK: turns

    /// Turns until the waker is stopped, then closes all connections.
    package func run() {
        while !waker.isStopping { turn() }
        stop()
    }

    /// One turn; sleeps before it if there is nothing to do.
    package func turn() {
        let count = waitForEvents()
        now = SystemClock.instant()
        timestamp = SystemClock.timestamp()
        // A request must see the messages that were posted before it arrived, such as a metadata
        // change that another loop has already acknowledged to the same client.
        for port in ports { port.drain() }
        if !waker.isStopping {
            for index in 0..<count { handle(events[index]) }
            continueReady()
        }
        for port in ports { port.drain() }
        while let action = timers.popDue(at: now) { action.run() }
        delegate?.turnEnded(self)
        writeAll()
    }

    private func waitForEvents() -> Int {
        var timeout: Int64 = 0
        if ready.isEmpty, dirty.isEmpty, postponed.isEmpty, finished.isEmpty {
            timeout = nanoseconds(until: timers.nextDeadline)
        }
        if timeout != 0 {
            waker.willSleep()
            if waker.isStopping || ports.contains(where: \.isFilled) { timeout = 0 }
        }
        let count = millrace_epoll_wait(epoll, events.baseAddress, Int32(events.count), timeout)
        waker.didWake()
        return max(0, Int(count))
    }

    /// Returns -1 if there is no deadline.
    private func nanoseconds(until deadline: Instant?) -> Int64 {
        guard let deadline else { return -1 }
        let left = deadline.nanoseconds.subtractingReportingOverflow(
            SystemClock.instant().nanoseconds
        )
        guard !left.overflow else { return .max }
        return max(0, left.partialValue)
    }

    private func handle(_ event: epoll_event) {
        let token = event.data.u64
        guard token != Token.waker else { return }
        guard token < Token.acceptorBase else {
            return acceptors.accept(Int(token - Token.acceptorBase))
        }
        guard let connection = connections[ConnectionID(token: token)] else { return }
        connection.handle(event.events)
    }

    private func continueReady() {
        guard !ready.isEmpty else { return }
        let now = ready
        ready.removeAll(keepingCapacity: false)
        for connection in now {
            connection.isInReady = false
            connection.goOn()
        }
    }

    private func writeAll() {
        let earlier = postponed
        postponed = []
        for connection in earlier { connection.flush() }
        var rounds = 0
        // A handler that is told of a close may send on another connection: a few rounds, the rest
        // in the next turn.
        while rounds < 8, !dirty.isEmpty || !finished.isEmpty {
            rounds += 1
            let written = dirty
            dirty.removeAll(keepingCapacity: true)
            for connection in written {
                connection.isInDirty = false
                connection.flush()
            }
            let closed = finished
            finished.removeAll()
            for connection in closed { remove(connection) }
            if written.isEmpty, closed.isEmpty { break }
        }
    }

    private func stop() {
        acceptors.removeAll()
        acceptors.dropArrivals()
        for connection in connections.all() { connection.close(because: .stopped) }
        // What a handler opens while it is told of the end is closed as well.
        for _ in 0..<8 where !finished.isEmpty || connections.count > 0 {
            for connection in connections.all() { connection.close(because: .stopped) }
            let closed = finished
            finished.removeAll()
            for connection in closed { remove(connection) }
        }
        dirty = []
        postponed = []
        ready = []
        ports = []
    }
}

// MARK: connections

extension EventLoop {
    /// Registers a descriptor for edge-triggered events in both directions.
    func watch(_ connection: Connection) {
        watch(
            connection.descriptor,
            EPOLLIN.rawValue | EPOLLOUT.rawValue | EPOLLRDHUP.rawValue | EPOLLET.rawValue,
            token: connection.id.token)
    }

    @discardableResult
    func watch(_ descriptor: Int32, _ mask: UInt32, token: UInt64) -> Int32 {
        var event = epoll_event()
        event.events = mask
        event.data.u64 = token
        return epoll_ctl(epoll, EPOLL_CTL_ADD, descriptor, &event) == 0 ? 0 : errno
    }

    func unwatch(_ descriptor: Int32) {
        var event = epoll_event()
        epoll_ctl(epoll, EPOLL_CTL_DEL, descriptor, &event)
    }

    func markReady(_ connection: Connection) {
        guard !connection.isInReady else { return }
        connection.isInReady = true
        ready.append(connection)
    }

    func flushNextTurn(_ connection: Connection) {
        postponed.append(connection)
    }

    /// Closes at the end of this turn.
    func finish(_ connection: Connection) {
        precondition(connection.state != .closed, "the connection is already closed")
        connection.state = .closed
        if connection.isPending { pendingLogins.remove() }
        finished.append(connection)
    }

    private func remove(_ connection: Connection) {
        let reason = connection.pendingReason ?? .stopped
        if connection.descriptor >= 0 {
            connection.sayGoodbye()
            close(connection.descriptor)
            connection.descriptor = -1
        }
        connection.attempt = nil
        if let buffer = connection.stash.take() { give(buffer, connection) }
        connection.output.removeAll()
        connection.sealed = []
        connection.sealedHead = 0
        connection.session = nil
        connections.remove(connection)
        acceptors.connectionEnded(connection)
        if connection.isAccepted { note(reason, of: connection) }
        connection.handler.closed(connection, reason: reason)
        connection.userData = nil
    }

    /// Says why a peer that came here was sent away. Who connects is told in `closed`, and says it.
    private func note(_ reason: CloseReason, of connection: Connection) {
        let listener = LogValue.text(connection.listener)
        let subject = "\(connection.listener) \(connection.peer.ip)"
        switch reason {
        case .handshakeFailed(let failure):
            connection.profile.settings.counters?.handshakesFailed.add(1)
            let remedy = failure.remedy.map { ": \($0)" } ?? ""
            log.warn(
                "\(failure)\(remedy)", code: "net.handshake", about: subject,
                ["listener": listener])
        case .frameSize(let size):
            let foreign = ForeignProtocol(frameSize: size)
            log.warn(
                foreign.map { "connection closed: \($0.listenerAdvice)" }
                    ?? "invalid request size: connection closed; check that the client uses this "
                    + "listener's security protocol and stays within socket.request.max.bytes",
                code: "net.frame", about: subject + (foreign.map { " \($0)" } ?? ""),
                [
                    "peer": .text("\(connection.peer)"), "listener": listener,
                    "size": .integer(Int64(size)),
                ])
        default: break
        }
    }

    /// Takes up changed files of certificates, once a second over all loops that have the holder.
    /// - Parameter name: of the listener whose certificate it is, for the log.
    package func lookAtCertificate(_ holder: TLSContextHolder, of name: String) {
        guard holder.isLookDue(atNanoseconds: now.nanoseconds) else { return }
        switch holder.reloadIfChanged(at: now) {
        case .unchanged: break
        case .reloaded:
            let context = holder.current
            log.info(
                "reloaded TLS certificates from their files",
                [
                    "listener": .text(name), "subject": .text(context.certificate?.subject ?? ""),
                    "valid_until": .text(
                        context.chain.map { UTCText.of(seconds: $0.expiry) } ?? ""),
                ])
            holder.warnAboutChain(of: name, log)
        case .failed(let error):
            log.error(
                "cannot reload the TLS files; still using the previous certificates: "
                    + "\(error)",
                code: "net.certificate", ["listener": .text(name)])
        }
    }

    // MARK: memory

    func take(_ capacity: Int, _ connection: Connection) -> UnsafeMutableRawBufferPointer {
        connection.charge(capacity)
        return pool.take(capacity)
    }

    func give(_ buffer: UnsafeMutableRawBufferPointer, _ connection: Connection) {
        connection.refund(buffer.count)
        pool.give(buffer)
    }

    /// Lets a connection wait for memory: it tries again every 10 ms, for a while.
    func starve(_ connection: Connection) {
        if connection.profile.settings.budget?.willEase == true {
            connection.starvedSince = nil
        } else if connection.starvedSince == nil {
            connection.starvedSince = now
        } else if let since = connection.starvedSince,
            now - since > connection.profile.settings.starvedMax
        {
            return connection.close(because: .memoryExhausted)
        }
        guard !connection.isStarved else { return }
        connection.isStarved = true
        starved.append(connection)
        guard starvedTimer == nil else { return }
        starvedTimer = schedule(at: now + .milliseconds(10)) { [unowned self] in
            starvedTimer = nil
            // Another begins each time: who comes first takes what has become free.
            starvedTurn += 1
            let (waiting, first) = (starved, starvedTurn % starved.count)
            starved = []
            for connection in waiting[first...] + waiting[..<first] {
                connection.isStarved = false
                markReady(connection)
            }
        }
    }

    func countReceived(_ count: Int, _ connection: Connection) {
        connection.profile.settings.counters?.bytesReceived.add(count)
    }

    func countSent(_ count: Int, _ connection: Connection) {
        connection.profile.settings.counters?.bytesSent.add(count)
    }

    // MARK: TLS

    func prepareTLS() { _ = tls }

    var tls: TLSBuffers {
        if let tlsBuffers { return tlsBuffers }
        let made = TLSBuffers(plaintextBytes: receiveBuffer.count)
        tlsBuffers = made
        return made
    }

    var io: UnsafeMutablePointer<millrace_tls_io> { tls.io }
    var sealedIn: UnsafeMutableRawBufferPointer { tls.sealedIn }

    // MARK: time

    /// Looks at all connections often enough for the shortest of the time limits.
    private func sweep(within settings: ConnectionSettings) {
        let shortest = min(settings.idleMax ?? .seconds(4), settings.handshakeTimeout)
        let interval = max(.milliseconds(5), min(.seconds(1), shortest / 4))
        if sweepTimer != nil, interval >= sweepInterval { return }
        if let sweepTimer { cancel(sweepTimer) }
        sweepInterval = sweepTimer == nil ? interval : min(interval, sweepInterval)
        scheduleSweep()
    }

    /// A sweep of many connections takes several steps, so that it does not delay requests.
    private func scheduleSweep() {
        let slotsPerStep = 1024
        let steps = max(1, (connections.slotCount + slotsPerStep - 1) / slotsPerStep)
        sweepTimer = schedule(at: now + sweepInterval / steps) { [unowned self] in
            let end = min(connections.slotCount, sweepCursor + slotsPerStep)
            for slot in sweepCursor..<end { connections[slot: slot]?.checkTime(at: now) }
            sweepCursor = end == connections.slotCount ? 0 : end
            acceptors.lookAtCertificates()
            if connections.count == 0, acceptors.isEmpty {
                sweepTimer = nil
            } else {
                scheduleSweep()
            }
        }
    }
}
