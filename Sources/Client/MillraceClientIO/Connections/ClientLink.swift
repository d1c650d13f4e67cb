internal import MillraceAuth
internal import MillraceBase
internal import MillraceClientCore
internal import MillraceNet
internal import MillraceProtocol

/// A connection to a broker. It negotiates versions, logs in, and then matches responses to
/// requests in order. Use it only on its loop's thread.
final class ClientLink: ConnectionHandler {
    /// An answer's body in its frame, valid during the call.
    struct Answer {
        var frame: UnsafeRawBufferPointer
        var bodyStart: Int
        var version: Int16

        func decoded<Body: Message>(as _: Body.Type) throws(CodecError) -> Body {
            var reader = ByteReader(frame)
            try reader.skip(bodyStart)
            return try Body(from: &reader, version: version)
        }
    }

    let address: BrokerAddress
    private let loop: EventLoop
    private let settings: ClientSettings
    private let tls: TLSContextHolder?
    private var id: ConnectionID?
    private var versions: ApiVersionTable?
    private(set) var isClosed = false
    private var isOpen = false
    private var connectCount = 0
    private var waiting: [PendingRequest] = []
    private var watchers: [(Result<Void, ClientError>) -> Void] = []
    private var inFlight = Deque<(correlation: Int32, version: Int16, request: PendingRequest)>()
    private var nextCorrelation: Int32 = 0
    /// Nil without SASL credentials.
    private var session: ClientSession?
    /// The size of the last login message that was sent.
    private var loginBytes = 0
    /// Whether a request other than ApiVersions has received a response.
    private var hasResponse = false
    /// The error for all requests, if it is more specific than the reason for closing.
    private var failure: ClientError?
    /// Whether the connection only checks if the listener requires SASL.
    private var isProbing = false
    private static let probeTimeout = Duration.seconds(1)
    /// The lowest limit that a node can have for a message before the login.
    private static let loginLimitMin = 1024
    /// Told when the connection has ended.
    var onClosed: (String) -> Void = { _ in }

    init(
        _ address: BrokerAddress, loop: EventLoop, settings: ClientSettings,
        tls: TLSContextHolder?
    ) {
        self.address = address
        self.loop = loop
        (self.settings, self.tls) = (settings, tls)
        connect(timeout: settings.connectTimeout)
    }

    private func connect(timeout: Duration) {
        (versions, isOpen) = (nil, false)
        session = settings.sasl.map { _ in ClientSession(clientID: settings.clientID) }
        var connection = ConnectionSettings()
        tls?.reloadBeforeConnecting()
        connection.tls = tls
        connection.idleMax = nil
        connection.unsentBytesMax = 64 << 20
        connection.frameBytesMax = 512 << 20
        id = loop.connect(
            toHost: address.host, port: address.port, settings: connection, timeout: timeout,
            handler: self)
        connectCount += 1
        // The kernel accepts connections of a process that hangs.
        loop.schedule(at: loop.now + timeout) { [weak self, count = connectCount] in
            if let self, count == connectCount, !isClosed, let silence { close(silence) }
        }
    }

    /// Whether the versions are known and the first login, if any, is complete.
    var isReady: Bool { versions != nil && !isProbing && session?.hasLoggedIn != false }

    /// When something last came from the broker, a part of an answer maybe.
    var lastReceived: Instant? { id.flatMap { loop.connection($0)?.lastReceived } }

    func isSilent(for duration: Duration) -> Bool {
        !isClosed && lastReceived.map { $0 + duration <= loop.now } ?? true
    }

    /// Why nothing can be asked yet; nil once the broker has said what it serves.
    var silence: String? {
        guard !isReady else { return nil }
        return isOpen ? "it accepts connections but does not respond" : "connection timed out"
    }

    /// Tells once the broker has said what it serves, or that it will not.
    func whenReady(_ body: @escaping (Result<Void, ClientError>) -> Void) {
        if isClosed { return body(.failure(.unreachable(why("the connection is closed")))) }
        if isReady { return body(.success(())) }
        watchers.append(body)
    }

    /// Sends now, or once the link is ready and logged in.
    func send(_ request: PendingRequest) {
        guard !isClosed else {
            return request.finish(.failure(.unreachable(why("the connection is closed"))))
        }
        guard isReady, waiting.isEmpty, session?.needsLogin(at: loop.now) != true else {
            waiting.append(request)
            return logInIfDue()
        }
        write(request)
    }

    /// Removes the requests that wait for the connection or a login. The caller must finish them.
    func removeUnsent() -> [PendingRequest] {
        defer { waiting = [] }
        return waiting
    }

    /// Nothing more is sent from now on.
    func close(_ why: String) {
        isClosed = true
        if let id { loop.connection(id)?.close(why) }
    }

    private var isControllerListener: Bool {
        let supports = { [versions] api in versions?.version(of: api, atMost: .max) != nil }
        return supports(.vote) && !supports(.metadata)
    }

    private func error(forMissing api: ApiKey) -> ClientError {
        guard isControllerListener else { return .unsupported(api) }
        return .unreachable(why("it is a controller listener; clients need a broker listener"))
    }

    private func write(_ request: PendingRequest) {
        guard !request.isDone, let id, let connection = loop.connection(id) else { return }
        let limit = min(request.versionMax, request.api.requestSchema.versions.upperBound)
        // A controller's DescribeCluster lists controllers, not brokers.
        guard request.api != .describeCluster || !isControllerListener,
            let version = request.api == .apiVersions && versions == nil
                ? 0 : versions?.version(of: request.api, atMost: limit)
        else { return request.finish(.failure(error(forMissing: request.api))) }
        nextCorrelation &+= 1
        var writer = ByteWriter(capacity: 512)
        do throws(CodecError) {
            try writer.writeRequest(
                request.message, api: request.api, version: version,
                correlationID: nextCorrelation, clientID: settings.clientID)
        } catch {
            return request.finish(.failure(.malformed("\(request.api.name): \(error)")))
        }
        connection.send(writer.array())
        guard request.hasAnswer else {
            // In a later turn: what it is told of may send the next one.
            loop.schedule(at: loop.now) {
                let nothing = UnsafeRawBufferPointer(start: nil, count: 0)
                request.finish(.success(Answer(frame: nothing, bodyStart: 0, version: version)))
            }
            return
        }
        inFlight.append((nextCorrelation, version, request))
    }

    // MARK: the connection

    func opened(_ connection: Connection) {
        isOpen = true
        id = connection.id
        // Version 0 is read by every broker, whatever it serves (KIP-511).
        write(
            PendingRequest(.apiVersions, ApiVersionsRequest(), versionMax: 0, hasAnswer: true) {
                [unowned self] in learn($0)
            })
    }

    private func learn(_ result: Result<Answer, ClientError>) {
        guard case .success(let answer) = result else { return }
        do throws(CodecError) {
            versions = ApiVersionTable(try answer.decoded(as: ApiVersionsResponse.self))
        } catch {
            return close("the server does not use the Kafka protocol")
        }
        if isProbing { return probe() }
        guard session != nil else { return release() }
        guard versions?.version(of: .saslHandshake) != nil else {
            return loginFailed(ClientSession.withoutSASL)
        }
        logInIfDue()
    }

    /// Sends the requests that waited for the connection or a login.
    private func release() {
        let (requests, bodies) = (waiting, watchers)
        (waiting, watchers) = ([], [])
        for request in requests { write(request) }
        for body in bodies { body(.success(())) }
    }

    func received(_ frame: UnsafeMutableRawBufferPointer, on connection: Connection) {
        let bytes = UnsafeRawBufferPointer(frame)
        if session?.isLoggingIn == true { return continueLogin(bytes, on: connection) }
        defer { if !waiting.isEmpty { logInIfDue() } }
        var reader = ByteReader(bytes)
        guard let (correlation, version, request) = inFlight.popFirst() else {
            return close("received a response without a request")
        }
        do throws(CodecError) {
            let header = try ResponseHeader(
                from: &reader,
                version: ResponseHeader.headerVersion(api: request.api, version: version))
            guard header.correlationId == correlation else {
                request.finish(.failure(.malformed("the response has the wrong correlation id")))
                return close("received a response out of order")
            }
        } catch {
            request.finish(.failure(.malformed("\(request.api.name): \(error)")))
            return close("received a response with an invalid header")
        }
        if request.api != .apiVersions { hasResponse = true }
        request.finish(
            .success(Answer(frame: bytes, bodyStart: reader.position, version: version)))
    }

    func closed(_ connection: Connection, reason: CloseReason) {
        let why = explain(reason)
        let lost = inFlight.map(\.request)
        inFlight.removeAll()
        if let session, session.hasLoggedIn, session.isLoggingIn, !isClosed, reason != .stopped {
            // The waiting requests are unsent. A new connection accepts another principal too.
            return connect(timeout: settings.connectTimeout)
        }
        if lost.contains(where: { $0.api != .apiVersions }), mayRequireSASL(reason) {
            (waiting, failure, isProbing) = (lost + waiting, .unreachable(why), true)
            return connect(timeout: Self.probeTimeout)
        }
        isClosed = true
        onClosed(why)
        let (requests, bodies, error) = (waiting + lost, watchers, failure ?? .unreachable(why))
        (waiting, watchers) = ([], [])
        for request in requests { request.finish(.failure(error)) }
        for body in bodies { body(.failure(error)) }
    }

    /// One line: who is not reachable and for which reason.
    func why(_ reason: String) -> String {
        let isAdvertised = !settings.bootstrap.contains(address)
        return "\(address) is not reachable: \(reason)"
            + (isAdvertised ? " (address from advertised.listeners)" : "")
    }

    /// Describes a closed connection, with the likely causes for the stage that it had reached.
    private func explain(_ reason: CloseReason) -> String {
        switch reason {
        case .peerClosed, .socketError:
            guard session?.isLoggingIn == true, session?.hasLoggedIn == false else { break }
            let cause =
                loginBytes > Self.loginLimitMin
                ? "the login message of \(loginBytes) bytes may exceed the broker's "
                    + "sasl.server.max.receive.size (8188 bytes unless it is set); raise that "
                    + "setting, or use a smaller token"
                : "the node may be stopping, or have too many pending logins"
            return "\(address) \(ClientError.closedDuringLogin): \(cause)"
        default: break
        }
        guard reason == .peerClosed, versions == nil else { return why(Self.text(of: reason)) }
        let hint =
            tls == nil
            ? "uses TLS, or belongs to a local cluster of another user"
            : settings.tls?.certificateChain == nil
                ? "requires a client certificate"
                : "accepts the client certificate; the node logs a revoked one as audit.login"
        return why("\(Self.text(of: reason)) (check whether the listener \(hint))")
    }

    private static func text(of reason: CloseReason) -> String {
        switch reason {
        case .peerClosed: "it closed the connection"
        case .socketError(let code): errorText(code)
        case .closedByUs(let why): why
        case .handshakeFailed(let failure):
            "the TLS handshake failed: \(failure.reason)"
                + (failure.verifyError.map { " (certificate: \($0))" } ?? "")
        case .connectFailed(let error): error.description
        case .timedOut: "connection timed out"
        case .tlsError(let why): why
        case .frameSize(let size):
            ForeignProtocol(frameSize: size)?.responseCause
                ?? "invalid response size \(size): this is not a plaintext Kafka listener"
        default: "\(reason)"
        }
    }
}

// MARK: SASL

extension ClientLink {
    /// Starts a login if one is due. A re-authentication waits for outstanding responses.
    private func logInIfDue() {
        guard let credentials = settings.sasl, versions != nil, inFlight.isEmpty, !isClosed,
            session?.isLoggingIn == false, session?.needsLogin(at: loop.now) == true
        else { return }
        let login: SASLLogin
        do throws(ClientError) { login = try credentials.login() } catch {
            return fail(.saslAuthenticationFailed, "cannot log in to \(address): \(error)")
        }
        do throws(LoginError) {
            guard let frame = try session?.begin(login, keys: credentials.keys), let id else {
                return
            }
            loginBytes = frame.count - 4
            loop.connection(id)?.send(frame)
        } catch { loginFailed(error) }
    }

    private func continueLogin(_ frame: UnsafeRawBufferPointer, on connection: Connection) {
        do throws(LoginError) {
            guard let next = try session?.receive(frame, at: loop.now) else { return release() }
            loginBytes = next.count - 4
            connection.send(next)
        } catch {
            // After a failed re-authentication, `closed` tries once more with a new connection.
            guard session?.hasLoggedIn == true else { return loginFailed(error) }
            connection.close("re-authentication failed")
        }
    }

    private func loginFailed(_ error: LoginError) {
        let identity = settings.sasl?.description ?? ""
        fail(error.code, "login to \(address) as \(identity) failed: \(error)")
    }

    private func fail(_ code: ErrorCode, _ message: String) {
        failure = .refused(code, message)
        close(message)
    }

    /// A SASL listener responds to ApiVersions, and closes silently at any other request.
    private func mayRequireSASL(_ reason: CloseReason) -> Bool {
        switch reason {
        case .peerClosed, .socketError:
            session == nil && !isClosed && !hasResponse && !isProbing
                && versions?.version(of: .saslHandshake) != nil
        default: false
        }
    }

    /// Requests a mechanism that does not exist. Only a SASL listener lists its own in response.
    private func probe() {
        var request = SaslHandshakeRequest()
        request.mechanism = "NONE"
        write(
            PendingRequest(.saslHandshake, request, versionMax: 1, hasAnswer: true) {
                [unowned self] result in
                guard case .success(let answer) = result else { return }
                var reader = ByteReader(answer.frame)
                try? reader.skip(answer.bodyStart)
                guard let response = try? SaslHandshakeResponse(from: &reader, version: 1),
                    ErrorCode(rawValue: response.errorCode) == .unsupportedSaslMechanism
                else { return close("the listener does not use SASL") }
                let names = ClientSession.printable(response.mechanisms.joined(separator: ", "))
                fail(
                    .illegalSaslState,
                    "the listener at \(address) requires SASL (\(names)); give credentials "
                        + "with --sasl-user and --sasl-password-file, or ClientSettings.sasl")
            })
    }
}
