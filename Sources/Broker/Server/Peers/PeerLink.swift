internal import Broker
internal import Glibc
internal import MillraceAuth
internal import MillraceBase
internal import MillraceNet

/// One connection to another node; answers come in the order of requests.
final class PeerLink: ConnectionHandler {
    let key: PeerLinks.Key
    private let loop: EventLoop
    private let settings: ConnectionSettings
    private unowned let owner: PeerLinks
    /// Nil until the connection is begun.
    private var id: ConnectionID?
    /// Frames that wait for the connection or a login. They belong to the last of `calls`.
    private var unsent: [[UInt8]] = []
    /// Nil on a listener without SASL.
    private let login: LinkSettings.Login?
    private var session = ClientSession(clientID: "millrace-node")
    /// Why the login failed, if it did.
    private(set) var loginFailure: LoginError?
    private var calls = Deque<
        (correlation: Int32, ticket: PeerTicket, asked: Instant, patience: Duration)
    >()
    private var correlation: Int32 = 0
    private(set) var isClosed = false
    /// Whether it has come to a connection, or the attempt at one.
    var hasBegun: Bool { id != nil }
    /// Whether the other side has ever answered here.
    private(set) var hasAnswered = false

    /// How long looking the name up, connecting and the handshake may take together.
    private static let connectMax = Duration.seconds(2)

    /// - Parameter begin: when to connect: later, where it failed just before.
    init(
        _ key: PeerLinks.Key, loop: EventLoop, settings: ConnectionSettings,
        login: LinkSettings.Login?, owner: PeerLinks,
        at begin: Instant
    ) {
        (self.key, self.loop, self.settings, self.owner) = (key, loop, settings, owner)
        self.login = login
        if begin > loop.now {
            loop.schedule(at: begin) { [weak self] in self?.connect() }
        } else {
            connect()
        }
    }

    private func connect() {
        guard !isClosed else { return }
        id = loop.connect(
            toHost: key.address.host, port: key.address.port, settings: settings,
            timeout: Self.connectMax, handler: self)
        proceed()
    }

    /// Sends the waiting frames, or starts a login once no response is outstanding.
    private func proceed() {
        guard !unsent.isEmpty, !session.isLoggingIn, let id, let connection = loop.connection(id)
        else { return }
        guard let login, session.needsLogin(at: loop.now) else { return flush(to: connection) }
        guard calls.count == unsent.count else { return }
        do throws(LoginError) {
            connection.send(try session.begin(login.values, keys: login.keys))
        } catch { loginFailed(error, on: connection) }
    }

    private func flush(to connection: Connection) {
        for frame in unsent { connection.send(frame) }
        unsent.removeAll(keepingCapacity: true)
    }

    private func continueLogin(_ frame: UnsafeRawBufferPointer, on connection: Connection) {
        do throws(LoginError) {
            guard let next = try session.receive(frame, at: loop.now) else {
                return flush(to: connection)
            }
            connection.send(next)
        } catch { loginFailed(error, on: connection) }
    }

    private func loginFailed(_ error: LoginError, on connection: Connection) {
        loginFailure = error
        connection.close("login failed")
    }

    var isWaiting: Bool { !calls.isEmpty }

    func send(_ call: PeerCall) {
        correlation &+= 1
        calls.append((correlation, call.ticket, loop.now, call.timeout))
        var frame = call.frame
        let bytes = correlation.bigEndian
        frame.withUnsafeMutableBytes {
            $0.storeBytes(
                of: bytes, toByteOffset: PeerCall.correlationRange.lowerBound, as: Int32.self)
        }
        unsent.append(frame)
        proceed()
    }

    /// Closes once the other side has been silent for too long: what is behind would wait as long.
    /// A large answer may take its time, as to a follower that catches up over a slow line.
    func closeIfLate(at now: Instant) {
        guard let first = calls.first else { return }
        let heard = id.flatMap { loop.connection($0)?.lastReceived } ?? first.asked
        if max(first.asked, heard) + first.patience <= now { close("request timed out") }
    }

    func close(_ reason: String) {
        guard let id else { return end(.closedByUs(reason)) }
        if key.channel.takesBack, isWaiting {
            loop.connection(id)?.reset(reason)
        } else {
            loop.connection(id)?.close(reason)
        }
    }

    func opened(_ connection: Connection) {}

    func received(_ frame: UnsafeMutableRawBufferPointer, on connection: Connection) {
        if session.isLoggingIn {
            return continueLogin(UnsafeRawBufferPointer(frame), on: connection)
        }
        guard frame.count >= 4, let call = calls.first,
            Int32(bigEndian: frame.loadUnaligned(as: Int32.self)) == call.correlation
        else { return connection.close("received an unexpected response") }
        _ = calls.popFirst()
        hasAnswered = true
        owner.answered(self, call.ticket, frame)
        proceed()
    }

    func closed(_ connection: Connection, reason: CloseReason) { end(reason) }

    private func end(_ reason: CloseReason) {
        isClosed = true
        var lost: [PeerTicket] = []
        while let call = calls.popFirst() { lost.append(call.ticket) }
        owner.ended(self, lost, reason)
    }
}

/// A connection that is made to see whether anybody listens.
final class PeerDial: ConnectionHandler {
    private let result: (Bool) -> Void
    init(_ result: @escaping (Bool) -> Void) { self.result = result }
    func opened(_ connection: Connection) { connection.close("probe succeeded") }
    func received(_ frame: UnsafeMutableRawBufferPointer, on connection: Connection) {}
    func closed(_ connection: Connection, reason: CloseReason) { result(reason.isRefusal) }
}

extension CloseReason {
    /// Nobody listens there.
    var isRefusal: Bool {
        if case .connectFailed(.system(_, ECONNREFUSED)) = self { return true }
        return false
    }
}
